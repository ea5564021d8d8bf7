#include "fs/client/session_loss.h"

#include <utility>

#include "fs/client/client.h"

namespace cairn {

namespace {
// Limits the wait for the kernel: it may be unable to drop everything while requests wait, and they wait for this.
constexpr Duration kForgetWait = std::chrono::seconds(1);
}  // namespace

SessionLoss::SessionLoss(Client& client) : client_(client), kernel_forgot_(client.world.executor()) {}

Task<void> SessionLoss::run() {
  // First: the steps below may commit, and the next process must then know that the kernel's caches are outdated.
  if (client_.view.kernel()) client_.memory.put(record_, KeptForgetting{});
  client_.journal.lost();
  client_.takeover.lost();
  client_.leases.lost();
  client_.orders.lost();
  client_.handles.session_lost();
  client_.handles.locks_lost(client_.locks.lost());
  client_.inodes.forget_all();
  client_.names.clear();
  client_.nearby.clear();
  client_.access_times.forget_all();
  client_.grants.forget_all();
  client_.files.lost();
  client_.tasks.spawn(client_.files.open_again());
  if (!served_) forget_when_served();
  if (!served_ || !client_.view.kernel()) co_return;
  // Answer no request before the kernel has dropped its caches. Otherwise programs could see old data after new data.
  auto done = std::make_shared<bool>(false);  // shared with the task that waits for the kernel
  TimePoint until = client_.world.clock().now() + kForgetWait;
  client_.tasks.spawn(forget_in_kernel(done));
  while (!*done && client_.world.clock().now() < until && !client_.tasks.stop_requested())
    (void)co_await kernel_forgot_.wait_until(client_.world.clock(), until);
}

Task<void> SessionLoss::forget_in_kernel(std::shared_ptr<bool> done) {
  ++forgetting_;
  client_.memory.put(record_, KeptForgetting{});
  co_await client_.view.kernel()->forget_everything();
  if (--forgetting_ == 0) record_.erase();
  *done = true;
  kernel_forgot_.notify_all();
}

void SessionLoss::restore() {
  served_ = false;
  if (!client_.memory.take<KeptForgetting>().empty()) forget_when_served();
}

void SessionLoss::forget_when_served() {
  deferred_ = true;
  client_.memory.put(record_, KeptForgetting{});
}

void SessionLoss::kernel_is_served() {
  served_ = true;
  if (std::exchange(deferred_, false)) client_.tasks.spawn(forget_in_kernel(std::make_shared<bool>(false)));
}

}  // namespace cairn
