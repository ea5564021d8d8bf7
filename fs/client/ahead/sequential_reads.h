// SequentialReads recognizes programs that read a file from front to back, also several at different places, and
// decides how far to read ahead of each. The kernel's own read-ahead is at most 4 MiB, is 128 KiB in most containers,
// and does not exist for O_DIRECT.
//
// Pure; event-loop thread only.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/units.h"

namespace cairn {

inline constexpr uint64_t kReadAheadBytesMax = 64 * kMiB;  // for one stream

class SequentialReads {
 public:
  struct Stream {
    uint64_t begin = 0;
    uint64_t next = 0;     // the end of the furthest read
    uint64_t fetched = 0;  // everything before this offset was read or requested; the caller advances it
    uint32_t reads = 0;
    uint32_t largest_bytes = 0;  // of one read

    // How far to read ahead of `next`; 0 until the reads are clearly sequential.
    uint64_t window_bytes() const;
  };

  // Records a read, and returns its stream. The reference is valid until the next call.
  Stream& note(uint64_t offset, uint32_t size);
  void clear() { streams_.clear(); }

 private:
  std::vector<Stream> streams_;  // the most recently used one last
};

}  // namespace cairn
