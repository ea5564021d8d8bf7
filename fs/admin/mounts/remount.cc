#include "fs/admin/mounts/remount.h"

#include <fmt/core.h>
#include <poll.h>

#include "common/runtime/boot_clock.h"
#include "fs/mount/restart/remounts.h"

namespace cairn {

namespace {

// A watchdog takes no request while it replaces the process itself, and that may wait for the masters.
constexpr Duration kWatchdogWait = std::chrono::seconds(70);

}  // namespace

Result<Duration> replace_mount_process(const MountRecord& record) {
  if (record.watchdog_socket.empty()) {
    return Error(ErrorCode::kNotSupported,
                 "its process cannot be replaced, because it has the option norestart; unmount and mount again");
  }
  if (is_stopped(record.guardian.pid)) {
    return Error(ErrorCode::kBusy, fmt::format("the mount's watchdog is stopped; continue it with 'kill -CONT {} {}'",
                                               record.guardian.pid, record.process.pid));
  }
  const TimePoint until = boot_time_now() + kWatchdogWait;
  Result<Duration> pause = request_remount(record.watchdog_socket);
  while (pause.failed_with(ErrorCode::kUnavailable) && is_alive(record.guardian) && boot_time_now() < until) {
    ::poll(nullptr, 0, 20);
    pause = request_remount(record.watchdog_socket);
  }
  return pause;
}

}  // namespace cairn
