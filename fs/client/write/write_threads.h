// WriteThreads takes work for large writes off the event loop, which limits the writes of a whole mount.
//
// Event-loop thread only.
#pragma once

#include <memory>

#include "common/proto/messages.h"
#include "common/runtime/world.h"
#include "fs/client/data/piece_checksums.h"
#include "fs/client/state/state_memory.h"

namespace cairn {

class WriteThreads {
 public:
  static constexpr size_t kLargeBytes = 512 * kKiB;

  explicit WriteThreads(World& world);

  // Maps new memory for the next large writes. Their page faults would cost as much as copying their data.
  void map_ahead(StateMemory& memory);

  // The checksums of a large write. Empty if the caller should compute them: the loop has nothing else to do while one
  // file is written alone, and a thread would only delay that file.
  Task<PieceChecksums> checksums(InodeId inode, uint64_t offset, Buffer data);

 private:
  InodeId last_written_;
  std::unique_ptr<BlockingPool> mapper_;
  std::unique_ptr<BlockingPool> summer_;
};

}  // namespace cairn
