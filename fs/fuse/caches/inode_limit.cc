#include "fs/fuse/caches/inode_limit.h"

#include <algorithm>

#include "common/base/log.h"

namespace cairn {

namespace {
// Per notification: a few milliseconds of work for the kernel.
constexpr size_t kLetGoAtOnce = 2048;
constexpr size_t kLetGoLeast = 256;  // some of them may be in use
constexpr Duration kLetGoPause = std::chrono::milliseconds(10);
constexpr Duration kAllUsedPause = std::chrono::seconds(1);
}  // namespace

void InodeLimit::check() {
  if (inodes_.known() <= most_ || letting_go_ || tasks_.stop_requested()) return;
  letting_go_ = true;
  tasks_.spawn(let_go_of_old());
}

Task<void> InodeLimit::let_go_of_old() {
  // Drops a few more than necessary, so that this does not run for each new inode.
  for (size_t before; (before = inodes_.known()) > most_ - most_ / 16;) {
    size_t excess = before - (most_ - most_ / 16);
    bool able = co_await notifier_.let_go(inodes_.least_used(std::clamp(excess, kLetGoLeast, kLetGoAtOnce)));
    if (!able) {
      log_info("fuse.inodes_unbounded", "reason={}",
               quoted("this kernel does not support dropping inodes from its cache"));
      most_ = SIZE_MAX;
      break;
    }
    // The kernel reports each inode that it drops with a FORGET request. If none arrives, all of these are in use.
    Result<void> slept = co_await tasks_.sleep_for(kLetGoPause);
    if (slept && inodes_.known() >= before) slept = co_await tasks_.sleep_for(kAllUsedPause);
    if (!slept) break;
  }
  letting_go_ = false;
}

}  // namespace cairn
