// run_mount implements `cairn mount`, from the checks of the mountpoint to the exit status. By default the mount runs
// in the background, and the function returns when it is ready.
//
// There are three processes: the caller, the watchdog (guardian.h), and the mount's own process. Call run_mount() from
// the main thread before any other thread exists, because it forks.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/log.h"
#include "common/runtime/real_world.h"
#include "common/tls/tls_settings.h"
#include "fs/client/file_system.h"
#include "fs/fuse/kernel_features.h"
#include "fs/fuse/replay/replayer.h"
#include "fs/mount/restart/succession.h"

namespace cairn {

struct MountOptions {
  // Masters, read_only, timeouts and buffers; host and program for `cairn status`. MountProcess sets the mountpoint.
  ClientOptions client;
  bool chose_hardness = false;  // an option or $CAIRN_MOUNT_HARD has set `client.hard`
  std::string mountpoint;
  std::string subdir;  // the directory of the cluster to mount; empty: its root
  bool foreground = false;
  TlsSettings tls;
  std::vector<std::string> tls_folders;  // where to look for a client certificate before /etc/cairn/tls

  std::optional<bool> allow_other;  // default: true for root
  bool no_suid = false;
  bool no_dev = false;
  bool no_exec = false;
  bool no_atime = false;
  std::vector<std::string> selinux_options;  // such as context="LABEL"
  std::string extra_options;  // from `-o a,b`; passed to libfuse unchanged

  bool wants_gate = false;     // see SyncGate; a mount that cannot have one works without it
  bool chooses_names = false;  // the mount sets `client.names_local` itself, if its kernel waits for its data

  uint32_t max_background = 4096;  // requests that the kernel may have waiting here
  // How long the event loop polls before it sleeps (docs/internals/design.md 3.1).
  Duration poll = std::chrono::microseconds(50);
  // How long to wait until all written data is durable: for `cairn sync`, and at the end after a signal.
  Duration flush_timeout = std::chrono::minutes(5);
  // How long the kernel does not cache what other mounts have changed. The mount itself does, so the next recall need
  // not notify the kernel.
  Duration conflict_time = std::chrono::seconds(5);
  KernelFeatures kernel;
  InotifyMode inotify = InotifyMode::kOff;
  int memory_file = -1;  // of `client.memory`; MountProcess sets it
  // The watchdog ends a mount whose event loop has not run for this long, unless it could replace the process; whole
  // seconds. By then its session with the masters has expired, which takes 10 s without a message.
  Duration loop_stands_at_most = std::chrono::seconds(15);

  // Whether the watchdog replaces the process if it dies. That needs `source` and `arguments`: the masters and the
  // options as they were typed, without the log file.
  bool restart = true;
  std::string source;
  std::vector<std::string> arguments;
  std::string hold;                      // the MountKeeper; empty: none
  Duration stay{};                       // how long to wait for `cairn hold`, at the start and after SIGTERM
  bool is_idle = false;                  // it has handed the mount over, and starts again when it is needed
  bool is_standby = false;               // `cairn hold` has started it
  bool makes_mountpoint = false;         // if it does not exist
  std::optional<Succession> succession;  // the watchdog has executed this program
  int kept_credentials = -1;             // Succession::credentials; run_mount() sets it
  bool only_check = false;               // with `succession`: prints "ready" if this program could take over

  // For a mount in the background. Empty: next to the run file (mount_registry.h).
  std::string log_file;
  LogLevel log_level = LogLevel::kInfo;
  std::optional<Address> http;  // serves /metrics and /health there, too

  // Creates the file system; default: FileSystem::connect(). Tests use their own.
  std::function<Task<Result<std::unique_ptr<FileSystem>>>(World&, ClientOptions)> connect;
};

// Returns the exit status: 0 if mounted (background) or ended cleanly (foreground); 1 if mounting failed, if data could
// not be written, or after a fault. Prints errors as one line on standard error.
int run_mount(MountOptions options);

}  // namespace cairn
