#include "master/chunks/writing/idle_chunks.h"

#include <utility>

namespace cairn {

namespace {
constexpr Duration kSealPeriod = std::chrono::seconds(10);
constexpr Duration kFullPause = std::chrono::seconds(1);  // at most; the end of a seal ends it earlier
constexpr uint32_t kIdleAtOnce = 256;
constexpr size_t kAtOnce = 32;
static_assert(kIdleChunkSealMs >= 2 * kWriterKeepsChunksMs);
static_assert(kUnwatchMs > 2 * (kSealPeriod / std::chrono::milliseconds(1)));
}  // namespace

Task<void> IdleChunks::run() {
  for (;;) {
    (void)co_await tasks_.sleep_for(kSealPeriod);
    if (room_.restoring()) continue;
    Result<std::vector<SessionId>> writers =
        co_await room_.look([](Machine& machine) { return machine.sessions_with_open_chunks(); });
    if (!writers) continue;
    for (SessionId session : *writers) {
      if (room_.core.machine().session(session) && unheld_.has_reported(session)) co_await seal_idle_of(session);
    }
  }
}

Task<void> IdleChunks::seal_idle_of(SessionId session) {
  ChunkId after;
  for (;;) {
    auto ask = [session, after](Machine& machine) { return machine.open_chunks(session, after, kIdleAtOnce); };
    Result<std::vector<ChunkEntry>> page = co_await room_.look(ask);
    if (!page || page->empty()) co_return;
    after = page->back().id;
    for (ChunkEntry& entry : *page) {
      while (sealing_ >= kAtOnce)
        (void)co_await room_.repaired.wait_until(room_.clock(), room_.now() + kFullPause);
      if (!idle(entry)) continue;
      ++sealing_;
      room_.running.insert(entry.id);
      tasks_.spawn(seal_idle(std::move(entry)));
    }
  }
}

// The first call for a file begins to watch its lease.
bool IdleChunks::idle(const ChunkEntry& entry) {
  // The chunk belongs to no file yet, or has a pending version bump that must be completed first.
  if (entry.chunk.refs == 0 || entry.chunk.pending) return false;
  const auto now_ms = static_cast<uint64_t>(room_.now().time_since_epoch() / 1ms);
  if (unheld_.unheld_since(entry.chunk.owner, now_ms) + kIdleChunkSealMs > now_ms) return false;
  return !room_.running.contains(entry.id) && !room_.retry.waits(entry.id, room_.now());
}

Task<void> IdleChunks::seal_idle(ChunkEntry entry) {
  {
    ChunkLock lock = co_await room_.lock(entry.id);
    // If the writer has returned and bumped the version, it keeps the chunk.
    Result<ChunkRecord> found = co_await room_.record(entry.id);
    bool same = found && found->state == ChunkState::kOpen && found->version == entry.chunk.version && !found->pending;
    if (same && idle({.id = {}, .chunk = *found})) {
      Result<Raises::Raised> sealed = co_await raises_.raise(entry.id, SessionId{});
      if (sealed) {
        room_.chunk_log.done(ChunkLog::Done::kSealed, 1, "master.idle_sealed", "chunk={} inode={} version={}", entry.id,
                             entry.chunk.owner, sealed->version);
      } else {
        room_.chunk_log.failed("master.idle_seal_failed", sealed.error(), "chunk={}", entry.id);
        room_.retry.failed(entry.id, room_.now());
      }
    }
  }
  --sealing_;
  room_.running.erase(entry.id);
  room_.repaired.notify_all();
}

}  // namespace cairn
