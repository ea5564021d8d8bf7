// Unsharing: chunks that several files share (master/namespace/ops/clone.cc) are never written. Before a file is
// written, it gets its own copy of such a chunk, which the servers make without moving data. The order is always the
// same: the log assigns an id; the servers clone the chunk, durably; the log adds the copy to the file. Whatever fails
// in between, the file has one of the two, and unused clones are garbage. A coded chunk first returns to copies,
// because parts cannot share blocks.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/chunks/cold/decoder.h"
#include "master/chunks/writing/handovers.h"
#include "master/chunks/writing/raises.h"

namespace cairn {

class Unsharing {
 public:
  Unsharing(ChunkRoom& room, Raises& raises, Handovers& handovers, Decoder& decoder)
      : room_(room), raises_(raises), handovers_(handovers), decoder_(decoder), tasks_(room.make_tasks()) {}
  // The file's chunk at this index. If it is shared, also with a snapshot, the file first gets its own copy. kNotFound
  // if there is none.
  Task<Result<FileChunk>> own_chunk(InodeId inode, uint64_t index);

 private:
  struct Copy;
  Task<Result<void>> unshare(InodeId inode, FileChunk part);
  Task<void> clone_on(std::vector<ServerId> targets, std::shared_ptr<Copy> unsharing);
  Task<void> clone_at(ServerId server, std::shared_ptr<Copy> unsharing);
  Task<Result<void>> clone_elsewhere(size_t missing, std::shared_ptr<Copy> unsharing);
  Task<Result<void>> clone_copies(size_t wanted, std::shared_ptr<Copy> unsharing);
  void release(const Copy& unsharing);
  Task<Result<ChunkRecord>> in_copies(ChunkId chunk);
  Task<void> give_up_at(ServerId server, ChunkId chunk, uint64_t version);

  ChunkRoom& room_;
  Raises& raises_;
  Handovers& handovers_;
  Decoder& decoder_;
  TaskGroup tasks_;
};

}  // namespace cairn
