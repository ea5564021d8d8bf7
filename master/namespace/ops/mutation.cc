// Applies each operation of a session exactly once. The reply is stored under its sequence number. A repeated request
// gets this reply, and changes nothing.
#include <algorithm>
#include <utility>

#include "common/namespace/operations.h"
#include "master/namespace/changes/noted_changes.h"
#include "master/namespace/mirror/mirror_quotas.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/reply_codec.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/claims.h"

namespace cairn {
namespace {

// How many mutations of a session may be unacknowledged. Limits the number of stored replies.
constexpr uint64_t kUnacknowledgedMax = 4096;

constexpr int64_t kClockAheadMaxNs = 10'000'000'000;

// The leader's time, or a later one if the client knows of a later change, for example by a previous leader's clock.
FileTime time_of(const Transaction& tx, const SessionMutation& m) {
  return std::clamp(m.now, tx.context().wall_ns, latest_time(tx));
}

Result<void> check_window(const SessionRecord& session, const SessionMutation& m) {
  const uint64_t first = std::max(session.first_unacknowledged, m.first_unacknowledged);
  if (m.sequence < session.first_unacknowledged || m.sequence < m.first_unacknowledged) {
    return Error(ErrorCode::kBadMessage, "the reply to this sequence number was already acknowledged");
  }
  if (m.sequence - first >= kUnacknowledgedMax)
    return Error(ErrorCode::kBadMessage, "too many unacknowledged requests");
  return {};
}

// The reply to a mutation that was already applied, or nullopt.
std::optional<Reply> stored_reply(Transaction& tx, const SessionRecord& session, const SessionMutation& m) {
  if (m.sequence > session.highest_sequence) return std::nullopt;
  std::optional<std::string> bytes = tx.raw(keys::reply(m.session, m.sequence));
  if (!bytes) return std::nullopt;  // not applied yet: a later one overtook it
  Result<Result<MutationReply>> reply = decode_reply(*bytes);
  if (!reply) return Reply(reply.error());
  if (!*reply) return Reply(reply->error());
  (*reply)->repeated = true;
  for (Attributes* a : {&(*reply)->attributes, &(*reply)->parent, &(*reply)->new_parent, &(*reply)->replaced}) {
    const TreeRecord* tree = tx.trees.find(a->inode);
    a->has_snapshots = tree && tree->named > 0;  // this is not stored
  }
  std::erase_if((*reply)->touched, [&tx](Attributes& touched) {
    std::optional<InodeRecord> inode = tx.inode(touched.inode);
    if (inode) touched = inode->attributes;
    return !inode;
  });
  return Reply(std::move(**reply));
}

void drop_acknowledged(Transaction& tx, SessionId id, SessionRecord& session, uint64_t first) {
  if (first <= session.first_unacknowledged) return;
  // No reply is stored above the highest sequence number seen, so this is limited by kUnacknowledgedMax.
  const uint64_t end = std::min(first, session.highest_sequence + 1);
  for (uint64_t sequence = session.first_unacknowledged; sequence < end; ++sequence)
    tx.erase(keys::reply(id, sequence));
  session.first_unacknowledged = first;
}

Result<void> check_writable(const Transaction& tx, const Description& what) {
  if (changes_snapshot(what.rights)) return Error(ErrorCode::kReadOnly, "snapshots are read-only");
  for (const NameUse& name : what.names) {
    if (tx.counters().trees.unfilled > 0 && tx.exists(keys::fill(name.directory)))
      return Error(ErrorCode::kBusy, "the directory of a clone is not filled yet");
  }
  return {};
}

Result<MutationReply> apply_and_pay(OpContext& op, const MetaOp& what) {
  if (!op.tx.snapshots.empty()) {
    if (Result<void> writable = check_writable(op.tx, describe(what)); !writable) return writable.error();
  }
  Result<MutationReply> reply = std::visit([&op](const auto& one) { return apply_op(op, one); }, what);
  if (!reply || op.tx.growth.empty()) return reply;
  if (ignores_owner_quotas(op.tx, op.record))
    std::erase_if(op.tx.growth, [](const auto& one) { return one.first.kind != AccountKind::kTree; });
  Payment payment = op.in_journal ? Payment::kEscrow : Payment::kFree;
  if (const auto* commit = std::get_if<CommitOp>(&what))
    payment = commit->without_escrow && !op.in_journal ? Payment::kOldMount : Payment::kEscrow;
  Result<void> paid = pay(op.tx, op.session, payment);
  return paid || is_reverting(op.tx, op.session, op.record) ? reply : paid.error();
}

}  // namespace

Result<MutationReply> apply_checked(OpContext& op, const MetaOp& what, const Origin& origin) {
  if (op.changes != nullptr) note_before_operation(*op.changes, what);
  Result<MutationReply> reply = apply_and_pay(op, what);
  if (!reply || op.changes == nullptr) return reply;
  note_operation(*op.changes, what, *reply, origin);
  op.changes->add_snapshots(op.snapshots);
  return reply;
}

FileTime latest_time(const Transaction& tx) {
  return tx.context().wall_ns + kClockAheadMaxNs;
}

Reply apply_command(Transaction& tx, const SessionMutation& m) {
  std::optional<SessionRecord> session = tx.session(m.session);
  if (!session || session->ended) return Error(ErrorCode::kSessionEnded, to_string(m.session));
  if (Result<void> allowed = check_window(*session, m); !allowed) return allowed.error();
  if (std::optional<Reply> again = stored_reply(tx, *session, m)) return std::move(*again);
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster) return ErrorCode::kUnavailable;

  OpContext op{tx, *cluster, m.session, time_of(tx, m), *session};
  std::optional<ChangeBatch> changes;
  if (tx.counters().trees.change_lists > 0)
    op.changes =
        &changes.emplace(tx, ChangeBatch::Sender{m.session, session->host, m.certificate, is_receiver(*session)});
  tx.savepoint();
  Result<MutationReply> reply = apply_checked(op, m.op, m.origin);
  if (!reply) tx.rollback();
  if (reply && changes) changes->write();

  drop_acknowledged(tx, m.session, *session, m.first_unacknowledged);
  session->highest_sequence = std::max(session->highest_sequence, m.sequence);
  tx.put_session(m.session, std::move(*session));
  tx.put(keys::reply(m.session, m.sequence), encode_reply(reply));
  if (!reply) return reply.error();
  return std::move(*reply);
}

}  // namespace cairn
