#include "master/chunks/writing/recovery.h"

#include "master/namespace/lost_since_dump.h"

namespace cairn {

namespace {
constexpr Duration kRecoveryPeriod = std::chrono::milliseconds(500);
constexpr Duration kRecoveryGather = std::chrono::milliseconds(10);
constexpr size_t kRecoveredAtOnce = 32;

// Reads the records each time, because a disk may return with such a chunk.
Task<bool> are_lost_since_dump(ChunkRoom* room, std::set<ChunkId> chunks) {
  for (const ChunkId chunk : chunks) {
    const Result<ChunkRecord> record = co_await room->record(chunk);
    if (record ? !is_lost_since_dump(room->core.machine(), *record) : !record.failed_with(ErrorCode::kNotFound))
      co_return false;
  }
  co_return true;
}

Task<bool> lacks_a_copy(ChunkRoom* room, std::set<ChunkId> chunks) {
  for (const ChunkId chunk : chunks) {
    const Result<ChunkRecord> record = co_await room->record(chunk);
    if (record && !record->pending && !record->redundancy().is_readable()) co_return true;
  }
  co_return false;
}
}  // namespace

Task<void> Recovery::run() {
  for (;;) {
    std::vector<SessionId> ended = room_.core.machine().ended_sessions();
    if (!ended.empty() && !room_.restoring()) {
      list_.set_ended(ended, room_.now());
      co_await read_list();
      begin_recoveries();
    }
    Result<void> waited = co_await room_.work.wait_until(room_.clock(), room_.now() + kRecoveryPeriod);
    if (waited) (void)co_await tasks_.sleep_for(kRecoveryGather);  // handle further events together
  }
}

// The first chunks are recovered while others are still being read.
Task<void> Recovery::read_list() {
  while (std::optional<RecoveryList::Page> page = list_.to_read()) {
    auto ask = [page = *page](Machine& machine) {
      return machine.open_chunks(page.session, page.after, kListedAtOnce);
    };
    Result<std::vector<ChunkEntry>> found = co_await room_.core.read_blocking(ask);
    if (!found) co_return;
    list_.add(*page, *found, found->size() < kListedAtOnce, room_.now());
    begin_recoveries();
    if (list_.complete()) room_.recovered.notify_all();
  }
}

void Recovery::begin_recoveries() {
  while (recovering_ < kRecoveredAtOnce) {
    std::optional<ChunkId> chunk = list_.take(room_.now());
    if (!chunk) return;
    if (room_.running.insert(*chunk).second) {
      ++recovering_;
      tasks_.spawn(recover_one(*chunk));
    } else {
      list_.again_at(*chunk, room_.now() + kRecoveryPeriod);
    }
  }
}

Task<void> Recovery::recover_one(ChunkId chunk) {
  Result<void> done = co_await raises_.recover(chunk, true);
  if (done) {
    list_.done(chunk);
    room_.retry.succeeded(chunk);
  } else {
    room_.chunk_log.failed("master.recovery_failed", done.error(), "chunk={}", chunk);
    list_.failed(chunk, room_.retry.failed(chunk, room_.now()));
  }
  --recovering_;
  room_.running.erase(chunk);
  room_.recovered.notify_all();
  room_.work.notify_all();  // the next recovery can begin
}

Task<Result<void>> Recovery::wait(InodeId inode, TimePoint deadline) {
  for (bool hurried = false;;) {
    std::vector<SessionId> ended = room_.core.machine().ended_sessions();
    if (ended.empty()) co_return Result<void>();
    list_.set_ended(ended, room_.now());
    if (list_.complete() && !list_.has(inode)) co_return Result<void>();
    if (list_.complete() && room_.core.machine().cluster().version_floor != 0) {
      const std::set<ChunkId> chunks = list_.chunks_of(inode);
      const bool are_lost = co_await are_lost_since_dump(&room_, chunks);
      if (chunks != list_.chunks_of(inode) || ended != room_.core.machine().ended_sessions()) continue;
      if (are_lost) co_return Result<void>();
    }
    bool is_lost = list_.has_failed(inode);
    if (is_lost) is_lost = co_await lacks_a_copy(&room_, list_.chunks_of(inode));
    if (is_lost)
      co_return Error(ErrorCode::kIo, "a dead writer's chunk of inode " + to_string(inode) + " has no intact copy");
    if (!hurried) list_.hurry(inode, room_.now());
    hurried = list_.has(inode);
    room_.work.notify_all();
    Result<void> waited = co_await room_.recovered.wait_until(room_.clock(), deadline);
    if (!waited)
      co_return Error(ErrorCode::kTimeout, "inode " + to_string(inode) +
                                               " is waiting for the recovery of chunks whose writer has disconnected");
  }
}

}  // namespace cairn
