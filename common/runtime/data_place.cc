#include "common/runtime/data_place.h"

#include <algorithm>
#include <cstdio>
#include <errno.h>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <linux/fs.h>
#include <linux/magic.h>
#include <map>
#include <memory>
#include <mntent.h>
#include <sstream>
#include <string_view>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include "common/runtime/owned_file.h"

namespace cairn {
namespace {

struct MountedType {
  std::string name;
  bool nodatacow = false;
};

// The last entry for each directory in a table of mounts. Entries without a directory, such as swap, are skipped.
std::map<std::string, MountedType> places_in(const std::string& table) {
  std::map<std::string, MountedType> places;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(::setmntent(table.c_str(), "re"), ::endmntent);
  if (!file) return places;
  mntent entry{};
  char buffer[4096];
  while (::getmntent_r(file.get(), &entry, buffer, sizeof buffer) != nullptr) {
    std::string_view place(entry.mnt_dir);
    while (place.size() > 1 && place.ends_with('/'))
      place.remove_suffix(1);
    if (place.starts_with('/'))
      places[std::string(place)] = {entry.mnt_type, ::hasmntopt(&entry, "nodatacow") != nullptr};
  }
  return places;
}

// As after `chattr +C`.
bool has_nocow_flag(const std::filesystem::path& folder) {
  const OwnedFile directory(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  int flags = 0;
  return directory && ::ioctl(directory.fd(), FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) != 0;
}

}  // namespace

Result<void> check_filesystem_type(uint64_t type, const std::string& folder) {
  constexpr uint64_t kCifs = 0xFF534D42;  // not in linux/magic.h
  const char* name = nullptr;
  switch (type & 0xFFFFFFFF) {
    case NFS_SUPER_MAGIC:
      name = "NFS";
      break;
    case kCifs:
    case SMB_SUPER_MAGIC:
    case 0xFE534D42:  // SMB2_SUPER_MAGIC, which older headers lack
      name = "SMB";
      break;
    case AFS_SUPER_MAGIC:
      name = "AFS";
      break;
    default:
      return {};
  }
  return Error(ErrorCode::kNotSupported,
               folder + " is on " + name +
                   ", which can lose synced data and grant a lock twice: use a local disk with ext4 or XFS");
}

Result<void> check_data_place(const std::string& folder) {
  std::optional<HiddenPlace> hidden = place_units_hide(folder);
  if (hidden && is_hidden(*hidden)) return hidden_from_service(folder, *hidden);
  std::filesystem::path place = std::filesystem::absolute(folder);
  struct statfs status{};
  while (::statfs(place.c_str(), &status) != 0) {
    // A directory that does not exist yet will be on its parent's filesystem. Other errors show when it is used.
    if (errno != ENOENT || place == place.parent_path()) return {};
    place = place.parent_path();
  }
  return check_filesystem_type(static_cast<uint64_t>(status.f_type), folder);
}

std::optional<std::string> unmounted_above(const std::string& folder, const std::string& fstab,
                                           const std::string& mounts) {
  const auto wanted = places_in(fstab);
  if (wanted.empty()) return std::nullopt;
  const auto mounted = places_in(mounts);
  std::error_code failed;
  const std::filesystem::path named = std::filesystem::absolute(folder, failed);
  std::filesystem::path place = std::filesystem::weakly_canonical(named, failed);
  if (failed) return std::nullopt;
  // A line may reach its mountpoint through a symbolic link, as where /srv is /var/srv. Other mountpoints may hang, so
  // only those are resolved whose last name is part of the directory's path.
  std::map<std::string, std::string> aliases;  // by the real path
  for (const auto& line : wanted) {
    const std::filesystem::path mountpoint = line.first, name = mountpoint.filename();
    if (std::ranges::count(named, name) + std::ranges::count(place, name) > 0)
      aliases[std::filesystem::weakly_canonical(mountpoint, failed)] = mountpoint;
  }
  for (; place.has_relative_path(); place = place.parent_path()) {
    const std::string name = place.string();
    if (mounted.contains(name)) return std::nullopt;
    if (wanted.contains(name)) return name;
    if (aliases.contains(name)) return aliases[name];
  }
  return std::nullopt;
}

Result<void> check_disk_is_mounted(const std::string& folder) {
  const std::optional<std::string> place = unmounted_above(folder);
  if (!place) return {};
  return Error(ErrorCode::kBusy, "/etc/fstab has a disk for " + *place + ", but it is not mounted: mount it first");
}

std::string filesystem_of(const std::string& folder, const std::string& mounts) {
  const auto mounted = places_in(mounts);
  std::error_code failed;
  const std::filesystem::path real = std::filesystem::weakly_canonical(folder, failed);
  std::filesystem::path place = real;
  while (place.has_relative_path() && !mounted.contains(place))
    place = place.parent_path();
  const auto found = mounted.find(place);
  if (found == mounted.end()) return {};
  const MountedType& type = found->second;
  return type.name == "btrfs" && (type.nodatacow || has_nocow_flag(real)) ? "btrfs (nodatacow)" : type.name;
}

std::optional<HiddenPlace> place_units_hide(const std::string& folder) {
  static const HiddenPlace kPlaces[] = {{"/home", "ProtectHome"},
                                        {"/root", "ProtectHome"},
                                        {"/run/user", "ProtectHome"},
                                        {"/tmp", "PrivateTmp"},
                                        {"/var/tmp", "PrivateTmp"}};
  const std::filesystem::path named = std::filesystem::absolute(folder).lexically_normal();
  std::error_code failed;  // links in a hidden directory cannot be resolved
  const std::filesystem::path real = std::filesystem::weakly_canonical(named, failed);
  for (const HiddenPlace& place : kPlaces) {
    const std::string inside = place.directory + "/";
    if ((named / "").string().starts_with(inside) || (real / "").string().starts_with(inside)) return place;
  }
  return std::nullopt;
}

bool is_hidden(const HiddenPlace& place, const std::string& mountinfo) {
  std::ifstream mounts(mountinfo);
  bool hidden = false;  // the last mount on a directory covers the others
  for (std::string line; std::getline(mounts, line);) {
    std::istringstream fields(line);  // proc(5), /proc/pid/mountinfo
    std::string id, parent, device, root, directory;
    fields >> id >> parent >> device >> root >> directory;
    if (directory != place.directory) continue;
    // systemd mounts these for ProtectHome=yes and PrivateTmp=yes.
    hidden = root.contains("/systemd/inaccessible/") || root.contains("/systemd-private-");
  }
  return hidden;
}

Error hidden_from_service(const std::string& folder, const HiddenPlace& place) {
  return Error(ErrorCode::kNotSupported, folder + ": the service cannot see " + place.directory + " (" + place.setting +
                                             " in its unit). Use a directory elsewhere, or set " + place.setting +
                                             "=no under [Service] with 'systemctl edit'");
}

}  // namespace cairn
