#include "chunkserver/store/disks/disk_identity.h"

#include <algorithm>
#include <set>

namespace cairn {
namespace {

// FNV-1a, because all chunkservers of a machine must get the same number, whatever their version.
uint64_t number_for_name(const std::string& boot_id, const std::string& name) {
  if (name.empty()) return 0;
  const std::string text = boot_id + "/" + name;
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c : text)
    hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return std::max<uint64_t>(hash, 1);
}

// The disks of `own`, those of all directories that use one of them, and so on.
std::set<std::string> connected_disks(const DisksBelow& own, const std::vector<DisksBelow>& directories) {
  std::set<std::string> found(own.devices.begin(), own.devices.end());
  const auto is_found = [&found](const std::string& device) { return found.contains(device); };
  for (size_t before = 0; before != found.size();) {
    before = found.size();
    for (const DisksBelow& other : directories) {
      if (std::ranges::any_of(other.devices, is_found)) found.insert(other.devices.begin(), other.devices.end());
    }
  }
  return found;
}

}  // namespace

std::vector<DiskIdentity> identify_disks(const std::vector<DisksBelow>& directories, const std::string& boot_id) {
  std::vector<DiskIdentity> identities;
  for (const DisksBelow& own : directories) {
    const std::set<std::string> disks = connected_disks(own, directories);
    DiskIdentity identity;
    if (!disks.empty()) identity.device = number_for_name(boot_id, *disks.begin());
    for (const std::string& disk : disks) {
      if (disks.size() > 1) identity.members.push_back(number_for_name(boot_id, disk));
    }
    identity.filesystem = number_for_name(boot_id, own.filesystem);
    if (identity.filesystem != 0) {
      identity.directories =
          static_cast<uint32_t>(std::ranges::count(directories, own.filesystem, &DisksBelow::filesystem));
    }
    identities.push_back(identity);
  }
  return identities;
}

}  // namespace cairn
