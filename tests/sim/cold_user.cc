#include "tests/sim/cold_user.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>

#include "common/base/capability.h"
#include "common/rpc/rpc_typed.h"
#include "tests/sim/sleep_on.h"

namespace cairn {

namespace {

constexpr uint32_t kComparedBytes = 16 * kKiB;  // at each end of a range of data
constexpr size_t kComparedRanges = 3;

// Without the parts `one` and `other`.
Task<Result<std::string>> read_without(RpcClient* client, Clock* clock, CodedReadRequest request, size_t one,
                                       size_t other) {
  request.source.parts.servers.at(one) = request.source.parts.servers.at(other) = {};
  auto answer = co_await typed_call(*client, std::move(request), {.deadline = clock->now() + std::chrono::seconds(20)});
  if (!answer) co_return answer.error();
  co_return std::string(flatten(answer->payload).view());
}

// Without the parity parts, nothing is decoded: these are the bytes that mounts compare with their model.
Task<Result<void>> compare_choices(RpcClient* client, Clock* clock, CodedReadRequest request, bool may_be_damaged) {
  const Result<std::string> plain = co_await read_without(client, clock, request, kPartsMax - 2, kPartsMax - 1);
  if (!plain) co_return may_be_damaged ? Result<void>() : plain.error();
  for (size_t one = 0; one < kFourPlusTwo.data; ++one) {
    for (size_t other = one + 1; other < kPartsMax; ++other) {
      const Result<std::string> decoded = co_await read_without(client, clock, request, one, other);
      if (!decoded && !may_be_damaged) co_return decoded.error();
      if (decoded && *decoded != *plain)
        co_return Error(ErrorCode::kCorrupt, fmt::format("other bytes without parts {} and {}", one, other));
    }
  }
  co_return Result<void>();
}

}  // namespace

bool codes_chunks(uint64_t seed) {
  return make_seeded_random(seed ^ 0xc01d)->chance(3, 4);
}

void code_quickly(SimClusterOptions& cluster) {
  cluster.master.chunks.cold_after_ms = 0;
  cluster.master.chunks.codes_any_chunk = true;
  cluster.master.delete_grace = std::chrono::seconds(3);
}

ColdUser::ColdUser(SimCluster& cluster) : cluster_(cluster), node_(cluster.add_node("goals")) {}

ColdUser::~ColdUser() {
  if (node_.running()) node_.crash(Crash::kProcess);
}

MasterLink& ColdUser::link() {
  if (!node_.running()) {
    const ClientOptions options{.masters = cluster_.addresses()};
    node_.start([options](World& world) { return std::make_shared<MasterLink>(world, options); });
    cluster_.simulator().run_for(Duration::zero());
    CHECK(run(node_.program<MasterLink>()->open_session()).has_value());
  }
  return *node_.program<MasterLink>();
}

Result<void> ColdUser::set_cold_goal(InodeId inode, Goal goal, bool now) {
  return set_goal({.inode = inode, .sets_cold = true, .cold_goal = goal, .cold_now = now});
}

Result<void> ColdUser::set_goal(SetGoalOp op) {
  const Result<MutationReply> set = run(link().mutate(std::move(op)));
  return set ? Result<void>() : set.error();
}

const Machine* ColdUser::machine() const {
  const std::optional<size_t> leader = cluster_.leading_master();
  return leader ? &cluster_.master_server(*leader)->machine() : nullptr;
}

std::vector<ChunkEntry> ColdUser::chunks() const {
  if (machine() == nullptr) return {};
  std::vector<ChunkEntry> all = machine()->chunks(ChunkId{}, UINT32_MAX).value_or(std::vector<ChunkEntry>());
  std::erase_if(all, [](const ChunkEntry& entry) { return entry.chunk.refs == 0; });
  return all;
}

void ColdUser::change_goals(uint64_t seed) {
  changing_ = true;
  node_.spawn(keep_changing(make_seeded_random(seed)));
}

// Errors do not matter: the file may be gone, or no master may lead.
Task<void> ColdUser::keep_changing(std::unique_ptr<Random> random) {
  constexpr std::array<Goal, 5> kGoals = {Goal(), Goal(3), kFourPlusTwo.number, kFourPlusTwo.number,
                                          kFourPlusTwo.number};
  while (changing_) {
    co_await sleep_on(node_, std::chrono::milliseconds(random->below(3000)));
    const std::vector<ChunkEntry> all = chunks();
    if (all.empty() || !changing_) continue;
    const SetGoalOp op{.inode = all[random->below(all.size())].chunk.owner,
                       .sets_cold = true,
                       .cold_goal = kGoals.at(random->below(kGoals.size())),
                       .cold_now = random->chance(1, 2)};
    (void)co_await link().mutate(op);
  }
}

ChunkSource ColdUser::source_of(const ChunkEntry& entry) const {
  const PartSet& set = entry.chunk.parts.value();
  const CapabilityKey key = machine()->cluster().keys.front();
  const Capability capability{entry.id, set.version, {}, CapabilityRights::kRead, UINT64_MAX};
  ChunkSource source{.capability = sign_capability(capability, key.id, key.key),
                     .chunk = entry.id,
                     .version = set.version,
                     .parts = {.code = set.code, .length = set.length}};
  for (const ReplicaRecord& part : set.parts)
    source.parts.servers.push_back({part.server, machine()->server(part.server).value_or(ServerRecord()).address});
  return source;
}

Task<Result<void>> ColdUser::check_chunk(ChunkSource source, bool may_be_damaged) {
  RpcClient client(node_, *parse_address(source.parts.servers.front().address), {});
  Clock& clock = node_.clock();
  auto map = co_await typed_call(client, CodedMapRequest{source}, {.deadline = clock.now() + std::chrono::seconds(20)});
  Result<void> done = map ? Result<void>() : map.error();
  const std::vector<ChunkMapReply::Range> data = map ? map->reply.data : std::vector<ChunkMapReply::Range>();
  for (size_t i = 0; done && i < std::min(data.size(), kComparedRanges); ++i) {
    const ChunkMapReply::Range range = data[data.size() - 1 - i];
    const uint32_t length = std::min(range.length, kComparedBytes);
    done = co_await compare_choices(&client, &clock, {source, range.offset, length}, may_be_damaged);
    if (done && length < range.length)
      done = co_await compare_choices(&client, &clock, {source, range.offset + range.length - length, length},
                                      may_be_damaged);
  }
  co_await client.stop();
  co_return done;
}

Result<uint64_t> ColdUser::check_parts(bool may_be_damaged) {
  changing_ = false;
  uint64_t checked = 0;
  const auto is_coded_at = [this](const ChunkEntry& before) {
    const Result<ChunkRecord> now = machine() != nullptr ? machine()->chunk_uncached(before.id) : ErrorCode::kNotLeader;
    return now && now->is_coded() && now->redundancy().all_usable() && now->parts == before.chunk.parts;
  };
  for (const ChunkEntry& entry : chunks()) {
    if (!is_coded_at(entry)) continue;
    const Result<void> same = run(check_chunk(source_of(entry), may_be_damaged));
    if (!same && (same.failed_with(ErrorCode::kCorrupt) || is_coded_at(entry)))
      return same.error().in("chunk " + to_string(entry.id));
    ++checked;
  }
  return checked;
}

}  // namespace cairn
