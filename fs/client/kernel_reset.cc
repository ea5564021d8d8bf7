#include "fs/client/kernel_reset.h"

#include <algorithm>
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

void KernelReset::forget_when_served(Inode& file) {
  if (!std::exchange(file.pages_void, true)) void_files_.push_back(file.id());
  if (!void_record_) memory_.put(void_record_, KeptForgetting{});
}

// Open files come first: programs read their pages without a request.
Task<void> KernelReset::drop_void_pages() {
  std::vector<InodeId> files = std::exchange(void_files_, {});
  std::ranges::partition(files, [this](InodeId id) { return inodes_.get(id).has_handles(); });
  const auto is_void = [this](InodeId id) { return inodes_.get(id).pages_void && !tasks_.stop_requested(); };
  for (const InodeId id : files)
    co_await view_.wait_for_old_pages(id);
  for (const InodeId id : files) {
    while (is_void(id))
      co_await view_.wait_for_old_pages(id);
  }
  if (!tasks_.stop_requested()) void_record_.erase();
}

void KernelReset::kernel_is_served() {
  served_ = true;
  if (!void_files_.empty()) tasks_.spawn(drop_void_pages());
  if (std::exchange(deferred_, false)) tasks_.spawn(forget_in_kernel(std::make_shared<bool>(false)));
}

}  // namespace cairn
