// WriteFence keeps a manipulated mount from changing a locked snapshot with a capability that it still has
// (docs/decisions/061-locked-snapshots.md). Chunkservers do not learn of most seals. So after each new lock, they
// refuse all older capabilities for writing. A writer then asks for another one, and gets none for the chunks of a
// snapshot.
//
// Pure. All times are log times.
#pragma once

#include <cstdint>

namespace cairn {

class WriteFence {
 public:
  // Capabilities that expire before the result are void. 0: none are. `last_lock_ms`: as in TreeCounters, which the
  // leader has applied. A new leader repeats the fence, unless all capabilities from before the lock have expired.
  uint64_t advance(uint64_t last_lock_ms, uint64_t now_ms, uint64_t life_ms) {
    const bool is_new = last_lock_ms != fenced_lock_ms_ && now_ms < last_lock_ms + 2 * life_ms;
    if (is_new && (fence_ms_ == 0 || now_ms >= fence_ms_ + kBetweenFencesMs)) {
      fenced_lock_ms_ = last_lock_ms;
      fence_ms_ = now_ms + 1;
    }
    return fence_ms_ == 0 ? 0 : fence_ms_ + life_ms;
  }

 private:
  // Each fence costs a version bump for each chunk that is being written.
  static constexpr uint64_t kBetweenFencesMs = 10'000;

  uint64_t fence_ms_ = 0;
  uint64_t fenced_lock_ms_ = 0;
};

}  // namespace cairn
