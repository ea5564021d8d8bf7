// LevelDbStore: a KvStore in LevelDB. LevelDbEnv adds the order and durability that KvStore promises.
//
// Threads as in KvStore; compactions run on a thread of the store. Iterators must not outlive the store. The Disk must
// outlive it.
#pragma once

#include <memory>
#include <string>

#include "common/base/units.h"
#include "common/kv/kv_store.h"
#include "common/runtime/disk.h"

namespace cairn {

inline constexpr uint64_t kLargeStoreBytes = 10 * kGiB;

struct LevelDbOptions {
  uint64_t block_cache_bytes = 64 * kMiB;  // uncompressed blocks; limits the memory that reads use
  // In memory and in the log, until it becomes a table; up to two buffers at a time.
  uint64_t write_buffer_bytes = 16 * kMiB;
  uint64_t table_bytes = 8 * kMiB;  // four times as much from kLargeStoreBytes on: fewer files to link, list and open
  // The index and filter of each open table stay in memory; they take about 1/32 of its size. For tables beyond this
  // limit, or beyond the store's share of the process's open files, they are read again for each access.
  uint64_t table_index_bytes = 128 * kMiB;
  // New tables use Snappy and larger blocks. Their index and filter then take about 1/14 of their size. Every release
  // can read both kinds of tables.
  bool compressed = false;
  // Zeros are written ahead in the log, so that a sync changes no metadata. 0: off. Then the store fails permanently if
  // the disk becomes full during a write.
  uint64_t log_fill_bytes = 256 * kKiB;
  // For a store that is never opened again after its machine has stopped, because a checkpoint replaces it: a log is
  // not synced when LevelDB begins the next one, which would take 0.1 s and block all writers. Checkpoints and synced
  // writes are as durable as otherwise.
  bool lost_with_machine = false;
  // The caller syncs every batch. Then only the last one can be incomplete, and open() refuses a log with damage before
  // that, instead of cutting it.
  bool syncs_all_batches = false;
};

class LevelDbStore : public KvStore {
 public:
  // Creates the directory and the store if they do not exist. Cuts off what was being written when the machine stopped
  // (the last unsynced batches). kBusy if another process has the store open; kCorrupt.
  static Result<std::unique_ptr<LevelDbStore>> open(Disk& disk, std::string folder, LevelDbOptions options = {});

  ~LevelDbStore() override;
  Result<std::string> get(std::string_view key) const override;
  Result<std::string> get_cached(std::string_view key) const override;
  std::unique_ptr<KvIterator> iterate() const override;
  std::unique_ptr<KvIterator> iterate_past_damage() const override;
  // kNoSpace: the batch is not in the store; writing works again when there is space. After other errors, all writes
  // fail for good. They also do when a merge has met a damaged table (kCorrupt); the merge then changes nothing.
  Result<void> write(const WriteBatch& batch, bool sync) override;
  Result<void> checkpoint(const std::string& target, const std::function<void()>& freeze) override;
  Result<void> compact(std::string_view from, std::string_view to) override;
  uint64_t disk_bytes() const override;

  // How many tables LevelDB may keep open if the process may open `files_allowed` files.
  static int open_files_for(const LevelDbOptions& options, uint64_t files_allowed);

  // Merges all tables; for tests and for maintenance.
  Result<void> compact_all();

 private:
  struct Impl;
  explicit LevelDbStore(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace cairn
