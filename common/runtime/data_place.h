// Checks the directory that is configured for a server's data, before the server writes there. Blocking.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/result.h"

namespace cairn {

// kNotSupported if the directory, or the existing part of its path, is on a network filesystem: NFS and SMB may lose
// synced data, give a lock to two holders, or remove a file that is open, and failure domains would be unknown. Also if
// systemd hides the directory from this process (HiddenPlace).
Result<void> check_data_place(const std::string& folder);
// The same for a filesystem type from statfs(2).
Result<void> check_filesystem_type(uint64_t type, const std::string& folder);

// The lowest directory at or above `folder` that has a line in /etc/fstab, but is not mounted. Data written there would
// end up on the wrong disk.
std::optional<std::string> unmounted_above(const std::string& folder, const std::string& fstab = "/etc/fstab",
                                           const std::string& mounts = "/proc/self/mounts");
// kBusy, with the remedy, if unmounted_above() finds a directory. Call it before a server's data is created.
Result<void> check_disk_is_mounted(const std::string& folder);

// The type of the filesystem of a directory, such as "ext4"; empty: unknown. Btrfs without copy-on-write, on which
// rewriting data frees no space, is "btrfs (nodatacow)".
std::string filesystem_of(const std::string& folder, const std::string& mounts = "/proc/self/mounts");

// A directory that systemd can hide from a service, and the setting of the unit that does it.
struct HiddenPlace {
  std::string directory, setting;
  bool operator==(const HiddenPlace&) const = default;
};
// The HiddenPlace that contains `folder`, if any. The unit decides whether it is hidden.
std::optional<HiddenPlace> place_units_hide(const std::string& folder);
// Whether systemd hides it from this process.
bool is_hidden(const HiddenPlace& place, const std::string& mountinfo = "/proc/self/mountinfo");
// "/home/data: the service cannot see /home ...", with the remedy.
Error hidden_from_service(const std::string& folder, const HiddenPlace& place);

}  // namespace cairn
