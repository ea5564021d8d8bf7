// SnapshotWalk visits everything in a snapshot, each directory before its entries. It uses only ordinary listings, so
// it does not share the mistakes of a round. A walk can continue in a later snapshot of the same directory.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "fs/mirror/listing.h"

namespace cairn::mirror {

class SnapshotWalk {
 public:
  struct Visit {
    size_t depth = 0;  // 0: the top, which has no name
    std::string name;
    Attributes attributes;
    bool is_repeated = false;  // a directory on the way to where the walk continues
  };

  // `from`: an earlier cookies(). The walk then continues with that entry, or with the next one if it is gone.
  SnapshotWalk(FileSystem& fs, InodeId top, std::vector<uint64_t> from = {})
      : fs_(fs), top_(top), from_(std::move(from)) {}

  // No value at the end. Errors name the path.
  Task<Result<std::optional<Visit>>> next();
  // These describe the last visit.
  std::vector<uint64_t> cookies() const;
  std::string path() const;

 private:
  struct Level {
    Listing entries;
    uint64_t cookie = 0;  // this and the next: of the entry that was visited last
    std::string name = {};
  };

  Visit visit(std::string name, const Attributes& attributes);

  FileSystem& fs_;
  const InodeId top_;
  std::vector<uint64_t> from_;  // empty once the walk has left that way
  bool has_begun_ = false;
  std::vector<Level> levels_;
};

}  // namespace cairn::mirror
