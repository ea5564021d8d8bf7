#include "master/consensus/log_space.h"

#include <utility>

#include "common/base/log.h"
#include "common/runtime/shortage.h"

namespace cairn {

namespace {
constexpr Duration kSpaceInterval = 1s;
}

LogSpace::LogSpace(World& world, const ReplicatedLogOptions& options, LogStore& store, BlockingPool& files,
                   Callbacks callbacks)
    : disk_(world.disk()),
      clock_(world.clock()),
      options_(options),
      store_(store),
      files_(files),
      callbacks_(std::move(callbacks)),
      wake_(world.executor()),
      tasks_(world.executor(), world.clock()) {
  tasks_.on_stop([this] { wake_.notify_all(); });
}

void LogSpace::after_write() {
  if (!spare_failed_ && store_.needs_spare()) wake_.notify_all();
}

uint64_t LogSpace::bytes() const {
  // Count a spare that is not ready yet: the log allocates a segment itself if it must.
  return store_.writable_bytes() + (has_segments_ ? options_.segment_size_bytes / 4 * 3 : 0);
}

Result<DiskSpace> LogSpace::prepare_and_measure() const {
  Result<DiskSpace> found = disk_.space(options_.folder);
  if (!found || !store_.needs_spare() || found->free_bytes < options_.reserve_bytes + options_.segment_size_bytes)
    return found;
  Result<void> prepared = store_.prepare_spare();
  if (!prepared) return prepared.error();
  return disk_.space(options_.folder);
}

Task<void> LogSpace::run() {
  while (!tasks_.stop_requested()) {
    Result<DiskSpace> space = co_await files_.run([this] { return prepare_and_measure(); });
    if (space.failed_with(ErrorCode::kCancelled)) co_return;
    spare_failed_ = store_.needs_spare();
    if (is_shortage(space)) {
      (void)co_await tasks_.sleep_for(kShortagePause);
      continue;
    }
    if (!space && !space.failed_with(ErrorCode::kNoSpace)) {
      callbacks_.failed(space.error());
      co_return;
    }
    bool low = !space || space->free_bytes < options_.reserve_bytes;
    if (low != low_) log_warning("master.disk_low", "low={} free_bytes={}", low, space ? space->free_bytes : 0);
    low_ = low;
    if (space) disk_space_ = *space;
    // Two segments, because this result is used until the next check.
    has_segments_ = space && space->free_bytes >= options_.reserve_bytes + 2 * options_.segment_size_bytes;
    callbacks_.checked();
    if (tasks_.stop_requested()) co_return;
    // Check again even if nothing was notified.
    [[maybe_unused]] Result<void> woken = co_await wake_.wait_until(clock_, clock_.now() + kSpaceInterval);
  }
}

}  // namespace cairn
