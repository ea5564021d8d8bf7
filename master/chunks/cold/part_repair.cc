#include "master/chunks/cold/part_repair.h"

#include "master/chunks/cold/part_orders.h"

namespace cairn {

namespace {

Task<Result<void>> rebuild_part(ChunkRoom& room, ChunkRecord chunk, RepairStep step, uint64_t pace) {
  const PartSet& parts = chunk.parts.value();
  BuildChunkRequest request{.source = parts_as_source(room, step.chunk, parts),
                            .target = step.stored(),
                            .version = step.version,
                            .inode = chunk.owner,
                            .index = chunk.index,
                            .seal = true,
                            .bytes_per_second = pace / parts.layout().code().data};
  std::vector<BuildOrder> orders = {{.server = step.target, .request = std::move(request)}};
  orders = co_await run_builds(room, std::move(orders));
  co_return orders.front().result ? Result<void>() : orders.front().result.error();
}

}  // namespace

Task<Result<void>> place_part(ChunkRoom& room, Raises& raises, Garbage& garbage, RepairStep step, uint64_t pace) {
  const Result<ChunkRecord> chunk = co_await room.record(step.chunk);
  if (!chunk) co_return chunk.error();
  if (!chunk->is_coded() || chunk->version != step.version) co_return Result<void>();
  const Result<bool> replaces_garbage = co_await garbage.hold(step.target, step.stored(), step.version);
  if (!replaces_garbage) co_return replaces_garbage.error();
  std::vector<Raises::Answer> copied;
  if (step.source)
    copied = co_await raises.order_copies(step.stored(), step.version, /*sequence=*/0, step.source, {step.target}, true,
                                          pace, true);
  // Also after a failed copy, because the part may be damaged.
  Result<void> built;
  if (copied.empty()) built = co_await rebuild_part(room, *chunk, step, pace);
  if (!built) co_return built;
  Result<ReplyBody> done = ReplyBody{EmptyReply{}};
  if (*replaces_garbage) done = co_await room.core.propose(RemoveGarbage{step.target, {step.stored()}}, true);
  if (done) done = co_await room.core.propose(SetPart{step.chunk, step.version, step.part, step.target});
  if (done) {
    room.chunk_log.done(ChunkLog::Done::kRepaired, 1, "master.repaired", "chunk={} version={} source={} target={}",
                        step.stored(), step.version, step.source, step.target);
    co_return Result<void>();
  }
  // The log ignores this if the record names the part. If it fails, the audit finds the part.
  (void)co_await room.core.propose(AddGarbage{step.target, {{step.stored(), step.version}}}, true);
  co_return done.error();
}

}  // namespace cairn
