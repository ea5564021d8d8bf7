#include "master/chunks/writing/handovers.h"

#include <algorithm>

namespace cairn {

void Handovers::released(SessionId session, const std::vector<ReleasedChunk>& chunks) {
  for (const ReleasedChunk& chunk : chunks)
    released_.add({.by = session, .chunk = chunk});
}

Task<Result<Raises::Raised>> Handovers::take(ChunkId chunk, SessionId session, ReleasedChunk own) {
  std::optional<ReleasedChunks::Release> release = released_.take(chunk);
  if (own.chunk == chunk) release = ReleasedChunks::Release{.by = session, .chunk = own};
  if (!release) co_return Error(ErrorCode::kNotFound, "no session has released chunk " + to_string(chunk));
  // A copy that is under way would count as complete, although it lacks what is written from now on.
  if (room_.running.contains(chunk))
    co_return Error(ErrorCode::kConflict, "chunk " + to_string(chunk) + " is being copied");
  Result<ChunkRecord> found = co_await room_.record(chunk);
  if (!found) co_return found.error();
  // A clone is released by no session. So PassChunk would not notice that parts with a higher version were begun since.
  if (!release->by && found->highest_version != found->version)
    co_return Error(ErrorCode::kConflict, "chunk " + to_string(chunk) + " has had another version");
  const bool all_there = found->redundancy([this](ServerId id) { return room_.servers.alive(id); }).all_usable();
  if (!all_there) co_return Error(ErrorCode::kTooFewReplicas, "a replica of chunk " + to_string(chunk) + " is missing");
  Result<ReplyBody> passed = co_await room_.core.propose(
      PassChunk{.chunk = chunk, .version = release->chunk.version, .from = release->by, .to = session});
  if (!passed) co_return passed.error();
  Raises::Raised raised{.version = release->chunk.version,
                        .sequence = release->chunk.sequence,
                        .length = static_cast<uint32_t>(std::min(release->chunk.length, kChunkSizeBytes))};
  for (const ReplicaRecord& replica : found->replicas)
    raised.replicas.push_back(replica.server);
  co_return raised;
}

}  // namespace cairn
