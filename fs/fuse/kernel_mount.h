// Cairn's mounts as the kernel knows them: the list in /proc, and unmounting. Nothing here accesses the mounted
// filesystem, which may not respond. Any thread; also before the event loop exists.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <sys/stat.h>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/owned_file.h"

namespace cairn {

// A device's number in the kernel's own encoding, which /sys/fs/fuse/connections and /proc/PID/fdinfo use. The major
// number is 0, except for a mount on a sync gate (fs/mount/gate). So no mount has the number 0.
inline constexpr uint32_t kDeviceMinorBits = 20;
constexpr uint32_t device_number_of(uint32_t major_number, uint32_t minor_number) {
  return major_number << kDeviceMinorBits | minor_number;
}
inline uint32_t device_number_of(const struct statx& file) {
  return device_number_of(file.stx_dev_major, file.stx_dev_minor);
}
constexpr bool is_gate_device(uint32_t device_number) {
  return device_number >> kDeviceMinorBits != 0;
}
// "7:2"
std::string device_text(uint32_t device_number);

// For a type in the mount table.
inline bool is_cairn_type(std::string_view type) {
  return type == "fuse.cairn" || type == "fuseblk.cairn";
}

struct KernelMount {
  int id = 0;  // unique while it is mounted
  std::string mountpoint;
  std::string source;         // "cairn#host:port,host:port"
  uint32_t device_number = 0;  // see device_number_of()
  uint32_t user = 0;          // id of the user who mounted it
  bool read_only = false;
  bool idmapped = false;
};
// Cairn's mounts only, in the order of mounting.
std::vector<KernelMount> kernel_mounts();
std::vector<KernelMount> parse_mountinfo(std::string_view text);
// "cairn#a,b" -> "a,b"; empty if the source is not Cairn's.
std::string masters_of_source(std::string_view source);

// The id of the mount, of any type, through which this process has opened `fd`; none without /proc.
std::optional<int> mount_id(int fd);
// The mount through which this process has opened `fd`; none if it is not in the list.
std::optional<KernelMount> mount_of_descriptor(int fd);

// Returns a warning for the user who mounts if this machine limits how long a FUSE request may take; otherwise nothing.
// Administrators can set such a limit since Linux 6.15, and the kernel ends a mount that exceeds it. The arguments are
// the contents of fs.fuse.max_request_timeout and fs.fuse.default_request_timeout.
std::string request_timeout_warning(std::string_view max, std::string_view by_default);
// Likewise for a hard mount, if this machine panics when a process waits for long. The argument is the content of
// kernel.hung_task_panic.
std::string hung_task_warning(std::string_view panic);
// Whether the path, which must not need a lookup in the mount, is on a hard mount. Needs no master.
bool is_on_hard_mount(const std::string& path);

// Unmounts with fusermount3, which users other than root need. `flags`: "-u", or "-uz" to unmount lazily.
Result<void> fusermount(const std::string& mountpoint, std::string flags);

// Whether the mount's connection has ended: all accesses return ENOTCONN. Returns false if a live mount does not
// respond for 2 s.
bool is_dead_mount(const std::string& mountpoint);

// Refers to the topmost mount at a path, if that is Cairn's. The object still refers to the same mount when another one
// is mounted there.
class PinnedMount {
 public:
  explicit PinnedMount(std::string mountpoint);

  std::optional<uint32_t> device_number() const { return device_number_; }

  // ---- Call at most one of these. They may wait for the mount's process.
  // Unmounts lazily, with umount(2), or with fusermount3 for users other than root.
  void detach();
  // Makes the kernel sync the mount, as for syncfs(2). That needs no answer from a master.
  void sync();

 private:
  std::string mountpoint_;
  OwnedFile file_;
  std::optional<uint32_t> device_number_;
};

}  // namespace cairn
