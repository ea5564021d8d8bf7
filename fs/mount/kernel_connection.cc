#include "fs/mount/kernel_connection.h"

#include <fcntl.h>
#include <fstream>
#include <sys/mount.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <utility>

#include "fs/fuse/kernel_mount.h"

namespace cairn {

namespace {

constexpr const char* kConnections = "/sys/fs/fuse/connections";
constexpr auto kControlMagic = 0x65735543;  // FUSE_CTL_SUPER_MAGIC

// Opens the directory of all connections. Containers often have not mounted it; then it is opened without a mountpoint.
OwnedFile open_connections() {
  OwnedFile folder(::open(kConnections, O_PATH | O_DIRECTORY | O_CLOEXEC));
  struct statfs found{};
  if (folder && ::fstatfs(folder.fd(), &found) == 0 && found.f_type == kControlMagic) return folder;
  const OwnedFile made(::fsopen("fusectl", FSOPEN_CLOEXEC));
  if (!made || ::fsconfig(made.fd(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) != 0) return {};
  return OwnedFile(::fsmount(made.fd(), FSMOUNT_CLOEXEC, 0));
}

}  // namespace

OwnedFile open_control_file(uint32_t device_number, const char* name) {
  const std::string path = std::to_string(device_number) + "/" + name;
  return OwnedFile(::openat(open_connections().fd(), path.c_str(), O_WRONLY | O_CLOEXEC));
}

KernelConnection::KernelConnection(uint32_t device_number, std::string mountpoint)
    : device_number_(device_number), mountpoint_(std::move(mountpoint)) {
  const OwnedFile folder = open_connections();
  if (!folder) return;
  std::string number = std::to_string(device_number);
  abort_ = OwnedFile(::openat(folder.fd(), (number + "/abort").c_str(), O_WRONLY | O_CLOEXEC));
  waiting_ = OwnedFile(::openat(folder.fd(), (number + "/waiting").c_str(), O_PATH | O_CLOEXEC));
}

KernelConnection::KernelConnection(uint32_t device_number, std::string mountpoint, Files files)
    : device_number_(device_number), mountpoint_(std::move(mountpoint)), abort_(files[0]), waiting_(files[1]) {}

bool KernelConnection::set_read_ahead(uint32_t kb) const {
  const char* suffix = is_gate_device(device_number_) ? "-fuseblk" : "";
  std::ofstream file("/sys/class/bdi/" + device_text(device_number_) + suffix + "/read_ahead_kb");
  file << kb << '\n';
  file.close();
  return !file.fail();
}

bool KernelConnection::abort() {
  return abort_ && ::write(abort_.fd(), "1", 1) == 1;
}

// The file contains the number of waiting requests, and is empty when the connection has ended. The kernel returns the
// number only once for each open, so the file is opened again.
bool KernelConnection::gone() const {
  if (!waiting_) return false;
  const OwnedFile again(::open(("/proc/self/fd/" + std::to_string(waiting_.fd())).c_str(), O_RDONLY | O_CLOEXEC));
  char text[32];
  return again && ::read(again.fd(), text, sizeof text) == 0;
}

void KernelConnection::detach() {
  if (mountpoint_.empty()) return;
  PinnedMount top(mountpoint_);
  // The device number of a pinned mount is not reused. So if our connection still exists, this is our mount.
  if (top.device_number() == device_number_ && !gone()) top.detach();
}

}  // namespace cairn
