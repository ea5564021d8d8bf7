#include "fs/client/kernel_reset.h"

#include <utility>

namespace cairn {

namespace {
// Limits the wait for the kernel: it may be unable to drop everything while requests wait, and they wait for this.
constexpr Duration kForgetWait = std::chrono::seconds(1);
}  // namespace

void KernelReset::prepare() {
  if (view_.kernel()) memory_.put(record_, KeptForgetting{});
}

Task<void> KernelReset::run() {
  if (!served_) forget_when_served();
  if (!served_ || !view_.kernel()) co_return;
  // Answer no request before the kernel has dropped its caches. Otherwise programs could see old data after new data.
  auto done = std::make_shared<bool>(false);  // shared with the task that waits for the kernel
  TimePoint until = world_.clock().now() + kForgetWait;
  tasks_.spawn(forget_in_kernel(done));
  while (!*done && world_.clock().now() < until && !tasks_.stop_requested())
    (void)co_await kernel_forgot_.wait_until(world_.clock(), until);
}

Task<void> KernelReset::forget_in_kernel(std::shared_ptr<bool> done) {
  ++forgetting_;
  memory_.put(record_, KeptForgetting{});
  co_await view_.kernel()->forget_everything();
  if (--forgetting_ == 0) record_.erase();
  *done = true;
  kernel_forgot_.notify_all();
}

void KernelReset::restore() {
  served_ = false;
  if (!memory_.take<KeptForgetting>().empty()) forget_when_served();
}

void KernelReset::forget_when_served() {
  deferred_ = true;
  memory_.put(record_, KeptForgetting{});
}

void KernelReset::kernel_is_served() {
  served_ = true;
  if (std::exchange(deferred_, false)) tasks_.spawn(forget_in_kernel(std::make_shared<bool>(false)));
}

}  // namespace cairn
