#include "common/runtime/storage_below.h"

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

struct DiskWalk {
  std::set<std::string> disks;
  bool encrypted = true;  // on all paths so far

  PhysicalDisks result() const { return {{disks.begin(), disks.end()}, encrypted && !disks.empty()}; }
};

// cryptsetup also names devices that only check data: CRYPT-VERITY, CRYPT-INTEGRITY and CRYPT-SUBDEV.
bool is_dm_crypt(const std::filesystem::path& block_device) {
  const std::string uuid = text_in_sysfs(block_device / "dm/uuid");
  return uuid.starts_with("CRYPT-LUKS") || uuid.starts_with("CRYPT-PLAIN");
}

bool add_disks_of(const std::filesystem::path& block_device, int layers_left, bool encrypted, DiskWalk& walk);

// The same for each block device that has a link in this directory.
bool add_disks_in(const std::filesystem::path& folder, int layers_left, bool encrypted, DiskWalk& walk) {
  std::error_code failed;
  std::filesystem::directory_iterator link(folder, failed);
  for (; !failed && link != std::filesystem::directory_iterator(); link.increment(failed)) {
    if (!add_disks_of(link->path(), layers_left, encrypted, walk)) return false;
  }
  return !failed;
}

// `encrypted`: a layer above is dm-crypt. Returns false if some disks are unknown.
bool add_disks_of(const std::filesystem::path& block_device, int layers_left, bool encrypted, DiskWalk& walk) {
  std::error_code failed;
  std::filesystem::path whole = std::filesystem::canonical(block_device, failed);
  if (failed || layers_left == 0) return false;
  if (std::filesystem::exists(whole / "partition", failed)) whole = whole.parent_path();
  const std::filesystem::path below = whole / "slaves";
  const bool is_stacked = std::filesystem::exists(below, failed) && !std::filesystem::is_empty(below, failed);
  if (failed) return false;
  if (is_stacked) return add_disks_in(below, layers_left - 1, encrypted || is_dm_crypt(whole), walk);
  walk.disks.insert(name_of_device(whole.filename().string()));
  walk.encrypted = walk.encrypted && encrypted;
  return true;
}

// Each subvolume has its own st_dev, which names no block device.
StorageBelow below_btrfs(const OwnedFile& directory) {
  btrfs_ioctl_fs_info_args info{};
  if (::ioctl(directory.fd(), BTRFS_IOC_FS_INFO, &info) != 0) return {};
  const auto hex = [&info](size_t first, size_t count) {
    return fmt::format("{:02x}", fmt::join(std::span(info.fsid).subspan(first, count), ""));
  };
  const std::string uuid = fmt::format("{}-{}-{}-{}-{}", hex(0, 4), hex(4, 2), hex(6, 2), hex(8, 2), hex(10, 6));
  DiskWalk walk;
  const bool known = add_disks_in("/sys/fs/btrfs/" + uuid + "/devices", kDeviceLayersMax, false, walk);
  return {.filesystem = uuid, .disks = known ? walk.result() : PhysicalDisks()};
}

// statvfs() reports the quota of a project as its size, so each project counts as a filesystem.
std::string project_suffix(const OwnedFile& directory) {
  fsxattr attributes{};
  const bool has_one = ::ioctl(directory.fd(), FS_IOC_FSGETXATTR, &attributes) == 0 && attributes.fsx_projid != 0;
  return has_one ? fmt::format("/{}", attributes.fsx_projid) : "";
}

}  // namespace

std::string text_in_sysfs(const std::filesystem::path& path) {
  std::string line;
  std::getline(std::ifstream(path), line);
  return line;
}

PhysicalDisks physical_disks(const std::filesystem::path& block_device) {
  DiskWalk walk;
  return add_disks_of(block_device, kDeviceLayersMax, false, walk) ? walk.result() : PhysicalDisks();
}

StorageBelow storage_below(const std::string& folder) {
  const OwnedFile directory(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  struct stat status{};
  struct statfs filesystem{};
  if (!directory || ::fstat(directory.fd(), &status) != 0 || ::fstatfs(directory.fd(), &filesystem) != 0) return {};
  if (static_cast<uint32_t>(filesystem.f_type) == BTRFS_SUPER_MAGIC) return below_btrfs(directory);
  const std::string number = fmt::format("{}:{}", major(status.st_dev), minor(status.st_dev));
  return {.filesystem = number + project_suffix(directory), .disks = physical_disks("/sys/dev/block/" + number)};
}

}  // namespace cairn
