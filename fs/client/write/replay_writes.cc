#include "fs/client/write/replay_writes.h"

#include <utility>

#include "fs/client/write/write_back.h"

namespace cairn {

namespace {
Task<void> replay_zeros(KeptContent range, WriterShared& shared, Sender& sender, const PendingAttributes& pending,
                        TaskGroup& tasks) {
  for (uint64_t at = range.begin; at < range.end && pending.dirty();) {
    Result<uint64_t> next = co_await sender.zero_next(at, range.end, shared.deadline());
    if (!next && is_temporary(next.code())) {
      Result<void> slept = co_await tasks.sleep_for(kWriteBackRetry);
      if (!slept) co_return;
      continue;
    }
    if (!next && pending.dirty()) sender.failed(next.error());
    at = next.value_or(range.end);
  }
}
}  // namespace

Task<void> replay_writes(std::vector<ReplayedWrite> writes, WriterShared& shared, Sender& sender,
                         const PendingAttributes& pending, TaskGroup& tasks) {
  for (ReplayedWrite& write : writes) {
    while (pending.dirty() && sender.must_send_before(write.kept.begin, write.data.size())) {
      // The sender keeps data that it may send later, and reports the rest to the file's handles.
      Result<void> sent = co_await sender.send_all(Delivery::kAccepted, shared.deadline());
      if (!sent) sent = co_await tasks.sleep_for(kWriteBackRetry);
      if (!sent) co_return;
    }
    if (!pending.dirty()) co_return;
    if (write.kept.what == KeptContent::kData) {
      sender.collect_again(write.kept.begin, std::move(write.data));
    } else {
      co_await replay_zeros(write.kept, shared, sender, pending, tasks);
    }
  }
}

}  // namespace cairn
