#include "master/chunks/compare/audit.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/base/part_id.h"

namespace cairn {

namespace {
// At most 5,000 replicas per second, which takes a few percent of a core. A pass over more takes longer than the
// period.
constexpr Duration kPerReplica = std::chrono::microseconds(200);
constexpr uint64_t kPageReplicas = 4096;  // as chunkservers list them
constexpr int kFirstPausePart = 36;       // of the period: a new leader has other work
constexpr int kLookPart = 1000;           // of the period
constexpr Duration kLookMin = std::chrono::milliseconds(100);

// Parts come after all chunks in a server's list.
ChunkId any_place(const ChunkRoom& room) {
  const ChunkId chunk = room.any_chunk();
  const CounterRecord counters = room.core.machine().counters();
  const uint64_t coded = counters.cold.coded_chunks();
  const bool part =
      coded > 0 && chunk <= kLastCodableChunk && room.core.world().random().chance(coded, counters.chunks);
  return part ? part_id(chunk, 0) : chunk;
}
}  // namespace

Duration Audit::share(const LiveServer& server, uint64_t replicas) const {
  const auto part =
      static_cast<double>(replicas + 1) / static_cast<double>(std::max(server.space.chunks, replicas) + 1);
  return std::chrono::duration_cast<Duration>(std::chrono::milliseconds(room_.options.audit_period_ms) * part);
}

std::optional<ServerId> Audit::next_due(Places& places) {
  std::optional<ServerId> next;
  for (ServerId id : room_.servers.ids()) {
    const LiveServer& server = *room_.servers.find(id);
    if (!server.reported || !room_.servers.alive(id)) continue;
    auto [place, is_new] = places.try_emplace(id);
    if (is_new) {
      const auto spread = static_cast<uint64_t>(share(server, kPageReplicas).count());
      place->second.due = room_.now() + Duration(room_.core.world().random().below(spread + 1));
      if (server.space.chunks > kPageReplicas) place->second.after = any_place(room_);
    }
    if (place->second.due <= room_.now() && (!next || place->second.due < places.at(*next).due)) next = id;
  }
  return next;
}

Task<uint64_t> Audit::audit_page(ServerId server, Place* place) {
  ChunkPass pass{
      .server = server, .incarnation = room_.servers.find(server)->incarnation, .routine = true, .after = place->after};
  const Result<void> done = co_await pages_.compare_next(&pass);
  const LiveServer* live = room_.servers.find(server);
  if (!live) co_return 0;
  if (!done) {
    room_.chunk_log.failed("master.audit_failed", done.error(), "server={}", server);
    // One page that always fails must not hide the others.
    if (live->space.chunks > kPageReplicas) place->after = any_place(room_);
    place->due = room_.now() + share(*live, kPageReplicas) / kFirstPausePart;
    co_return kPageReplicas;
  }
  if (pass.missing + pass.garbage + pass.moved > 0) {
    log_at(pass.missing > 0 ? LogLevel::kWarning : LogLevel::kInfo, "master.audit",
           "server={} chunks={} missing={} garbage={} moved={}", server, pass.chunks, pass.missing, pass.garbage,
           pass.moved);
  }
  place->after = pass.ended ? ChunkId{} : pass.after;
  place->due = room_.now() + share(*live, pass.chunks);
  co_return pass.chunks;
}

Task<void> Audit::run() {
  const Duration period = std::chrono::milliseconds(room_.options.audit_period_ms);
  Places places;
  for (Duration pause = period / kFirstPausePart;;) {
    (void)co_await tasks_.sleep_for(pause);
    pause = std::max(period / kLookPart, kLookMin);
    const std::optional<ServerId> server = room_.core.machine().restore() ? std::nullopt : next_due(places);
    if (!server) continue;
    const uint64_t replicas = co_await audit_page(*server, &places.at(*server));
    pause = kPerReplica * static_cast<int64_t>(replicas + 1);
  }
}

}  // namespace cairn
