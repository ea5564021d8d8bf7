// What the users of commands may do (User). The kernel checks nothing for them, unlike for other operations.
#include <algorithm>

#include "common/namespace/actor.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {

Result<void> check_name_index(const Transaction& tx) {
  if (tx.counters().trees.name_index == NameIndex::kComplete) return {};
  return name_index_incomplete(tx.counters());
}

Error name_index_incomplete(const CounterRecord& counters) {
  const uint64_t percent =
      std::min<uint64_t>(99, counters.trees.indexed * 100 / std::max<uint64_t>(counters.inodes, 1));
  return Error(ErrorCode::kAgain,
               "the masters first index the files of this upgraded cluster: " + std::to_string(percent) + " % done");
}

Result<void> check_frozen(const Transaction& tx, uint64_t sessions_below) {
  for (uint64_t id = sessions_below; id != 0 && id < tx.counters().next_session; ++id) {
    const std::optional<SessionRecord> session = tx.session(SessionId{id});
    if (session && !session->ended && !session->mountpoint.empty())
      return Error(ErrorCode::kAgain, "a mount has just started");
  }
  return {};
}

Result<void> may_snapshot(const RecordReader& records, const User& user, const InodeRecord& directory) {
  if (user.admin) return {};
  if (directory.attributes.uid != user.uid)
    return Error(ErrorCode::kPermission, "only the directory's owner or root may do this");
  if (owners_may_snapshot(records, live_inode(records, directory.attributes.inode))) return {};
  return Error(ErrorCode::kPermission, "only root may do this here; root can allow it with 'cairn snapshot allow'");
}

Result<InodeRecord> directory_for_name(const RecordReader& records, const User& user, InodeId id,
                                       std::string_view name) {
  if (Result<void> named = check_name(name); !named) return named.error();
  Result<InodeRecord> directory = find_directory(records, id);
  if (!directory) return directory;
  const std::optional<PosixAcl> acl = find_acl(records, *directory, AclKind::kAccess);
  const std::optional<Actor> actor =
      Actor::of({.squash = ExportRule::Squash::kAll, .uid = user.uid, .gid = user.gid, .groups = user.groups});
  if (!user.admin && !actor->may(directory->attributes, acl ? &*acl : nullptr, kMayWrite | kMayExecute))
    return Error(ErrorCode::kAccess, "you may not write to the directory");
  if (find_entry(records, *directory, name)) return Error(ErrorCode::kExists, "the name exists already");
  return directory;
}

}  // namespace cairn
