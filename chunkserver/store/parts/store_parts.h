// StoreParts builds the parts of a KvChunkStore, and shows which part uses which: each one knows only those that its
// constructor names. Only KvChunkStore and the tests of the parts have a StoreParts.
#pragma once

#include <array>
#include <memory>
#include <optional>

#include "chunkserver/store/compression/store_compression.h"
#include "chunkserver/store/disk_meter.h"
#include "chunkserver/store/hard_disks/commit_rounds.h"
#include "chunkserver/store/hard_disks/stripe_fetcher.h"
#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/batch_queue.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/inline_mover.h"
#include "chunkserver/store/parts/log_runs.h"
#include "chunkserver/store/parts/segment_records.h"
#include "chunkserver/store/parts/segment_watch.h"
#include "chunkserver/store/parts/store_cloner.h"
#include "chunkserver/store/parts/store_committer.h"
#include "chunkserver/store/parts/store_flusher.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/parts/store_installer.h"
#include "chunkserver/store/parts/store_numbers.h"
#include "chunkserver/store/parts/store_reader.h"
#include "chunkserver/store/parts/store_recovery.h"
#include "chunkserver/store/parts/store_relatives.h"
#include "chunkserver/store/parts/store_remover.h"
#include "chunkserver/store/parts/store_writer.h"
#include "chunkserver/store/space/segment_cleaner.h"
#include "chunkserver/store/space/space_guard.h"
#include "chunkserver/store/space/store_purger.h"
#include "chunkserver/store/space/store_reclaimer.h"
#include "chunkserver/store/space/table_merger.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"

namespace cairn {

struct StoreParts {
  StoreParts(World& world, const StoreOptions& options, RecoveredStore recovered);
  // Without close(), this is a crash.
  ~StoreParts();
  // Makes everything durable, and stops the tasks. The last batch contains `note`, unless that is 0.
  Task<void> close(uint64_t note = 0);
  // The pools that requests wait for.
  std::array<BlockingPool*, DiskMeter::kQueues> serving_pools() const {
    return {log_pool.get(), commit_pool.get(), read_pool.get()};
  }

  // `io` has only final steps: batches, and writes to the log. `tasks` has everything that may start such steps. Both
  // are destroyed first, because their tasks use the parts.
  std::unique_ptr<TaskGroup> io;
  std::unique_ptr<TaskGroup> tasks;

  // The pools finish their jobs when they are destroyed, before the stores that these use.
  // A lock also keeps this process from changing another disk that appears at the path. A failed store releases that
  // of its directory, so that such a disk can be probed. log/ and the index stay locked.
  std::unique_ptr<FolderLock> lock;
  const std::unique_ptr<FolderLock> log_lock;
  const std::unique_ptr<KvStore> kv;
  const std::unique_ptr<BlockingPool> log_pool;
  ValueLog log;
  const std::unique_ptr<BlockingPool> commit_pool;
  const std::unique_ptr<BlockingPool> read_pool;
  const std::unique_ptr<BlockingPool> merge_pool;

  const std::shared_ptr<DiskMeter> meter;  // shared with the pools' completions
  StoreHealth health;
  StoreNumbers numbers;
  KvReader kv_reader;
  ChunkTable chunks;
  StoreFlusher flusher;
  SpaceGuard space;
  LogRuns runs;
  SegmentRecords segments;
  BatchQueue batches;
  CommitRounds rounds;
  InlineMover mover;
  StoreCommitter committer;
  StripeFetcher fetcher;
  StoreReader reader;
  StoreWriter writer;
  TableMerger merger;
  StorePurger purger;
  StoreRemover remover;
  StoreInstaller installer;
  StoreCloner cloner;
  StoreRelatives relatives;
  SegmentCleaner cleaner;
  StoreReclaimer reclaimer;
  SegmentWatch segment_watch;
  std::optional<StoreCompression> compression;
};

}  // namespace cairn
