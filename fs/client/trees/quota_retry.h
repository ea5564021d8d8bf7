// QuotaRetry: decides whether a change that a quota has refused is tried again. One object for each change.
#pragma once

#include <optional>
#include <utility>

#include "common/namespace/quota_errors.h"
#include "common/runtime/backoff.h"

namespace cairn {

class QuotaRetry {
 public:
  // The time until the next attempt. No value: the error is final.
  std::optional<Duration> pause_after(const Error& error) {
    // The leader is reclaiming the escrow of all mounts.
    if (account_in_the_way(error)) return pauses_.next();
    if (is_quota_held(error) && waits_for_closes_++ < kWaitsForCloses) return kPauseMax;
    if (error.code == ErrorCode::kQuota && !std::exchange(waited_for_removals_, true)) return kRemovalsReported;
    return std::nullopt;
  }

 private:
  static constexpr Duration kPauseMax = std::chrono::milliseconds(50);
  // Another mount may just have removed files, and reports that within 20 ms (kJournalGather).
  static constexpr Duration kRemovalsReported = std::chrono::milliseconds(40);
  // A removed file may be closed already. Mounts report that every 200 ms (kClosedPeriod).
  static constexpr int kWaitsForCloses = 8;

  Backoff pauses_{3ms, kPauseMax};
  bool waited_for_removals_ = false;
  int waits_for_closes_ = 0;
};

}  // namespace cairn
