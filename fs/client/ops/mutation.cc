#include "fs/client/ops/mutation.h"

#include <utility>

#include "common/namespace/operations.h"
#include "fs/client/ops/local_changes.h"

namespace cairn::ops {

namespace {
// Marks a change by this mount that has no answer yet (Inode::changing, Names::changing()).
class Changing {
 public:
  Changing(Client& client, const std::vector<NameChange>& names, InodeId inode) : client_(client) {
    for (const NameChange& change : names) {
      touch(change.directory);
      names_.push_back(client_.names.begin_change(change.directory, change.name));
      std::optional<InodeId> child = client_.names.find(change.directory, change.name);
      if (!child) child = client_.names.placed(change.directory, change.name);
      if (child) touch(*child);
      blind_ = blind_ || !child;
    }
    touch(inode);
    if (blind_) client_.inodes.begin_blind_change();
  }
  ~Changing() {
    if (blind_) client_.inodes.end_blind_change();
    for (Inode* inode : inodes_)
      --inode->changing;
    for (Names::Change name : names_)
      client_.names.end_change(name);
  }
  Changing(const Changing&) = delete;
  Changing& operator=(const Changing&) = delete;
  // The directories, and the inodes that had these names at the beginning.
  const std::vector<Inode*>& inodes() const { return inodes_; }

 private:
  void touch(InodeId id) {
    if (!id) return;
    Inode& inode = client_.inodes.get(id);
    ++inode.changing;
    inodes_.push_back(&inode);
  }

  Client& client_;
  std::vector<Inode*> inodes_;
  std::vector<Names::Change> names_;
  bool blind_ = false;
};

// The inode may have lost its last name, and the masters then keep it for this mount.
void release_if_kept(Client& client, Inode& inode) {
  if (inode.attributes.type != FileType::kDirectory && inode.counted == Counted::kNo) client.files.not_opened(inode);
}

void take_name(Client& client, const NameChange& change, const MutationReply& reply) {
  bool second = reply.new_parent.inode && change.directory == reply.new_parent.inode;
  const Attributes& directory = second ? reply.new_parent : reply.parent;
  bool leased = client.leases.granted(change.directory, reply.parent_lease);
  if (!leased || directory.inode != change.directory) return client.view.forget_name(change.directory, change.name);
  client.inodes.changed_here(directory);
  if (change.there) {
    client.names.added(directory, change.name, change.inode ? change.inode : reply.attributes.inode);
  } else {
    client.names.removed(directory, change.name);
  }
}

// Makes the change without asking the masters. No value: they must be asked.
Task<std::optional<Result<MutationReply>>> try_locally(Client& client, MetaOp& op, RequestId request, Author by) {
  Deadline deadline = client.for_writers.deadline(request);
  if (!client.journal.usable()) co_return std::nullopt;
  Result<void> room = co_await client.journal.wait_for_room(deadline);
  if (!room) co_return room.error();
  Result<std::optional<Escrow::Charge>> charge = std::optional(Escrow::Charge{});
  if (client.escrow.any_limits() || !client.gate.is_open())
    charge = co_await client.charges.prepare_local_change(op, deadline);
  if (!charge) co_return charge.error();
  if (client.master.is_abandoned(request)) co_return Error(ErrorCode::kInterrupted);
  if (const Result<void> free = client.handles.check_fence(by); !free) co_return free.error();
  const bool creates = std::holds_alternative<CreateOp>(op);
  std::optional<LocalResult> done = *charge ? change_locally(client, op, request, by.job) : std::nullopt;
  if (!done) co_return std::nullopt;
  client.effects.changed(request, done->reply);
  client.escrow.take(**charge);
  if (creates) client.escrow.inherit(done->reply.parent.inode, done->reply.attributes.inode);
  client.escrow.forget_terms(done->reply.replaced.inode);  // its other names may be in fewer trees
  Result<void> on_disk;
  if (done->synced) on_disk = co_await client.journal.wait_for(done->place, deadline);
  if (!on_disk) co_return on_disk.error();
  co_return std::move(done->reply);
}

// Takes the leases of all unused files in a directory, if changes without them have cost as much so far.
Task<bool> take_files_in(Client& client, InodeId parent, InodeId changed) {
  const Inode *directory = client.inodes.find(parent), *file = client.inodes.find(changed);
  if (!directory || !client.leases.may_change(*directory) || !file || client.leases.exclusive(*file)) co_return false;
  if (!client.names.worth_taking(parent, directory->attributes.size, client.leases.tenure(*directory))) co_return false;
  co_await list_all(client, parent, true);
  co_return true;
}

// After another mount has looked at a directory, this one may hold the directory exclusively again, but not its files.
// `linked`: a file that gets a further name. Returns whether to try the change again without the masters.
Task<bool> take_files(Client& client, const std::vector<NameChange>& names, InodeId linked) {
  if (!client.journal.usable()) co_return false;
  bool taken = false;
  if (const Inode* file = client.inodes.find(linked)) taken = co_await take_files_in(client, file->parent, linked);
  for (const NameChange& change : names) {
    const InodeId file = client.names.find(change.directory, change.name).value_or(InodeId());
    if (file && !taken) taken = co_await take_files_in(client, change.directory, file);
  }
  co_return taken;
}

// The masters check quotas with the sizes that they know, so commit the files that get a name in another directory.
// That directory's export may also map the writer to another user. `linked`: a file that gets a further name.
Task<Result<void>> report_sizes(Client& client, const MetaOp& op, InodeId linked) {
  std::vector<Result<InodeId>> files{linked};
  if (const auto* restore = std::get_if<RestoreTrashOp>(&op)) files[0] = restore->file ? restore->file : restore->inode;
  if (const auto* move = std::get_if<RenameOp>(&op); move && move->parent != move->new_parent) {
    // This check only saves a lookup.
    if (!client.names.find(move->parent, move->name) && client.files.unsynced().empty()) co_return Result<void>();
    files[0] = co_await inode_named(client, move->parent, move->name);
    // Escrow covers the unreported data of a file that is only replaced.
    files.emplace_back(client.names.find(move->new_parent, move->new_name).value_or(InodeId()));
    if (move->exchange && files[0]) files[1] = co_await inode_named(client, move->new_parent, move->new_name);
  }
  for (const Result<InodeId>& file : files) {
    if (!file) co_return file.error();
    Result<void> reported = co_await client.charges.report_size(*file);
    if (!reported) co_return reported;
  }
  co_return Result<void>();
}

// Likewise for a file that gets another owner. With a new mtime, the caller has reported the size already.
bool needs_size_for_owner(Client& client, const MetaOp& op) {
  const auto* set = std::get_if<SetAttributesOp>(&op);
  const Inode* file = set != nullptr ? client.inodes.find(set->inode) : nullptr;
  if (file == nullptr || !client.escrow.rules().owner_limits || set->mtime || set->mtime_now) return false;
  return (set->uid && set->uid != file->attributes.uid) || (set->gid && set->gid != file->attributes.gid);
}

// An inode that no longer exists gets attributes without links.
Task<Result<Attributes>> attributes_now(Client& client, InodeId inode, FileType type, bool opens) {
  if (!inode) co_return Attributes{};
  Result<AttributesReply> reply(ErrorCode::kStale);
  if (opens) {
    reply = co_await client.master.ask(OpenRequest{.session = {}, .inode = inode});
    if (!reply) client.files.report_failed(inode);
  } else {
    reply = co_await client.master.ask(GetAttributesRequest{.session = {}, .inode = inode});
  }
  if (reply) co_return reply->attributes;
  if (outcome_unknown(reply.code())) co_return reply.error();
  co_return Attributes{.inode = inode, .type = type};
}
}  // namespace

Task<Result<InodeId>> inode_named(Client& client, InodeId directory, std::string name) {
  if (const std::optional<InodeId> cached = client.names.find(directory, name)) co_return *cached;
  const Result<Entry> entry = co_await lookup(client, directory, std::move(name));
  if (!entry) co_return entry.error();
  co_return entry->attributes.inode;
}

Task<Result<MutationReply>> earlier_reply(Client& client, KeptEffect effect, bool opens) {
  if (effect.lost != 0) co_return session_ended(ErrorCode::kIo);
  Result<Attributes> changed =
      co_await attributes_now(client, InodeId(effect.inode), static_cast<FileType>(effect.type), opens);
  if (!changed) co_return changed.error();
  Result<Attributes> replaced = co_await attributes_now(client, InodeId(effect.second), FileType::kRegular, false);
  if (!replaced) co_return replaced.error();
  co_return MutationReply{.attributes = *changed, .replaced = *replaced, .repeated = true};
}

std::vector<SessionId> keepers(const Client& client) {
  return client.view.kernel() ? std::vector<SessionId>{client.master.session()} : std::vector<SessionId>();
}

Task<Result<MutationReply>> change_names(Client& client, MetaOp op, std::vector<NameChange> names, RequestId request,
                                         InodeId inode) {
  if (std::optional<KeptEffect> earlier = client.effects.take_earlier(request)) {
    Result<MutationReply> reply = co_await earlier_reply(client, *earlier, describe(op).opens);
    co_return reply;
  }
  const Author by = client.handles.author(request);
  std::optional<Result<MutationReply>> local = co_await try_locally(client, op, request, by);
  bool taken = false;
  if (!local) taken = co_await take_files(client, names, inode);
  if (taken) local = co_await try_locally(client, op, request, by);
  if (local && *local && (*local)->attributes.nlink > 0) {
    for (const NameChange& change : names) {
      if (change.there) client.names.placed(change.directory, change.name, (*local)->attributes);
    }
  }
  if (local) co_return std::move(*local);
  const bool removes = std::holds_alternative<UnlinkOp>(op) || std::holds_alternative<RenameOp>(op);
  const InodeId seen = removes ? client.names.last_seen(names.back().directory, names.back().name) : InodeId();
  Result<void> reported;
  if (client.escrow.any_limits() || !client.master.knows_actor()) reported = co_await report_sizes(client, op, inode);
  if (!reported) co_return reported.error();
  Changing changing(client, names, inode);
  Result<MutationReply> reply = co_await client.master.mutate(std::move(op), request, by);
  if (reply) client.effects.changed(request, *reply);
  for (const Inode* touched : changing.inodes()) {
    if (touched->attributes.type != FileType::kDirectory) client.escrow.forget_terms(touched->id());
  }
  if (!reply) {
    // The change may have been made nevertheless.
    for (const NameChange& change : names)
      client.view.forget_name(change.directory, change.name);
    for (Inode* touched : changing.inodes()) {
      client.names.forget_listing(touched->id());
      client.inodes.forget(*touched);
      if (outcome_unknown(reply.code())) release_if_kept(client, *touched);
    }
    if (seen && outcome_unknown(reply.code())) release_if_kept(client, client.inodes.get(seen));
    co_return reply;
  }
  for (const Attributes* file : {&reply->attributes, &reply->replaced}) {  // their names may not have been cached
    if (file->inode && file->type != FileType::kDirectory) client.escrow.forget_terms(file->inode);
  }
  for (const NameChange& change : names)
    take_name(client, change, *reply);
  client.view.hear(reply->parent, reply->parent_lease);
  if (reply->new_parent.inode != reply->parent.inode) client.view.hear(reply->new_parent, reply->parent_lease);
  client.inodes.changed_there(reply->attributes);
  bool leased = client.view.hear(reply->attributes, reply->lease);
  for (const NameChange& change : names) {
    if (leased && change.there) client.names.placed(change.directory, change.name, reply->attributes);
  }
  // Also update an open file with these attributes, now that their lease is recorded.
  client.tasks.spawn(client.view.learn_and_forget_pages(reply->attributes));
  // The reply has no lease for the inode that was replaced, so its cached attributes are outdated.
  client.view.forget_attributes(reply->replaced.inode);
  co_return reply;
}

Task<Result<MutationReply>> change_inode(Client& client, MetaOp op, InodeId inode, RequestId request, Author by) {
  if (std::optional<KeptEffect> earlier = client.effects.take_earlier(request)) {
    Result<MutationReply> reply = co_await earlier_reply(client, *earlier);
    co_return reply;
  }
  std::optional<Result<MutationReply>> local = co_await try_locally(client, op, request, by);
  if (local) co_return std::move(*local);
  if (needs_size_for_owner(client, op)) {
    const Result<void> reported = co_await client.charges.report_size(inode);
    if (!reported) co_return reported.error();
  }
  Changing changing(client, {}, inode);
  Result<MutationReply> reply = co_await client.master.mutate(std::move(op), request, by);
  if (reply) {
    client.effects.changed(request, *reply);
    client.inodes.changed_there(reply->attributes);
    client.view.hear(reply->attributes, reply->lease);
  } else {
    client.view.forget_attributes(inode);  // the change may have been made nevertheless
  }
  co_return reply;
}

}  // namespace cairn::ops
