// RaisePace limits how soon a writer may have its chunk's version bumped again. If replicas fail one after another, the
// writer continues immediately each time. If it has written nothing since the last bump, several times in a row, the
// next one will not help either: it may be unable to reach the servers, for example. Then it waits longer each time.
//
// Pure: time arrives as an argument. Event-loop thread only.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>

#include "common/base/ids.h"
#include "common/runtime/clock.h"

namespace cairn {

class RaisePace {
 public:
  // When the next version bump may begin.
  TimePoint next(ChunkId chunk) const {
    auto found = chunks_.find(chunk);
    return found == chunks_.end() ? TimePoint{} : found->second.next;
  }
  // Whether several bumps in a row have brought no progress.
  bool stuck(ChunkId chunk) const {
    auto found = chunks_.find(chunk);
    return found != chunks_.end() && found->second.in_vain >= kAtOnceMax;
  }
  void begun(ChunkId chunk, TimePoint now) {
    Entry& entry = chunks_[chunk];
    entry.next = now;
    if (entry.in_vain >= kAtOnceMax)
      entry.next += kFirstPause * (1u << std::min(entry.in_vain - kAtOnceMax, kDoubledMax));
    ++entry.in_vain;
  }
  // `sequence`: every replica has all writes up to this one.
  void finished(ChunkId chunk, uint64_t sequence, TimePoint now) {
    Entry& entry = chunks_[chunk];
    if (sequence == entry.sequence) return;
    entry = {.sequence = sequence, .in_vain = 1, .next = now};
  }
  // A chunkserver has returned, so all may try again.
  void all_now(TimePoint now) {
    for (auto& [chunk, entry] : chunks_)
      entry.next = std::min(entry.next, now);
  }
  void forget_old(TimePoint now) {
    std::erase_if(chunks_, [now](const auto& entry) { return entry.second.next + kForgottenAfter <= now; });
  }

 private:
  static constexpr uint32_t kAtOnceMax = 4;  // a chunk's replicas may fail one after another
  static constexpr Duration kFirstPause = std::chrono::milliseconds(500);
  static constexpr uint32_t kDoubledMax = 4;  // 8 s, the longest delay after the network has recovered
  static constexpr Duration kForgottenAfter = std::chrono::minutes(2);
  struct Entry {
    uint64_t sequence = UINT64_MAX;
    uint32_t in_vain = 0;  // version bumps since the last progress
    TimePoint next{};
  };
  std::map<ChunkId, Entry> chunks_;
};

}  // namespace cairn
