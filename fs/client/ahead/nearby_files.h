// NearbyFiles saves round trips of programs that read many small files of a directory in any order, as compilers,
// Python and data loaders do. When the round trips so far have cost as much as getting everything, it first lists the
// directory with the files' layouts, and then fetches their data. ReadAhead follows the order of the listing instead.
//
// Event-loop thread only. Its tasks run in the client's TaskGroup.
#pragma once

#include <cstdint>
#include <functional>
#include <unordered_map>

#include "fs/client/inodes.h"
#include "fs/client/local_files.h"
#include "fs/client/names.h"
#include "fs/client/read/chunk_finder.h"

namespace cairn {

class NearbyFiles {
 public:
  // Lists a whole directory, with attributes.
  using List = std::function<Task<void>(InodeId)>;
  NearbyFiles(ReaderShared& shared, Inodes& inodes, Names& names, LocalFiles& files, List list)
      : shared_(shared), inodes_(inodes), names_(names), files_(files), list_(std::move(list)) {}

  // A program reads the start of this file, and neither the kernel nor the mount has it.
  void note_read(const Inode& file);
  // Whether lookups and listings should ask for the layouts of small files: programs have just read some.
  bool wants_layouts() const { return shared_.world.clock().now() < reading_until_; }

 private:
  struct Directory {
    uint32_t layouts_asked = 0;  // one by one
    uint32_t reads = 0;          // without a long pause
    TimePoint read_at{};
    uint64_t listed_edition = 0;
    TimePoint listed_at{};
    bool listing = false;
  };

  Task<void> list(InodeId directory);
  void fetch_if_worthwhile(const Inode& directory, Directory& state);
  Task<void> fetch(Inode& file);

  ReaderShared& shared_;
  Inodes& inodes_;
  Names& names_;
  LocalFiles& files_;
  List list_;
  std::unordered_map<InodeId, Directory> directories_;
  TimePoint reading_until_{};
};

}  // namespace cairn
