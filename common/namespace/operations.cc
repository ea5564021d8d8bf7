#include "common/namespace/operations.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/namespace/posix_acl.h"
#include "common/namespace/snapshot_inodes.h"

namespace cairn {

namespace {

// ---------------------------------------------------------------- names

Description describe_one(const CreateOp& op) {
  Description it{.inodes = {{op.inode}},
                 .rights = {{op.parent, Need::kNames}},
                 .creates = op.type,
                 .opens = op.open,
                 .local = true};
  if (!op.unnamed) it.names = {{op.parent, op.name, NameAfter::kObject}};
  if (op.type == FileType::kCharDevice || op.type == FileType::kBlockDevice)
    it.rights.push_back({op.parent, Need::kRoot});
  return it;
}
// Linking changes the file. Without the right to do so, a file from a read-only export could get a name in a writable
// one.
Description describe_one(const LinkOp& op) {
  return {.names = {{op.new_parent, op.new_name, NameAfter::kObject}},
          .inodes = {{op.inode, RecallKind::kAttributes}},
          .rights = {{op.inode, Need::kOwnOrWrite}, {op.new_parent, Need::kNames}},
          .local = true};
}
Description describe_one(const UnlinkOp& op) {
  const NamedBefore removed{.file = RecallKind::kAttributes, .loses_name = true};
  return {.names = {{op.parent, op.name, NameAfter::kNothing, removed}},
          .rights = {{op.parent, Need::kNames, op.name}},
          .frees_space = true,
          .local = true};
}
Description describe_one(const RmdirOp& op) {
  const NamedBefore removed{.subdirectory = RecallKind::kContent, .loses_name = true};
  return {.names = {{op.parent, op.name, NameAfter::kNothing, removed}},
          .rights = {{op.parent, Need::kNames, op.name}},
          .frees_space = true,
          .local = true};
}
Description describe_one(const RenameOp& op) {
  // A directory that moves gets another "..".
  const RecallKind directory = op.parent == op.new_parent ? RecallKind::kAttributes : RecallKind::kContent;
  const NamedBefore moved{.file = RecallKind::kAttributes, .subdirectory = directory};
  NamedBefore replaced{.file = RecallKind::kAttributes, .subdirectory = RecallKind::kContent, .loses_name = true};
  if (op.no_replace) replaced = {};
  if (op.exchange) replaced = moved;
  const NameAfter old_name = op.exchange   ? NameAfter::kReplaced
                             : op.whiteout ? NameAfter::kUnknown
                                           : NameAfter::kNothing;
  return {.names = {{op.parent, op.name, old_name, moved}, {op.new_parent, op.new_name, NameAfter::kObject, replaced}},
          .rights = {{op.parent, Need::kNames, op.name}, {op.new_parent, Need::kNames, op.new_name}},
          .local = !op.whiteout};
}

// ---------------------------------------------------------------- attributes

Description describe_one(const SetAttributesOp& op) {
  // Truncating is a write: a session that is writing the file must commit first.
  const RecallKind recall = op.size ? RecallKind::kExclusive : RecallKind::kAttributes;
  Description it{.inodes = {{.inode = op.inode, .recall = recall, .owner_changes = op.uid.has_value()}}, .local = true};
  if (op.mode || op.uid || op.gid || (op.atime && !op.atime_now) || (op.mtime && !op.mtime_now))
    it.rights.push_back({.inode = op.inode, .need = Need::kOwn, .uid = op.uid, .gid = op.gid});
  if (op.size) it.rights.push_back({op.inode, Need::kWrite});
  if (it.rights.empty()) it.rights.push_back({op.inode, Need::kOwnOrWrite});
  it.blocks_write_back = op.size.has_value();  // the kernel holds dirty pages back
  return it;
}
Need need_to_set(std::string_view xattr) {
  if (xattr.starts_with("user.")) return Need::kWrite;
  return xattr == kAclAccessName || xattr == kAclDefaultName ? Need::kOwn : Need::kRoot;
}
Description describe_one(const SetXattrOp& op) {
  return {.inodes = {{op.inode, RecallKind::kAttributes}},
          .rights = {{op.inode, op.acl != AclKind::kNone ? Need::kOwn : need_to_set(op.name)}},
          .local = true};
}
Description describe_one(const RemoveXattrOp& op) {
  return {.inodes = {{op.inode, RecallKind::kAttributes}}, .rights = {{op.inode, need_to_set(op.name)}}, .local = true};
}
Description describe_one(const SetGoalOp& op) {
  return {.inodes = {{op.inode, RecallKind::kAttributes}}, .rights = {{op.inode, Need::kOwn}}};
}
// Rights: see ClientRights::visible().
Description describe_one(const SetAccessTimesOp& op) {
  Description it;
  for (const SetAccessTimesOp::Item& item : op.items)
    it.inodes.push_back({item.inode});
  return it;
}

// ---------------------------------------------------------------- data

Description describe_one(const CommitOp& op) {
  Description it{.inodes = {{op.inode, RecallKind::kContent}},
                 .rights = {{op.inode, Need::kWrite}},
                 .commits = true,
                 .frees_space = true,
                 .local = true};
  // After the last close, a commit may only seal chunks. Nothing visible changes.
  const bool changes = op.size_at_least || op.mtime || op.clear_set_id || !op.reservations.empty();
  if (!changes && std::ranges::all_of(op.chunks, &CommitOp::Chunk::seal)) it.inodes[0].recall.reset();
  return it;
}
// Rights for the single files: see ClientRights::keep_writable().
Description describe_one(const ClosedFilesOp& /*op*/) {
  return {.rights = {{{}, Need::kWrite}}};
}
Description describe_one(const CloneRangeOp& op) {
  return {.inodes = {{op.target, RecallKind::kExclusive}, {op.source, RecallKind::kReader}},
          .rights = {{op.source, Need::kRead}, {op.target, Need::kWrite}},
          .blocks_write_back = true};  // no commit of an older chunk may follow the clone
}

// ---------------------------------------------------------------- trash, snapshots and quotas

Description describe_one(const SetTreeOp& op) {
  return {.rights = {{op.directory, Need::kManage}}, .about_trees = true};
}
Description describe_one(const ClaimOp& op) {
  return {.rights = {{op.directory, Need::kManage}}, .frees_space = true, .about_trees = true};
}

// The leader also recalls the directory's `.snapshots`, whose number only the masters know.
Description describe_one(const SnapshotOp& op) {
  const bool creates = !op.remove && !op.lock_only;
  return {.rights = {{op.directory, Need::kManage}}, .frees_space = !creates, .about_trees = true, .freezes = creates};
}
Description describe_one(const MirrorOp& op) {
  using enum MirrorChange;
  const bool freezes = op.change == kHandOver || op.change == kRevert || op.change == kResync || op.change == kFinish ||
                       op.change == kTakeState;
  return {.rights = {{op.directory, Need::kManage}}, .frees_space = !freezes, .about_trees = true, .freezes = freezes};
}
Description describe_one(const CloneTreeOp& op) {
  return {.names = {{op.directory, op.name, NameAfter::kObject}},
          .inodes = {{}},
          .rights = {{op.source, Need::kInside}, {op.directory, Need::kManage}},
          .creates = FileType::kDirectory,
          .about_trees = true,
          .freezes = !in_snapshot(op.source)};
}
Description describe_one(const RestoreTrashOp& op) {
  Description what{.names = {{op.new_parent, op.new_name, NameAfter::kObject}},
                   .inodes = {{op.inode, RecallKind::kAttributes}},
                   .rights = {{op.directory, Need::kManage}, {op.new_parent, Need::kManage}},
                   .about_trees = true};
  if (!op.file) return what;
  what.inodes.push_back({op.file, RecallKind::kAttributes});
  what.rights.push_back({op.file, Need::kOwnOrWrite});  // as for LinkOp: the file may be outside of the exports by now
  return what;
}
Description describe_one(const PurgeTrashOp& op) {
  return {.rights = {{op.directory, Need::kManage}}, .frees_space = true, .about_trees = true};
}
Description describe_one(const SetQuotaOp& op) {
  const InodeId top = op.account.kind == AccountKind::kTree ? op.directory : kRootInode;
  return {.rights = {{top, Need::kManage}}, .about_trees = true, .freezes = !op.relaxes};
}
Description describe_one(const CreateTreeOp& op) {
  return {.names = {{op.directory, op.name, NameAfter::kObject}},
          .inodes = {{}},
          .rights = {{op.directory, Need::kManage}},
          .creates = FileType::kDirectory,
          .about_trees = true,
          .freezes = op.first_limits};
}
Description describe_one(const SetChangeListOp& op) {
  return {.rights = {{op.directory, Need::kManage}}, .frees_space = !op.on, .about_trees = true};
}
Description describe_one(const EscrowOp& op) {
  if (op.give_back) return {.frees_space = true, .about_trees = true};
  return {.rights = {{{}, Need::kWrite}}, .about_trees = true};
}

// ---------------------------------------------------------------- what belongs to the session
// It needs no right to return that.

Description describe_one(const ReleaseOrphansOp& op) {
  Description it{.frees_space = true};
  for (InodeId inode : op.inodes)
    it.inodes.push_back({inode});
  return it;
}
Description describe_one(const GrantChunksOp&) {
  return {.rights = {{{}, Need::kWrite}}};
}
Description describe_one(const ReturnChunksOp&) {
  return {};
}
Description describe_one(const GrantInodesOp&) {
  return {.rights = {{{}, Need::kWrite}}};
}
Description describe_one(const SetLockOp& op) {
  const bool removes = op.lock.mode == LockMode::kUnlock;
  return {.inodes = {{op.inode}},
          .rights = {{op.inode}},
          .frees_space = true,
          .locks = removes ? LockChange::kRemove : LockChange::kSet};
}
Description describe_one(const ReplaceLocksOp& op) {
  return {.inodes = {{op.inode}},
          .rights = {{op.inode}},
          .frees_space = true,
          .locks = op.locks.empty() ? LockChange::kRemove : LockChange::kReport};
}
Description describe_one(const ReleaseLocksOp& op) {
  return {.inodes = {{op.inode}}, .frees_space = true, .locks = LockChange::kRemove};
}
Description describe_one(const JournalOp&) {
  return {};
}

// ---------------------------------------------------------------- what names refer to

NamedInode inode_after(const Description& it, NameAfter after, const std::vector<NamedInode>& named) {
  switch (after) {
    case NameAfter::kObject:
      if (it.inodes.empty()) return named[0];
      return {it.inodes[0].inode, it.creates.value_or(FileType::kRegular)};
    case NameAfter::kReplaced:
      return named[1];
    case NameAfter::kNothing:
    case NameAfter::kUnknown:
      break;
  }
  return {};
}

}  // namespace

Description describe(const MetaOp& op) {
  return std::visit([](const auto& one) { return describe_one(one); }, op);
}

bool changes_snapshots(MirrorChange change) {
  using enum MirrorChange;
  return change == kPromote || change == kPin || change == kForget || change == kKeepState ||
         describe_one(MirrorOp{.change = change}).freezes;
}

User* user_in(MetaOp& op) {
  return std::visit(
      [](auto& one) -> User* {
        if constexpr (requires { one.user; }) return &one.user;
        return nullptr;
      },
      op);
}

Affected affected_by(const Description& description, const std::vector<NamedInode>& named) {
  Affected all;
  for (const NameUse& name : description.names)
    all.inodes.push_back({.inode = name.directory, .recall = RecallKind::kName, .name = name.name});
  all.inodes.insert(all.inodes.end(), description.inodes.begin(), description.inodes.end());
  if (description.creates) all.made = description.inodes[0].inode;
  for (size_t i = 0; i < named.size() && named[i].inode; ++i) {
    const NamedBefore& before = description.names[i].before;
    const bool directory = named[i].type == FileType::kDirectory;
    const std::optional<RecallKind> recall = directory ? before.subdirectory : before.file;
    // A rename changes nothing if both names refer to the same file.
    if (!recall || (i > 0 && named[i].inode == named[0].inode)) break;
    all.inodes.push_back({named[i].inode, recall});
    if (before.loses_name && !directory) all.losing = named[i].inode;
  }
  return all;
}

Result<std::vector<Affected>> affected_by(const JournalOp& journal, const FindName& find) {
  std::map<std::pair<InodeId, std::string_view>, NamedInode> changed;  // by earlier entries
  std::vector<Affected> all;
  all.reserve(journal.entries.size());
  for (const JournalEntry& entry : journal.entries) {
    const Description it = describe(entry.op);
    std::vector<NamedInode> named(it.names.size());
    for (size_t i = 0; i < named.size(); ++i) {
      const NameUse& name = it.names[i];
      if (!name.before.changes()) continue;
      auto known = changed.find({name.directory, name.name});
      Result<NamedInode> found = known != changed.end() ? known->second : find(name.directory, name.name);
      if (!found) return found.error();
      named[i] = *found;
    }
    all.push_back(affected_by(it, named));
    const bool renames_nothing = named.size() > 1 && (!named[0].inode || named[0].inode == named[1].inode);
    for (const NameUse& name : it.names) {
      if (!renames_nothing) changed[{name.directory, name.name}] = inode_after(it, name.after, named);
    }
  }
  return all;
}

}  // namespace cairn
