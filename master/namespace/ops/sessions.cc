// Sessions begin, are renewed, lapse and end. They expire by log time, which Tick advances.
#include <algorithm>

#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"

namespace cairn {
namespace {

// How many records one tick removes. That is a few thousand changes, and takes tens of milliseconds.
constexpr uint32_t kWorkPerTick = 1024;

bool has_open_chunk(const Transaction& tx, SessionId session) {
  return tx.has_prefix(keys::prefix(keys::Kind::kOpenChunk, session.value));
}

// After a change of leaders, a session that has not lapsed has its full time again. So the time without a leader costs
// it nothing.
bool expired(const Transaction& tx, const ClusterRecord& cluster, const Tick& tick, const SessionRecord& session) {
  const uint64_t since = std::max(session.renewed_ms, session.lapsed ? 0 : tx.counters().term_began_ms);
  return since + std::max<uint64_t>(cluster.session_ms, session.owner ? tick.grace_ms : 0) <= tx.counters().log_time_ms;
}

}  // namespace

Reply apply_command(Transaction& tx, const OpenSession& open) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster) return ErrorCode::kUnavailable;
  if (tx.counters().sessions >= kSessionsMax) return Error(ErrorCode::kOverload, "sessions");
  const SessionId id{tx.counters().next_session++};
  const uint64_t now = tx.counters().log_time_ms;
  tx.put_session(id, SessionRecord{.host = open.host,
                                   .mountpoint = open.mountpoint,
                                   .program = open.program,
                                   .opened_ms = now,
                                   .renewed_ms = now});
  ++tx.counters().sessions;
  return ReplyBody{OpenSessionReply{.session = id,
                                    .term = tx.context().term,
                                    .duration_ms = cluster->session_ms,
                                    .now = tx.context().wall_ns,
                                    .cluster = cluster->cluster}};
}

Reply apply_command(Transaction& tx, const RenewSessions& renew) {
  RenewSessionsReply reply;
  for (SessionId id : renew.sessions) {
    std::optional<SessionRecord> session = tx.session(id);
    if (!session || session->ended) {
      reply.ended.push_back(id);
      continue;
    }
    session->renewed_ms = tx.counters().log_time_ms;
    tx.put_session(id, std::move(*session));
  }
  return ReplyBody{std::move(reply)};
}

void end_session(Transaction& tx, SessionId id, SessionRecord session) {
  session.ended = true;
  if (session.lapsed) session.renewed_ms = tx.counters().log_time_ms;  // keeps_escrow() counts from here
  tx.put_session(id, std::move(session));
  --tx.counters().sessions;
  push_work(tx, {.kind = WorkRecord::Kind::kEndSession, .session = id});
}

Reply apply_command(Transaction& tx, const EndSession& end) {
  std::optional<SessionRecord> session = tx.session(end.session);
  if (session && !session->ended) end_session(tx, end.session, std::move(*session));
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const SetSessionOwner& set) {
  std::optional<SessionRecord> session = tx.session(set.session);
  if (!session || session->ended) return Error(ErrorCode::kSessionEnded, to_string(set.session));
  session->owner = set.owner;
  tx.put_session(set.session, std::move(*session));
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const SetLapsed& set) {
  std::optional<SessionRecord> session = tx.session(set.session);
  if (!session || session->ended) return Error(ErrorCode::kSessionEnded, to_string(set.session));
  if (!session->owner) return Error(ErrorCode::kInvalid, "only a session with an owner can lapse");
  session->lapsed = set.lapsed;
  if (!set.lapsed) session->renewed_ms = tx.counters().log_time_ms;
  tx.put_session(set.session, std::move(*session));
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const SetFootprint& set) {
  if (tx.is_alive(set.session)) tx.put(keys::footprint(set.session), set.record);
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const Tick& tick) {
  TickReply reply;
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster) return ReplyBody{std::move(reply)};
  // Only sessions from before this entry can have expired, and only if they had no time left then.
  for (const auto& [id, before] : tx.sessions_before()) {
    if (!before.ended && !expired(tx, *cluster, tick, before)) continue;
    if (before.ended && !before.cleaned) continue;
    std::optional<SessionRecord> session = tx.session(id);
    if (!session) continue;
    if (session->ended) {
      // During a recovery, the session's numbers tell which inodes it has created after the dump (ops/restore.cc).
      const bool is_asked_for = cluster->restore && !cluster->restore->finished && session->numbers.left() > 0;
      if (session->cleaned && !is_asked_for && !has_open_chunk(tx, id)) tx.erase_session(id);
    } else if (expired(tx, *cluster, tick, *session)) {
      end_session(tx, id, std::move(*session));
      reply.ended.push_back(id);
    }
  }
  do_work(tx, kWorkPerTick);
  return ReplyBody{std::move(reply)};
}

}  // namespace cairn
