#include "fs/client/session_loss.h"

#include "fs/client/sqlite_locks.h"

namespace cairn {

Task<void> SessionLoss::run() {
  // First: the steps below may commit, and the next process must then know that the kernel's caches are outdated.
  parts_.kernel_reset.prepare();
  parts_.journal.lost();
  parts_.takeover.lost();
  parts_.leases.lost();
  parts_.orders.lost();
  parts_.handles.session_lost();
  // The transaction would overwrite what other processes have appended to the log since.
  for (const InodeId file : parts_.locks.files_with(is_sqlite_writer))
    parts_.handles.fail_writers_in(parts_.inodes.get(file).parent);
  parts_.handles.locks_lost(parts_.locks.lost());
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
