// SnapshotReads remembers which snapshots this client has recently read. Each renewal of the session reports them, so
// that they do not expire. The leader cannot find that out, because reads under a lease never reach it.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "common/namespace/snapshot_inodes.h"
#include "fs/client/handles.h"
#include "fs/client/master/master_link.h"

namespace cairn {

class SnapshotReads {
 public:
  SnapshotReads(Clock& clock, const ClientOptions& options, MasterLink& master, const Handles& handles)
      : clock_(clock), options_(options), master_(master), handles_(handles) {}

  // Call it for each file that is opened, and each directory that is listed or searched.
  void note(InodeId inode) {
    if (in_snapshot(inode)) note_slot(snapshot_slot(inode));
  }
  std::vector<SnapshotRead> report();

 private:
  void note_slot(uint64_t slot);

  Clock& clock_;
  const ClientOptions& options_;
  MasterLink& master_;
  const Handles& handles_;
  std::map<uint64_t, TimePoint> used_at_;  // by slot
};

}  // namespace cairn
