// The snapshots of mirrors and their sources as states, and the rules that other operations must obey in a mirror
// (docs/decisions/046-mirror.md).
#pragma once

#include <cstdint>
#include <string>

#include "master/namespace/transaction.h"

namespace cairn {

// Null unless the snapshot exists, and has a name.
const SnapshotRecord* snapshot_with_epoch(const RecordReader& records, const TreeRecord& tree, uint64_t epoch);
MirrorState state_of(const RecordReader& records, ClusterId cluster, const SnapshotRecord& snapshot);
// The epoch of the directory's newest snapshot with this state; 0: none.
uint64_t epoch_of_state(const RecordReader& records, ClusterId cluster, const TreeRecord& tree, const StateId& id);
// MirrorInfoReply::name.
std::string mirror_name(ClusterId cluster, InodeId directory);

// kBusy, with the remedy, if a mirror needs this snapshot of the directory. Replies are stored, so they have the words
// of 0.5.0 until the masters are `upgraded`.
Result<void> check_not_pinned(const TreeRecord& tree, uint64_t epoch, bool upgraded = true);
// The top of the mirror that contains the directory, or is the directory; 0: none.
InodeId mirror_above(const RecordReader& records, InodeId directory);
// kReadOnly if the directory is a mirror, or lies in one. `what` is what cannot be done there.
Result<void> check_outside_mirrors(const RecordReader& records, InodeId directory, const std::string& what);
// Whether the session is reverting a mirror. No quota may stop that: the directory needs more on the way back, and a
// failover depends on it. Reads all records of trees.
bool is_reverting(const RecordReader& records, SessionId id, const SessionRecord& session);

// Call this when records were repaired or recovered. That may have changed existing snapshots, so all mirrors must be
// compared with their sources again.
void doubt_mirrors(Transaction& tx);
void doubt(MirrorCheck& check, int64_t now);  // likewise, for one mirror

}  // namespace cairn
