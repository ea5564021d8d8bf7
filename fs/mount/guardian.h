// The watchdog of a mount ("guardian" in the code) is a small parent process. It keeps /dev/fuse and the StateMemory
// open. If the mount's process dies or hangs, or after `cairn remount`, the watchdog executes `cairn mount` again,
// which starts a new process on them (docs/decisions/022-replacing-the-mount-process.md). The watchdog's process id
// stays.
//
// If no new process can start, it ends the kernel's connection and unmounts, so that no program hangs. It then asks the
// masters to end the session. Otherwise other mounts would wait for its leases until the session expires.
//
// The watchdog has no event loop. It passes signals on to the mount's process. If the watchdog itself dies, the mount
// ends cleanly, unless a MountKeeper has it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/runtime/clock.h"
#include "fs/mount/guardian_link.h"
#include "fs/mount/restart/mount_keeper.h"
#include "fs/mount/restart/succession.h"

namespace cairn {

struct GuardedMount {
  std::string mountpoint;
  Duration loop_stands_at_most{};  // longer means that it hangs; whole seconds
  bool reopens_log = true;         // on SIGHUP
  // Ends the session of a mount that has died. Must return in bounded time.
  std::function<void(SessionId)> end_session;

  int memory = -1;                       // -1: the process is never replaced
  int credentials = -1;                  // Succession::credentials
  int mount_namespace = -1;              // Succession::mount_namespace
  std::vector<std::string> arguments;    // of `cairn mount`, with the program's name
  std::optional<Succession> succession;  // the mount exists already
  MountKeeper* keeper = nullptr;
  std::vector<std::string> standby_arguments = {};  // see MountKeeper::set_standby()
  bool is_standby = false;
  Duration stay{};  // as in MountOptions
  // The watchdog leaves the caller's session. The child must do so itself, but only after it has mounted: on an
  // automount point, the kernel blocks all processes outside the automounter's process group until mount(8) returns.
  bool leaves_session = false;
};

// Forks, and runs `child` in the new process, which exits with the result. Returns the exit status for the watchdog:
// the child's, or 1 if the child died or hung. Does not return if it replaces the child. Call it before any thread
// exists.
int run_guarded(const GuardedMount& mount, const std::function<int(GuardianLink&)>& child);

}  // namespace cairn
