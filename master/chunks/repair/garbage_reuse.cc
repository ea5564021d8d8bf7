#include "master/chunks/repair/garbage_reuse.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/part_id.h"
#include "master/chunks/compare/sequences.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/lost_since_dump.h"

namespace cairn {

namespace {
constexpr Duration kReusePauseMin = std::chrono::seconds(2);
constexpr Duration kReusePauseMax = std::chrono::minutes(1);
constexpr int kPauseAfterReading = 10;  // times the duration of a search's reads

bool is_needed(const ChunkRecord& chunk, ChunkId id, const std::vector<ServerId>& present) {
  const auto is_present = [&present](ServerId server) { return std::ranges::binary_search(present, server); };
  const Redundancy left = chunk.redundancy(is_present);
  if (!left.is_under_minimum() || !left.is_under_goal()) return false;
  if (!is_part(id)) return true;
  const ReplicaRecord& recorded = chunk.pieces().at(part_number(id));
  return recorded.state != ReplicaState::kCurrent || !is_present(recorded.server);
}

// A record from a recovery of the metadata may lack later writes under its version. A copy with them would differ from
// the other copies, so it counts only if there are none.
bool may_lag(const ChunkRecord& chunk, uint64_t version_floor) {
  return chunk.version < version_floor && !chunk.is_coded() && !has_any_copy(chunk);
}
}  // namespace

// The version does not identify a copy's data, because writers may have continued under it after the copy left the
// record. Without the last sequence number, the copy therefore stays garbage.
Result<GarbageReuse::Page> GarbageReuse::read(const Machine& machine, ServerId server, ChunkId after,
                                              const std::vector<ServerId>& present) {
  const Result<std::vector<GarbageEntry>> entries = machine.garbage_on(server, after, kListedAtOnce);
  if (!entries) return entries.error();
  const uint64_t floor = machine.cluster().version_floor;
  Page page;
  for (const GarbageEntry& entry : *entries) {
    const Result<ChunkRecord> chunk = machine.chunk_uncached(whole_of(entry.chunk));
    if (chunk.failed_with(ErrorCode::kNotFound)) continue;
    if (!chunk) return chunk.error();
    if (entry.version < chunk->version || !can_reuse(*chunk, entry.chunk, server)) continue;
    const uint64_t sequence = stored_sequence(*chunk);
    const uint64_t newest = chunk->pending && !chunk->is_coded() ? chunk->pending->version : chunk->version;
    const bool open = chunk->state == ChunkState::kOpen;
    if (sequence != 0 && is_needed(*chunk, entry.chunk, present))
      page.wanted.push_back({entry.chunk, chunk->version, sequence, open, open || may_lag(*chunk, floor), newest});
  }
  if (entries->size() == kListedAtOnce) page.last = entries->back().chunk;
  return page;
}

// Servers that are only restarting, or looking for a new leader, still count.
std::vector<ServerId> GarbageReuse::present_servers() const {
  std::vector<ServerId> present = room_.servers.ids();
  std::erase_if(present, [this](ServerId server) { return room_.servers.gone(server); });
  return present;
}

bool GarbageReuse::may_be_needed() const {
  const CounterRecord counters = room_.core.machine().counters();
  if (counters.garbage == 0 || room_.restoring()) return false;
  return counters.lost + counters.one_copy + counters.under_goal > 0 || present_servers().size() < counters.servers;
}

Task<void> GarbageReuse::run() {
  for (Duration pause = kReusePauseMin;;) {
    (void)co_await tasks_.sleep_for(pause);
    reading_ = {};
    for (const ServerId server : may_be_needed() ? room_.servers.alive_ids() : std::vector<ServerId>()) {
      const Result<void> searched = co_await search(server);
      if (!searched) room_.chunk_log.failed("master.reuse_failed", searched.error(), "server={}", server);
    }
    pause = std::clamp<Duration>(reading_ * kPauseAfterReading, kReusePauseMin, kReusePauseMax);
  }
}

// Chunks with a repair step under way are left for the next search.
Task<Result<void>> GarbageReuse::search(ServerId server) {
  ChunkId after;
  do {
    auto ask = [server, after, present = present_servers()](Machine& machine) {
      return read(machine, server, after, present);
    };
    const TimePoint began = room_.now();
    Result<Page> page = co_await room_.look(std::move(ask));
    reading_ += room_.now() - began;
    if (!page) co_return page.error();
    after = page->last;
    std::erase_if(page->wanted, [this](const Wanted& one) { return room_.running.contains(whole_of(one.id)); });
    for (const Wanted& one : page->wanted)
      room_.running.insert(whole_of(one.id));
    const Result<void> reused = co_await reuse(server, page->wanted);
    for (const Wanted& one : page->wanted) {
      room_.running.erase(whole_of(one.id));
      room_.look_again(one.id);
    }
    if (!reused) co_return reused;
  } while (after);
  co_return Result<void>();
}

Task<Result<void>> GarbageReuse::reuse(ServerId server, std::vector<Wanted> wanted) {
  StatChunksRequest request;
  for (const Wanted& one : wanted) {
    const Result<bool> held = co_await garbage_.hold(server, one.id, one.version);
    if (!held && !held.failed_with(ErrorCode::kBusy)) co_return held.error();
    if (held.value_or(false)) request.chunks.push_back(one.id);
  }
  if (request.chunks.empty()) co_return Result<void>();
  const Result<StatChunksReply> there = co_await room_.order(server, std::move(request));
  if (!there) co_return there.error();
  ReuseGarbage command{.server = server};
  for (const ReplicaStatus& status : there->chunks) {
    const auto one = std::ranges::find(wanted, status.chunk, &Wanted::id);
    if (one == wanted.end() || !status.complete || !one->accepts(status.version)) continue;
    if (status.synced_sequence >= one->sequence && (one->may_be_ahead || status.sequence <= one->sequence))
      command.chunks.push_back({one->id, one->version, one->sequence});
  }
  const size_t count = command.chunks.size();
  if (count == 0) co_return Result<void>();
  const Result<ReplyBody> done = co_await room_.core.propose(std::move(command), true);
  if (!done) co_return done.error();
  log_info("master.garbage_reused", "server={} chunks={}", server, count);
  // The record must learn the copy's last sequence number. Otherwise a copy without the later writes would count, too.
  for (const Wanted& one : wanted) {
    if (one.open || !one.may_be_ahead) continue;
    Result<ChunkRecord> chunk = co_await room_.record(one.id);
    if (chunk) (void)co_await check_replicas(&room_, {one.id, std::move(*chunk)});  // the audit repeats it
  }
  co_return Result<void>();
}

}  // namespace cairn
