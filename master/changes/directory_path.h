// The present path of a directory, for a mount that raises inotify events there. Pure.
#pragma once

#include "master/changes/reader_rights.h"
#include "master/namespace/machine.h"

namespace cairn {

// Answers ChangeListsRequest::path_below. kNotFound also if the reader may not list a directory on the way.
Result<ChangeListsReply> find_directory_path(const RecordReader& records, const ChangeListsRequest& request,
                                             const ReaderRights& rights);

}  // namespace cairn
