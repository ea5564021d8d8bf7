#include "chunkserver/store/space/store_reclaimer.h"

#include "common/base/log.h"

namespace cairn {
namespace {

constexpr Duration kBusyPause = 100ms;  // so that neighboring ranges can merge
constexpr Duration kIdlePause = 1s;
constexpr uint64_t kLeastStepBytes = kMiB;
constexpr uint64_t kLeastHardDiskStepBytes = 256 * kMiB;  // it discards nothing, and each step costs a sync
constexpr uint64_t kStepsMax = 128;  // more data gets larger steps, so that reclaiming keeps up with any writer
constexpr int kPauseAfterStep = 15;  // times as long as the step took
constexpr Duration kStepPauseMin = 2ms, kStepPauseMax = 60ms;
constexpr uint64_t kUrgentPart = 8;  // there are no pauses if more than this fraction of the free space waits

}  // namespace

void StoreReclaimer::kick() {
  if (running_ || health_.closing() || health_.failed()) return;
  running_ = true;
  tasks_.spawn(run());
}

// Leaves out dead data that the cleaner has failed to free: writers would wait for it in vain.
uint64_t StoreReclaimer::due_bytes() const {
  const bool cleans = cleaning_ || log_.has_work();
  return log_.unpunched_bytes() + (cleans ? cleaner_.due_bytes() : 0) + merger_.due_bytes();
}

// A disk that discards 64 MiB at once can block all other requests for 50 ms.
Task<Result<void>> StoreReclaimer::reclaim_in_steps() {
  const uint64_t due = log_.unpunched_bytes();
  const uint64_t step = std::max(log_.hard_disk() ? kLeastHardDiskStepBytes : kLeastStepBytes, due / kStepsMax);
  for (uint64_t left = due;; left -= step) {
    const bool urgent = left + log_.dead_bytes() > space_.free_bytes() / kUrgentPart;
    const TimePoint began = tasks_.clock().now();
    Result<void> done = co_await segments_.reclaim(urgent ? UINT64_MAX : step);
    if (!done || urgent || left <= step) co_return done;
    const Duration took = tasks_.clock().now() - began;
    done = co_await tasks_.sleep_for(std::clamp(took * kPauseAfterStep, kStepPauseMin, kStepPauseMax));
    if (!done) co_return done;
  }
}

Task<void> StoreReclaimer::run() {
  Duration pause = log_.hard_disk() && space_.is_ample() ? kIdlePause : kBusyPause;
  while (!health_.failed()) {
    Result<void> slept = co_await tasks_.sleep_for(pause);
    if (!slept) break;
    if (space_.outdated()) {
      Result<void> sampled = co_await space_.sample();
      if (!sampled) break;
    }
    const bool frees_space = log_.has_work();
    step_bytes_ = due_bytes();
    Result<void> done = co_await reclaim_in_steps();
    if (done && frees_space) done = co_await space_.sample();
    if (!done) break;
    cleaning_ = true;
    step_bytes_ = due_bytes();
    Result<bool> cleaned = co_await cleaner_.clean_one();
    cleaning_ = cleaned && *cleaned;
    if (!cleaned && !health_.closing()) {
      log_warning("store.clean_failed", "directory={} error={}", health_.folder(), quoted(cleaned.error().message()));
    }
    step_bytes_ = freeing_bytes();
    const bool merged = co_await merger_.merge();
    const bool busy = merged || cleaning_;
    if (busy && step_bytes_ > 0) done = co_await space_.sample();
    if (!done) break;
    step_bytes_ = 0;
    if (!log_.has_work() && !busy) break;
    pause = busy ? kBusyPause : kIdlePause;
  }
  step_bytes_ = 0;
  running_ = false;
}

}  // namespace cairn
