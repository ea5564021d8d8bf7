// MountedDisks: the disks of a simulated machine, as one Disk. Each path belongs to the disk that is mounted above it,
// or else to the root disk. Renames and links between two disks fail with kInvalid.
//
// Thread-safe, except for mount(). The disks live as long as this object.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/sim/memory_disk.h"

namespace cairn {

class MountedDisks final : public Disk {
 public:
  explicit MountedDisks(uint64_t root_capacity_bytes);

  // Adds an empty disk. `folder` is absolute, and not below another mounted disk.
  MemoryDisk& mount(const std::string& folder, uint64_t capacity_bytes);
  // The root disk has the number 0. The others follow in the order of mounting.
  size_t size() const { return mounts_.size(); }
  MemoryDisk& at(size_t number) { return *mounts_.at(number).disk; }
  size_t number_of(const std::string& path) const;
  // The sums of these functions of MemoryDisk, for all disks.
  Duration take_cost();
  Duration take_delay(TimePoint now);

  Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) override {
    return of(path).open(path, flags);
  }
  Result<bool> exists(const std::string& path) override { return of(path).exists(path); }
  Result<uint64_t> file_size(const std::string& path) override { return of(path).file_size(path); }
  Result<std::vector<std::string>> list(const std::string& folder) override { return of(folder).list(folder); }
  Result<void> make_folder(const std::string& path) override { return of(path).make_folder(path); }
  Result<void> remove(const std::string& path) override { return of(path).remove(path); }
  Result<void> remove_tree(const std::string& path) override { return of(path).remove_tree(path); }
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> link(const std::string& from, const std::string& to) override;
  Result<void> sync_folder(const std::string& folder) override { return of(folder).sync_folder(folder); }
  Result<DiskSpace> space(const std::string& folder) override { return of(folder).space(folder); }
  Result<std::unique_ptr<FolderLock>> lock_folder(const std::string& folder) override {
    return of(folder).lock_folder(folder);
  }

 private:
  struct Mount {
    std::string folder;
    std::unique_ptr<MemoryDisk> disk;
  };
  MemoryDisk& of(const std::string& path) { return at(number_of(path)); }

  std::vector<Mount> mounts_;
};

}  // namespace cairn
