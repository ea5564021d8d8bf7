#include "master/chunks/cold/decoder.h"

#include <algorithm>

#include "master/chunks/compare/sequences.h"
#include "master/chunks/space/cold_room.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/placement/choose.h"

namespace cairn {

namespace {

constexpr uint32_t kFreeAfterDecoding = 5;  // percent of a server, unless a writer waits
constexpr int kAttemptsForWriter = 3;

bool found_full(const BuildOrder& order) {
  return order.result.failed_with(ErrorCode::kNoSpace);
}

}  // namespace

// A writer continues with min_copies, as for a new chunk. Without a writer there is no hurry, so all copies of the goal
// are required.
Result<std::vector<ServerId>> Decoder::choose(const ChunkRecord& chunk, bool for_writer,
                                              const std::vector<BuildOrder>& failed) {
  const Goal goal = for_writer ? chunk.goal : chunk.goal_now();
  const ClusterView view = room_.servers.view();
  const auto all = static_cast<uint32_t>(std::min<size_t>(goal.copies(), view.servers().size()));
  const uint32_t least = for_writer ? std::max<uint32_t>(chunk.min_copies, 1) : all;
  ChooseRequest request{.count = std::max<uint32_t>(goal.copies(), least),
                        .count_min = least,
                        .room_bytes = chunk.allocated_bytes + kLeastRoomBytes,
                        .free_percent = for_writer ? 0 : kFreeAfterDecoding,
                        .label = goal.label()};
  for (const ServerView& server : view.servers()) {
    if (std::ranges::count(failed, server.server, &BuildOrder::server) > 0) request.excluded.push_back(server.server);
  }
  Result<std::vector<ServerId>> chosen = room_.servers.choose(request, room_.core.world().random().next_u64());
  if (chosen) return chosen;
  if (chosen.failed_with(ErrorCode::kNoSpace) || std::ranges::any_of(failed, found_full)) return no_room_for_copies();
  const std::string reason = failed.empty() ? "too few chunkservers answer" : failed.back().result.error().message();
  return Error(ErrorCode::kTooFewReplicas, "copies of a coded chunk cannot be made: " + reason);
}

Task<std::vector<BuildOrder>> Decoder::build(ChunkEntry entry, std::vector<ServerId> servers,
                                             BuildChunkRequest request) {
  request.source = parts_as_source(room_, entry.id, entry.chunk.parts.value());
  std::vector<BuildOrder> orders;
  orders.reserve(servers.size());
  for (const ServerId server : servers)
    orders.push_back({.server = server, .request = request});
  return run_builds(room_, std::move(orders));
}

Task<Result<Raises::Raised>> Decoder::replace_parts(ChunkId id, SessionId session, bool for_writer,
                                                    std::vector<BuildOrder>* failed) {
  const Result<ChunkRecord> chunk = co_await room_.record(id);
  if (!chunk) co_return chunk.error();
  // A writer replaces a pending version bump. The scan leaves it alone, because it may be a writer's.
  if (!chunk->is_coded() || (!for_writer && (chunk->pending || cold_form(*chunk) != ColdForm::kDecoding)))
    co_return chunk_conflict(id, "its form or its goal has changed");
  if (!chunk->redundancy([this](ServerId server) { return room_.servers.alive(server); }).is_readable())
    co_return Error(ErrorCode::kTooFewReplicas, "too few parts of chunk " + to_string(id) + " can be read");
  const Result<std::vector<ServerId>> servers = choose(*chunk, for_writer, *failed);
  if (!servers) co_return servers.error();
  BeginRaise begin{.chunk = id,
                   .expected_version = chunk->version,
                   .expected_pending = chunk->pending ? chunk->pending->version : 0,
                   .session = session,
                   .joiners = *servers};
  const Result<RaiseBegun> begun = co_await room_.core.propose_for<RaiseBegun>(std::move(begin));
  if (!begun) co_return begun.error();

  BuildChunkRequest request{
      .target = id, .version = begun->version, .inode = chunk->owner, .index = chunk->index, .seal = !session};
  if (!for_writer) limit_conversion(room_, *servers, servers->size(), request);
  const std::vector<BuildOrder> orders = co_await build({id, *chunk}, *servers, request);
  FinishRaise finish{.chunk = id, .version = begun->version};
  Raises::Raised raised{.version = begun->version};
  for (const BuildOrder& order : orders) {
    if (!order.result) {
      failed->push_back(order);
      continue;
    }
    const ReplicaStatus& status = order.result->status;
    finish.replicas.push_back(order.result->spec());
    if (!session) finish.seal = FinishRaise::Seal{status.length, status.allocated_bytes};
    raised.replicas.push_back(order.server);
    raised.sequence = status.sequence;
    raised.length = status.length;
  }
  finish.sequence = raised.sequence;
  Result<ReplyBody> finished(Error(ErrorCode::kTooFewReplicas, "a copy could not be built"));
  if (for_writer || failed->empty()) finished = co_await room_.core.propose(std::move(finish));
  if (!finished) {
    // Safe, because the parts never got the new version. If this proposal fails, repair abandons the version bump.
    (void)co_await room_.core.propose(AbandonRaise{id, begun->version}, true);
    co_return finished.error();
  }
  room_.chunk_log.done(ChunkLog::Done::kDecoded, 1, "master.decoded", "chunk={} version={} replicas={}", id,
                       raised.version, raised.replicas.size());
  room_.work.notify_all();
  co_return raised;
}

// Each attempt leaves out the servers that have failed.
Task<Result<Raises::Raised>> Decoder::open(ChunkId id, SessionId session) {
  std::vector<BuildOrder> failed;
  for (int attempt = 1;; ++attempt) {
    const size_t before = failed.size();
    Result<Raises::Raised> raised = co_await replace_parts(id, session, /*for_writer=*/true, &failed);
    if (!raised.failed_with(ErrorCode::kTooFewReplicas) || failed.size() == before || attempt == kAttemptsForWriter)
      co_return raised;
  }
}

Task<Result<bool>> Decoder::decode(ChunkId id) {
  std::vector<BuildOrder> failed;
  const Result<Raises::Raised> raised = co_await replace_parts(id, SessionId{}, /*for_writer=*/false, &failed);
  if (!raised) co_return raised.error();
  co_return true;
}

}  // namespace cairn
