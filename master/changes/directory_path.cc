#include "master/changes/directory_path.h"

#include <utility>

#include "master/namespace/changes/record_draft.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {

Result<ChangeListsReply> find_directory_path(const RecordReader& records, const ChangeListsRequest& request,
                                             const ReaderRights& rights) {
  if (const Result<InodeRecord> directory = find_directory(records, request.directory); !directory)
    return directory.error();
  std::optional<std::string> path = path_below(records, request.directory, request.path_below);
  bool is_allowed = path && path->size() <= kListedPathBytesMax;
  records.each_above(request.directory, [&](InodeId above) {
    const std::optional<InodeRecord> inode = above != request.directory ? records.inode(above) : std::nullopt;
    if (inode && !rights.in(records, above).may_list(listed_directory(records, *inode))) is_allowed = false;
    return is_allowed && above != request.path_below;
  });
  if (!is_allowed) return ErrorCode::kNotFound;
  return ChangeListsReply{.path = std::move(*path)};
}

}  // namespace cairn
