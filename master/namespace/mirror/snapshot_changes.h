// Finds the inodes that differ between two snapshots, from the lists of versions (trees/history.h). So the work follows
// the changes, not the size of the tree. Call it through Machine::read(). The answer fits into an ioctl.
#pragma once

#include "common/proto/messages.h"
#include "master/namespace/record_reader.h"

namespace cairn {

// kStale if one of the snapshots no longer exists.
Result<SnapshotChangesReply> read_snapshot_changes(const RecordReader& records, const SnapshotChangesRequest& request);

}  // namespace cairn
