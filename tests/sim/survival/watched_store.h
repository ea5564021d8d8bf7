// Shows which chunks a simulated data directory holds, without asking its chunkserver, and also while that is down.
//
// One thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "common/base/ids.h"
#include "common/kv/kv_store.h"
#include "common/runtime/disk.h"

namespace cairn::survival {

// Follows all stores that open_watched_store() opens below `folder`. Must outlive them.
class StoreWatch {
 public:
  // Adds 1 to `changes` whenever a chunk appears, disappears or gets another version.
  StoreWatch(const Disk& disk, std::string folder, uint64_t& changes);
  ~StoreWatch();
  StoreWatch(const StoreWatch&) = delete;
  StoreWatch& operator=(const StoreWatch&) = delete;

  // The versions of the complete copies and parts whose records are on the disk.
  const std::map<ChunkId, uint64_t>& versions() const { return versions_; }
  bool was_opened() const { return was_opened_; }
  // The simulator's store reads from memory. While this is set, it fails like a store without its disk.
  void set_failing(bool failing) { failing_ = failing; }

 private:
  friend class WatchedStore;

  const Disk& disk_;
  const std::string folder_;
  uint64_t& changes_;
  std::map<ChunkId, uint64_t> versions_;
  bool was_opened_ = false, failing_ = false;
};

// An OpenKv, for directories that have a StoreWatch.
Result<std::unique_ptr<KvStore>> open_watched_store(Disk& disk, const std::string& folder);

}  // namespace cairn::survival
