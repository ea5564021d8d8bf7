// SequentialReads recognizes programs that read a file from front to back, also several at different places, and
// decides how far to read ahead of each. A program may stop or skip at any time, so the data that is fetched in vain
// stays below three quarters of the data that is read. The kernel cannot keep such a limit, so its own read-ahead is
// small. O_DIRECT has none.
//
// Pure; event-loop thread only.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/units.h"

namespace cairn {

inline constexpr uint64_t kReadAheadBytesMax = 64 * kMiB;  // for one stream
inline constexpr uint32_t kKernelReadAheadBytes = 256 * kKiB;

class SequentialReads {
 public:
  struct Stream {
    uint64_t begin = 0;
    uint64_t next = 0;     // the end of the furthest read
    uint64_t fetched = 0;  // everything before this offset was read or requested; the caller advances it
    uint64_t read_bytes = 0;
    uint64_t credit_bytes = 0;  // they count as read
    uint32_t reads = 0;
    uint32_t largest_bytes = 0;  // of one read

    // How far to read ahead of `next`; 0 until the reads are clearly sequential.
    uint64_t window_bytes() const;
    // Call it after each read. A file that was read whole has wasted nothing, and adds its size to the mount's credit.
    // The next file takes that, so that its window opens quickly.
    void share_credit(uint64_t& mount_credit_bytes, uint64_t file_bytes);
  };

  // Records a read, and returns its stream. The reference is valid until the next call.
  Stream& note(uint64_t offset, uint32_t size);
  void clear() { streams_.clear(); }

 private:
  std::vector<Stream> streams_;  // the most recently used one last
};

}  // namespace cairn
