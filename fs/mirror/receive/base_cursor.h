// BaseCursor is the current path of a stream, in the mirror's own snapshot of the base. Renames in the live tree do not
// affect it, and it follows no symbolic link.
//
// Event-loop thread only.
#pragma once

#include <string>
#include <vector>

#include "fs/client/file_system.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

class BaseCursor {
 public:
  struct Step {
    std::string name;
    InodeId inode;
    FileType type = FileType::kDirectory;
  };

  // `top` 0: there is no base.
  BaseCursor(FileSystem& fs, InodeId top) : fs_(fs), steps_{Step{.inode = top}} {}

  // RecordOrder must have accepted the record. kNotFound if the base lacks a name. After an error, only path() may be
  // used, and ends with that name.
  Task<Result<void>> move(Path path);
  bool is_at_top() const { return steps_.size() == 1; }
  const Step& last() const { return steps_.back(); }
  InodeId directory() const { return steps_[steps_.size() - 2].inode; }  // of last(); not at the top
  std::string path() const;                                              // empty at the top

 private:
  FileSystem& fs_;
  std::vector<Step> steps_;
};

}  // namespace cairn::mirror
