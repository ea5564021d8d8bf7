#include "fs/mirror/receive/base_cursor.h"

#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "fs/mirror/listing.h"

namespace cairn::mirror {

Task<Result<void>> BaseCursor::move(Path path) {
  steps_.resize(path.kept + 1);
  for (std::string& name : path.names) {
    const Step directory = last();
    steps_.push_back({.name = std::move(name)});
    Result<Attributes> found = Attributes();
    if (directory.type == FileType::kDirectory) found = co_await look_up(fs_, directory.inode, last().name);
    if (!found) co_return found.error();
    if (!found->inode || snapshot_slot(found->inode) != snapshot_slot(directory.inode))
      co_return Error(ErrorCode::kNotFound, "the mirror's newest state lacks it");
    steps_.back().inode = found->inode;
    steps_.back().type = found->type;
  }
  co_return Result<void>();
}

std::string BaseCursor::path() const {
  std::string path;
  for (const Step& step : steps_)
    path += (path.empty() ? "" : "/") + step.name;
  return path;
}

}  // namespace cairn::mirror
