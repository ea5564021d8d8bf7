#include "fs/fuse/caches/notifications.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kWatchPeriod = std::chrono::seconds(1);
}

class Notifications::Call {
 public:
  explicit Call(Executor& executor) : moved(executor) {}
  uint64_t id = 0;
  InodeId inode;
  bool is_name = false;
  TimePoint since{};
  TimePoint handover_at{};  // the last one that it may have waited for
  bool logged = false;
  bool left = false;                   // nothing waits for it
  Semaphore::Permit* place = nullptr;  // in the frame of run(), while the kernel has the call
  std::function<void()> when_returned;
  // Shared with the code that makes the kernel's call, perhaps on another thread.
  std::shared_ptr<std::atomic<bool>> begun = std::make_shared<std::atomic<bool>>(false);
  std::optional<int> answer;
  Condition moved;
};

Notifications::Notifications(World& world, KernelNotifications& kernel, std::function<void()> give_up,
                             NotifierOptions options)
    : world_(world),
      kernel_(kernel),
      give_up_(std::move(give_up)),
      options_(options),
      sent_(world.metrics().counter("cairn_fuse_notifications_total", "invalidations sent to the kernel's cache")),
      left_alone_(world.metrics().counter(
          "cairn_fuse_notifications_left_total",
          "notifications delayed by this mount's own requests, which the recall did not wait for")),
      places_(world.executor(), kNotificationsAtOnce),
      tasks_(world.executor(), world.clock()) {
  tasks_.spawn(watch());
}

Notifications::CallPtr Notifications::send(Notification what) {
  auto call = std::make_shared<Call>(world_.executor());
  if (tasks_.stop_requested()) {
    call->answer = -ENODEV;
    return call;
  }
  call->id = next_++;
  call->inode = what.inode;
  call->is_name = what.kind == Notification::Kind::kEntry;
  call->since = world_.clock().now();
  running_.emplace(call->id, call);
  sent_.add();
  tasks_.spawn(run(call, std::move(what)));
  return call;
}

Task<void> Notifications::run(CallPtr call, Notification what) {
  Semaphore::Permit place = co_await places_.acquire(1);
  call->place = &place;
  int answer = co_await kernel_.notify(std::move(what), call->begun);
  running_.erase(call->id);
  call->answer = answer;
  if (call->when_returned) std::exchange(call->when_returned, nullptr)();
  call->moved.notify_all();
}

Task<std::optional<int>> Notifications::answer_within(CallPtr call, Duration patience) {
  // Waiting for a thread does not count: only the kernel's call can block behind a request.
  for (bool begun = false; !begun && !call->answer;) {
    begun = *call->begun;
    Result<void> notified = co_await call->moved.wait_until(world_.clock(), world_.clock().now() + patience);
    if (notified) break;
  }
  co_return call->answer;
}

Task<int> Notifications::answer(CallPtr call) {
  while (!call->answer)
    co_await call->moved.wait();
  co_return *call->answer;
}

bool Notifications::begun(const CallPtr& call) {
  return *call->begun;
}

void Notifications::leave(const CallPtr& call, std::function<void()> returned) {
  if (call->answer) return;  // it has returned while the caller waited for another one
  call->left = true;
  call->when_returned = std::move(returned);
  CHECK(begun(call));
  *call->place = {};
  left_alone_.add();
}

std::vector<InodeId> Notifications::blocked_inodes() const {
  std::vector<InodeId> blocked;
  const TimePoint sent_by = world_.clock().now() - 2 * options_.patience;
  for (const auto& [id, call] : running_) {
    if (call->since <= sent_by && begun(call)) blocked.push_back(call->inode);
  }
  return blocked;
}

Task<void> Notifications::watch() {
  for (TimePoint excused_at{};;) {
    Result<void> slept = co_await tasks_.sleep_for(std::min(kWatchPeriod, options_.log_after));
    if (!slept) co_return;
    TimePoint now = world_.clock().now();
    if (options_.waits_for_servers && options_.waits_for_servers()) excused_at = now;
    const auto holds_up = [&](const auto& entry) {
      return !entry.second->left && now >= std::max(entry.second->since, excused_at) + options_.long_patience;
    };
    if (options_.tell_blocked) options_.tell_blocked(std::ranges::any_of(running_, holds_up));
    for (auto& [id, call] : running_) {
      Duration blocked = now - call->since;
      if (blocked >= options_.log_after && !call->logged) {
        call->logged = true;
        log_warning("fuse.notification_blocked", "inode={} seconds={}", call->inode,
                    std::chrono::duration_cast<std::chrono::seconds>(blocked).count());
      }
      // A CREATE that opens an existing file waits for that file's lease with the directory locked.
      if (options_.awaits_handover && options_.awaits_handover(call->is_name ? InodeId() : call->inode))
        call->handover_at = now;
      if (now < std::max({call->since, excused_at, call->handover_at}) + options_.give_up_after || gave_up_) continue;
      gave_up_ = true;
      log_error("fuse.notification_stuck", "inode={} action=abort", call->inode);
      give_up_();
    }
  }
}

}  // namespace cairn
