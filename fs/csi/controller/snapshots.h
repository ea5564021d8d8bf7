// Snapshots takes, finds and deletes the snapshots of volumes. An index on the mount leads from a snapshot's id to its
// volume, also after that is deleted. The entry is written before the snapshot, and removed after it.
//
// Any thread. Blocking. The constructor's arguments must outlive it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "fs/csi/layout.h"
#include "fs/csi/operation_locks.h"

namespace cairn::csi_driver {

struct VolumeSnapshot {
  std::string id, volume;
  uint64_t bytes = 0;  // the size of the volume
  int64_t created_ns = 0;
};

// What a new volume is cloned from.
struct VolumeContent {
  std::string path;  // of a volume's own directory, perhaps in a snapshot; empty: nothing
  uint64_t bytes = 0;
};

class Snapshots {
 public:
  Snapshots(const Layout& layout, OperationLocks& locks) : layout_(layout), locks_(locks) {}

  // kExists if the name belongs to a snapshot of another volume. `lock_ms`: 0 for no lock.
  Result<VolumeSnapshot> create(const std::string& name, const std::string& volume, uint64_t lock_ms = 0);
  // Only marks the snapshot, because clones may still need it. Succeeds for an unknown one.
  Result<void> remove(const std::string& id);

  // These fail with kNotFound.
  Result<VolumeSnapshot> find(const std::string& id) const;
  Result<VolumeContent> content_of(const std::string& id) const;
  // The names in the index, sorted. Some may be unknown to find().
  Result<std::vector<std::string>> names() const;

  // For the Reaper: deletes the snapshot of a marked entry, or the entry of a snapshot that was never taken. kBusy
  // while a clone needs the snapshot, and kPermission while it is locked.
  Result<void> reap(const std::string& name);

 private:
  struct Entry {
    std::string volume;
    uint64_t inode = 0, bytes = 0;  // of the volume
  };
  Result<Entry> read_entry(const std::string& name) const;
  Result<void> write_entry(const std::string& id, const std::string& volume);
  Result<MountedDirectory> open_volume(const Entry& entry, std::string* path = nullptr) const;

  const Layout& layout_;
  OperationLocks& locks_;
};

}  // namespace cairn::csi_driver
