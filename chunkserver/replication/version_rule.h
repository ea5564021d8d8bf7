// The rules by which a replica accepts writes and confirms syncs (docs/internals/protocol.md, "Versions" 2 and 5).
//
// Pure functions. The store makes the final decision about accepted requests; refused ones never reach it.
#pragma once

#include <cstdint>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/proto/messages.h"

namespace cairn {

// The state of a chunk on this replica, as far as known.
struct ReplicaView {
  bool present = false;
  uint64_t version = 0;  // if the chunk does not exist: the lowest version that may create it
  bool sealed = false;
  uint64_t synced = 0;  // all writes up to it are on disk
  uint64_t taken = 0;   // all writes up to it are accepted
  // All writes up to it were passed to the store, in order; those above `taken` are still being processed.
  uint64_t handed = 0;

  bool operator==(const ReplicaView&) const = default;
};
// After a restart, the store reports sequence 0: only the data on disk counts as accepted then.
ReplicaView view_of(const ReplicaStatus& status);

enum class WriteVerdict : uint8_t {
  kTake,        // pass it to the store
  kDone,        // a repeated write that was already accepted
  kWait,        // earlier writes are missing, but may still arrive
  kOldVersion,  // the replica is newer, or sealed: another writer has replaced this one
  kNewVersion,  // the replica is older: it needs a version bump or a copy first
};
// A chunk that does not exist here begins with sequence 1; later writes wait for it.
WriteVerdict judge_write(const ReplicaView& view, uint64_t version, uint64_t sequence);

enum class SyncVerdict : uint8_t {
  kSync,           // the store can make it durable
  kWait,           // the store is still processing the write
  kMissingWrites,  // the replica never received the write, or lost it in a restart
  kOldVersion,
  kNewVersion,
};
// An fsync names the sequence number that it needs, and the incarnation that acknowledged it. After a restart, only
// writes that were on disk or were received again count. The view contains exactly these, so one rule covers both
// cases.
SyncVerdict judge_sync(const ReplicaView& view, uint64_t version, uint64_t sequence);

// The error for a refused request. kWait becomes kMissingWrites, because the waiting is over.
Error refusal(WriteVerdict verdict, const ReplicaView& view, uint64_t version, uint64_t sequence);
Error refusal(SyncVerdict verdict, const ReplicaView& view, uint64_t version, uint64_t sequence);

// Call this before a read. kMissingWrites if the replica has this version, but not all writes up to `sequence`: it has
// restarted, or it is outdated ("Versions" 16). The read itself reports another version.
Result<void> check_has_writes(const Result<ReplicaStatus>& status, uint64_t version, uint64_t sequence);

// kNotFound becomes kMissingWrites, because a chunk that does not exist lacks all writes. `sequence` tells the writer
// where to continue.
ReplicaAck acknowledge(ServerId server, uint64_t incarnation, const ReplicaView& view);
ReplicaAck acknowledge(ServerId server, uint64_t incarnation, const ReplicaView& view, const Error& error);

}  // namespace cairn
