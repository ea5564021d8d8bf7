// The answers to requests about trash, snapshots and quotas. Call these through Machine::read(). Each answer fits into
// the ioctl through which a command receives it (fs/fuse/tree_ioctl.h).
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/proto/messages.h"
#include "master/namespace/record_reader.h"

namespace cairn {

Result<TermsReply> read_terms(const RecordReader& records, InodeId inode);
// `now_ms`: the log time.
SnapshotInfo snapshot_info(const SnapshotRecord& snapshot, uint64_t now_ms);
Result<TreeInfoReply> read_tree_info(const RecordReader& records, const TreeInfoRequest& request,
                                     const SessionRecord& asker = {}, uint64_t now_ms = 0);
// The number of open sessions, by host and mountpoint.
using SessionCounts = std::map<std::pair<std::string, std::string>, uint32_t>;
// Answers a request with `claims`, in the order of their inodes.
Result<TreeInfoReply> read_claims(const RecordReader& records, const TreeInfoRequest& request,
                                  const SessionRecord& asker, const SessionCounts& sessions);
Result<ListTrashReply> read_trash(const RecordReader& records, const ListTrashRequest& request, uint64_t log_time_ms);
// kAccess if read_trash() hides one of the entries because a directory above it is closed to the user. Only the leader
// checks this, so that all versions apply the log alike.
Result<void> check_trash_access(const RecordReader& records, const User& user, InodeId top,
                                const std::vector<InodeId>& entries);
Result<AccountsReply> read_accounts(const RecordReader& records, const AccountsRequest& request, uint64_t log_time_ms);
// Lowers the sizes of `space` to the limits of the trees that contain the inode.
Result<StatFsReply> limit_space(const RecordReader& records, const StatFsRequest& request, StatFsReply space);

}  // namespace cairn
