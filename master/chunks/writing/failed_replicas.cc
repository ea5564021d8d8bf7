#include "master/chunks/writing/failed_replicas.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/rpc/room_hint.h"

namespace cairn {

namespace {
constexpr Duration kPatience = std::chrono::seconds(2);  // then the writer asks again
}  // namespace

Task<Result<OpenChunkReply>> FailedReplicas::replace(ReplicaFailedRequest request) {
  const bool full = request.error == std::to_underlying(ErrorCode::kNoSpace);
  const TimePoint patience = room_.now() + kPatience;
  for (;;) {
    if (full) room_.writer_waits.note(request.session);
    const TimePoint next = raises_.pace().next(request.chunk);
    if (next <= room_.now()) {
      Result<OpenChunkReply> reply = co_await replace_now(request, full);
      // The replacements may be full, too. Space may be freed meanwhile, so try again here.
      const bool again = full && reply.failed_with(ErrorCode::kTooFewReplicas);
      if (!again || room_.now() >= patience) co_return reply;
      co_await new_chunks_.pause();
    } else if (room_.now() < patience) {
      if (full) note_failures(request, full);  // now, so that space that is freed during the wait counts
      (void)co_await room_.work.wait_until(room_.clock(), std::min(patience, next));
    } else {
      co_return Error(ErrorCode::kOverload, "chunk " + to_string(request.chunk) +
                                                " could not be repaired a moment ago: it will be tried again");
    }
  }
}

void FailedReplicas::note_failures(const ReplicaFailedRequest& request, bool full) {
  for (ServerId server : request.failed) {
    if (full) {
      raises_.found_full(request.chunk, server, request.version);
      continue;
    }
    // This master may reach a server that the writer cannot reach. Then the server leaves this chunk, and nothing else
    // changes.
    room_.chunk_log.seen("master.replica_failed", "chunk={} server={} session={} reason={}", request.chunk, server,
                         request.session, quoted(request.reason));
    room_.servers.suspect_if_overdue(server, std::chrono::milliseconds(room_.options.heartbeat_ms) * 3 / 2);
    room_.servers.found_slow(server);
  }
}

Task<Result<OpenChunkReply>> FailedReplicas::replace_now(ReplicaFailedRequest request, bool full) {
  const std::string chunk = "chunk " + to_string(request.chunk);
  const WriterWaits::Work work(room_.writer_waits, request.session);
  ChunkLock lock = co_await room_.lock(request.chunk);
  Result<ChunkRecord> found = co_await room_.record(request.chunk);
  if (found.failed_with(ErrorCode::kNotFound)) co_return Error(ErrorCode::kStale, chunk + " no longer exists");
  // Return other errors unchanged. The writer discards its data if the chunk no longer exists, but this master may just
  // have lost the leadership.
  if (!found) co_return found.error();
  // This request repeats one whose answer was lost: the chunk was already sealed for lack of space, as below.
  const bool sealed_before = full && found->session == request.session && found->state == ChunkState::kSealed;
  if (sealed_before) co_return Error(ErrorCode::kNoSpace, "no chunkserver had free space for " + chunk);
  if (found->session != request.session || found->state != ChunkState::kOpen)
    co_return Error(ErrorCode::kStale, chunk + " no longer belongs to this session");
  const Result<void> writable = co_await raises_.check_not_locked(request.chunk);
  if (!writable) co_return writable.error();
  const Result<void> may_wait = co_await new_chunks_.check_worth_waiting(found->owner, *found);
  if (!may_wait) co_return may_wait.error();
  note_failures(request, full);
  const std::vector<ServerId> without = full ? std::vector<ServerId>() : request.failed;
  Result<Raises::Raised> raised =
      co_await raises_.raise(request.chunk, request.session, without, full, {}, request.synced_sequence);
  if (raised.failed_with(ErrorCode::kNoSpace) || raised.failed_with(ErrorCode::kTooFewReplicas))
    new_chunks_.note_refusal(request.session, *found);
  if (raised.failed_with(ErrorCode::kNoSpace)) {
    if (new_chunks_.room_comes(found->min_copies)) co_return room_is_being_freed();
    if (request.keeps_data) co_return OpenChunkReply{.grant = {}, .lacks_space = true};
    // The writer will give up its unwritten data. Some replicas may have accepted a part of it, but not on disk. Make
    // the replicas equal before the writer gets the error: what is read after its next fsync must be the same on every
    // replica, and survive a power failure. Until this succeeds, the writer keeps asking.
    Result<void> recovered = co_await raises_.recover_given_up(request.chunk, request.synced_sequence);
    if (!recovered) co_return recovered.error();
  }
  if (!raised) co_return raised.error();
  Result<OpenChunkReply> reply = co_await raises_.open_reply(request.chunk, request.session, std::move(*raised));
  co_return reply;
}

}  // namespace cairn
