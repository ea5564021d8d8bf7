#include "fs/client/session_loss.h"

namespace cairn {

Task<void> SessionLoss::run() {
  // First: the steps below may commit, and the next process must then know that the kernel's caches are outdated.
  parts_.kernel_reset.prepare();
  parts_.journal.lost();
  parts_.takeover.lost();
  parts_.leases.lost();
  parts_.orders.lost();
  parts_.locks.lost();
  parts_.inodes.forget_all();
  parts_.names.clear();
  parts_.ranges.clear();
  parts_.access_times.forget_all();
  parts_.grants.forget_all();
  parts_.files.lost();
  parts_.tasks.spawn(parts_.files.open_again());
  co_await parts_.kernel_reset.run();
}

}  // namespace cairn
