// Where a mount's processes run decides whether a sync gate (sync_gate.h) is safe, and whether it is enough.
// Call these before the event loop exists, or on it.
#pragma once

#include <string_view>

#include "common/base/result.h"
#include "common/runtime/owned_file.h"

namespace cairn {

// Before a suspend, systemd freezes user.slice, and then the kernel syncs. A frozen mount would never answer.
// `cgroups` is the content of /proc/self/cgroup.
bool is_in_user_slice(std::string_view cgroups);
// If root runs this process in user.slice, asks systemd for a scope outside of it. Later children follow.
void leave_user_slice();
// An error says why this process must not serve a gate.
Result<void> check_gate_place();

// The end of a PID namespace kills all its processes, without a sync.
bool is_in_pid_namespace();

// Each process that keeps a mount's /dev/fuse must have this open. If it is killed as the last one of its mount
// namespace, the kernel would otherwise unmount first, and wait forever for the answer to DESTROY.
OwnedFile open_mount_namespace();

}  // namespace cairn
