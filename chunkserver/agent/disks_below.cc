#include "chunkserver/agent/disks_below.h"

#include <algorithm>
#include <array>

#include "common/runtime/storage_below.h"

namespace cairn {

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

DisksBelow find_disks_below(const std::string& folder) {
  const StorageBelow below = storage_below(folder);
  const auto rotates = [](const std::string& name) { return is_hard_disk("/sys/block/" + name); };
  return {.filesystem = below.filesystem,
          .devices = below.disks.names,
          .hard_disk = std::ranges::any_of(below.disks.names, rotates)};
}

}  // namespace cairn
