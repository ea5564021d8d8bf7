#include "fs/mount/gate/durable_wait.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/backoff.h"

namespace cairn {

namespace {
constexpr Duration kLookForProgress = std::chrono::seconds(1);
constexpr Duration kFirstSyncPause = std::chrono::milliseconds(5);
}  // namespace

DurableWait::DurableWait(Executor& executor, Clock& clock, Duration patience)
    : patience_(patience), changed_(executor), tasks_(executor, clock) {}

void DurableWait::end() {
  has_ended_ = true;
  changed_.notify_all();
}

FileSystem::Backlog DurableWait::backlog() const {
  return mount_.backlog ? mount_.backlog() : FileSystem::Backlog::unknown();
}

Task<bool> DurableWait::run() {
  const uint64_t own = ++asked_;
  if (done_ + 1 == own) tasks_.spawn(sync_until_done());
  while (done_ < own) {
    if (has_ended_) co_return backlog().size == 0;
    note_progress();
    const TimePoint now = tasks_.clock().now();
    if (now >= progress_at_ + patience_) {
      if (!std::exchange(has_given_up_, true))
        log_warning("mount.sync_gave_up", "waited_s={}", (now - progress_at_) / std::chrono::seconds(1));
      co_return false;
    }
    (void)co_await changed_.wait_until(tasks_.clock(), std::min(now + kLookForProgress, progress_at_ + patience_));
  }
  co_return true;
}

// Goes on after its callers have given up. Otherwise each of them would wait for the whole patience.
Task<void> DurableWait::sync_until_done() {
  progress_at_ = tasks_.clock().now();
  lowest_backlog_ = backlog().size;
  for (Backoff pauses(kFirstSyncPause, kLookForProgress); done_ < asked_ && !has_ended_;) {
    const uint64_t covered = asked_;
    const bool synced = co_await sync_once();
    if (!synced) {
      (void)co_await tasks_.sleep_for(pauses.next());
      continue;
    }
    done_ = covered;
    progress_at_ = tasks_.clock().now();
    lowest_backlog_ = backlog().size;
    has_given_up_ = false;
    changed_.notify_all();
  }
}

Task<bool> DurableWait::sync_once() {
  if (backlog().size == FileSystem::Backlog::unknown().size) co_return false;
  if (backlog().has_mappings) co_await mount_.take_pages();
  if (has_ended_ || backlog().size == 0) co_return !has_ended_;
  const Result<void> synced = co_await mount_.sync();
  co_return synced.has_value();
}

// Other programs make the backlog rise and fall, even if one file is stuck. So only a new low counts.
void DurableWait::note_progress() {
  const uint64_t size = backlog().size;
  if (size >= lowest_backlog_) return;
  progress_at_ = tasks_.clock().now();
  lowest_backlog_ = size;
}

}  // namespace cairn
