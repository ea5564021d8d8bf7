#include "master/service/meta_mutations.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/namespace/access_time.h"

namespace cairn {

namespace {
// How long an operation waits although it blocks a recall: for a lock, and for other sessions. See blocks_recall().
constexpr Duration kLockPatience = std::chrono::milliseconds(500);
constexpr Duration kBlockingMax = std::chrono::seconds(2);

Error written_elsewhere(InodeId file) {
  return {ErrorCode::kBusy, "another mount is changing inode " + to_string(file)};
}

bool lost_last_name(const MutationReply& reply, InodeId inode) {
  const Attributes& removed = reply.replaced.inode ? reply.replaced : reply.attributes;
  return removed.inode == inode && removed.nlink == 0;
}

// Of an operation with Description::about_trees; 0 if it has none.
InodeId directory_of(const Description& what) {
  return what.rights.empty() ? InodeId() : what.rights[0].inode;
}

bool moves_an_inode(const Description& what) {
  if (what.creates || (what.names.size() == 2 && what.names[0].directory == what.names[1].directory)) return false;
  return std::ranges::any_of(what.names, [](const NameUse& name) { return name.after == NameAfter::kObject; });
}

// The inodes whose new access times other mounts must see. An equal time belongs to a repeated request: the previous
// leader may have died before it informed them.
Result<std::vector<InodeId>> read_on_later_day(const SetAccessTimesOp& op, const Machine& machine, ReadMode mode) {
  std::vector<InodeId> inodes;
  for (const auto& [inode, atime] : op.items) {
    const Result<Attributes> stored = machine.get_attributes(inode, mode);
    if (!stored && !stored.failed_with(ErrorCode::kStale)) return stored.error();
    if (stored && (atime == stored->atime || is_later_day(atime, stored->atime))) inodes.push_back(inode);
  }
  return inodes;
}
}  // namespace

Task<Result<MutationReply>> MetaMutations::apply(MutateRequest request, CheckRights check_rights, TimePoint deadline) {
  const SessionId session = request.session;
  Result<void> able = co_await decisions_.decide(session, request.op);
  if (!able) co_return able.error();
  const Result<Semaphore::Permit> admitted = trees_.admit(request.op);
  if (!admitted) co_return admitted.error();
  const Description what = describe(request.op);
  if (changes_snapshot(what.rights)) co_return Error(ErrorCode::kReadOnly, "snapshots are read-only");
  Result<std::vector<InodeId>> read = std::vector<InodeId>();
  if (const auto* times = std::get_if<SetAccessTimesOp>(&request.op); times && times->items.size() <= kAccessTimesMax) {
    auto ask = [op = *times](Machine& machine, ReadMode mode) { return read_on_later_day(op, machine, mode); };
    read = co_await core_.read(std::move(ask));
  }
  if (!read) co_return read.error();
  const bool sets_goal = std::holds_alternative<SetGoalOp>(request.op);
  Result<MutationReply> reply = co_await propose(std::move(request), std::move(check_rights), deadline);
  if (sets_goal && reply.failed_with(ErrorCode::kPermission)) {
    const Error explained = co_await trees_.locks().explain_kept_goal(what.inodes[0].inode, reply.error());
    co_return explained;
  }
  if (reply) kept_.recalls.invalidate(session, std::move(*read));
  if (!reply) trees_.refused(reply.error());
  if (reply && what.about_trees) co_await trees_.applied(directory_of(what), reply->repeated);
  co_return reply;
}

Task<Result<MutationReply>> MetaMutations::propose(MutateRequest request, CheckRights check_rights,
                                                   TimePoint deadline) {
  const SessionId session = request.session;
  Description what = describe(request.op);
  Result<void> able = co_await take_turns(session, what, deadline);
  if (!able) co_return able.error();
  std::vector<SessionId>* holders = holders_in(request.op);
  const bool keeps = holders && !std::exchange(*holders, {}).empty();
  Prepared prepared;
  prepared.objects = {.session = session, .deadline = deadline};
  able = co_await prepare(request, what, prepared, deadline);
  if (able && what.about_trees) able = co_await trees_.prepare(request.op, prepared.pass, deadline);
  if (!able) co_return able.error();
  Result<Writers::Ticket> move = Writers::Ticket();
  if (moves_an_inode(what)) move = co_await kept_.writers.enter_move(session, request.op, deadline);
  if (!move) co_return move.error();
  // The waits may be long. Meanwhile the client may have repeated the request, and got a refusal. Other operations than
  // those on names go on, because they may write back changes that programs have made earlier.
  if (!what.names.empty()) able = check_rights();
  if (!able) co_return able.error();

  std::optional<Removals::Hold> removal;
  if (prepared.losing) removal.emplace(removals_.begin(session, prepared.losing, keeps, request.op));
  NameTurns::Changes names;
  kept_.turns.add(request.op, names);
  std::erase_if(names, [&](const RecentNames::Change& change) {
    return kept_.leases.exclusive_holder(change.directory) != session;
  });
  kept_.turns.begin(names);
  what.names.clear();  // they refer to the request
  Result<MutationReply> reply = co_await core_.propose_for<MutationReply>(std::move(request), what.frees_space);
  if (removal && reply && lost_last_name(*reply, prepared.losing)) removal->keep();
  removal.reset();
  if (!reply) co_return reply;
  if (!reply->repeated) {
    kept_.turns.done(std::move(names), [&](InodeId directory) -> const Attributes* {
      if (reply->parent.inode == directory) return &reply->parent;
      return reply->new_parent.inode == directory ? &reply->new_parent : nullptr;
    });
  }
  if (prepared.not_empty) (void)co_await kept_.recalls.ask_all(prepared.not_empty->id(), deadline);  // it was emptied
  finish(session, what, prepared.change.id(), *reply);
  if (!reply->repeated) co_return reply;
  const Result<void> checked = co_await chunks_.void_locked(reply->grants);
  if (!checked) co_return checked.error();
  co_return reply;
}

Task<Result<void>> MetaMutations::take_turns(SessionId session, const Description& what, TimePoint deadline) {
  std::set<InodeId> directories;
  for (const NameUse& name : what.names)
    directories.insert(name.directory);
  for (InodeId directory : directories) {
    const auto by_another = [session](const LeaseTable::Changing& change) { return change.by != session; };
    kept_.turns.works(session, directory, std::ranges::any_of(kept_.leases.changing(directory), by_another));
    Result<void> turn = co_await leases_.take_turn(session, directory, deadline);
    if (!turn) co_return turn;
  }
  co_return Result<void>();
}

Task<Result<void>> MetaMutations::prepare(const MutateRequest& request, const Description& what, Prepared& prepared,
                                          TimePoint deadline) {
  const SessionId session = request.session;
  if (what.names.empty() && what.inodes.empty()) co_return Result<void>();
  const InodeId inode = what.inodes.empty() ? InodeId{} : what.inodes[0].inode;
  // A commit by a session that has reported its exclusive lease of the file waits for no report: a recall may need it.
  if (!kept_.unreported.empty() && (!what.commits || kept_.leases.exclusive_holder(inode) != session)) {
    Result<void> reported = co_await wait_for_reports(session, what, deadline);
    if (!reported) co_return reported;
  }
  if (what.creates) {
    if (inode) co_return Error(ErrorCode::kInvalid, "only a metadata batch may choose the inode number");
    Result<void> room = decisions_.room_for_inode(request);
    if (!room) co_return room;
  }
  Result<std::vector<Touched>> touched = co_await find_and_lock(session, what, prepared, deadline);
  if (!touched) co_return touched.error();
  if (touched->empty()) co_return Result<void>();
  Result<void> able = sessions_.check(session);
  if (!able) co_return able;
  prepared.change = kept_.recalls.begin(session, std::move(*touched));
  // This commits pages that were written through a mapping. Recall nothing: the others are being asked already, or are
  // asking, and two such commits could wait for each other. Before the session relies on the pages being visible, it
  // takes the exclusive lease.
  if (what.commits && kept_.leases.asked_for_all(session, inode)) co_return sessions_.check(session);
  able = co_await wait_for_others(request, what, prepared.change.id(), deadline);
  co_return able ? sessions_.check(session) : able;
}

// find_and_lock() waits for the reports about the inodes that names refer to.
Task<Result<void>> MetaMutations::wait_for_reports(SessionId session, const Description& what, TimePoint deadline) {
  Result<void> reported;
  if (what.about_trees) reported = co_await kept_.unreported.wait_only_lapsed(deadline);
  if (reported && what.commits) {
    reported = co_await sessions_.wait_known(session, what.inodes[0].inode, InodeUse::kChange, deadline);
  } else if (reported) {
    reported = co_await sessions_.wait_said(session, deadline);
  }
  co_return reported;
}

// An inode that the operation affects, and that a session without a report may hold.
std::optional<MetaMutations::Unknown> MetaMutations::find_unknown(const Affected& affected) const {
  for (const ChangedInode& changed : affected.inodes) {
    const InodeUse use = changed.inode == affected.losing ? InodeUse::kRemove : InodeUse::kChange;
    if (changed.recall && !kept_.unreported.knows(changed.inode, use)) return Unknown{changed.inode, use};
  }
  return std::nullopt;
}

// Waits until other sessions have answered the recalls, and none writes what the operation replaces or shares.
Task<Result<void>> MetaMutations::wait_for_others(const MutateRequest& request, const Description& what,
                                                  ChangeId change, TimePoint deadline) {
  const SessionId session = request.session;
  TimePoint until = deadline;
  // Called before each wait. The operation that closes a cycle of waits is recalled already, so its wait is short. But
  // its recalls outlast it, so the wait for answers also looks for later recalls.
  const auto limit = [&] {
    if (blocks_recall(session, what)) until = std::min(until, now() + kBlockingMax);
    return until;
  };
  std::function<TimePoint()> shorten;
  if (what.blocks_write_back) shorten = limit;
  Result<void> able = co_await kept_.recalls.ask_all(change, deadline, std::move(shorten));
  for (const ChangedInode& changed : what.inodes) {
    if (able && changed.recall == RecallKind::kExclusive)
      able = co_await leases_.wait_recovered(changed.inode, limit());
    if (able && changed.recall == RecallKind::kReader)
      able = co_await kept_.recalls.wait_written(changed.inode, session, limit());
  }
  if (able) able = co_await decisions_.seal_shared(session, request.op, limit());
  const bool cut_short = !able && until < deadline && now() >= until;
  co_return cut_short&& blocks_recall(session, what) ? written_elsewhere(what.inodes[0].inode) : able;
}

// Whether a recall of the session may need a write-back that the operation blocks. Whoever the operation waits for may
// be waiting for that recall. So such an operation waits only briefly, and then goes first or fails.
bool MetaMutations::blocks_recall(SessionId session, const Description& what) const {
  if (!what.blocks_write_back) return false;
  const InodeId file = what.inodes[0].inode;
  if (kept_.leases.exclusive_holder(file) == session) return kept_.leases.recalled(session, file);
  return kept_.leases.asked_for_all(session, file);
}

Task<Result<std::vector<Touched>>> MetaMutations::find_and_lock(SessionId session, const Description& what,
                                                                Prepared& prepared, TimePoint deadline) {
  std::vector<ObjectLocks::Name> names;
  for (const NameUse& name : what.names)
    names.emplace_back(name.directory, name.name);
  Result<void> locked = co_await objects_.lock_names(std::move(names), prepared.objects);
  if (!locked) co_return locked.error();
  for (;;) {
    for (const NameUse& name : what.names) {
      Result<void> told = co_await leases_.wait_told(session, name.directory, deadline);
      if (!told) co_return told.error();
    }
    const Affected affected = co_await find_affected(session, what, prepared);
    // Recalls depend on the leases, so the leader must know them before it locks an inode or begins the change.
    if (const std::optional<Unknown> unknown = what.commits ? std::nullopt : find_unknown(affected)) {
      locked = co_await kept_.unreported.wait_known(unknown->inode, unknown->use, deadline);
      if (!locked) co_return locked.error();
      continue;
    }
    std::vector<Touched> touched;
    std::vector<InodeId> inodes;
    for (const ChangedInode& changed : affected.inodes) {
      if (!changed.recall) continue;
      // An operation with the lock may be waiting for this very change: others wait for the exclusive holder's lease,
      // and then for its changes (Recalls::wait_no_others()), or for a commit before the answer to a recall, such as
      // that of pages which a process has written through a mapping.
      const bool holds = kept_.leases.exclusive_holder(changed.inode) == session;
      const bool goes_first = holds || (what.commits && kept_.leases.recalled(session, changed.inode));
      if (changed.recall != RecallKind::kName && !goes_first) inodes.push_back(changed.inode);
      Touched object{.inode = changed.inode,
                     .kind = *changed.recall,
                     .name = std::string(changed.name),
                     .owner_changes = changed.owner_changes};
      // The exclusive holder of an inode that is only read keeps it until then, so that no other session writes to it.
      const bool reads = changed.recall == RecallKind::kReader;
      if (reads) object.kind = RecallKind::kAttributes;
      // If the session commits what it holds exclusively, no other session has anything to drop.
      if (reads ? holds : !(what.commits && holds)) touched.push_back(std::move(object));
    }
    if (touched.empty()) co_return touched;
    locked = co_await lock_inodes(session, what, std::move(inodes), prepared, deadline);
    if (!locked) co_return locked.error();
    prepared.losing = affected.losing;
    // If another session has got one of the directories exclusively, the names found there may be outdated.
    auto told = [&](const NameUse& name) { return leases_.is_told(session, name.directory); };
    if (std::ranges::all_of(what.names, told)) co_return touched;
    for (const NameUse& name : what.names)
      kept_.turns.delay(name.directory);
    prepared.objects.inodes.clear();
  }
}

// An operation that blocks a recall goes without the lock of that file. If it also needs another lock, it fails.
Task<Result<void>> MetaMutations::lock_inodes(SessionId session, const Description& what, std::vector<InodeId> inodes,
                                              Prepared& prepared, TimePoint deadline) {
  const InodeId file = what.blocks_write_back ? what.inodes[0].inode : InodeId();
  for (;;) {
    const bool may_be_recalled = file && (kept_.leases.holds(session, file) || kept_.leases.recalled(session, file));
    const TimePoint until = may_be_recalled ? std::min(deadline, now() + kLockPatience) : deadline;
    const Result<void> locked = co_await objects_.lock_inodes(inodes, prepared.objects, until);
    if (locked || until == deadline || !locked.failed_with(ErrorCode::kTimeout)) co_return locked;
    if (!blocks_recall(session, what)) continue;
    co_return inodes == std::vector{file} ? Result<void>() : written_elsewhere(file);
  }
}

Task<Affected> MetaMutations::find_affected(SessionId session, const Description& what, Prepared& prepared) {
  std::vector<NamedInode> named(what.names.size());
  for (size_t i = 0; i < named.size(); ++i) {
    const NameUse& name = what.names[i];
    if (!name.before.changes()) continue;
    const Attributes entry = co_await objects_.find(name.directory, std::string(name.name));
    // Programs often try to remove directories that are not empty. These stay, so nothing is recalled. But an exclusive
    // holder may have emptied one.
    const bool stays = !name.before.file && entry.size != 0 && leases_.is_told(session, entry.inode) &&
                       kept_.unreported.knows(entry.inode, InodeUse::kChange);
    prepared.not_empty.reset();
    if (stays) prepared.not_empty = kept_.recalls.begin(session, {{entry.inode, RecallKind::kContent}});
    if (!stays) named[i] = {entry.inode, entry.type};
  }
  co_return affected_by(what, named);
}

// A session that changes names in a directory repeatedly gets its exclusive lease, if no other session has one.
Lease MetaMutations::lease_of_directories(SessionId session, ChangeId change, const MutationReply& reply) {
  const bool may_hold = sessions_.may_hold(session);
  Lease lease = kept_.leases.share_changed(change, reply.parent.inode, may_hold);
  if (reply.new_parent.inode && reply.new_parent.inode != reply.parent.inode) {
    const Lease other = kept_.leases.share_changed(change, reply.new_parent.inode, may_hold);
    lease.exclusive = lease.exclusive && other.exclusive;
    return other.duration_ms == 0 ? other : lease;
  }
  if (lease.duration_ms == 0 || lease.exclusive || !sessions_.may_have_directories(session)) return lease;
  if (!kept_.offers.changed(session, reply.parent.inode, sessions_.now_ms())) return lease;
  Lease exclusive = kept_.leases.make_exclusive(change, session, reply.parent.inode);
  return exclusive.duration_ms != 0 ? exclusive : lease;
}

void MetaMutations::finish(SessionId session, const Description& what, ChangeId change, MutationReply& reply) {
  for (ChunkGrant& grant : reply.grants)
    chunks_.complete(grant, session);
  if (what.opens) kept_.open_files.open(session, reply.attributes.inode);
  // A repeated reply shows the state after the first attempt, which others may have changed since.
  if (reply.repeated) return;
  bool may_hold = sessions_.may_hold(session);
  if (reply.parent.inode) reply.parent_lease = lease_of_directories(session, change, reply);
  if (!reply.attributes.inode) return;
  if (what.creates == FileType::kDirectory && sessions_.may_have_directories(session) &&
      !kept_.offers.is_shared(reply.parent.inode, sessions_.now_ms())) {
    reply.lease = kept_.leases.make_exclusive_new(session, reply.attributes.inode);
    if (reply.lease.exclusive) return;
  }
  if (what.opens && what.creates == FileType::kRegular) {
    // The first writer of a new file needs no further request. If another session has seen the file already, return no
    // lease: the caller takes any lease here for an exclusive one.
    if (!sessions_.check(session)) return;
    reply.lease = kept_.leases.make_exclusive_new(session, reply.attributes.inode);
    if (reply.lease.duration_ms != 0) kept_.unheld.taken(reply.attributes.inode);
    reply.locked_elsewhere = kept_.locks.locked_elsewhere(reply.attributes.inode, session);
    return;
  }
  may_hold = may_hold && kept_.unreported.knows(reply.attributes.inode, InodeUse::kRead);
  reply.lease =
      kept_.leases.share_changed(change, reply.attributes.inode, may_hold && !leases_.is_behind(reply.attributes));
}

}  // namespace cairn
