// BasePlaces finds inodes in the base of a round, and stores their paths as a tree. The masters know an inode's
// directories, but not its names. So it lists the directories in which something has changed, and those above them.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/namespace/changed_inodes.h"
#include "fs/client/file_system.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

using PlaceId = size_t;
inline constexpr PlaceId kTopPlace = 0;

struct Place {
  PlaceId parent = kTopPlace;
  size_t depth = 0;
  std::string name;
  InodeId inode;  // in the base; 0: there is no base
  FileType type = FileType::kDirectory;
};

// Inodes are given as snapshot_file().
class BasePlaces {
 public:
  BasePlaces(FileSystem& fs, InodeId top);

  const Place& at(PlaceId id) const { return places_[id]; }
  PlaceId add(PlaceId parent, std::string name, InodeId inode, FileType type);
  std::string path_of(PlaceId id) const;
  // The records that change the current path from one place to another.
  std::vector<Path> way(PlaceId from, PlaceId to) const;

  // Finds one name of each inode that has changed. `changes` must outlive this object.
  Task<Result<void>> find_changed(const ChangedInodes* changes);
  std::optional<PlaceId> of_changed(uint64_t file) const;
  // A name in the base of an inode of the target; no value: the inode is new.
  Task<Result<std::optional<PlaceId>>> find_old(Attributes in_target);

 private:
  Task<Result<void>> walk(bool everything);

  FileSystem& fs_;
  const ChangedInodes* changes_ = nullptr;
  std::vector<Place> places_;
  std::unordered_map<uint64_t, PlaceId> found_;
  bool walked_everything_ = false;
};

}  // namespace cairn::mirror
