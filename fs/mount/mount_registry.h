// The registry of this user's mounts on this machine. Each mount has a small run file, and next to it a Unix socket on
// which its process answers. `cairn umount`, `cairn sync` and `cairn local` use them to find the process of a
// mountpoint.
//
// The files are in $CAIRN_RUN_DIR; otherwise in /run/cairn/mounts for root, and in $XDG_RUNTIME_DIR/cairn or
// ~/.cache/cairn/mounts for other users. Run files consist of "key=value" lines. They identify a process by its id and
// start time, because ids are reused. All functions block briefly on the local disk. Any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/runtime/disk.h"
#include "common/runtime/transport.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/mount/process_id.h"

namespace cairn {

struct MountRecord {
  std::string mountpoint;  // absolute, without symlinks
  std::string masters;     // "host:port,host:port": the latest that the mount knows
  ClusterId cluster;       // zero: unknown
  ProcessId process;       // the mount's own process: ends when all data is flushed
  ProcessId guardian;      // the watchdog: returns the exit status, and ends last
  std::string socket;      // control socket: /metrics, /health, /sync
  std::string log_file;    // empty: standard error
  std::string path;        // of the run file itself
  std::string watchdog_socket;  // for `cairn remount`; empty: the process cannot be replaced
  uint32_t device_number = 0;   // as in KernelMount
  std::string tls_folder;       // with its certificate; empty: none
  std::string missing_features;  // see KernelChannel; empty: none
  std::string why_sync_names;    // why the mount has chosen names=sync; empty: it has not
  bool left = false;       // unmounted, but still writing back data
};

// Does not access the mount: the last component is not resolved.
std::string absolute_mountpoint(const std::string& path);
std::string mount_run_folder();
std::string watchdog_socket(pid_t watchdog);
// Whether the mount's process is alive, or the watchdog is replacing it.
bool is_served(const MountRecord& record);
// Mounts that are served. Removes the run files of others.
Result<std::vector<MountRecord>> list_mounts(Disk& disk);
// Finds a mount by its mountpoint. Resolves symlinks as far as possible without accessing the mount. Returns a mount
// that has left the mountpoint only if there is no other. kNotFound.
Result<MountRecord> find_mount(Disk& disk, const std::string& mountpoint);
// Mounts that have no record: those of other users, and those whose process has died.
std::vector<KernelMount> mounts_without_record(const std::vector<KernelMount>& mounts,
                                               const std::vector<MountRecord>& records);

// Adds the addresses in MountRecord::masters that `masters` lacks.
void add_masters(std::vector<Address>& masters, std::string_view text);

// For the mount's process. Fills in `path`, `socket` and `log_file`. Writes nothing.
MountRecord new_mount_record(const std::string& mountpoint, const std::string& masters);
// For a mount that has left its mountpoint: its files get other names, because the next mount there uses the usual
// ones.
MountRecord left_mount_record(const MountRecord& record);
Result<void> write_mount_record(Disk& disk, const MountRecord& record);
void remove_mount_record(Disk& disk, const MountRecord& record);

// The mount's process answers "/metrics", "/health" and "/sync" there (ask_http()). The answer to "/sync" comes when
// everything written through the mount before is durable. If that fails, it has status 500 and the error.
inline Address control_address(const MountRecord& record) {
  return {.kind = Address::Kind::kUnix, .host_or_path = record.socket};
}

}  // namespace cairn
