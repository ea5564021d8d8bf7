// Decides what happens to a replica that a chunkserver has listed. PageComparer collects the facts, and acts.
//
// Pure functions; any thread.
#pragma once

#include <cstdint>
#include <span>

#include "common/proto/messages.h"
#include "master/namespace/records.h"

namespace cairn {

// Refers to the caller's values, which must outlive it.
struct ReplicaFacts {
  const ReplicaStatus& status;
  const ChunkRecord* chunk = nullptr;      // null: the masters have no record
  const RestoreRecord* restore = nullptr;  // a recovery of the metadata that is not accepted yet
  ServerId server;                         // has listed the replica
  std::span<const ServerId> formerly;      // the servers to which its disks have belonged
  ChunkId next_chunk;                      // ids from here on were assigned after the server was asked
  uint64_t version_floor = 0;              // as in ClusterRecord
  bool is_routine = false;                 // as in ChunkPass
};

enum class ReplicaVerdict : uint8_t {
  kKeep,
  kMoved,         // its disk has moved here or returned, and the record follows it: see moved_from()
  kCheckVersion,  // too old, unless its version was bumped after it was listed
  kCheckWrites,   // has the right version, but may lack writes
  kTooNew,        // has a version that a recovery of the metadata has missed: take it out of the record
  kGarbage,       // delete it, unless a repair or a clone is creating it
  kOldPart,       // a part from an earlier conversion: delete it in any case
};
ReplicaVerdict judge_replica(const ReplicaFacts& facts);
// The server on which the record expects a replica whose disk has moved or returned; 0 for other replicas.
ServerId moved_from(const ReplicaFacts& facts);

// After a recovery of the metadata, a replica may be newer than its record. So it also gets one of these verdicts.
enum class RestoredVerdict : uint8_t {
  kAsRecorded,
  kUnknown,  // belongs to no file: list it for the administrator
  kDiffers,  // offer it to the record, which adopts the newest version
  kUnnamed,  // likewise, and count it as stale, because the record does not name its server
};
// Needs `facts.restore`.
RestoredVerdict judge_restored_replica(const ReplicaFacts& facts);

}  // namespace cairn
