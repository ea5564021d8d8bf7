// The options of mount(8), and its calls to mount.cairn.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "fs/mount/run_mount.h"

namespace cairn {

// Splits the list of `-o` at its commas, except for those in a quoted SELinux label.
std::vector<std::string_view> split_mount_options(std::string_view list);

// Applies one option of `-o a,b` to `mount`. Later options win. Options of mount(8) itself (auto, _netdev, x-...) and
// those that Cairn always follows (rw, dirsync, relatime) have no effect. kInvalid names an unknown option.
Result<void> take_mount_option(MountOptions& mount, std::string_view option);

// The default of ClientOptions::cache_entries, for a part of the machine's memory.
uint64_t default_cache_entries();
// Unwritten data outlives a process that runs out of memory. So it must leave room for the next one.
uint64_t default_write_buffer_bytes();
uint64_t default_read_ahead_bytes();

// The arguments of `cairn` for `mount.cairn SOURCE DIR [-sfnv] [-N NAMESPACE] [-o OPTIONS] [-t TYPE]`, as mount(8) and
// fstab call it ("External helpers"). Its -f (change nothing) is not the -f of `cairn mount` (foreground).
std::vector<std::string> mount_helper_arguments(const std::vector<std::string>& arguments);

// Converts an exit status of `cairn` into one that mount(8) expects.
int mount_helper_status(int status);

}  // namespace cairn
