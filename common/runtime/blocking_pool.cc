#include "common/runtime/blocking_pool.h"

namespace cairn {

void BlockingPool::wait_for_disk(const Clock& clock, const std::string& disk, JobWatcher watcher) {
  disk_ = std::make_shared<UsedDisk>(UsedDisk{.clock = clock,
                                              .causes = executor().causes(),
                                              .name = std::make_shared<std::string>(disk),
                                              .totals = {},
                                              .watcher = std::move(watcher)});
}

Future<void> BlockingPool::start(const std::shared_ptr<Work>& work) {
  Future<void> future = work->promise.emplace(executor()).future();
  if (!disk_) {
    submit([work] { work->run(); }, [work] { work->promise->set({}); });
    return future;
  }
  auto run = [work, clock = &disk_->clock] {
    work->began = clock->now();
    work->run();
  };
  const TimePoint queued = disk_->clock.now();
  if (disk_->watcher) disk_->watcher(false, queued, Duration::zero());
  auto done = [work, disk = disk_, before = disk_->causes.current(), queued] {
    const TimePoint now = disk->clock.now();
    if (disk->watcher) disk->watcher(true, now, now - work->began);
    ++disk->totals.jobs;
    disk->totals.time += now - queued;
    Causes::Id cause = disk->causes.add(
        {.before = before, .begin = queued, .end = work->began, .kind = WaitKind::kDiskQueue, .name = disk->name});
    cause = disk->causes.add(
        {.before = cause, .begin = work->began, .end = now, .kind = WaitKind::kDisk, .name = disk->name});
    const Causes::Scope scope(disk->causes, cause);
    work->promise->set({});
  };
  submit(std::move(run), std::move(done));
  return future;
}

}  // namespace cairn
