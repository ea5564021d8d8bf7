// KernelConnection controls one mount's connection in the kernel, through control files that it opens early. The kernel
// reuses a mount's device number as soon as the mount is gone. But an open control file still refers to its own
// connection, and does nothing once that has ended.
//
// Nothing here accesses the mounted filesystem. Any thread.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "common/runtime/owned_file.h"

namespace cairn {

// Opens a file in /sys/fs/fuse/connections/`device_number` for writing.
OwnedFile open_control_file(uint32_t device_number, const char* name);

class KernelConnection {
 public:
  // No connection.
  KernelConnection() = default;
  // The connection of the mount that has this device number now.
  KernelConnection(uint32_t device_number, std::string mountpoint);
  // Takes ownership of control files that another process has opened.
  using Files = std::array<int, 2>;
  KernelConnection(uint32_t device_number, std::string mountpoint, Files files);

  uint32_t device_number() const { return device_number_; }
  Files files() const { return {abort_.fd(), waiting_.fd()}; }

  // Affects files that are opened later. Returns false if this process has no permission.
  bool set_read_ahead(uint32_t kb) const;

  // All waiting and later requests of programs fail. Does not need the process that serves the connection. Returns
  // false if this process has no permission, as in a container that may not mount; nothing has changed then.
  bool abort();
  // The mount is in no namespace any more, and none of its files is open. Always false without the control file.
  bool gone() const;
  // Unmounts lazily, with umount(2), or with fusermount3 for users other than root. Does nothing if the mountpoint now
  // has another mount or none.
  void detach();
  // From now on, detach() does nothing.
  void forget_mountpoint() { mountpoint_.clear(); }

 private:
  uint32_t device_number_ = 0;
  std::string mountpoint_;
  OwnedFile abort_;
  OwnedFile waiting_;
};

}  // namespace cairn
