// TableMerger frees the space of small data that was erased from the key-value store. LevelDB does so only when it
// merges its tables, which it does automatically only where much is written.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>

#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/space/erased_bodies.h"
#include "chunkserver/store/space/space_guard.h"
#include "common/kv/kv_store.h"
#include "common/runtime/blocking_pool.h"
#include "common/runtime/clock.h"

namespace cairn {

class TableMerger {
 public:
  // `merge_bytes`: free space that a merge needs, because it writes new tables before it deletes the old ones.
  // `next_body`: lower bodies are from before the store was opened. Calls `reclaim` when merge() has work.
  TableMerger(uint64_t merge_bytes, BodyId next_body, KvStore& kv, BlockingPool& pool, Clock& clock,
              const SpaceGuard& space, StoreHealth& health, std::function<void()> reclaim);

  // Call it after erasing a body. `bytes`: the size of its inline blocks.
  void erased(BodyId body, uint64_t bytes);
  // Merges the tables with the most erased data, if all erased data exceeds an eighth of the free space. If less than
  // 5 % of the disk is free, also merges the older bodies once. Returns true if there may be more to do.
  Task<bool> merge();
  // Erased data that merges can free now.
  uint64_t reclaimable_bytes() const { return can_merge() ? erased_.bytes() : 0; }
  // The erased data, if merge() is about to free it; otherwise 0.
  uint64_t due_bytes() const;

 private:
  bool can_merge() const { return space_.of_index().disk_free_bytes() >= merge_bytes_; }
  bool much_is_erased() const;

  const uint64_t merge_bytes_;
  KvStore& kv_;
  BlockingPool& pool_;
  Clock& clock_;
  const SpaceGuard& space_;
  StoreHealth& health_;
  const std::function<void()> reclaim_;

  ErasedBodies erased_;
  TimePoint merge_again_at_{};  // after a merge that has failed
};

}  // namespace cairn
