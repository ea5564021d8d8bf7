// Scrubber slowly reads and verifies all chunks of one disk, to find damaged ones while another replica is still good.
// It includes open chunks, because a store does not learn of every seal
// (docs/decisions/002-sealing-with-the-commit-of-a-close.md). The store skips data that is being written. Blocks that
// several chunks share are read once per pass. A pass continues after a restart, because it can take weeks.
//
// Event-loop thread only. The World and the store must outlive it. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/disks/scrub_position.h"
#include "chunkserver/store/verified_blocks.h"
#include "common/runtime/task_group.h"

namespace cairn {

struct ScrubberOptions {
  uint64_t bytes_per_second = 4 * kMiB;    // average; 0: off
  Duration pause = std::chrono::hours(1);  // between two passes
  // A pass that would take longer than this is faster, but uses at most a tenth of the disk's time. Zero: always
  // bytes_per_second.
  Duration round_within = Duration::zero();
};

// Short enough that other replicas are probably still good. A disk of 20 TB needs 17 MB/s for it.
inline constexpr Duration kScrubRoundWithin = std::chrono::days(14);

struct ScrubProgress {
  uint64_t rounds = 0;  // completed passes
  uint64_t chunks = 0;  // verified since the start
  uint64_t bytes = 0;
  uint64_t bad = 0;
};

class Scrubber {
 public:
  // The store reports the chunks that are damaged or unreadable (ChunkStore::on_bad_chunk).
  // `folder`: its data directory.
  Scrubber(World& world, ChunkStore& store, std::string folder, ScrubberOptions options);

  void start();
  Task<void> stop() { return tasks_.stop(); }
  const ScrubProgress& progress() const { return progress_; }
  // The time since the last pass has ended, or since the first one began. Zero if scrubbing is off.
  Duration age() const;

 private:
  Task<void> run();
  // After an error the scrubber goes on: it then only repeats some work.
  Task<void> load_position();
  Task<void> save_position();
  // Bytes per second for the next pass.
  uint64_t rate() const;
  // Return false if the scrubber is to stop.
  Task<bool> scrub_all();
  Task<bool> scrub_chunk(ReplicaStatus status);
  // The disk's own time for a read that took `took`, without its wait behind the work of others.
  Duration service_time(Duration took, uint32_t bytes, bool was_busy);

  ChunkStore& store_;
  Clock& clock_;
  Disk& disk_;
  const std::string folder_;
  const ScrubberOptions options_;
  std::unique_ptr<BlockingPool> pool_;
  ScrubPosition position_;
  bool unsaved_ = false;  // a chunk was verified, or a pass with chunks has ended
  TimePoint saved_at_{};
  uint64_t rate_ = 0;
  Duration quickest_ = Duration::max();  // of the recent long reads of a hard disk
  ScrubProgress progress_;
  VerifiedBlocks verified_;  // in this pass
  TaskGroup tasks_;
};

}  // namespace cairn
