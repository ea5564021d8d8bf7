// Sends a file's data again that a dead process had not committed (kept_writes.h). Its chunks are opened like any
// others. The masters first recover those that the dead process had open, so all replicas start from the same bytes.
#pragma once

#include <vector>

#include "common/runtime/task_group.h"
#include "fs/client/state/records.h"
#include "fs/client/write/sender.h"

namespace cairn {

struct ReplayedWrite {
  KeptContent kept;  // kData or kZeros
  Buffer data;
};

// The caller has the Sender's lock, and `pending` already counts these changes. Returns when `sender` has them all, or
// when the file's data was dropped. Waits as long as necessary for masters and chunkservers.
Task<void> replay_writes(std::vector<ReplayedWrite> writes, WriterShared& shared, Sender& sender,
                         const PendingAttributes& pending, TaskGroup& tasks);

}  // namespace cairn
