#include "fs/mount/hang_watch.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/log.h"
#include "common/runtime/boot_clock.h"
#include "fs/fuse/callers/proc_file.h"

namespace cairn {

namespace {

constexpr size_t kRequestsLogged = 10;

// Stopped by a signal or a debugger, and able to continue.
bool is_held(const std::string& status) {
  return status.contains("\nState:\tT") || status.contains("\nState:\tt");
}

}  // namespace

int HangWatch::look() {
  const uint64_t passes = loop_.passes();
  // The mount's process is a child, so reading its files in /proc never waits for the mount.
  const std::string status = read_proc(process_, "status");
  dumping_ = status.contains("\nCoreDumping:\t1");
  const Duration earlier = std::exchange(processor_time_, processor_time_of(process_));
  const bool was_logged = still() >= looks_until_logged_;
  if (passes != passes_ || passes == 0 || is_held(status)) {
    if (was_logged) log_warning("mount.turns_again", "mountpoint={}", quoted(mountpoint_));
    passes_ = passes;
    still_ = {};
    return 0;
  }
  // On an overloaded machine, each successor would fail too. The mount would then lose its unsynced data.
  const bool is_runnable = status.contains("\nState:\tR");
  still_ += is_runnable ? std::clamp(processor_time_ - earlier, Duration(), kLookPeriod) : kLookPeriod;
  if (!was_logged && still() >= looks_until_logged_) log_where_it_stands(status);
  return still();
}

void HangWatch::log_where_it_stands(const std::string& status) {
  const std::vector<std::string> requests = loop_.requests(kRequestsLogged);
  constexpr std::string_view kState = "State:\t";
  const size_t found = status.find(kState);
  const std::string state = found == std::string::npos ? "unknown" : status.substr(found + kState.size());
  log_error("mount.stands_still", "mountpoint={} pid={} for_s={} state={} kernel={} stack={}", quoted(mountpoint_),
            process_, still_ / std::chrono::seconds(1), quoted(state.substr(0, state.find('\n'))),
            quoted(read_proc(process_, "stack")), quoted(loop_.stack(process_)));
  for (const std::string& request : requests)
    log_error("mount.request_waits", "mountpoint={} {}", quoted(mountpoint_), request);
}

}  // namespace cairn
