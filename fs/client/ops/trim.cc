#include "fs/client/ops/trim.h"

#include "common/base/log.h"
#include "common/base/units.h"
#include "common/runtime/backoff.h"

namespace cairn::ops {

namespace {
constexpr uint64_t kTrimmedBytesMin = 64 * kKiB;  // less is not worth a version bump and a commit
constexpr Backoff kTrimPauses(1s, 256s);
constexpr int kTrimAttempts = 10;  // they take about nine minutes

// A coded chunk becomes copies, which must not take more space than its parts did.
bool is_worth_trimming(const ChunkLocation& chunk) {
  return chunk.cut_off_bytes >= kTrimmedBytesMin && (!chunk.parts || chunk.cut_off_bytes >= chunk.limit);
}

// Takes the lease before the permit: a truncation that waits for the permit keeps the kernel from writing pages, which
// a recall may need.
Task<Result<void>> try_trim(Client& client, Inode& inode, uint64_t index) {
  if (inode.writer() && inode.writer()->next_chunk(index) == index) co_return Result<void>();  // a write has trimmed it
  GetLayoutRequest request{.inode = inode.id(), .first_index = index, .count = 1};
  auto layout = co_await client.master.ask_until(request, client.for_writers.deadline());
  if (!layout) co_return layout.error();
  if (layout->chunks.empty() || !is_worth_trimming(layout->chunks.front())) co_return Result<void>();
  FileWriter& writer = client.files.writer(inode);
  Result<void> done = co_await writer.take_lease();
  if (!done) co_return done;
  const Result<Semaphore::Permit> admitted = co_await writer.admit(FileWriter::Change::kWrite);
  if (!admitted) co_return admitted.error();
  if (!client.gate.is_open() || client.tasks.stop_requested()) co_return Error(ErrorCode::kBusy, "the mount is frozen");
  const ChangeGate::Inside inside(client.gate);
  done = co_await writer.trim(index);
  co_return done;
}

Task<void> trim_chunk(Client& client, InodeId id, uint64_t index) {
  Inode& inode = client.inodes.get(id);
  Using use(inode);
  Backoff pauses = kTrimPauses;
  for (int attempt = 1;; ++attempt) {
    const Result<void> done = co_await try_trim(client, inode, index);
    if (done || done.failed_with(ErrorCode::kStale)) co_return;
    const bool gives_up = attempt == kTrimAttempts;
    Result<void> slept;
    if (!gives_up) slept = co_await client.tasks.sleep_for(pauses.next());
    if (!gives_up && slept) continue;
    log_warning("client.space_not_freed", "inode={} error={}", id, quoted(done.error().message()));
    co_return;
  }
}
}  // namespace

// A series of small truncations is noticed whenever it passes a multiple of kTrimmedBytesMin.
void trim_after_truncation(Client& client, const Attributes& before, const Attributes& now) {
  const bool follows = before.data_change + 1 == now.data_change;
  if (follows && before.size / kTrimmedBytesMin <= now.size / kTrimmedBytesMin) return;
  if (now.size % kChunkSizeBytes != 0) client.tasks.spawn(trim_chunk(client, now.inode, chunk_index(now.size)));
}

}  // namespace cairn::ops
