// WriteReplay takes over one file's changes from the mount's previous process, and sends them again in the background.
// It holds the Sender's lock meanwhile, so new changes and syncs wait.
//
// Event-loop thread only.
#pragma once

#include <vector>

#include "common/runtime/task_group.h"
#include "fs/client/inode.h"
#include "fs/client/write/exclusive_lease.h"
#include "fs/client/write/kept_writes.h"
#include "fs/client/write/pending_attributes.h"
#include "fs/client/write/sender.h"
#include "fs/client/write/writer_shared.h"

namespace cairn {

class WriteReplay {
 public:
  WriteReplay(WriterShared& shared, const Inode& inode, PendingAttributes& pending, KeptWrites& kept, Sender& sender,
              ExclusiveLease& lease, TaskGroup& tasks);

  // `pending` counts the changes when this returns.
  void start(InheritedWrites inherited);
  // Whether the Sender still lacks some of the data.
  bool is_running() const { return is_running_; }

 private:
  struct ReplayedWrite {
    KeptContent kept;  // kData or kZeros
    Buffer data;
  };
  Task<void> replay(std::vector<ReplayedWrite> writes);
  // Needs the Sender's lock. Returns when the Sender has all writes, or when the file's data was dropped. Waits as long
  // as necessary for masters and chunkservers.
  Task<void> replay_writes(std::vector<ReplayedWrite> writes);
  Task<void> replay_zeros(KeptContent range);

  WriterShared& shared_;
  const Inode& inode_;
  PendingAttributes& pending_;
  KeptWrites& kept_;
  Sender& sender_;
  ExclusiveLease& lease_;
  TaskGroup& tasks_;
  bool is_running_ = false;
};

}  // namespace cairn
