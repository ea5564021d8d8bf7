// WriteRange: written bytes on their way to a chunk, with their checksums and the permits for their memory.
//
// Pure; event-loop thread only. The semaphore that issued the permits must outlive it.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "common/base/buffer.h"
#include "common/runtime/sync.h"
#include "fs/client/data/piece_checksums.h"

namespace cairn {

// The permits for the memory of some writes. Shared, because both parts of a write that was split hold its permit.
using WriteMemory = std::vector<std::shared_ptr<Semaphore::Permit>>;

struct WriteRange {
  uint64_t offset = 0;  // in the file
  uint64_t size = 0;
  Payload data;
  WriteMemory memory;
  PieceChecksums checksums;  // empty if they must be computed again

  // Removes and returns the first `bytes`, which must end at a multiple of 4 KiB within the range.
  WriteRange take_front(uint64_t bytes);
};

}  // namespace cairn
