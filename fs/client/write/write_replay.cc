#include "fs/client/write/write_replay.h"

#include <algorithm>
#include <utility>

#include "fs/client/data/temporary_errors.h"
#include "fs/client/write/write_back.h"

namespace cairn {

WriteReplay::WriteReplay(WriterShared& shared, const Inode& inode, PendingAttributes& pending, KeptWrites& kept,
                         Sender& sender, ExclusiveLease& lease, TaskGroup& tasks)
    : shared_(shared), inode_(inode), pending_(pending), kept_(kept), sender_(sender), lease_(lease), tasks_(tasks) {}

void WriteReplay::start(InheritedWrites inherited) {
  pending_.follow();
  const KeptContentTime time = inherited.time ? inherited.time->value : KeptContentTime{};
  const bool has_time = (time.flags & KeptContentTime::kHasTime) != 0;
  const FileTime mtime = has_time ? time.mtime : shared_.master.now();
  std::vector<ReplayedWrite> writes;
  for (StateMemory::Found<KeptContent>& change : inherited.changes) {
    const KeptContent kept = change.value;
    if (kept.what == KeptContent::kGrown) pending_.grow_to(kept.end);
    if (kept.what == KeptContent::kReserved || kept.what == KeptContent::kReleased)
      pending_.reserve({.begin = kept.begin, .end = kept.end, .released = kept.what == KeptContent::kReleased});
    if (kept.what == KeptContent::kData) {
      pending_.written(kept.begin, change.data.size(), mtime);
    } else {
      pending_.range_changed(kept.what == KeptContent::kGrown ? kept.end : kept.begin, mtime);
    }
    if (kept.what == KeptContent::kData || kept.what == KeptContent::kZeros) writes.push_back({kept, change.data});
    Semaphore::Permit room;
    (void)shared_.kept_memory.try_acquire(change.data.size(), room);
    kept_.adopt(std::move(change), std::move(room));
  }
  if (has_time && (!pending_.dirty() || (time.flags & KeptContentTime::kWasSet) != 0)) pending_.set_time(mtime);
  inherited.time.reset();
  tasks_.spawn(replay(std::move(writes)));
}

// The chunks are opened like any others. The masters first recover those that the dead process had open, so all
// replicas start from the same bytes.
Task<void> WriteReplay::replay(std::vector<ReplayedWrite> writes) {
  is_running_ = true;
  // It is free, and holds back all syncs and further changes.
  Result<Semaphore::Permit> lock = co_await sender_.lock(kNever);
  const ExclusiveLease::Writing writing(lease_);
  co_await replay_writes(std::move(writes));
  shared_.ranges.forget(inode_.id());
  is_running_ = false;
}

Task<void> WriteReplay::replay_writes(std::vector<ReplayedWrite> writes) {
  for (ReplayedWrite& write : writes) {
    while (pending_.dirty() && !sender_.lacks_space() &&
           sender_.must_send_before(write.kept.begin, write.data.size())) {
      // The sender keeps data that it may send later, and reports the rest to the file's handles.
      Result<void> sent = co_await sender_.send_all(Delivery::kAccepted, shared_.deadline());
      if (!sent) sent = co_await tasks_.sleep_for(kWriteBackRetry);
      if (!sent) co_return;
    }
    if (!pending_.dirty()) co_return;
    if (write.kept.begin >= pending_.size()) continue;  // past the end after a loss, which the handles have got
    if (write.kept.what == KeptContent::kData) {
      const uint64_t length = std::min<uint64_t>(write.data.size(), pending_.size() - write.kept.begin);
      sender_.collect_again(write.kept.begin, write.data.slice(0, length));
    } else {
      co_await replay_zeros(write.kept);
    }
  }
}

Task<void> WriteReplay::replay_zeros(KeptContent range) {
  for (uint64_t at = range.begin; at < range.end && pending_.dirty();) {
    Result<uint64_t> next = co_await sender_.zero_next(at, range.end, shared_.deadline());
    if (!next && is_temporary(next.code())) {
      Result<void> slept = co_await tasks_.sleep_for(kWriteBackRetry);
      if (!slept) co_return;
      continue;
    }
    if (!next && pending_.dirty()) sender_.failed(next.error());
    at = next.value_or(range.end);
  }
}

}  // namespace cairn
