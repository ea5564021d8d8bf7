#include "chunkserver/agent/disks_below.h"

#include <algorithm>
#include <array>
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fstream>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <set>
#include <span>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>

#include "common/runtime/owned_file.h"

namespace cairn {
namespace {

constexpr int kDeviceLayersMax = 16;  // ends a cycle of links

// nvme0n1 and nvme0n2 are namespaces of one device. It gets the name of the first, as in earlier releases.
std::string name_of_device(const std::string& disk) {
  return disk.starts_with("nvme") ? disk.substr(0, disk.find('n', 1)) + "n1" : disk;
}

bool add_disks_of(const std::filesystem::path& block_device, int layers_left, std::set<std::string>& disks);

// The same for each block device that has a link in this directory.
bool add_disks_in(const std::filesystem::path& folder, int layers_left, std::set<std::string>& disks) {
  std::error_code failed;
  std::filesystem::directory_iterator link(folder, failed);
  for (; !failed && link != std::filesystem::directory_iterator(); link.increment(failed)) {
    if (!add_disks_of(link->path(), layers_left, disks)) return false;
  }
  return !failed;
}

// Returns false if some are unknown.
bool add_disks_of(const std::filesystem::path& block_device, int layers_left, std::set<std::string>& disks) {
  std::error_code failed;
  std::filesystem::path whole = std::filesystem::canonical(block_device, failed);
  if (failed || layers_left == 0) return false;
  if (std::filesystem::exists(whole / "partition", failed)) whole = whole.parent_path();
  const std::filesystem::path below = whole / "slaves";
  const bool is_stacked = std::filesystem::exists(below, failed) && !std::filesystem::is_empty(below, failed);
  if (failed) return false;
  if (is_stacked) return add_disks_in(below, layers_left - 1, disks);
  disks.insert(name_of_device(whole.filename().string()));
  return true;
}

// Each subvolume has its own st_dev, which names no block device.
DisksBelow below_btrfs(const OwnedFile& directory) {
  btrfs_ioctl_fs_info_args info{};
  if (::ioctl(directory.fd(), BTRFS_IOC_FS_INFO, &info) != 0) return {};
  const auto hex = [&info](size_t first, size_t count) {
    return fmt::format("{:02x}", fmt::join(std::span(info.fsid).subspan(first, count), ""));
  };
  const std::string uuid = fmt::format("{}-{}-{}-{}-{}", hex(0, 4), hex(4, 2), hex(6, 2), hex(8, 2), hex(10, 6));
  std::set<std::string> disks;
  if (!add_disks_in("/sys/fs/btrfs/" + uuid + "/devices", kDeviceLayersMax, disks)) disks.clear();
  return {.filesystem = uuid, .devices = {disks.begin(), disks.end()}};
}

// statvfs() reports the quota of a project as its size, so each project counts as a filesystem.
std::string project_suffix(const OwnedFile& directory) {
  fsxattr attributes{};
  const bool has_one = ::ioctl(directory.fd(), FS_IOC_FSGETXATTR, &attributes) == 0 && attributes.fsx_projid != 0;
  return has_one ? fmt::format("/{}", attributes.fsx_projid) : "";
}

std::string text_in_sysfs(const std::filesystem::path& path) {
  std::string line;
  std::getline(std::ifstream(path), line);
  return line;
}

DisksBelow with_kind(DisksBelow below) {
  below.hard_disk = std::ranges::any_of(
      below.devices, [](const std::string& name) { return is_hard_disk(std::filesystem::path("/sys/block") / name); });
  return below;
}

}  // namespace

bool is_hard_disk(const std::filesystem::path& disk) {
  if (text_in_sysfs(disk / "queue/rotational") != "1") return false;
  std::error_code failed;
  // The path names the bus. A controller that is passed through to a virtual machine has none of these names.
  const std::string traits = std::filesystem::canonical(disk, failed).string() + " " +
                             text_in_sysfs(disk / "device/vendor") + " " + text_in_sysfs(disk / "device/model");
  if (traits.contains("/session") || traits.contains("/rport-")) return false;  // iSCSI, Fibre Channel
  constexpr std::array kVirtual = {"/virtio", "/vbd-",   "/VMBUS",      "QEMU",  "VMware", "VBOX",
                                   "Virtual", "VIRTUAL", "BlockVolume", "/drbd", "/nbd",   "/rbd"};
  return std::ranges::none_of(kVirtual, [&traits](const char* name) { return traits.contains(name); });
}

std::vector<std::string> physical_disks(const std::filesystem::path& block_device) {
  std::set<std::string> disks;
  if (!add_disks_of(block_device, kDeviceLayersMax, disks)) return {};
  return {disks.begin(), disks.end()};
}

DisksBelow find_disks_below(const std::string& folder) {
  const OwnedFile directory(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  struct stat status{};
  struct statfs filesystem{};
  if (!directory || ::fstat(directory.fd(), &status) != 0 || ::fstatfs(directory.fd(), &filesystem) != 0) return {};
  if (static_cast<uint32_t>(filesystem.f_type) == BTRFS_SUPER_MAGIC) return with_kind(below_btrfs(directory));
  const std::string number = fmt::format("{}:{}", major(status.st_dev), minor(status.st_dev));
  return with_kind(
      {.filesystem = number + project_suffix(directory), .devices = physical_disks("/sys/dev/block/" + number)});
}

}  // namespace cairn
