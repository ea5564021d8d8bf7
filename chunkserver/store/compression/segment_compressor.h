// SegmentCompressor chooses the segments that SegmentRewriter rewrites, in the background:
// - closed, plain segments, the oldest first. They wait for StoreOptions::compress_delay and an idle disk, unless too
//   many are waiting.
// - compressed segments with dead data: an eighth while the disk is idle, or less if it needs the space. This continues
//   after compression is turned off.
//
// Event-loop thread only. Its task belongs to the given group.
#pragma once

#include <cstdint>
#include <map>

#include "chunkserver/store/compression/compression_pace.h"
#include "chunkserver/store/compression/segment_rewriter.h"
#include "chunkserver/store/parts/batch_queue.h"

namespace cairn {

class SegmentCompressor {
 public:
  SegmentCompressor(const StoreOptions& options, ValueLog& log, SegmentRewriter& rewriter, CompressionPace& pace,
                    BatchQueue& batches, SpaceGuard& space, StoreHealth& health, TaskGroup& tasks);

  // Only for a directory with StoreIdentity::compressed, after the first SpaceGuard::sample().
  void start();
  // The next three are estimates, and some seconds old.
  uint64_t saved_bytes() const { return survey_.saved_bytes; }
  // Plain data in closed segments that have not been tried.
  uint64_t waiting_bytes() const { return survey_.waiting_bytes; }
  // Space that the present rewrite and the next ones are about to free.
  uint64_t freeing_bytes() const { return freeing_bytes_; }

 private:
  struct Survey {
    uint64_t saved_bytes = 0;
    uint64_t waiting_bytes = 0;
    uint64_t open_bytes = 0;  // in segments that are not closed yet
    uint64_t dead_bytes = 0;  // in compressed segments
    // The next two can be rewritten now. 0: none.
    uint32_t oldest_plain = 0;
    uint32_t most_dead = 0;  // by its share of dead blocks
  };
  // A segment whose rewrite has failed.
  struct Postponed {
    TimePoint at;
    uint32_t live_blocks = 0;      // at that time
    Duration pause{};              // after its last error
    uint64_t bytes_per_block = 0;  // the room that it needs for each live block
  };

  Task<void> run();
  Survey survey() const;
  // 0: none.
  uint32_t choose() const;
  Task<void> rewrite(ValueLog::SegmentPtr segment);
  // The limit for a new file.
  uint64_t room_bytes() const;

  const bool compresses_;
  const uint64_t segment_bytes_;
  const Duration delay_;
  const uint64_t kept_free_bytes_;
  const uint32_t directories_;  // on this filesystem
  ValueLog& log_;
  SegmentRewriter& rewriter_;
  CompressionPace& pace_;
  BatchQueue& batches_;
  SpaceGuard& space_;
  StoreHealth& health_;
  TaskGroup& tasks_;

  Survey survey_;
  uint64_t freeing_bytes_ = 0;
  bool last_was_incompressible_ = false;
  std::map<uint32_t, Postponed> postponed_;
};

}  // namespace cairn
