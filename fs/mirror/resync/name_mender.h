// NameMender makes the names in the live tree of a mirror equal to those that a resync describes. It keeps an inode
// that fits, and replaces any other. Each call can be repeated. It follows no symbolic link.
//
// A file with several names at the source gets one more in the work directory, by which its other names find it.
//
// Event-loop thread only.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <unordered_set>

#include "fs/mirror/receive/file_receiver.h"
#include "fs/mirror/receive/work_directory.h"

namespace cairn::mirror {

class NameMender {
 public:
  NameMender(Site& site, WorkDirectory& work) : site_(site), fs_(site.fs()), work_(work) {}

  // Call it first if the resync does not begin at the top. Otherwise the top's Names remove any old work directory.
  Task<Result<void>> resume();
  // After the last Names of the directory at `path`, removes all its other entries. Errors name the path.
  Task<Result<void>> keep_only(InodeId directory, Names names, std::string path);
  // The caller must release the result. No other file of the source has got the same inode.
  Task<Result<FileReceiver>> provide(InodeId directory, Create create);
  Task<Result<void>> link(InodeId directory, Link link);

 private:
  // Returns the inode 0 if there is none.
  Task<Result<Attributes>> find_linked(uint64_t link_key);
  Task<Result<bool>> fits(Attributes inode, const Create* create);
  Task<Result<FileReceiver>> keep_or_replace(InodeId directory, const Create* create);
  Task<Result<void>> remove(InodeId directory, std::string name, Attributes inode);

  Site& site_;
  FileSystem& fs_;
  WorkDirectory& work_;
  std::optional<std::set<std::string>> unnamed_;  // between the Names of a directory
  std::unordered_set<InodeId> linked_;            // the inodes in the work directory
};

}  // namespace cairn::mirror
