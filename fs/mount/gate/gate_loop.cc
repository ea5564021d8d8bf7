#include "fs/mount/gate/gate_loop.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <linux/loop.h>
#include <linux/major.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "fs/fuse/kernel_mount.h"
#include "fs/fuse/run_apart.h"
#include "fs/mount/gate/gate_files.h"
#include "fs/mount/kernel_connection.h"

namespace cairn {

namespace {

// Other programs may take the free device first.
constexpr int kLoopAttemptsMax = 100;

// Mounts without a mountpoint. An empty value makes the option a flag.
Result<OwnedFile> mount_nowhere(const char* type, const std::vector<std::pair<const char*, std::string>>& options) {
  const OwnedFile context(::fsopen(type, FSOPEN_CLOEXEC));
  bool done = bool{context};
  for (const auto& [key, value] : options) {
    const unsigned command = value.empty() ? FSCONFIG_SET_FLAG : FSCONFIG_SET_STRING;
    done = done && ::fsconfig(context.fd(), command, key, value.empty() ? nullptr : value.c_str(), 0) == 0;
  }
  done = done && ::fsconfig(context.fd(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) == 0;
  OwnedFile root(done ? ::fsmount(context.fd(), FSMOUNT_CLOEXEC, 0) : -1);
  if (!root) return errno_error(fmt::format("mounting a private {}", type));
  return root;
}

// A container's /dev lacks the devices that were created after its start.
Result<OwnedFile> make_device_file(dev_t device, const std::string& name) {
  Result<OwnedFile> root = mount_nowhere("tmpfs", {{"mode", "700"}});
  if (!root) return root;
  const std::filesystem::path path = fmt::format("/proc/thread-self/fd/{}/{}", root->fd(), name);
  std::error_code ignored;
  std::filesystem::create_directories(path.parent_path(), ignored);
  if (::mknod(path.c_str(), S_IFBLK | 0600, device) != 0) return errno_error("creating the device file " + name);
  return root;
}

// The minor number differs from the index if the module loop has the parameter max_part.
Result<OwnedFile> open_loop_device(int index) {
  const std::string name = fmt::format("loop{}", index);
  unsigned minor_number = index;
  std::ifstream(fmt::format("/sys/block/{}/dev", name)).ignore(8, ':') >> minor_number;
  const Result<OwnedFile> folder = make_device_file(makedev(LOOP_MAJOR, minor_number), name);
  if (!folder) return folder.error();
  OwnedFile device(::openat(folder->fd(), name.c_str(), O_RDWR | O_CLOEXEC));
  if (!device) return errno_error("/dev/" + name);
  return device;
}

Result<OwnedFile> configure_loop_device(int root) {
  const OwnedFile control(::open("/dev/loop-control", O_RDWR | O_CLOEXEC));
  if (!control) return errno_error("/dev/loop-control");
  const OwnedFile file(::openat(root, std::string(kGateFileName).c_str(), O_RDWR | O_CLOEXEC));
  if (!file) return errno_error("the file of the loop device");
  loop_config config{};
  config.fd = static_cast<uint32_t>(file.fd());
  config.info.lo_flags = LO_FLAGS_AUTOCLEAR;
  kGateFileName.copy(reinterpret_cast<char*>(config.info.lo_file_name), kGateFileName.size());
  for (int attempt = 1;; ++attempt) {
    const int index = ::ioctl(control.fd(), LOOP_CTL_GET_FREE);
    if (index < 0) return errno_error("finding a free loop device");
    Result<OwnedFile> device = open_loop_device(index);
    if (device && ::ioctl(device->fd(), LOOP_CONFIGURE, &config) == 0) return device;
    const bool is_taken = errno == EBUSY || errno == ENXIO;
    if (is_taken && attempt < kLoopAttemptsMax) continue;
    return device ? errno_error(fmt::format("setting up /dev/loop{}", index)) : device.error();
  }
}

}  // namespace

Result<OwnedFile> mount_private_fuse(int connection, int block_device) {
  std::vector<std::pair<const char*, std::string>> options{{"fd", std::to_string(connection)},
                                                           {"rootmode", "40000"},
                                                           {"user_id", "0"},
                                                           {"group_id", "0"},
                                                           {"max_read", std::to_string(kGateRequestBytesMax)},
                                                           {"allow_other", ""}};
  if (block_device < 0) return mount_nowhere("fuse", options);
  const Result<OwnedFile> folder = name_device(block_device, "gate");
  if (!folder) return folder.error();
  options.emplace_back("source", fmt::format("/proc/thread-self/fd/{}/gate", folder->fd()));
  options.emplace_back("blksize", std::to_string(::getpagesize()));
  return mount_nowhere("fuseblk", options);
}

Result<OwnedFile> open_control_of(int root, const char* name) {
  struct statx found{};
  if (::statx(root, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &found) != 0) return errno_error("statx");
  OwnedFile control = open_control_file(device_number_of(found), name);
  if (!control) return Error(ErrorCode::kPermission, "/sys/fs/fuse/connections is not writable");
  return control;
}

Result<GateFilesystem> mount_gate_filesystem() {
  OwnedFile connection(::open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC));
  if (!connection) return errno_error("/dev/fuse");
  Result<OwnedFile> root = mount_private_fuse(connection.fd());
  if (!root) return root.error();
  Result<OwnedFile> abort = open_control_of(root->fd(), "abort");
  if (!abort) return abort.error();
  return GateFilesystem{.connection = std::move(connection), .abort = std::move(*abort), .root = std::move(*root)};
}

Result<OwnedFile> attach_loop_device(OwnedFile root, int abort) {
  Result<GateFiles::OpenEnvelope> made = GateFiles::make_envelope();
  if (!made) return made.error();
  const int control = ::fcntl(abort, F_DUPFD_CLOEXEC, 0);
  if (control < 0) return errno_error("dup");
  const int folder = root.release(), opening = made->opening.release();
  Result<void> attached;
  run_apart({folder, opening, control}, [&] {
    const Result<OwnedFile> device = configure_loop_device(folder);
    attached = device ? GateFiles::enclose(opening, device->fd(), control) : device.error();
  });
  if (!attached) return attached.error();
  return std::move(made->envelope);
}

Result<OwnedFile> name_device(int device, const std::string& name) {
  struct stat found{};
  if (::fstat(device, &found) != 0) return errno_error("the loop device");
  return make_device_file(found.st_rdev, name);
}

std::string source_as_name(std::string source) {
  if (source.size() > NAME_MAX) source.resize(std::min<size_t>(source.rfind(',', NAME_MAX), NAME_MAX));
  return source;
}

}  // namespace cairn
