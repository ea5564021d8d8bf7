#include "fs/fuse/replay/event_replay.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {
namespace {

// A program needs a moment to watch a directory after it has heard of it.
constexpr Duration kNewWatchWithin = std::chrono::milliseconds(30);
constexpr int kScanPauseFactor = 20;  // so scans take at most 5 % of a core
constexpr Duration kScanPauseMax = std::chrono::seconds(10);
constexpr Duration kWatchesKnownFor = std::chrono::seconds(10);  // programs also remove watches
constexpr Duration kResumePause = std::chrono::milliseconds(200);
constexpr Duration kReplayFailurePause = std::chrono::seconds(1);

constexpr Duration kBurstShowsWithin = std::chrono::milliseconds(70);
constexpr Duration kBurstWaitMax = std::chrono::seconds(5);

}  // namespace

EventReplay::EventReplay(World& world, fuse_ops::Mount& mount, KernelChannel& channel, StateMemory& memory,
                         Replayer& replayer, InotifyMode mode, std::string root_path)
    : mount_(mount),
      replayer_(replayer),
      mode_(mode),
      replayed_(world.metrics().counter("cairn_mount_replayed_total", "changes of other mounts that raised events")),
      waiting_(world.metrics().gauge("cairn_mount_replays_waiting", "changes of other mounts that wait for a replay")),
      changed_(world.executor()),
      rules_(mount.inodes, [&mount](InodeId inode) { return mount.file_system.is_open_for_writing(inode); }),
      gate_(mount, channel, rules_, replayer),
      changes_(mount, rules_, replayer, mode, queue_, tasks_),
      lists_(mount, queue_, changed_, tasks_, memory, std::move(root_path)),
      tasks_(world.executor(), world.clock()) {}

void EventReplay::begin(bool has_taken_over) {
  if (mode_ == InotifyMode::kOff) return;
  if (has_taken_over) changes_.taken_over();
  tasks_.spawn(lists_.find_lists());
  tasks_.spawn(scan_watches());
  tasks_.spawn(replay_changes());
  tasks_.spawn(resume_postponed());
}

Task<void> EventReplay::stop() {
  tasks_.ask_to_stop();
  replayer_.stop();
  changed_.notify_all();
  return tasks_.stop();
}

Task<void> EventReplay::pause_after(Error error) {
  if (!tasks_.stop_requested() && std::exchange(failure_, error.message()) != error.message())
    log_warning("mount.no_inotify", "reason={}", quoted(failure_));
  (void)co_await tasks_.sleep_for(kReplayFailurePause);
}

// A replay reads its directory's attributes, and the watcher reads even more. The writer then loses its leases for
// seconds.
Task<void> EventReplay::wait_for_end_of_burst(TimePoint at_most) {
  const auto end = [&] { return std::min(queue_.burst_end(), at_most); };
  while (mount_.clock.now() < end() && !queue_.is_full() && !tasks_.stop_requested())
    (void)co_await tasks_.sleep_until(end());
}

// Works in rounds, because a burst may begin while earlier changes are replayed. Each round takes the changes that have
// arrived before it. So the waiting ones have arrived since the previous round began.
Task<void> EventReplay::replay_changes() {
  for (TimePoint waiting_since; !tasks_.stop_requested();) {
    if (queue_.ready() == 0) {
      co_await changed_.wait();
      waiting_since = mount_.clock.now();
      if (queue_.ready() == 0) continue;
      (void)co_await tasks_.sleep_for(kBurstShowsWithin);
    }
    co_await wait_for_end_of_burst(waiting_since + kBurstWaitMax);
    waiting_since = mount_.clock.now();
    const uint64_t end = queue_.next_serial();
    while (!tasks_.stop_requested()) {
      const ForeignChange* change = queue_.begin_next(end);
      if (change == nullptr) break;
      co_await replay(change);
    }
  }
}

// A change that the stop has interrupted is not done, so the mount's next process reads it again.
Task<void> EventReplay::replay(const ForeignChange* change) {
  while (true) {
    const Result<void> done = co_await changes_.replay(change);
    if (done) break;
    co_await pause_after(done.error());
    if (tasks_.stop_requested()) co_return;
  }
  if (change->postponed == 0) replayed_.add(1);
  queue_.done();
  lists_.keep_positions();
  changed_.notify_all();
}

Task<void> EventReplay::resume_postponed() {
  while (!tasks_.stop_requested()) {
    if (!queue_.has_postponed()) {
      co_await changed_.wait();
      continue;
    }
    (void)co_await tasks_.sleep_for(kResumePause);
    if (queue_.resume(mount_.clock.now())) changed_.notify_all();
  }
}

Task<Result<std::vector<InodeId>>> EventReplay::find_watched() {
  if (mode_ == InotifyMode::kAll) co_return mount_.inodes.all();
  Result<std::vector<InodeId>> found = co_await replayer_.find_watched();
  // The kernel's root has the number 1 until it has asked for its attributes.
  if (found) std::ranges::replace(*found, InodeId(FUSE_ROOT_ID), mount_.inodes.root().id());
  co_return found;
}

// Scans only while changes wait.
Task<void> EventReplay::scan_watches() {
  const auto kernel_has = [this](InodeId inode) { return mount_.notifier.knows(inode); };
  for (TimePoint scanned, not_before; !tasks_.stop_requested();) {
    if (queue_.size() == 0 && !queue_.needs_scan(0, kernel_has)) {
      co_await changed_.wait();
      continue;
    }
    (void)co_await tasks_.sleep_until(not_before - kNewWatchWithin);
    const uint64_t end = queue_.decidable_end();
    (void)co_await tasks_.sleep_for(kNewWatchWithin);
    const TimePoint began = mount_.clock.now();
    if (queue_.needs_scan(end, kernel_has) || (queue_.is_busy() && began > scanned + kWatchesKnownFor)) {
      const Result<std::vector<InodeId>> watched = co_await find_watched();
      if (!watched) co_await pause_after(watched.error());
      if (watched) queue_.scanned(end, *watched);
      scanned = mount_.clock.now();
      not_before = scanned + std::min((scanned - began) * kScanPauseFactor, kScanPauseMax);
    } else {
      queue_.drop_aside(end);
    }
    lists_.keep_positions();
    changed_.notify_all();
  }
}

}  // namespace cairn
