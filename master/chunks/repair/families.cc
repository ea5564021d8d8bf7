#include "master/chunks/repair/families.h"

#include <algorithm>
#include <utility>

#include "master/placement/choose.h"

namespace cairn {

namespace {
constexpr Duration kAskDeadline = std::chrono::seconds(5);

// True if `candidate` can take a copy of the chunk, and is placed at least as well as `rival`.
bool is_as_good(const ClusterView& view, const ChunkRecord& chunk, const RepairStep& step, ServerId candidate,
                ServerId rival) {
  const ServerView* server = view.find(candidate);
  const ServerView* other = view.find(rival);
  if (!server || !other || !server->takes_chunks() || chunk.replica_on(candidate)) return false;
  if (server->room_bytes() < kChunkSizeBytes) return false;
  if (step.kind == RepairStep::Kind::kJoin && server->slow) return false;  // the writer would wait for it
  std::vector<const ServerView*> staying;
  for (const ReplicaRecord& replica : chunk.replicas) {
    const ServerView* member = view.find(replica.server);
    if (member && replica.server != step.replaced) staying.push_back(member);
  }
  const uint8_t label = chunk.goal_now().label();
  return beside(*server, staying, label).against() <= beside(*other, staying, label).against();
}

ServerId near_relatives(const Machine& machine, const ClusterView& view, const RepairStep& step,
                        const std::vector<ChunkId>& relatives) {
  Result<ChunkRecord> chunk = machine.chunk(step.chunk, ReadMode::kMayBlock);
  if (!chunk || chunk->replica_on(step.target)) return step.target;  // a bad replica is replaced where it is
  for (ChunkId id : relatives) {
    Result<ChunkRecord> relative = machine.chunk(id, ReadMode::kMayBlock);
    if (!relative) continue;
    if (is_current_on(*relative, step.target)) break;
    for (const ReplicaRecord& replica : relative->replicas) {
      if (replica.state == ReplicaState::kCurrent && is_as_good(view, *chunk, step, replica.server, step.target))
        return replica.server;
    }
  }
  return step.target;
}
}  // namespace

Task<Result<ChunkRelativesReply>> Families::ask(ServerId server, RepairStep step) {
  LiveServer* live = room_.servers.find(server);
  if (!live) co_return Error(ErrorCode::kUnavailable);
  ChunkRelativesRequest request{
      .capability = room_.sign(step.chunk, step.version, SessionId{}, CapabilityRights::kCopy),
      .chunk = step.chunk,
      .version = step.version};
  RpcClient::CallOptions call{.deadline = room_.now() + kAskDeadline};
  auto answer = co_await typed_call(*live->client, std::move(request), call);
  if (!answer) co_return answer.error();
  co_return std::move(answer->reply);
}

Task<std::vector<ChunkId>> Families::relatives(RepairStep step) {
  if (step.kind == RepairStep::Kind::kDrop || step.kind == RepairStep::Kind::kPart || step.bytes <= kCopiedWholeBytes)
    co_return std::vector<ChunkId>();
  Result<ChunkRelativesReply> reply = co_await ask(step.source, step);
  co_return reply ? std::move(reply->relatives) : std::vector<ChunkId>();
}

Task<void> Families::lock(RepairStep step, std::vector<ChunkId> relatives) {
  const size_t urgent = step.need == RepairNeed::kMove ? 0 : 1;
  relatives.push_back(step.chunk);  // it keeps the lock while its relatives follow it
  repairs_waiting_ += urgent;
  while (std::ranges::any_of(relatives, [this](ChunkId chunk) { return lock_holders_.contains(chunk); }))
    co_await unlocked_.wait();
  repairs_waiting_ -= urgent;
  lock_holders_.insert(step.chunk);
}

void Families::unlock(ChunkId chunk) {
  lock_holders_.erase(chunk);
  unlocked_.notify_all();
}

Task<ServerId> Families::target(RepairStep step, std::vector<ChunkId> relatives) {
  auto find = [step, relatives = std::move(relatives), view = room_.servers.view()](
                  Machine& machine) -> Result<ServerId> { return near_relatives(machine, view, step, relatives); };
  Result<ServerId> found = co_await room_.look(std::move(find));
  co_return found.value_or(step.target);
}

Task<std::optional<RepairStep>> Families::follower(RepairStep moved, ChunkId relative) {
  Result<ChunkRecord> chunk = co_await room_.record(relative);
  const bool at_rest = chunk && chunk->state == ChunkState::kSealed && chunk->refs > 0 && !chunk->pending;
  if (!at_rest || !is_current_on(*chunk, moved.source) || !chunk->replica_on(*moved.replaced) ||
      !is_as_good(room_.servers.view(), *chunk, moved, moved.target, *moved.replaced)) {
    co_return std::nullopt;
  }
  RepairStep step = moved;
  step.chunk = relative;
  step.version = chunk->version;
  step.copies = chunk->redundancy().copies();
  step.bytes = chunk->allocated_bytes;
  co_return step;
}

}  // namespace cairn
