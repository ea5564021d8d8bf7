#include "fs/client/ops/local_changes.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "common/namespace/attribute_changes.h"
#include "common/namespace/operations.h"
#include "common/namespace/posix_acl.h"

namespace cairn::ops {

namespace {
// Below these limits, another attribute always fits. Above them, ask the masters, which check the total size
// (xattr(7)).
constexpr size_t kXattrsMax = 14;
constexpr size_t kXattrValueBytesMax = 4 * kKiB;
constexpr size_t kXattrNameBytesMax = 255;

// Also true if the attributes are unknown.
bool may_have(const Inode& inode, std::string_view xattr) {
  if (inode.attributes.no_xattrs) return false;
  const std::vector<std::string>* names = inode.xattrs();
  return !names || std::ranges::find(*names, xattr) != names->end();
}

bool is_synced(const Inode& inode) {
  return may_have(inode, kSyncedXattr);
}

class LocalChange {
 public:
  explicit LocalChange(Client& client) : client_(client), now_(client.master.now()) {}

  // Whether the masters will allow the operation, as far as this mount knows.
  bool may(const Description& what) const {
    const Actor* actor = client_.master.actor();
    if (!actor) return true;
    return std::ranges::all_of(what.rights, [&](const Want& want) {
      const Inode* inode = held(want.inode);
      if (!inode || may_have(*inode, kAclAccessName)) return false;
      const Inode* goes = want.name.empty() ? nullptr : held(entry(want.inode, want.name));
      return bool{actor->allows(want, {.inode = inode->attributes, .goes = goes ? &goes->attributes : nullptr})};
    });
  }

  // Whether this mount holds everything that the operation touches. Call this before the operation.
  bool has_all(const Description& what) {
    for (const NameUse& name : what.names) {
      const Inode* directory = held(name.directory);
      std::optional<InodeId> there = entry(name.directory, std::string(name.name));
      if (!directory || is_synced(*directory) || !there || name.name.size() > kMaxNameBytes) return false;
      directories_.push_back(directory);
      named_.push_back(held(there));
      if (*there && !named_.back()) return false;
    }
    const auto has = [this](const ChangedInode& changed) { return held(changed.inode) != nullptr; };
    return what.creates || std::ranges::all_of(what.inodes, has);
  }

  bool operator()(CreateOp& op) {
    const bool fits = !op.unnamed && !op.name.empty() && op.symlink_target.size() <= kMaxSymlinkBytes;
    if (!fits || named_[0] || may_have(*directories_[0], kAclDefaultName)) return false;
    if (may_lose_set_gid(op.type, op.mode)) return false;
    const InodeId made = client_.journal.take_number();
    const Lease ours{.duration_ms = 1, .term = client_.master.term(), .exclusive = true};
    if (!client_.leases.granted_exclusive(made, ours, true)) return false;  // `op` then goes to the masters unchanged
    op.inode = made;
    if (const Actor* actor = client_.master.actor()) {
      op.uid = actor->uid_for(op.uid);
      op.gid = actor->gid_for(op.gid);
    }
    const Attributes& parent = directories_[0]->attributes;
    done.reply.attributes = created(op, op.inode, parent, now_);
    done.reply.parent = parent;
    add_name(done.reply.parent, op.type, now_);
    return true;
  }

  bool operator()(LinkOp& op) {
    const Inode& inode = *held(op.inode);
    const Attributes& before = inode.attributes;
    if (named_[0] || before.type == FileType::kDirectory || before.nlink == 0 || before.nlink >= kMaxLinks)
      return false;
    done.reply.attributes = before;
    add_link(done.reply.attributes, now_);
    done.reply.new_parent = directories_[0]->attributes;
    add_name(done.reply.new_parent, before.type, now_);
    done.synced = inode.synced;
    return true;
  }

  bool operator()(UnlinkOp& op) {
    if (!named_[0] || named_[0]->attributes.type == FileType::kDirectory) return false;
    done.reply.attributes = named_[0]->attributes;
    remove_link(done.reply.attributes, now_);
    keep_if_open(*named_[0], op.holders);
    done.reply.parent = directories_[0]->attributes;
    remove_name(done.reply.parent, done.reply.attributes.type, now_);
    return true;
  }

  bool operator()(RmdirOp&) {
    const Inode* inode = named_[0];
    if (!inode || inode->attributes.type != FileType::kDirectory || inode->attributes.size > 0) return false;
    if (inode->attributes.has_snapshots) return false;
    done.reply.attributes = inode->attributes;
    cairn::remove_directory(done.reply.attributes, now_);
    done.reply.parent = directories_[0]->attributes;
    remove_name(done.reply.parent, FileType::kDirectory, now_);
    client_.names.forget(inode->id());
    return true;
  }

  // Directories must stay in their parent: only the masters know whether one would be moved into itself.
  bool operator()(RenameOp& op) {
    const Inode *from = directories_[0], *to = directories_[1];
    const Inode *moved = named_[0], *replaced = named_[1];
    if (op.exchange || !moved || replaced == moved) return false;
    if (replaced && (op.no_replace || replaced->attributes.type == FileType::kDirectory)) return false;
    if (moved->attributes.type == FileType::kDirectory && (from != to || replaced)) return false;
    op.keeps_place = true;
    done.reply.parent = from->attributes;
    if (from != to) done.reply.new_parent = to->attributes;
    done.reply.attributes = moved->attributes;
    if (replaced) done.reply.replaced = replaced->attributes;
    if (replaced) keep_if_open(*replaced, op.holders);
    apply_rename(op,
                 {.from = done.reply.parent,
                  .to = from == to ? done.reply.parent : done.reply.new_parent,
                  .moved = done.reply.attributes,
                  .replaced = replaced ? &done.reply.replaced : nullptr},
                 now_);
    done.synced = moved->synced;
    return true;
  }

  bool operator()(SetAttributesOp& op) {
    const Inode* inode = held(op.inode);
    if (op.size || is_synced(*inode) || may_lose_set_gid(inode->attributes.type, op.mode.value_or(0))) return false;
    if ((op.mode && may_have(*inode, kAclAccessName)) || (op.drop_capability && !inode->attributes.no_xattrs))
      return false;
    const Attributes& before = inode->attributes;
    if (op.owned_by && *op.owned_by != Ownership{.uid = before.uid, .gid = before.gid}) return false;
    done.reply.attributes = before;
    if (!changes_nothing(op)) cairn::set_attributes(done.reply.attributes, op, now_);
    return true;
  }

  // Accepts an ACL only if a mode can express it. `cp -p` sets such an ACL on each file.
  bool operator()(SetXattrOp& op) {
    if (op.acl == AclKind::kNone) return set_xattr(op);
    const Inode* inode = held(op.inode);
    if (op.acl != AclKind::kAccess || inode->attributes.type == FileType::kSymlink) return false;
    Result<PosixAcl> acl = PosixAcl::decode(op.value);
    if (!acl || !acl->is_mode()) return false;
    SetAttributesOp mode{
        .inode = op.inode, .mode = acl->mode_from(inode->attributes.mode, op.clear_set_gid), .owned_by = op.owned_by};
    if (!(*this)(mode)) return false;
    instead = std::move(mode);
    return true;
  }

  bool operator()(RemoveXattrOp& op) {
    const Inode* inode = held(op.inode);
    if (!knows_xattrs(*inode) || !may_have(*inode, op.name) || !is_plain(*inode, op.name)) return false;
    const Attributes& before = inode->attributes;
    if (op.owned_by && *op.owned_by != Ownership{.uid = before.uid, .gid = before.gid}) return false;
    change_xattr(op.inode, op.name, nullptr);
    return true;
  }

  bool operator()(auto&) { return false; }

  FileTime now() const { return now_; }
  LocalResult done;
  std::optional<SetAttributesOp> instead;  // replaces the operation that was given

 private:
  // The masters decide whether a mapped user may set this bit.
  bool may_lose_set_gid(FileType type, uint32_t mode) const {
    constexpr uint32_t kSetGid = 02000;
    return client_.master.actor() && type != FileType::kDirectory && (mode & kSetGid) != 0;
  }
  bool set_xattr(const SetXattrOp& op) {
    const Inode* inode = held(op.inode);
    if (!knows_xattrs(*inode) || !is_plain(*inode, op.name)) return false;
    const bool exists = may_have(*inode, op.name);
    const bool fits = op.name.size() <= kXattrNameBytesMax && op.value.size() <= kXattrValueBytesMax &&
                      (inode->attributes.no_xattrs || inode->xattrs()->size() <= kXattrsMax);
    if (!fits || (exists ? op.create_only : op.replace_only)) return false;
    change_xattr(op.inode, op.name, &op.value);
    return true;
  }
  static bool knows_xattrs(const Inode& inode) { return inode.attributes.no_xattrs || inode.xattrs(); }
  // Whether the attribute affects neither the mode nor how the inode is written.
  static bool is_plain(const Inode& inode, std::string_view name) {
    return !name.empty() && name != kSyncedXattr && name != kAclAccessName && name != kAclDefaultName &&
           !is_synced(inode);
  }
  void change_xattr(InodeId id, const std::string& name, const std::string* value) {
    Inode& inode = client_.inodes.get(id);
    done.reply.attributes = inode.attributes;
    touch(done.reply.attributes, now_);
    inode.changed_xattr(name, value);
    done.reply.attributes.no_xattrs = inode.xattrs()->empty();
  }

  // The inode if it is cached and held exclusively; otherwise null.
  const Inode* held(std::optional<InodeId> id) const {
    const Inode* inode = id ? client_.inodes.find(*id) : nullptr;
    return inode && client_.leases.may_change(*inode) ? inode : nullptr;
  }
  // Inode 0: the name certainly does not exist. No value: unknown.
  std::optional<InodeId> entry(InodeId directory, const std::string& name) const {
    if (client_.names.changing(directory, name)) return std::nullopt;
    return client_.names.find(directory, name);
  }
  // A file that loses its last name in a journal is kept for the session only if the journal names it as a holder.
  void keep_if_open(const Inode& inode, std::vector<SessionId>& holders) const {
    const bool may_reopen = client_.files.counted_open(inode) && inode.attributes.nlink > 1;
    const bool trash_lacks_data = client_.escrow.rules().trash && inode.writer() && inode.writer()->uncommitted();
    if (client_.files.in_use(inode) || may_reopen || trash_lacks_data) holders = {client_.master.session()};
  }

  Client& client_;
  const FileTime now_;
  // Of the operation's names: their directories, and the inodes that have them, null if there is none.
  std::vector<const Inode*> directories_, named_;
};
}  // namespace

bool may_extend_locally(Client& client, const SetAttributesOp& op) {
  const Inode* inode = op.size ? client.inodes.find(op.inode) : nullptr;
  if (!inode || !client.journal.usable() || !client.leases.may_change(*inode) || is_synced(*inode)) return false;
  SetAttributesOp rest = op;
  rest.size.reset();
  constexpr uint32_t kSetId = 06000;
  if ((inode->attributes.mode & kSetId) == 0) rest.clear_set_id = rest.clear_set_gid = false;
  const bool only_size = inode->attributes.type == FileType::kRegular && changes_nothing(rest);
  return only_size && LocalChange(client).may(describe(op));
}

std::optional<LocalResult> change_locally(Client& client, MetaOp& op, RequestId request, JobId job) {
  if (!client.journal.usable()) return std::nullopt;
  LocalChange local(client);
  const Description what = describe(op);
  if (!what.local || !local.may(what) || !local.has_all(what) || !std::visit(local, op)) return std::nullopt;
  MutationReply& reply = local.done.reply;
  for (const NameUse& name : what.names) {
    const Attributes& directory = reply.parent.inode == name.directory ? reply.parent : reply.new_parent;
    if (name.after == NameAfter::kObject) {
      client.names.added(directory, std::string(name.name), reply.attributes.inode);
    } else {
      client.names.removed(directory, std::string(name.name));
    }
  }
  if (local.instead) op = std::move(*local.instead);
  std::vector<InodeId> touched;
  bool changed = false;
  for (const Attributes* attributes : {&reply.attributes, &reply.parent, &reply.new_parent, &reply.replaced}) {
    if (!attributes->inode) continue;
    const Inode* inode = client.inodes.find(attributes->inode);
    changed = changed || !inode || inode->attributes.change != attributes->change;
    client.inodes.changed_locally(*attributes);
    touched.push_back(attributes->inode);
  }
  if (changed) local.done.place = client.journal.add(std::move(op), local.now(), touched, request, job);
  reply.lease = {.duration_ms = 1, .term = client.master.term(), .exclusive = true};
  reply.locked_elsewhere = reply.leased_elsewhere = false;
  return std::move(local.done);
}

}  // namespace cairn::ops
