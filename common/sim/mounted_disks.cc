#include "common/sim/mounted_disks.h"

#include "common/base/check.h"
#include "common/kv/folder.h"

namespace cairn {

MountedDisks::MountedDisks(uint64_t root_capacity_bytes) {
  mounts_.push_back(Mount{"", std::make_unique<MemoryDisk>(root_capacity_bytes)});
}

// The disk stores whole paths, so that its errors name them.
MemoryDisk& MountedDisks::mount(const std::string& folder, uint64_t capacity_bytes) {
  CHECK(number_of(folder) == 0);
  mounts_.push_back(Mount{folder, std::make_unique<MemoryDisk>(capacity_bytes)});
  MemoryDisk& disk = *mounts_.back().disk;
  const Result<void> made = make_durable_folder(disk, folder);
  CHECK(made.has_value());
  return disk;
}

size_t MountedDisks::number_of(const std::string& path) const {
  for (size_t number = 1; number < mounts_.size(); ++number) {
    const std::string& folder = mounts_[number].folder;
    if (path == folder || path.starts_with(folder + "/")) return number;
  }
  return 0;
}

Duration MountedDisks::take_cost() {
  Duration cost = Duration::zero();
  for (const Mount& one : mounts_)
    cost += one.disk->take_cost();
  return cost;
}

Duration MountedDisks::take_delay(TimePoint now) {
  Duration delay = Duration::zero();
  for (const Mount& one : mounts_)
    delay += one.disk->take_delay(now);
  return delay;
}

Result<void> MountedDisks::rename(const std::string& from, const std::string& to) {
  if (number_of(from) != number_of(to)) return Error(ErrorCode::kInvalid, to + " is on another disk than " + from);
  return of(from).rename(from, to);
}

Result<void> MountedDisks::link(const std::string& from, const std::string& to) {
  if (number_of(from) != number_of(to)) return Error(ErrorCode::kInvalid, to + " is on another disk than " + from);
  return of(from).link(from, to);
}

}  // namespace cairn
