// Finds the entries of the trash that may be below a directory, one page at a time.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "master/namespace/record_reader.h"

namespace cairn {

// Returns false if the page is full.
using VisitTrash = std::function<bool(const InodeRecord& inode, const TrashRecord& entry)>;

// Visits all entries below `top`, and perhaps others: trash_path() decides. Begins at `from`, which is empty for the
// first page. Returns the position of the next page, or an empty string after the last one. As with `find`, a directory
// that moves between two pages may be visited twice or not at all.
std::string walk_trash(const RecordReader& records, InodeId top, std::string_view from, const VisitTrash& visit);

}  // namespace cairn
