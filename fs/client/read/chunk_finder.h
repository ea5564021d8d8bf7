// ChunkFinder finds the chunks of one file: those that this mount has open for writing, and the others through the
// masters, whose answers it caches while the inode's lease is held. If no replica of a chunk can be read, it asks
// the masters again, and repeats the read.
//
// Event-loop thread only. Must outlive all calls.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "common/rpc/transfer_window.h"
#include "common/runtime/sync.h"
#include "common/runtime/task.h"
#include "common/runtime/task_group.h"
#include "fs/client/data/replica_reader.h"
#include "fs/client/inode.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/master/master_link.h"
#include "fs/client/read/layout_cache.h"

namespace cairn {

class DiskCache;
class RangeCache;

// The parts of the mount that the readers of all files use.
struct ReaderShared {
  World& world;
  MasterLink& master;
  ReplicaReader& replicas;
  LeaseKeeper& leases;
  DiskCache& cache;
  RangeCache& ranges;
  // For reading ahead:
  const TransferWindow& link;
  Semaphore& ahead_memory;  // bytes of FetchedPieces, over all files
  Condition& fetched;       // a piece has arrived
  TaskGroup& tasks;
  // Called when a program reads the start of a file that has no writer, and RangeCache does not have it.
  std::function<void(const Inode&)> read_begins;
  uint64_t ahead_credit_bytes = 0;  // see SequentialReads::Stream::share_credit()
};

// Which of this mount's writes a replica must have for a read.
enum class OwnWrites : uint8_t { kAll, kDurable };

class ChunkFinder {
 public:
  ChunkFinder(ReaderShared& shared, Inode& inode) : shared_(shared), inode_(inode) {}

  // Calls `ask` for one replica after the other until one succeeds, with a new layout if that helps. Succeeds without a
  // call if the file has no chunk at `index`, or the chunk has no data from `offset` on. A hard mount goes on while
  // servers are away, unless the chunk is lost or the `request` is abandoned.
  using Ask = std::function<Task<Result<void>>(ReplicaAddress, ChunkPlace)>;
  Task<Result<void>> ask_replicas(uint64_t index, uint32_t offset, Ask ask, RequestId request = 0,
                                  OwnWrites own = OwnWrites::kAll);
  // The first index from `index` to `last` that has a chunk; `last` + 1: none.
  Task<Result<uint64_t>> next_chunk(uint64_t index, uint64_t last, Deadline deadline);
  // Fills the cache with the places of the first chunks. Ignores errors: a read asks again.
  Task<void> prefetch();
  // Chunks have moved or changed: drops the cached layout.
  void forget();
  // Whether a read of a hard mount may be waiting for chunkservers.
  bool waits_for_servers() const;

 private:
  // As many rounds as a soft mount makes. Sets `outage` to the last error that waiting could end.
  Task<Result<void>> ask_in_rounds(uint64_t index, uint32_t offset, const Ask& ask, RequestId request, OwnWrites own,
                                   std::optional<Error>* outage);
  Task<Result<ChunkPlace>> find(uint64_t index, RequestId call, OwnWrites own);
  // Drops the cached layout of chunks that the writer no longer has open: the masters' records of them are newer.
  void forget_let_go();
  // While a part must be decoded, or a nearer copy is away, drops the cached layout now and then, which invalidates
  // `location`. No recall announces the better place.
  ChunkPlace use(const ChunkLocation& location);
  // Requests the chunks of the window that contains `index`.
  Task<Result<std::vector<ChunkLocation>>> ask_layout(uint64_t index, RequestId call = 0);

  ReaderShared& shared_;
  Inode& inode_;
  LayoutCache layout_;  // valid under the inode's lease
  uint64_t forgotten_ = 0;
  bool has_missed_servers_ = false;
  TimePoint notice_repairs_at_{};
};

}  // namespace cairn
