#include "master/chunks/cold/encoder.h"

#include <algorithm>

#include "common/base/part_id.h"
#include "master/chunks/compare/sequences.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/placement/parts_plan.h"

namespace cairn {

namespace {

std::vector<ServerId> servers_in(const std::vector<ReplicaRecord>& pieces) {
  std::vector<ServerId> servers(pieces.size());
  std::ranges::transform(pieces, servers.begin(), &ReplicaRecord::server);
  return servers;
}

}  // namespace

// Versions of a chunk share most of their blocks, and parts cannot (docs/decisions/019-copies-keep-sharing.md).
Task<Result<Encoder::Measured>> Encoder::measure(ChunkEntry entry) {
  std::optional<ReplicaStatus> first;
  uint64_t shared_bytes = 0, freed_bytes = 0;
  for (const ReplicaRecord& replica : entry.chunk.replicas) {
    const MeasureChunkRequest request{.chunk = entry.id, .version = entry.chunk.version};
    const Result<MeasureChunkReply> copy = co_await room_.order(replica.server, request);
    if (!copy) co_return copy.error().in("chunkserver " + room_.address_of(replica.server).address);
    if (!first) first = copy->status;
    if (copy->status.length != first->length) co_return Error(ErrorCode::kCorrupt, "its copies differ in length");
    shared_bytes += copy->shared_bytes;
    freed_bytes += copy->status.allocated_bytes - std::min(copy->status.allocated_bytes, copy->shared_bytes);
  }
  const std::optional<PartLayout> layout = PartLayout::of(entry.chunk.cold_goal().copies(), first ? first->length : 0);
  if (!first || !layout) co_return Measured();
  co_return Measured{first->length, shared_bytes == 0 || freed_bytes >= layout->stored_bytes(first->allocated_bytes)};
}

Task<Result<bool>> Encoder::is_only_in_trash(ChunkRecord chunk) {
  if (chunk.refs > 1) co_return false;
  auto ask = [id = chunk.owner](Machine& machine, ReadMode mode) {
    return machine.read(mode, [id](const RecordReader& records) -> Result<bool> {
      const std::optional<InodeRecord> owner = records.inode(id);
      return owner && owner->trash_due_ms != 0;
    });
  };
  Result<bool> in_trash = co_await room_.core.read(ask);
  co_return in_trash;
}

Task<Result<void>> Encoder::postpone(ChunkEntry entry) {
  MarkCold mark{.stage = ColdStage::kPostponed, .chunks = {{entry.id, entry.chunk.version, entry.chunk.cold.since_s}}};
  const Result<ReplyBody> marked = co_await room_.core.propose(std::move(mark));
  co_return marked ? Result<void>() : marked.error();
}

Task<Result<PartSet>> Encoder::begin(ChunkEntry entry, ServerId source, uint32_t length) {
  const Goal goal = entry.chunk.cold_goal();
  const Code code = code_of(goal).value();
  const ClusterView view = room_.servers.view();
  if (awaited_for_parts(view, code)) co_return Error(ErrorCode::kConflict, "its parts wait for a failure domain");
  std::vector<ServerId> servers = plan_parts(view, code, goal.label(), room_.core.world().random().next_u64());
  if (servers.empty()) co_return Error(ErrorCode::kNoSpace, "too few machines have free space");
  // A parity part needs the whole chunk, which the source reads without the network.
  if (const auto own = std::ranges::find(servers, source); own != servers.end()) std::swap(*own, servers.back());
  const Result<RaiseBegun> begun = co_await room_.core.propose_for<RaiseBegun>(
      BeginParts{entry.id, entry.chunk.version, code.number, length, servers});
  if (!begun) co_return begun.error();
  PartSet parts{code.number, begun->version, length, {}};
  for (const ServerId server : servers)
    parts.parts.push_back({.server = server});
  co_return parts;
}

Task<Result<void>> Encoder::build(ChunkEntry entry, ServerId source, PartSet parts) {
  const ChunkRecord& chunk = entry.chunk;
  const Code code = parts.layout().code();
  const ChunkSource from_parts = parts_as_source(room_, entry.id, parts);
  const ChunkSource from_copy{.capability = room_.sign(entry.id, chunk.version, SessionId{}, CapabilityRights::kCopy),
                              .chunk = entry.id,
                              .version = chunk.version,
                              .copy = room_.address_of(source),
                              .parts = from_parts.parts,
                              .sequence = chunk.sequence};
  std::vector<ServerId> involved = servers_in(parts.parts);
  involved.push_back(source);
  std::vector<BuildOrder> orders;
  orders.reserve(code.parts());
  for (uint8_t number = 0; number < code.parts(); ++number) {
    orders.push_back({.server = parts.parts[number].server,
                      .request = {.source = from_copy,
                                  .target = part_id(entry.id, number),
                                  .version = parts.version,
                                  .inode = chunk.owner,
                                  .index = chunk.index,
                                  .seal = true}});
    // The source sends each byte once for its data part, and once for each parity part.
    limit_conversion(room_, involved, uint64_t{code.data} * (code.parity + 1), orders.back().request);
  }
  orders = co_await run_builds(room_, std::move(orders));
  for (const BuildOrder& order : orders) {
    if (!order.result) co_return order.result.error();
  }
  CheckPartsRequest check{.copy = from_copy, .parts = from_parts, .seed = room_.core.world().random().next_u64()};
  const Result<EmptyReply> checked = co_await room_.order(source, std::move(check));
  co_return checked ? Result<void>() : checked.error().in("checking the parts");
}

// The lock keeps writers from cloning the copies after they were measured again.
Task<Result<void>> Encoder::finish(ChunkEntry entry, PartSet parts) {
  const ChunkLock lock = co_await room_.lock(entry.id);
  const Result<Measured> measured = co_await measure(entry);
  if (!measured) co_return measured.error();
  if (measured->length != parts.length) co_return Error(ErrorCode::kConflict, "it was written meanwhile");
  if (!measured->pays) co_return Error(ErrorCode::kConflict, "another chunk now shares its blocks");
  // No comparison looks for unfinished parts, so one may have been lost with its disk without a report.
  for (size_t number = 0; number < parts.parts.size(); ++number) {
    const ChunkId part = part_id(entry.id, static_cast<uint8_t>(number));
    const Result<MeasureChunkReply> there =
        co_await room_.order(parts.parts[number].server, MeasureChunkRequest{.chunk = part, .version = parts.version});
    if (!there) co_return there.error().in("part " + to_string(part));
  }
  const Result<ReplyBody> finished = co_await room_.core.propose(FinishParts{entry.id, parts.version}, true);
  co_return finished ? Result<void>() : finished.error();
}

Task<Result<bool>> Encoder::encode(ChunkId id) {
  Result<ChunkRecord> found = co_await room_.record(id);
  if (!found) co_return found.error();
  ChunkEntry entry{id, std::move(*found)};
  const ChunkRecord& chunk = entry.chunk;
  if (cold_form(chunk) != ColdForm::kWaiting || chunk.pending)
    co_return Error(ErrorCode::kConflict, "it no longer waits");
  const Redundancy redundancy = chunk.redundancy([this](ServerId server) { return room_.servers.alive(server); });
  if (!redundancy.all_usable() || redundancy.is_under_goal())
    co_return Error(ErrorCode::kConflict, "it lacks copies, which come first");
  const Result<uint64_t> sequence = co_await check_replicas(&room_, entry);
  if (!sequence) co_return sequence.error();
  entry.chunk.sequence = *sequence;
  const Result<bool> in_trash = co_await is_only_in_trash(chunk);
  if (!in_trash) co_return in_trash.error();
  Result<Measured> measured = Measured();
  if (!*in_trash) measured = co_await measure(entry);
  if (!measured) co_return measured.error();
  if (!measured->pays) {
    const Result<void> postponed = co_await postpone(entry);
    if (!postponed) co_return postponed.error();
    co_return false;
  }

  const ServerId source = chunk.replicas[room_.core.world().random().below(chunk.replicas.size())].server;
  const Result<PartSet> parts = co_await begin(entry, source, measured->length);
  if (!parts) co_return parts.error();
  Result<void> done = co_await build(entry, source, *parts);
  if (done) done = co_await finish(entry, *parts);
  if (!done) {
    // If this fails, the next scan finds the unfinished parts.
    (void)co_await room_.core.propose(AbandonParts{id, parts->version}, true);
    co_return done.error();
  }
  room_.chunk_log.done(ChunkLog::Done::kCoded, 1, "master.coded", "chunk={} version={}", id, parts->version);
  co_return true;
}

}  // namespace cairn
