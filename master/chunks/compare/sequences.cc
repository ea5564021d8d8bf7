#include "master/chunks/compare/sequences.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/base/part_id.h"
#include "master/namespace/chunk_table.h"

namespace cairn {

namespace {

// Short, because a repair must not wait long for a server that it does not need.
constexpr Duration kSequencesWait = std::chrono::seconds(1);
constexpr Duration kSequencesWaitPerChunk = std::chrono::milliseconds(10);

// The complete replicas that servers have reported.
struct Statuses {
  std::map<ChunkId, std::map<ServerId, ReplicaStatus>> of;
  ServerId silent;                 // a server that counts as up, and has not answered
  std::vector<ServerId> doubtful;  // they are stopping, or have not reported a loss yet
};
using ChunksByServer = std::map<ServerId, std::vector<ChunkId>>;

// Not an order: the server must not count as down if its connection is only pausing after a restart.
Task<void> ask_for_statuses(ChunkRoom* room, ServerId server, std::vector<ChunkId> chunks, Statuses* statuses) {
  for (std::vector<ChunkId>& batch : in_batches(chunks)) {
    if (!room->servers.alive(server)) co_return;
    const TimePoint deadline = room->now() + kSequencesWait + kSequencesWaitPerChunk * static_cast<int>(batch.size());
    StatChunksRequest request{.header = room->header(server), .chunks = std::move(batch)};
    auto answer = co_await typed_call(*room->servers.find(server)->client, std::move(request), {.deadline = deadline});
    if (!answer) {
      statuses->silent = server;
      co_return;
    }
    if (answer->reply.doubtful) statuses->doubtful.push_back(server);
    for (const ReplicaStatus& status : answer->reply.chunks) {
      if (status.complete) statuses->of[status.chunk][server] = status;
    }
  }
}

Task<Statuses> ask_all_for_statuses(ChunkRoom* room, ChunksByServer chunks) {
  Statuses statuses;
  TaskGroup tasks = room->make_tasks();
  for (auto& [server, ids] : chunks)
    tasks.spawn(ask_for_statuses(room, server, std::move(ids), &statuses));
  co_await tasks.stop();
  co_return statuses;
}

// What the replicas of one version have reported.
struct ReplicaSequences {
  ReplicaSequences(const std::map<ServerId, ReplicaStatus>& statuses, uint64_t version) {
    for (const auto& [server, status] : statuses) {
      if (status.version == version) replicas.emplace_back(server, status);
    }
    std::ranges::sort(replicas, {}, [](const auto& replica) { return replica.second.sequence; });
  }
  uint64_t lowest() const { return replicas.front().second.sequence; }
  uint64_t highest() const { return replicas.back().second.sequence; }
  // Up to this write, all replicas except for the lowest one have the chunk on disk. 0 if there are no others.
  uint64_t synced_by_others() const {
    uint64_t synced = replicas.size() > 1 ? UINT64_MAX : 0;
    for (size_t i = 1; i < replicas.size(); ++i)
      synced = std::min(synced, replicas[i].second.synced_sequence);
    return synced;
  }

  std::vector<std::pair<ServerId, ReplicaStatus>> replicas;  // by sequence number
};

// A replica that was behind when it was first asked.
struct Suspect {
  ServerId server;
  ChunkId chunk;
  uint64_t version = 0;
  uint64_t must_have = 0;
  uint64_t others_have = 0;  // of an open chunk
};

// Writes may have been under way when the replicas were asked, so the record must be read after that. If it is sealed
// under the same version, no replica had accepted a write that the others may lack.
Task<Result<std::vector<Suspect>>> suspects_of(ChunkRoom* room, ChunkId id, ReplicaSequences spread) {
  std::vector<Suspect> suspects;
  const uint64_t version = spread.replicas.front().second.version;
  const Result<ChunkRecord> chunk = co_await room->record(id);
  if (!chunk && !chunk.failed_with(ErrorCode::kNotFound)) co_return chunk.error();
  if (!chunk || chunk->version != version) co_return suspects;
  const bool sealed = chunk->state == ChunkState::kSealed;
  const uint64_t must_have = sealed ? std::max(spread.highest(), chunk->sequence) : chunk->sequence;
  const uint64_t others_have = sealed ? 0 : spread.synced_by_others();
  for (const auto& [server, status] : spread.replicas) {
    if (status.sequence < std::max(must_have, others_have) && is_current_on(*chunk, server))
      suspects.push_back({server, id, version, must_have, others_have});
  }
  co_return suspects;
}

// Asks the suspects again, because they may have got the missing writes since.
Task<void> judge_suspects(ChunkRoom* room, std::vector<Suspect> suspects, ComparedReplicas* compared) {
  ChunksByServer chunks;
  for (const Suspect& suspect : suspects)
    chunks[suspect.server].push_back(suspect.chunk);
  Statuses statuses = co_await ask_all_for_statuses(room, std::move(chunks));
  for (const Suspect& suspect : suspects) {
    const std::map<ServerId, ReplicaStatus>& answers = statuses.of[suspect.chunk];
    const auto answer = answers.find(suspect.server);
    if (answer == answers.end() || answer->second.version != suspect.version) continue;
    if (answer->second.sequence < suspect.must_have) {
      compared->outdated[suspect.server].push_back({suspect.chunk, suspect.version});
    } else if (answer->second.sequence < suspect.others_have) {
      compared->uneven.push_back({suspect.chunk, suspect.version, suspect.others_have});
    }
  }
}

}  // namespace

bool may_be_outdated(const ReplicaStatus& status, const ChunkRecord& chunk, bool with_open) {
  if (is_part(status.chunk) || chunk.is_coded() || status.version != chunk.version) return false;
  if (chunk.state == ChunkState::kSealed) return chunk.sequence == 0 || status.sequence != chunk.sequence;
  return status.sequence < chunk.sequence || with_open;
}

bool needs_comparing(const ChunkRoom& room, const ChunkRecord& chunk) {
  return chunk.sequence == 0 || std::ranges::any_of(chunk.replicas, [&room](const ReplicaRecord& replica) {
           return room.servers.alive(replica.server) && !room.servers.find(replica.server)->proven;
         });
}

// Only this leader knows of a registration without a proof, but every leader sees a restart of the machine.
Result<void> check_decides_alone(const ChunkRoom& room, ChunkId id, const ChunkRecord& chunk, ServerId server) {
  auto others = chunk.replicas | std::views::filter([server](const ReplicaRecord& replica) {
                  return replica.server != server && replica.state == ReplicaState::kCurrent;
                });
  if (others.empty()) return {};
  const LiveServer* live = room.servers.find(server);
  const ReplicaRecord* own = chunk.replica_on(server);
  const Result<ServerRecord> record = room.core.machine().server(server);
  // A comparison finds an outdated replica of an open chunk only while another server with that chunk runs.
  const auto has_run_since = [&](const ReplicaRecord& replica) {
    const LiveServer* other = room.servers.find(replica.server);
    return other != nullptr && other->beat > live->compared;
  };
  const bool same_boot = live != nullptr && own != nullptr && record && replica_verified(chunk, *own, *record);
  if (same_boot && (live->compared == TimePoint::min() || std::ranges::any_of(others, has_run_since))) return {};
  return Error(ErrorCode::kTooFewReplicas, "only a restarted chunkserver has answered for chunk " + to_string(id) +
                                               ": start chunkserver " + to_string(others.front().server) +
                                               ", or remove it");
}

Task<Result<ComparedReplicas>> compare_replicas(ChunkRoom* room, std::vector<ChunkEntry> chunks) {
  ChunksByServer held;
  for (const ChunkEntry& entry : chunks) {
    for (const ReplicaRecord& replica : entry.chunk.replicas) {
      if (replica.state == ReplicaState::kCurrent) held[replica.server].push_back(entry.id);
    }
  }
  Statuses statuses = co_await ask_all_for_statuses(room, std::move(held));
  ComparedReplicas compared{.silent = statuses.silent};
  std::vector<Suspect> suspects;
  for (const ChunkEntry& entry : chunks) {
    const ChunkRecord& chunk = entry.chunk;
    ReplicaSequences spread(statuses.of[entry.id], chunk.version);
    // A record from a metadata dump may lack later writes of the same version.
    const bool too_low = chunk.sequence == 0 || (!spread.replicas.empty() && spread.highest() > chunk.sequence);
    if (chunk.state == ChunkState::kSealed && too_low) {
      // Only one disk may be outdated, so the higher of two numbers is right.
      if (spread.replicas.size() < std::min<size_t>(2, chunk.redundancy().copies())) {
        compared.lacks_answers = true;
      } else if (!spread.replicas.empty() && spread.highest() > 0) {
        compared.learned.push_back({entry.id, chunk.version, spread.highest()});
      }
    }
    if (spread.replicas.empty() || spread.lowest() >= std::max(spread.highest(), chunk.sequence)) continue;
    const Result<std::vector<Suspect>> found = co_await suspects_of(room, entry.id, std::move(spread));
    if (!found) co_return found.error();
    suspects.insert(suspects.end(), found->begin(), found->end());
  }
  co_await judge_suspects(room, std::move(suspects), &compared);
  co_return compared;
}

Task<Result<void>> record_comparison(ChunkRoom* room, const ComparedReplicas* compared) {
  for (std::vector<NoteSequences::Item>& batch : in_batches(compared->learned)) {
    const Result<ReplyBody> noted = co_await room->core.propose(NoteSequences{std::move(batch)});
    if (!noted) co_return noted.error();
  }
  for (const auto& [server, chunks] : compared->outdated) {
    room->chunk_log.seen("master.outdated_replicas", "server={} count={} chunk={}", server, chunks.size(),
                         chunks.front().chunk);
    const Result<void> marked = co_await room->mark(server, ReplicaState::kMissing, chunks);
    if (!marked) co_return marked;
  }
  co_return Result<void>();
}

Task<Result<uint64_t>> check_replicas(ChunkRoom* room, ChunkEntry entry) {
  const Result<ComparedReplicas> compared = co_await compare_replicas(room, std::vector<ChunkEntry>(1, entry));
  if (!compared) co_return compared.error();
  const Result<void> recorded = co_await record_comparison(room, &*compared);
  if (!recorded) co_return recorded.error();
  if (!compared->outdated.empty()) co_return chunk_conflict(entry.id, "a replica is outdated");
  if (compared->lacks_answers && compared->silent) {
    co_return Error(ErrorCode::kUnavailable, "chunkserver " + to_string(compared->silent) +
                                                 " has not reported its replica of chunk " + to_string(entry.id));
  }
  co_return compared->learned.empty() ? entry.chunk.sequence : compared->learned.front().sequence;
}

Task<Result<void>> confirm_other_copies(ChunkRoom* room, ChunkEntry entry, ServerId leaving) {
  ChunksByServer held;
  for (const ReplicaRecord& replica : entry.chunk.replicas) {
    if (replica.state == ReplicaState::kCurrent && replica.server != leaving) held[replica.server].push_back(entry.id);
  }
  Statuses statuses = co_await ask_all_for_statuses(room, std::move(held));
  const std::map<ServerId, ReplicaStatus>& answers = statuses.of[entry.id];
  const auto has_confirmed = [&](ServerId server) {
    const auto answer = answers.find(server);
    return answer != answers.end() && !contains(statuses.doubtful, server) &&
           answer->second.version == entry.chunk.version && answer->second.sequence >= entry.chunk.sequence;
  };
  if (!entry.chunk.redundancy(has_confirmed).is_under_goal()) co_return Result<void>();
  co_return Error(ErrorCode::kUnavailable, "the other copies of chunk " + to_string(entry.id) + " are not confirmed");
}

// If this fails, the next reader or the audit finds the replica again.
Task<void> check_refusing_replica(ChunkRoom* room, ChunkId chunk) {
  if (is_part(chunk)) co_return;
  Result<ChunkRecord> found = co_await room->record(chunk);
  if (found) (void)co_await check_replicas(room, {chunk, std::move(*found)});
}

}  // namespace cairn
