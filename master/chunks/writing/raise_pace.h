// RaisePace limits how soon a writer may have its chunk's version bumped again. If replicas fail one after another, the
// writer continues immediately each time. If it has written nothing since the last bump, several times in a row, the
// next one will not help either: it may be unable to reach the servers, for example. Then it waits longer each time.
//
// Pure: time arrives as an argument. Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/ids.h"
#include "master/chunks/retry_times.h"

namespace cairn {

class RaisePace {
 public:
  // When the next version bump may begin.
  TimePoint next(ChunkId chunk) const {
    const auto* entry = times_.find(chunk);
    return entry ? entry->next : TimePoint{};
  }
  // Whether several bumps in a row have brought no progress.
  bool stuck(ChunkId chunk) const {
    const auto* entry = times_.find(chunk);
    return entry && entry->failures >= kRules.failures_without_pause;
  }
  // A bump counts as failed until the writer has made progress.
  void begun(ChunkId chunk, TimePoint now) { times_.failed(chunk, now); }
  // `sequence`: every replica has all writes up to this one.
  void finished(ChunkId chunk, uint64_t sequence, TimePoint now) {
    auto& entry = times_.entries()[chunk];
    if (entry.note != sequence) entry = {.next = now, .failures = 1, .note = sequence};
  }
  // A chunkserver has returned, so all may try again.
  void all_now(TimePoint now) { times_.all_at(now); }
  void forget_old(TimePoint now) { times_.forget_old(now); }

 private:
  // A chunk's replicas may fail one after another. 8 s is the longest delay after the network has recovered.
  static constexpr RetryRules kRules{.pauses = Backoff(500ms, 8s), .failures_without_pause = 4};
  RetryTimes<ChunkId, std::optional<uint64_t>> times_{kRules};
};

}  // namespace cairn
