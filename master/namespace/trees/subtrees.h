// Lists the directories below one that have settings, an account or snapshots. A rollback needs them, because it
// replaces these directories by clones. Call this through Machine::read().
#pragma once

#include <set>

#include "common/proto/messages.h"
#include "master/namespace/record_reader.h"

namespace cairn {

// The next directories of the whole cluster that have a TreeRecord or an account: enough for one page.
std::set<InodeId> trees_after(const RecordReader& records, uint64_t after);
// Likewise, and also those that have exports or a list of changes.
std::set<InodeId> subtrees_after(const RecordReader& records, uint64_t after);
// All directories with exports whose numbers are higher than `after`.
std::set<InodeId> exported_after(const RecordReader& records, uint64_t after);
// Answers a request with `subtrees`. A page fits into the ioctl of a command (fs/fuse/tree_ioctl.h).
Result<TreeInfoReply> read_subtrees(const RecordReader& records, const TreeInfoRequest& request);

}  // namespace cairn
