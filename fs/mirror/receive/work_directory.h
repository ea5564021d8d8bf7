// WorkDirectory is where a round keeps the inodes that have lost their place, until they get another one or the round
// ends. It lies in the mirror's top directory, and exists only if a round needs it.
//
// Event-loop thread only.
#pragma once

#include <string>

#include "fs/mirror/site.h"

namespace cairn::mirror {

class WorkDirectory {
 public:
  // `round` makes its name unique.
  WorkDirectory(Site& site, const StateId& round);

  const std::string& name() const { return name_; }
  // Like look_up(), anywhere in the live tree. Refuses the names that a stream must not use.
  Task<Result<Attributes>> look_up_for_stream(InodeId directory, std::string name);
  // 0 if it does not exist.
  Task<Result<InodeId>> find();
  Task<Result<InodeId>> find_or_create();
  // With everything in it.
  Task<Result<void>> remove();

 private:
  Site& site_;
  FileSystem& fs_;
  const InodeId top_;
  const std::string name_;
  InodeId inode_;
};

// The error for a directory that a round cannot remove because it has snapshots. It names their present path.
Task<Error> snapshots_in_the_way(Site& site, InodeId directory);
// Removes everything in a directory, at any depth. Errors name the path below `path`.
Task<Result<void>> empty_directory(Site& site, InodeId directory, std::string path);

}  // namespace cairn::mirror
