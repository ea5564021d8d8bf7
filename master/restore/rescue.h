// rescue() creates a new master's directory when all masters are lost: from a metadata dump, or from the chunkservers.
// These have the backups that leaders have stored there (master/chunks/backup), and records of newer data.
//
// Runs on a World; uses the disk on a pool thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/runtime/task.h"
#include "common/runtime/world.h"
#include "master/restore/import.h"
#include "master/restore/replay.h"

namespace cairn {

struct RescueOptions {
  std::string folder, address;     // of the new master
  std::string dump;                // path of a file; empty: the newest one on the chunkservers
  std::vector<Address> servers;    // without `dump`: all chunkservers of the cluster; each must answer
  OpenKv open_kv = nullptr;        // null: LevelDB
};

// A chunk on the chunkservers that is newer than the dump.
struct FoundChunk {
  ChunkId chunk;
  InodeId inode;
  uint64_t index = 0;
  uint32_t length = 0, allocated_bytes = 0;
  uint64_t version = 0, sequence = 0;  // of the newest replica; coded chunks have the sequence number 0
  std::vector<ServerId> servers;       // have that replica
};

struct RescueResult {
  ImportResult imported;
  uint32_t dumps_passed_over = 0;    // newer ones that were incomplete
  std::vector<std::string> left_out;  // addresses of the dump's chunkservers that were not asked
  Replayed logs;
  uint64_t servers = 0, chunks = 0;  // that answered; replicas on them
  std::vector<FoundChunk> attached;  // added to files in the dump
  std::vector<FoundChunk> unnamed;   // belong to files that the dump lacks: /lost+found/inode-N
  std::vector<FoundChunk> written;   // in the dump, but written afterwards
  std::vector<FoundChunk> lost_in_snapshots;  // those of `written` that snapshots of the dump show
  std::vector<FoundChunk> uncertain;          // were chosen among several newer chunks at one place of a file
  uint64_t removed_before = 0;       // chunks that were already removed when the dump was created
};

Task<Result<RescueResult>> rescue(World& world, RescueOptions options);

}  // namespace cairn
