#include "fs/client/session_loss.h"

#include "fs/client/client.h"

namespace cairn {

namespace {
// Limits the wait for the kernel: it may be unable to drop everything while requests wait, and they wait for this.
constexpr Duration kForgetWait = std::chrono::seconds(1);
}  // namespace

SessionLoss::SessionLoss(Client& client) : client_(client), kernel_forgot_(client.world.executor()) {}

Task<void> SessionLoss::run() {
  client_.journal.lost();
  client_.leases.lost();
  client_.orders.lost();
  client_.handles.locks_lost(client_.locks.lost());
  client_.inodes.forget_all();
  client_.names.clear();
  client_.nearby.clear();
  client_.access_times.forget_all();
  client_.grants.forget_all();
  client_.files.lost();
  client_.tasks.spawn(client_.files.open_again());
  if (!client_.view.kernel()) co_return;
  ++forgetting_;
  // Answer no request before the kernel has dropped its caches. Otherwise programs could see old data after new data.
  auto done = std::make_shared<bool>(false);  // shared with the task that waits for the kernel
  TimePoint until = client_.world.clock().now() + kForgetWait;
  client_.tasks.spawn(forget_in_kernel(done));
  while (!*done && client_.world.clock().now() < until && !client_.tasks.stop_requested())
    (void)co_await kernel_forgot_.wait_until(client_.world.clock(), until);
}

Task<void> SessionLoss::forget_in_kernel(std::shared_ptr<bool> done) {
  co_await client_.view.kernel()->forget_everything();
  --forgetting_;
  *done = true;
  kernel_forgot_.notify_all();
}

}  // namespace cairn
