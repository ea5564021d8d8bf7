#include "master/service/meta_leases.h"

#include <algorithm>

#include "common/base/units.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/lost_since_dump.h"

namespace cairn {

namespace {
// Readers of a file wait at least so long for data that a dead writer had made durable but not committed.
constexpr Duration kRecoveryWait = std::chrono::seconds(3);

Error withheld_from(const LeaseTable& leases, SessionId session) {
  if (leases.has_lapsed(session))
    return {ErrorCode::kOverload, "this mount was silent, and still has recalls to answer"};
  return {ErrorCode::kOverload, "the exports of this mount are changing"};
}

Error end_is_unknown(InodeId inode, const Error& cause) {
  return {ErrorCode::kOverload, "the end of inode " + to_string(inode) + " must be recovered: " + cause.message()};
}
}  // namespace

MetaLeases::MetaLeases(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, CloneFiller& clones,
                       ObjectLocks& objects, ClaimGuard& claims)
    : core_(core),
      leases_(kept.leases),
      open_files_(kept.open_files),
      footprints_(kept.footprints),
      unreported_(kept.unreported),
      unheld_(kept.unheld),
      offers_(kept.offers),
      turns_(kept.turns),
      recalls_(kept.recalls),
      locks_(kept.locks),
      writers_(kept.writers),
      sessions_(sessions),
      chunks_(chunks),
      clones_(clones),
      objects_(objects),
      claims_(claims) {}

Lease MetaLeases::share(SessionId session, const Attributes& attributes, LeaseTable::Mark mark, bool may_hold) {
  const InodeUse use = attributes.type == FileType::kDirectory ? InodeUse::kNames : InodeUse::kRead;
  const bool known = unreported_.may_get_leases(session) && unreported_.knows(attributes.inode, use);
  return leases_.share(session, attributes.inode, mark, may_hold && known && !is_behind(attributes));
}

bool MetaLeases::is_behind(const Attributes& attributes) const {
  return attributes.writer_ahead && !leases_.exclusive_holder(attributes.inode);
}

Task<void> MetaLeases::keep_synced_data(SessionId session, InodeId inode) {
  const Result<Attributes> file = co_await attributes_of(inode);
  const auto is_writer = [this, session, inode] { return leases_.exclusive_holder(inode) == session; };
  if (file && file->writer_ahead && is_writer()) (void)co_await chunks_.recover_end(*file, is_writer);
}

// A live session has left a file behind if its last commit was refused. Recovery only handles dead sessions.
Task<Result<void>> MetaLeases::recover_left_end(InodeId inode) {
  Result<Attributes> file = core_.machine().get_attributes(inode, ReadMode::kMemoryOnly);
  if (!file) file = co_await attributes_of(inode);
  if (!file || !is_behind(*file)) co_return Result<void>();
  Result<void> recovered =
      co_await chunks_.recover_end(*file, [this, inode] { return !leases_.may_be_written(inode); });
  co_return recovered;
}

// In this order, because the writer may die meanwhile.
Task<Result<void>> MetaLeases::wait_recovered(InodeId inode, TimePoint deadline) {
  Result<void> recovered = co_await recover_left_end(inode);
  if (!recovered)
    co_return recovered.failed_with(ErrorCode::kIo) ? recovered : end_is_unknown(inode, recovered.error());
  recovered = co_await chunks_.wait_recovered(inode, deadline);
  co_return recovered;
}

Lease MetaLeases::take_exclusive(SessionId session, InodeId inode, Lease lease) {
  if (lease.duration_ms == 0 || lease.exclusive || !unreported_.knows(inode, InodeUse::kRemove)) return lease;
  if (in_snapshot(inode) || offers_.is_shared(inode, sessions_.now_ms())) return lease;
  bool is_open = std::ranges::any_of(open_files_.holders(inode), [&](SessionId holder) { return holder != session; });
  if (is_open || !writers_.allows_now(session) || !claims_.allows_now(session, inode)) return lease;
  Lease exclusive = leases_.make_exclusive_new(session, inode);
  if (exclusive.duration_ms == 0) return lease;
  unheld_.taken(inode);
  return exclusive;
}

bool MetaLeases::is_told(SessionId session, InodeId inode) const {
  if (!unreported_.knows(inode, InodeUse::kNames)) return false;
  SessionId holder = leases_.exclusive_holder(inode).value_or(session);
  return holder == session || !sessions_.keeps_journal(holder);
}

Task<Result<void>> MetaLeases::wait_told(SessionId session, InodeId inode, TimePoint deadline) {
  if (clones_.has_work()) {
    Result<void> filled = co_await clones_.wait_filled(inode, deadline);
    if (!filled) co_return filled;
  }
  while (!is_told(session, inode)) {
    Result<void> known = co_await unreported_.wait_known(inode, InodeUse::kNames, deadline);
    if (!known) co_return known;
    if (is_told(session, inode)) break;
    offers_.taken_back(inode, sessions_.now_ms());
    Result<void> written = co_await recalls_.wait_written(inode, session, deadline);
    if (!written) co_return written;
  }
  co_return Result<void>();
}

Task<Result<void>> MetaLeases::take_turn(SessionId session, InodeId directory, TimePoint deadline) {
  bool takes = turns_.due(session, directory) && sessions_.may_have_directories(session);
  if (!takes || leases_.exclusive_of(session, directory).duration_ms != 0) co_return Result<void>();
  const Result<Writers::Ticket> ticket = co_await writers_.enter(session, directory, deadline);
  if (!ticket) co_return ticket.error();
  if (!claims_.allows_now(session, directory) || leases_.withheld(session)) co_return Result<void>();
  // A turn only saves time, so nothing waits for reports here.
  if (!sessions_.has_said(session) || !unreported_.knows(directory, InodeUse::kChange)) co_return Result<void>();
  Result<Lease> lease = co_await acquire(session, directory, deadline, true);
  co_return lease ? Result<void>() : lease.error();
}

Task<Result<Attributes>> MetaLeases::attributes_of(InodeId inode) {
  auto ask = [inode](Machine& machine, ReadMode mode) { return machine.get_attributes(inode, mode); };
  Result<Attributes> attributes = co_await core_.read(ask);
  co_return attributes;
}

Task<Result<Attributes>> MetaLeases::applied_attributes(InodeId inode) {
  return core_.read_applied([inode](Machine& machine, ReadMode mode) { return machine.get_attributes(inode, mode); });
}

Task<Result<void>> MetaLeases::check_end_known(InodeId inode, TimePoint deadline) {
  const uint64_t floor = core_.machine().cluster().version_floor;
  if (floor == 0 || leases_.exclusive_holder(inode)) co_return Result<void>();
  const auto ask = [inode, floor](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) -> Result<void> {
      if (!may_grow_from_dump(records, inode, floor)) return {};
      return Error(ErrorCode::kIo, "no chunkserver has the last chunk of inode " + to_string(inode) +
                                       ": bring back its disk, or truncate the file to its present size");
    });
  };
  Result<void> known = ask(core_.machine(), ReadMode::kMemoryOnly);  // usually saves a round of the log
  if (known) co_return known;
  known = co_await chunks_.wait_recovered(inode, deadline);
  if (known) known = co_await core_.read(ask);
  co_return known;
}

Task<Result<bool>> MetaLeases::recover(InodeId inode, TimePoint deadline) {
  const Result<void> sealed = co_await recover_left_end(inode);
  for (const ErrorCode lasting : {ErrorCode::kTooFewReplicas, ErrorCode::kIo, ErrorCode::kBusy}) {
    if (sealed.failed_with(lasting)) co_return false;
  }
  if (!sealed) co_return end_is_unknown(inode, sealed.error());
  for (;;) {
    TimePoint until = std::min(deadline, core_.world().clock().now() + kRecoveryWait);
    Result<void> waited = co_await chunks_.wait_recovered(inode, until);
    if (waited) waited = co_await check_end_known(inode, until);
    if (waited || waited.failed_with(ErrorCode::kIo)) co_return waited.has_value();
    if (!waited.failed_with(ErrorCode::kTimeout) || until == deadline) co_return waited.error();
    if (chunks_.cannot_recover(inode)) co_return false;
  }
}

// Only a file handle can name such an inode, because all names that lead to it are recalled first.
// Each round reveals the creator's new directories, which may have further entries.
Task<Result<void>> MetaLeases::wait_for_creator(SessionId session, InodeId inode, TimePoint deadline) {
  const SessionId creator = core_.machine().session_with_number(inode);
  if (!creator || creator == session) co_return Result<void>();
  const Result<void> said = co_await sessions_.wait_said(creator, deadline);
  if (!said) co_return said;
  while (core_.machine().session_with_number(inode)) {
    std::vector<Recalls::Holding> held{{.session = creator, .inodes = leases_.exclusive_inodes_of(creator)}};
    if (held.front().inodes.empty()) break;
    if (core_.world().clock().now() >= deadline)
      co_return Error(ErrorCode::kOverload, "inode " + to_string(inode) + " is being created");
    co_await recalls_.wait_written_back(std::move(held), deadline);
  }
  co_return Result<void>();
}

Task<Result<MetaLeases::Seen>> MetaLeases::written_attributes(SessionId session, InodeId inode, TimePoint deadline,
                                                              bool needs_end) {
  bool recovered = false, asked_creator = false;
  for (;;) {
    // Not after the recall: the writer would have its lease back by then, and the reader would get none.
    const Result<void> leads = co_await core_.log().read_barrier();
    if (!leads) co_return leads.error();
    // Read these first: a session that reports its lease only afterwards is not asked to commit, and may have written.
    bool all_known = unreported_.knows(inode, InodeUse::kRead);
    bool directories_known = unreported_.knows(inode, InodeUse::kNames);
    bool held = leases_.exclusive_holder(inode).value_or(session) != session;
    Result<void> written = co_await recalls_.wait_written(inode, session, deadline);
    if (!written) co_return written.error();
    LeaseTable::Mark mark = leases_.mark();
    Result<Attributes> attributes = co_await applied_attributes(inode);
    if (!attributes && !std::exchange(asked_creator, true)) {
      written = co_await wait_for_creator(session, inode, deadline);
      if (!written) co_return written.error();
      attributes = co_await applied_attributes(inode);
      if (attributes) continue;  // the creator may hold it exclusively
    }
    if (!attributes) co_return attributes.error();
    if (all_known && is_behind(*attributes) && !recovered) {
      Result<bool> done = co_await recover(inode, deadline);
      if (!done) co_return done.error();
      // A program must not take the committed size for the end. But the rest of a file with a lost chunk stays
      // readable.
      if (!*done && std::exchange(needs_end, false)) {
        const Result<void> waited = co_await wait_recovered(inode, deadline);
        if (waited) continue;
        if (!waited.failed_with(ErrorCode::kIo)) co_return waited.error();
      }
      // Return what is known, for this answer only.
      if (!*done) co_return Seen{.attributes = *attributes, .mark = {}};
      recovered = true;
      continue;
    }
    if (recovered) attributes->writer_ahead = false;
    bool directory = attributes->type == FileType::kDirectory;
    if (directory && held) offers_.taken_back(inode, sessions_.now_ms());
    if (all_known || (directory && directories_known)) co_return Seen{.attributes = *attributes, .mark = mark};
    // A session that has not reported yet may hold the inode exclusively.
    const InodeUse use = directory ? InodeUse::kNames : InodeUse::kRead;
    const Result<void> reclaimed = co_await unreported_.wait_known(inode, use, deadline);
    if (!reclaimed) co_return reclaimed.error();
  }
}

Task<Result<Lease>> MetaLeases::acquire(SessionId session, InodeId inode, TimePoint deadline, bool turn) {
  if (Lease held = leases_.exclusive_of(session, inode); held.duration_ms != 0) co_return held;
  // If the session must still return its lease, it is asking for the next one.
  Result<void> answered = co_await recalls_.wait_own(session, inode, deadline);
  if (!answered) co_return answered.error();
  ObjectLocks::Held held_objects{.session = session, .deadline = deadline};
  Result<void> locked = co_await objects_.lock_inodes({inode}, held_objects);
  if (!locked) co_return locked.error();
  Result<void> able = sessions_.check(session);
  if (!able) co_return able.error();
  // Another request of this session may have come first.
  if (Lease held = leases_.exclusive_of(session, inode); held.duration_ms != 0) co_return held;
  if (turn) {
    co_await turns_.wait_over(inode, deadline);
    able = sessions_.check(session);
    if (!able) co_return able.error();
  }
  if (leases_.withheld(session)) co_return withheld_from(leases_, session);  // before other mounts lose their leases
  const TimePoint recalled_at = core_.world().clock().now();
  Recalls::Change change = recalls_.begin(session, {{.inode = inode, .kind = RecallKind::kExclusive, .name = {}}});
  Result<void> asked = co_await recalls_.ask_all(change.id(), deadline);
  if (!asked) co_return asked.error();
  // Changes that the previous holder made under its lease must be applied, too.
  do {
    Result<void> waited = co_await recalls_.wait_no_others(change.id(), inode, deadline);
    // A recovery changes the size without a recall, so it must end first. The holder may have died only now.
    if (waited && !turn) waited = co_await wait_recovered(inode, deadline);
    // Otherwise the reply would wait for this after the grant.
    if (waited) footprints_.add(session, inode, HoldKind::kExclusive);
    if (waited) waited = co_await footprints_.wait_logged(session, deadline);
    if (!waited) co_return waited.error();
    answered = co_await recalls_.wait_own(session, inode, deadline);
    if (!answered) co_return answered.error();
  } while (!leases_.no_others(change.id(), inode) || !footprints_.is_logged(session));
  able = sessions_.check(session);
  if (!able) co_return able.error();
  Lease lease = leases_.make_exclusive(change.id(), session, inode);
  if (lease.duration_ms == 0 && leases_.withheld(session)) co_return withheld_from(leases_, session);
  if (lease.duration_ms == 0) co_return Error(ErrorCode::kOverload, "this mount has too many exclusive leases");
  unheld_.taken(inode);
  if (turn) turns_.began(inode, core_.world().clock().now() - recalled_at);
  co_return lease;
}

// Whatever takes time comes before the grant, so that the reply leaves before the next waiter's recall. The steps after
// it wait only if a writer has just died, or the inode's record has left the cache.
Task<Result<WriteLeaseReply>> MetaLeases::write_lease(WriteLeaseRequest request, TimePoint deadline) {
  if (in_snapshot(request.inode)) co_return Error(ErrorCode::kReadOnly, "snapshots are read-only");
  const Result<Writers::Ticket> ticket = co_await writers_.enter(request.session, request.inode, deadline);
  if (!ticket) co_return ticket.error();
  Result<void> able = co_await sessions_.wait_known(request.session, request.inode, InodeUse::kChange, deadline);
  if (able && !request.renew) able = co_await check_end_known(request.inode, deadline);
  if (able && claims_.is_needed()) able = co_await claims_.check(request.session, request.inode);
  // acquire() would wait for this with the inode locked, and keep others from removing the file.
  if (able && !request.renew) able = co_await chunks_.wait_recovered(request.inode, deadline);
  if (able) able = co_await core_.log().read_barrier();
  if (!able) co_return able.error();
  // `renew` asks only for what the session already has: the exclusive lease or, while everything is being recalled from
  // it, the page slot. (The session may not know whether it had an exclusive lease, because the recall can overtake
  // the grant.)
  bool holds = leases_.exclusive_holder(request.inode) == request.session;
  bool wants_slot = request.renew && (!holds || leases_.asked_for_all(request.session, request.inode));
  Result<Lease> lease = Lease{};
  if (wants_slot) {
    Result<void> slot = co_await recalls_.wait_page_slot(request.session, request.inode, deadline);
    if (!slot) co_return slot.error();
    footprints_.add(request.session, request.inode, HoldKind::kExclusive);
    unheld_.taken(request.inode);
  } else if (request.renew) {
    // Do not wait for a reader's recall: it may be queued behind an earlier leader's, which needs the pages.
    lease = leases_.exclusive_of(request.session, request.inode);
  } else {
    lease = co_await acquire(request.session, request.inode, deadline);
  }
  if (!lease) co_return lease.error();
  WriteLeaseReply reply;
  reply.lease = *lease;
  // After a writer has failed, its data must be made identical on all replicas before another session writes.
  Result<void> recovered = co_await chunks_.wait_recovered(request.inode, deadline);
  if (!recovered) co_return recovered.error();
  const Result<Attributes> attributes = co_await applied_attributes(request.inode);
  if (!attributes) {
    // The session still counts on a lease that it had before, and the file may return from the trash.
    if (!holds && leases_.lower(request.session, request.inode, false)) recalls_.lowered();
    co_return attributes.error();
  }
  reply.attributes = *attributes;
  // Check this last: a session that requests a lock later finds this lease and recalls it.
  reply.locked_elsewhere = locks_.locked_elsewhere(request.inode, request.session);
  co_return reply;
}

LeaseNumberReply MetaLeases::release_write_lease(const ReleaseWriteLeaseRequest& request) {
  if (leases_.lower(request.session, request.inode, request.keep_shared)) recalls_.lowered();
  return recalls_.number();
}

}  // namespace cairn
