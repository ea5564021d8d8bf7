// FreedSpace tracks whether a chunkserver is about to report more free space, so that writers should wait for it. It
// follows the server's reports instead of a clock, because a slow disk or a late heartbeat may take any time.
//
// Pure. Event-loop thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "common/base/units.h"
#include "common/proto/messages.h"

namespace cairn {

class FreedSpace {
 public:
  // The server has confirmed a deletion. Its next report may have been made before that.
  void deleted() { reports_left_ = 1 + kQuietReports; }
  // Call it with each report. Returns true if the server has freed space that was expected.
  bool reported(const SpaceReport& space) {
    // A server with space for a whole chunk delays no writer, and overwrites may keep it freeing space forever.
    const bool is_short = space.free_bytes < space.freeing_bytes + kChunkSizeBytes;
    const uint64_t before = std::exchange(freeing_bytes_, is_short ? space.freeing_bytes : 0);
    const bool has_compressed = space.saved_bytes > std::exchange(saved_bytes_, space.saved_bytes);
    const bool freed = expected() && (freeing_bytes_ == 0 || freeing_bytes_ < before || has_compressed);
    reports_left_ = std::max(reports_left_ - 1, freeing_bytes_ > 0 ? kQuietReports : 0);
    return freed;
  }
  bool expected() const { return reports_left_ > 0; }

 private:
  // Reports in a row with nothing left to free. The second one is for writers that were refused just before the first.
  static constexpr int kQuietReports = 2;

  int reports_left_ = 0;
  uint64_t freeing_bytes_ = 0;
  uint64_t saved_bytes_ = 0;
};

}  // namespace cairn
