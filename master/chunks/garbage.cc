#include "master/chunks/garbage.h"

#include <algorithm>
#include <utility>

#include "common/base/part_id.h"
#include "master/core/command_limits.h"

namespace cairn {

namespace {
constexpr Duration kGarbagePeriod = std::chrono::seconds(2);
// How often chunks are tried again that could not be deleted, or had to be kept.
constexpr Duration kFromTheFront = std::chrono::seconds(60);
constexpr uint64_t kShortPart = 20;                    // space is short below this part (1/20) of the disks,
constexpr uint64_t kShortBytes = 2 * kChunkSizeBytes;  // or below the size of two chunks
constexpr uint64_t kGraceWhereShortMs = 5'000;
constexpr uint32_t kFailuresMax = 16;  // in a row, before a pause
// A server that has been up for this long has carried out or dropped each earlier order.
constexpr Duration kOrderIsVoid = std::chrono::seconds(30);
constexpr Duration kRemovedLately = std::chrono::seconds(30);
}  // namespace

void Garbage::start() {
  removed_at_ = room_.now();  // Machine::removals() lacks those before the last checkpoint
  tasks_.spawn(run());
}

Task<void> Garbage::run() {
  for (;;) {
    note_removals();
    note_servers();
    for (ServerId server : room_.servers.ids()) {
      if (!room_.servers.alive(server) || room_.core.machine().counters().garbage == 0 || room_.restoring()) continue;
      Deleting& state = deleting_[server];
      if (std::exchange(state.running, true)) continue;
      state.failures = 0;
      if (room_.now() >= state.void_at) state.ordered.clear();
      if (room_.now() >= state.front_at) {
        state.place = {};
        state.front_at = room_.now() + kFromTheFront;
      }
      tasks_.spawn(delete_all_on(server));
    }
    (void)co_await tasks_.sleep_for(kGarbagePeriod);
  }
}

Task<void> Garbage::delete_all_on(ServerId server) {
  bool more = true;
  while (more)
    more = co_await delete_some(server);
  deleting_[server].running = false;
}

// Chunks that are due at this log time may be deleted. If the server is short of space, they are kept only as long as
// readers may still need them.
uint64_t Garbage::due_time(ServerId server) const {
  const LiveServer* live = room_.servers.find(server);
  const uint64_t grace_ms = room_.core.machine().cluster().delete_grace_ms;
  const bool is_short = live && live->space.free_bytes < std::max(live->space.total_bytes / kShortPart, kShortBytes);
  return room_.core.log_time_ms() + (is_short ? grace_ms - std::min(grace_ms, kGraceWhereShortMs) : 0);
}

void Garbage::note_removals() {
  const uint64_t removals = room_.core.machine().removals();
  if (std::exchange(removals_, removals) != removals) removed_at_ = room_.now();
}

// When a server counts again, the garbage that was kept for its chunks can be deleted.
void Garbage::note_servers() {
  std::vector<ServerId> counted = room_.servers.alive_ids();
  std::erase_if(counted, [this](ServerId server) { return !room_.servers.find(server)->reported; });
  const bool more = !std::ranges::includes(counted_, counted);
  counted_ = std::move(counted);
  for (auto& [server, state] : deleting_) {
    if (more) state.front_at = room_.now();
    if (!room_.servers.alive(server)) state.void_at = room_.now() + kOrderIsVoid;
  }
}

bool Garbage::frees_room() const {
  const CounterRecord counters = room_.core.machine().counters();
  const bool removed = room_.core.machine().removals() != removals_ || room_.now() < removed_at_ + kRemovedLately;
  return removed && (counters.garbage > 0 || counters.work > 0);  // large files are removed step by step
}

Task<Result<bool>> Garbage::hold(ServerId server, ChunkId chunk, uint64_t version) {
  deleting_[server].held.insert(chunk);
  auto ask = [server, chunk](Machine& machine) { return machine.garbage(server, chunk); };
  Result<GarbageEntry> old = co_await room_.look(ask);
  if (old.failed_with(ErrorCode::kNotFound)) co_return false;
  if (!old) co_return old.error();
  if (old->version < version) co_return false;  // deleting the old version does not affect the new one
  if (deleting_[server].ordered.contains(chunk))
    co_return Error(ErrorCode::kBusy, "chunkserver " + to_string(server) + " must delete an old copy of it first");
  co_return true;
}

// Sends one order. True if another one can follow immediately.
Task<bool> Garbage::delete_some(ServerId server) {
  std::erase_if(deleting_[server].held, [this](ChunkId chunk) { return !room_.running.contains(whole_of(chunk)); });
  auto ask = [server, batch_size = deleting_[server].batch_size, place = deleting_[server].place,
              time = due_time(server), counted = counted_](Machine& machine) {
    const auto counts = [&counted](ServerId holder) { return std::ranges::binary_search(counted, holder); };
    return machine.due_garbage(server, time, batch_size, place, counts);
  };
  Result<GarbagePage> due = co_await room_.look(ask);
  if (!due) co_return false;
  Deleting& state = deleting_[server];
  std::erase_if(due->chunks, [&state](const GarbageEntry& entry) { return state.held.contains(entry.chunk); });
  if (!due->chunks.empty()) {
    DeleteChunksRequest request;
    RemoveGarbage done{.server = server, .chunks = {}};
    for (const GarbageEntry& entry : due->chunks) {
      request.chunks.push_back({entry.chunk, entry.version});
      done.chunks.push_back(entry.chunk);
      state.ordered.insert(entry.chunk);
    }
    auto deleted = co_await room_.order(server, std::move(request));
    if (!deleted) {
      // Either these were too many for the deadline, or one of them cannot be deleted. Smaller orders follow, until
      // that chunk is alone and is skipped.
      room_.chunk_log.failed("master.not_deleted", deleted.error(), "server={} chunks={}", server, due->chunks.size());
      state.void_at = room_.now() + kOrderIsVoid;
      if (state.batch_size == 1) state.place = due->next;
      state.batch_size = std::max<uint32_t>(state.batch_size / 2, 1);
      bool answered = !deleted.failed_with(ErrorCode::kUnavailable) && !deleted.failed_with(ErrorCode::kTimeout);
      co_return answered && ++state.failures < kFailuresMax;
    }
    room_.need.freed(room_.now());
    if (LiveServer* live = room_.servers.find(server)) live->freed.deleted();
    for (const Deleted& callback : deleted_)
      callback(server, done.chunks);
    Result<ReplyBody> removed = co_await room_.core.propose(std::move(done), true);
    if (!removed) co_return false;
    for (const GarbageEntry& entry : due->chunks)
      state.ordered.erase(entry.chunk);
    room_.chunk_log.done(ChunkLog::Done::kDeleted, due->chunks.size(), "master.deleted", "server={} chunks={}", server,
                         due->chunks.size());
  }
  state.place = due->next;
  state.batch_size = std::min(state.batch_size * 2, static_cast<uint32_t>(kDeletedInCommandMax));
  state.failures = 0;
  co_return !due->end;
}

}  // namespace cairn
