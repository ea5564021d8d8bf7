#include "fs/client/master/grant_pool.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/rpc/room_hint.h"

namespace cairn {

namespace {
constexpr uint32_t kBatchMax = 64;      // chunks that are requested in advance
constexpr uint32_t kUnservedMax = 192;  // further ones for waiting writers; the masters store the whole reply
constexpr size_t kReturnedAtOnce = 1024;
constexpr Duration kRefillAgain = std::chrono::milliseconds(500);
// Older grants are not used: their capabilities may have expired, and their servers may be full or down.
// Draining relies on this limit (kGrantsUsedFor).
constexpr Duration kGrantAgeMax = std::chrono::minutes(5);
// After a failure, younger grants are still tried. Otherwise each failure would cost the master a whole batch.
constexpr Duration kGrantAgeAfterFailure = std::chrono::seconds(1);
}  // namespace

GrantPool::GrantPool(World& world, MasterLink& master, const ServerPool& servers)
    : world_(world), master_(master), servers_(servers), tasks_(world.executor(), world.clock()) {
  for (auto& found : master.memory().take<KeptGrant>())
    unattached_.emplace(ChunkId(found.value.chunk), std::move(found.record));
}

void GrantPool::keep(ChunkId chunk) {
  if (master_.memory().enabled()) master_.memory().put(unattached_[chunk], KeptGrant{.chunk = chunk.value});
}

void GrantPool::return_inherited() {
  std::vector<ChunkId> chunks;
  for (const auto& [chunk, record] : unattached_)
    chunks.push_back(chunk);
  give_back(chunks);
}

GrantPool::Kind& GrantPool::kind_of(Goal goal, uint8_t min_copies) {
  return kinds_.try_emplace({goal.byte(), min_copies}, world_.executor()).first->second;
}

Task<Result<ChunkGrant>> GrantPool::take(Goal goal, uint8_t min_copies, Deadline deadline) {
  Kind& kind = kind_of(goal, min_copies);
  uint64_t rounds = kind.rounds;
  Patience& patience = master_.patience();
  const Deadline until = deadline.is_patient() ? deadline : deadline.at_most(patience.now() + kServersWait);
  SpaceWait space(patience);
  Error too_late(ErrorCode::kTimeout, "the masters did not assign a chunk in time");
  std::optional<ChunkGrant> grant;
  for (grant = next(kind); !grant; grant = next(kind)) {
    // An error that arrived while this call waited also applies to it. If chunks arrived, but others have taken them or
    // a server in them has become silent, it is worth asking again.
    if (!kind.asking && kind.rounds > rounds && kind.last_error) {
      const Error error = *kind.last_error;
      if (waits_for_room(error) && deadline.is_patient()) {
        if (space.note_full()) co_return Error(ErrorCode::kNoSpace, error.context);
      } else if (waits_for_room(error)) {
        too_late = Error(ErrorCode::kNoSpace, error.context);
      } else if (error.code != ErrorCode::kTooFewReplicas || patience.is_over(until)) {
        co_return error;
      } else {
        space.reset();
        patience.note_outage("chunkservers", error);
      }
      Result<void> slept = co_await tasks_.sleep_for(kRefillAgain);
      if (!slept) co_return slept.error();
      rounds = kind.rounds;
      continue;
    }
    if (patience.is_over(deadline)) co_return too_late;
    if (!kind.asking) {
      kind.asking = true;
      tasks_.spawn(refill(goal, min_copies));
    }
    if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled);
    Result<void> answered = co_await patience.wait(kind.answered, deadline);
    if (!answered) co_return too_late;
  }
  if (kind.ready.size() < kind.batch / 2 && !kind.asking) {  // refill before it is empty
    kind.asking = true;
    tasks_.spawn(refill(goal, min_copies));
  }
  co_return std::move(*grant);
}

// The age does not count from now. Otherwise a slow master's answer could be too old at every attempt.
Task<Result<ChunkGrant>> GrantPool::take_after_failure(TimePoint failed_taken_at, Goal goal, uint8_t min_copies,
                                                       Deadline deadline) {
  std::deque<Ready>& ready = kind_of(goal, min_copies).ready;
  while (!ready.empty() && ready.front().request->asked_at + kGrantAgeAfterFailure < failed_taken_at) {
    give_back({ready.front().grant.chunk});
    ready.pop_front();
  }
  Result<ChunkGrant> grant = co_await take(goal, min_copies, deadline);
  co_return grant;
}

Task<void> GrantPool::refill(Goal goal, uint8_t min_copies) {
  Kind& kind = kind_of(goal, min_copies);
  GrantChunksOp op{.goal = goal, .min_copies = min_copies, .avoid = servers_.silent_servers()};
  // Only the number of placements matters: the leader chooses the servers.
  op.placements.resize(kind.batch + std::exchange(kind.unserved, 0));
  auto request = std::make_shared<const Request>(world_.clock().now(), servers_.in_trouble());
  kind.batch = std::min(kind.batch * 2, kBatchMax);
  Result<MutationReply> reply = co_await master_.mutate(std::move(op));
  if (reply) {
    for (ChunkGrant& grant : reply->grants) {
      keep(grant.chunk);
      kind.ready.push_back({.grant = std::move(grant), .request = request});
    }
    kind.last_error.reset();
    if (reply->grants.empty()) kind.last_error = Error(ErrorCode::kNoSpace, "the master could not assign a chunk");
  } else {
    kind.last_error = reply.error();
  }
  const size_t unserved = kind.answered.waiting() - std::min(kind.answered.waiting(), kind.ready.size());
  kind.unserved = reply ? static_cast<uint32_t>(std::min<size_t>(unserved, kUnservedMax)) : 0;
  kind.asking = false;
  ++kind.rounds;
  kind.answered.notify_all();
}

void GrantPool::forget_all() {
  for (auto& [key, kind] : kinds_)
    kind.ready.clear();
  unattached_.clear();
  unused_.clear();
}

std::optional<ChunkGrant> GrantPool::next(Kind& kind) {
  std::vector<ChunkId> unusable;
  std::optional<ChunkGrant> found;
  while (!found && !kind.ready.empty()) {
    Ready& oldest = kind.ready.front();
    if (usable(oldest)) {
      found = std::move(oldest.grant);
    } else {
      unusable.push_back(oldest.grant.chunk);
    }
    kind.ready.pop_front();
  }
  if (!unusable.empty()) give_back(unusable);
  return found;
}

bool GrantPool::usable(const Ready& ready) const {
  if (ready.request->asked_at + kGrantAgeMax < world_.clock().now()) return false;
  return std::ranges::none_of(ready.grant.replicas, [&](const ReplicaAddress& replica) {
    return (servers_.silent(replica.address) || servers_.slow(replica.address)) &&
           !ready.request->in_trouble.contains(replica.address);
  });
}

void GrantPool::give_back(const std::vector<ChunkId>& chunks) {
  unused_.insert(unused_.end(), chunks.begin(), chunks.end());
  if (!std::exchange(returning_, true)) tasks_.spawn(return_unused());
}

// One request at a time, because a program that removes new files returns a chunk for each.
Task<void> GrantPool::return_unused() {
  while (!unused_.empty()) {
    const auto end = unused_.begin() + static_cast<ptrdiff_t>(std::min(unused_.size(), kReturnedAtOnce));
    ReturnChunksOp op;
    op.chunks.assign(unused_.begin(), end);
    unused_.erase(unused_.begin(), end);
    Result<MutationReply> reply = co_await master_.mutate(op);
    for (ChunkId chunk : op.chunks)
      unattached_.erase(chunk);
    if (reply) continue;
    log_debug("client.give_back", "error={}", quoted(reply.error().message()));  // freed with the session
    if (tasks_.stop_requested()) break;
  }
  returning_ = false;
}

}  // namespace cairn
