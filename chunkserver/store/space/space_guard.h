// SpaceGuard refuses data for which the disk has no space. It asks the disk regularly, and counts the data that is
// accepted in between (SpaceAccount).
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/store_flusher.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/space_account.h"
#include "common/runtime/sync.h"
#include "common/runtime/world.h"

namespace cairn {

class SpaceGuard {
 public:
  // Calls `reclaim` when space is short, and when it is time for the next sample().
  SpaceGuard(World& world, BlockingPool& pool, SpaceAccount account, const StoreFlusher& flusher, const ValueLog& log,
             StoreHealth& health, std::function<void()> reclaim);

  // For an index on another filesystem. Its account is charged with all data, because any of it may be stored there.
  void watch_index(std::string home, SpaceAccount account) { index_.emplace(std::move(home), account); }

  // Call it before accepting data; zero and truncate writes do not. If the account has too little, waits for a new
  // sample(). If it still has too little, starts reclaiming and returns kNoSpace without waiting for that.
  Task<Result<void>> take(uint64_t bytes, SpaceFor purpose = SpaceFor::kNewData);
  Task<Result<void>> sample();
  // True if the last sample is older than 1 s, and no new one is in progress.
  bool outdated() const;

  // As in SpaceAccount.
  uint64_t free_bytes() const { return account_.free_bytes(); }
  uint64_t total_bytes() const { return account_.total_bytes(); }
  uint64_t disk_free_bytes() const { return account_.disk_free_bytes(); }
  // The account of the index's filesystem, and whether only that keeps the store from taking a new chunk.
  const SpaceAccount& of_index() const { return index_ ? index_->account : account_; }
  bool index_is_full() const { return index_ && index_->is_full; }
  // Whether other programs are unlikely to take the space of data that waits in memory.
  bool is_ample() const { return free_bytes() >= kGiB; }

 private:
  struct Index {
    std::string home;
    SpaceAccount account;
    bool is_full = false;
  };
  Result<void> try_charge(uint64_t bytes, SpaceFor purpose);
  Task<Result<void>> sample(SpaceAccount& account, std::string folder, uint64_t reserved_ahead_bytes);

  World& world_;
  BlockingPool& pool_;
  const StoreFlusher& flusher_;
  const ValueLog& log_;
  StoreHealth& health_;
  const std::function<void()> reclaim_;

  SpaceAccount account_;
  std::optional<Index> index_;
  bool sampling_ = false;
  TimePoint sampled_at_{};
  Condition sampled_;
};

}  // namespace cairn
