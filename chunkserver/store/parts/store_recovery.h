// Opens a data directory, and recovers it after a crash. Segments that were not closed keep the blocks that extents
// refer to; long gaps (hole_blocks_min) become holes. A damaged index is replaced (store_salvage.h).
// Blocking: for a pool.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/key_layout.h"
#include "common/kv/kv_store.h"
#include "common/runtime/disk.h"

namespace cairn {

struct RecoveredStore {
  StoreIdentity identity;
  std::unique_ptr<FolderLock> lock;
  std::unique_ptr<FolderLock> log_lock;  // of log/
  std::unique_ptr<KvStore> kv;
  StoreRecord record;
  uint64_t note = 0;                                         // ChunkStore::note(); no longer on the disk
  std::vector<std::pair<uint32_t, SegmentRecord>> segments;  // of the value log, by number
  std::vector<uint32_t> missing_segments;                    // ascending: they have live blocks, but no file
  uint32_t next_segment = 1;
  uint64_t plain_bodies = 0;   // index_compressor.h
  bool keeps_extents = false;  // as in DiskSpace
  std::vector<BodyId> doomed;  // to be deleted
};

// Errors are those of ChunkStore::open(). `new_store_id`: for a new directory.
Result<RecoveredStore> recover_store(Disk& disk, const StoreOptions& options, StoreIdentity identity,
                                     std::string boot_id, uint64_t new_store_id);

// The free space that a merge of LevelDB's tables needs. Merges use the reserve, so its size also determines the size
// of the tables.
constexpr uint64_t merge_space(const StoreOptions& options) {
  return std::clamp(options.reserve_bytes, 64 * kMiB, 256 * kMiB) / 4;
}

}  // namespace cairn
