// CompressionPace decides how much of the disk's time compression may take.
//
// Event-loop thread only.
#pragma once

#include <algorithm>

#include "chunkserver/store/disk_meter.h"
#include "chunkserver/store/space/space_guard.h"
#include "common/runtime/task_group.h"

namespace cairn {

class CompressionPace {
 public:
  CompressionPace(DiskMeter& meter, const SpaceGuard& space, TaskGroup& tasks)
      : meter_(meter), space_(space), tasks_(tasks) {}

  bool disk_is_busy() const { return meter_.report(tasks_.clock().now()).busy; }
  bool space_is_short() const { return space_.free_bytes() < space_.total_bytes() / kShortPart; }
  // Await it after a step that began then. kCancelled if the store is being closed.
  Task<Result<void>> pause_after(TimePoint began) {
    if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled);
    if (space_is_short() || !disk_is_busy()) co_return Result<void>();
    Result<void> slept = co_await tasks_.sleep_for(std::min((tasks_.clock().now() - began) * kPauseTimes, kPauseMax));
    co_return slept;
  }

 private:
  static constexpr uint64_t kShortPart = 8;  // of the disk
  static constexpr int kPauseTimes = 3;      // so requests keep three quarters of the time
  static constexpr Duration kPauseMax = std::chrono::seconds(10);

  DiskMeter& meter_;
  const SpaceGuard& space_;
  TaskGroup& tasks_;
};

}  // namespace cairn
