// Functions about mounts that several commands need.
#pragma once

#include <optional>
#include <string>
#include <sys/stat.h>

#include "common/runtime/disk.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/mount/mount_registry.h"

namespace cairn {

// The mount that `path` is on, even if `path` does not exist or the mount does not answer. kNotFound if it is on none.
Result<KernelMount> mount_of(const std::string& path);
// The mount with the device of `file`: all mountpoints of one share it (mount --bind). kNotFound names `path`.
Result<KernelMount> mount_with_device(const struct statx& file, const std::string& path);
// The run file of a mount. None: another user's mount, or its process has died.
std::optional<MountRecord> record_of(const KernelMount& mount);

// The data that an ended mount could not write, as described in the last lines of its log; empty: none.
Result<std::string> unwritten_at_end(Disk& disk, const MountRecord& record);

// kBusy, with the remedy, if the mount's process and its watchdog are stopped: neither will answer.
Result<void> check_not_stopped(const MountRecord& record);

}  // namespace cairn
