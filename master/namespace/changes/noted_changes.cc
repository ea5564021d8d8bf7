#include "master/namespace/changes/noted_changes.h"

#include <optional>
#include <ranges>
#include <variant>

#include "common/namespace/attribute_changes.h"

namespace cairn {
namespace {

// A change of a file is listed under so many of its names. Backups with hard links have thousands.
constexpr size_t kListedNamesMax = 16;

// Visits one operation that has succeeded.
class OperationNotes {
 public:
  OperationNotes(ChangeBatch& batch, const MutationReply& reply, const Origin& origin)
      : batch_(batch), records_(batch.records()), reply_(reply), origin_(origin) {
    batch_.set_author(origin.uid, origin.program);
  }

  void operator()(const CreateOp& op) {
    assume_user(op.uid);
    if (!op.unnamed) add_name(ChangeKind::kCreated, op.parent, op.name);
  }
  void operator()(const CreateTreeOp& op) {
    assume_user(op.user.uid);
    add_name(ChangeKind::kCreated, op.directory, op.name);
  }
  void operator()(const LinkOp& op) { add_name(ChangeKind::kCreated, op.new_parent, op.new_name, true); }
  void operator()(const CloneTreeOp& op) {
    assume_user(op.user.uid);
    add_name(ChangeKind::kCreated, op.directory, op.name, true);
  }
  // A restored directory is empty.
  void operator()(const RestoreTrashOp& op) {
    assume_user(op.user.uid);
    add_name(ChangeKind::kCreated, op.new_parent, op.new_name, reply_.attributes.type != FileType::kDirectory);
  }
  void operator()(const UnlinkOp& op) {
    assume_user(op.by);
    add_name(ChangeKind::kRemoved, op.parent, op.name);
  }
  void operator()(const RmdirOp& op) {
    assume_user(op.by);
    add_name(ChangeKind::kRemoved, op.parent, op.name);
  }
  void operator()(const RenameOp& op) {
    assume_user(op.by);
    const Attributes& moved = reply_.attributes;
    const Attributes& other = reply_.replaced;
    const ChangeBatch::Place from{op.parent, op.name};
    const ChangeBatch::Place to{op.new_parent, op.new_name};
    const std::optional<DentryRecord> left = records_.dentry(op.parent, op.name);
    if (left && left->inode == moved.inode) return;  // both names refer to one inode, so nothing has changed
    if (op.exchange) {
      batch_.add({ChangeKind::kCreated, moved.inode, moved.type, to, {}, other.inode, true});
      batch_.add({ChangeKind::kCreated, other.inode, other.type, from, {}, moved.inode, true});
      return;
    }
    batch_.add({ChangeKind::kMoved, moved.inode, moved.type, to, from, other.inode});
    if (left) batch_.add({ChangeKind::kCreated, left->inode, left->type, from});  // a whiteout
  }

  // A commit that only seals or trims chunks changes no content.
  void operator()(const CommitOp& op) {
    if (op.mtime || op.size_at_least || !op.reservations.empty()) add_inode(ChangeKind::kWritten, op.inode, origin_);
  }
  void operator()(const CloneRangeOp& op) { add_inode(ChangeKind::kWritten, op.target, origin_); }
  void operator()(const ClosedFilesOp& op) {
    for (const ClosedFilesOp::File& file : op.files) {
      batch_.set_author(file.origin.uid, file.origin.program);
      add_inode(ChangeKind::kClosed, file.inode, file.origin);
    }
  }
  // A truncation also sets times, and may clear set-id bits.
  void operator()(const SetAttributesOp& op) {
    if (op.size) add_inode(ChangeKind::kWritten, op.inode, origin_);
    if (op.size ? op.mode || op.uid || op.gid : !changes_nothing(op))
      add_inode(ChangeKind::kAttributes, op.inode, origin_);
  }
  void operator()(const SetXattrOp& op) { add_inode(ChangeKind::kAttributes, op.inode, origin_); }
  void operator()(const RemoveXattrOp& op) { add_inode(ChangeKind::kAttributes, op.inode, origin_); }
  void operator()(const SetGoalOp& op) { add_inode(ChangeKind::kAttributes, op.inode, origin_); }

  void operator()(const auto& /*op*/) {}

  // Adds a change that has no name of its own. The mount's name for a file counts if it still leads to that file.
  void add_inode(ChangeKind kind, InodeId id, const Origin& origin) {
    const std::optional<InodeRecord> inode = records_.inode(id);
    if (!inode || inode->attributes.nlink == 0) return;
    if (kind == ChangeKind::kClosed && inode->attributes.type != FileType::kRegular) return;
    const auto add = [&](InodeId directory, std::string_view name) {
      batch_.add({kind, id, inode->attributes.type, {directory, name}});
    };
    const std::optional<DentryRecord> hint =
        origin.directory ? records_.dentry(origin.directory, origin.name) : std::nullopt;
    const bool is_named = hint && hint->inode == id;
    if (is_named) add(origin.directory, origin.name);
    if (inode->names.empty()) {
      if (!is_named) add(id == kRootInode ? InodeId() : inode->parent, {});
      return;
    }
    const bool has_cookie = is_named && std::ranges::count(inode->names, NamePlace{origin.directory, hint->cookie}) > 0;
    for (const NamePlace& place : inode->names | std::views::take(kListedNamesMax)) {
      if (is_named && place == NamePlace{origin.directory, has_cookie ? hint->cookie : 0}) continue;
      const std::optional<CookieRecord> entry = records_.cookie(place.directory, place.cookie);
      add(place.directory, entry ? entry->name : std::string());
    }
  }

 private:
  // In old logs, mounts name a user only in some operations.
  void assume_user(std::optional<uint32_t> uid) {
    if (origin_.uid == kUnknownUser && uid) batch_.set_author(*uid, origin_.program);
  }
  void add_name(ChangeKind kind, InodeId directory, std::string_view name, bool with_content = false) {
    batch_.add({kind, reply_.attributes.inode, reply_.attributes.type, {directory, name}, {}, {}, with_content});
  }

  ChangeBatch& batch_;
  const RecordReader& records_;
  const MutationReply& reply_;
  const Origin& origin_;
};

}  // namespace

void note_before_operation(ChangeBatch& batch, const MetaOp& op) {
  InodeId inode;
  if (const auto* set = std::get_if<SetAttributesOp>(&op); set != nullptr && (set->mode || set->uid || set->gid))
    inode = set->inode;
  if (const auto* set = std::get_if<SetXattrOp>(&op)) inode = set->inode;
  if (const auto* removal = std::get_if<RemoveXattrOp>(&op)) inode = removal->inode;
  batch.note_permissions(inode);
}

void note_operation(ChangeBatch& batch, const MetaOp& op, const MutationReply& reply, const Origin& origin) {
  std::visit(OperationNotes(batch, reply, origin), op);
}

void note_recovered_data(Transaction& tx, InodeId file) {
  if (tx.counters().trees.change_lists == 0) return;
  ChangeBatch batch(tx, {});
  const MutationReply no_reply;
  const Origin unknown;
  OperationNotes(batch, no_reply, unknown).add_inode(ChangeKind::kWritten, file, unknown);
  batch.write();
}

}  // namespace cairn
