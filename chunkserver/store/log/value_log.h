// ValueLog stores the large data of a store in segments (files) next to the key-value store. Space is allocated once,
// from the start of the active segment to its end. Long ranges that are freed become holes. Short ones are only counted
// as dead, because a hole costs the filesystem far more than the write did, and their neighbors are often freed soon
// after. Segments without live data are removed, except for the active one. Where holes free nothing
// (DiskSpace::keeps_extents), all ranges count as short.
//
// A block is live while an extent refers to it, and then dead until it becomes a hole. A segment is active, then
// retired (no more allocations), then closed (all its blocks are committed or freed). A compressed file may replace
// that of a closed segment (compression/); all blocks keep their places.
//
// It counts the references to the blocks of each segment; the store saves the counts in the same batch as the extents.
// A block is reclaimed when a synced batch has removed its last reference, and no read that may need it and no write to
// it is in progress.
//
// Event-loop thread only; file operations run on a pool. A failed write or sync fails the whole store. A failed read
// only marks that chunk as bad.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "chunkserver/store/extent_map.h"
#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/log/segment_file.h"
#include "chunkserver/store/log/segment_names.h"
#include "chunkserver/store/log/shared_ranges.h"
#include "common/base/result.h"
#include "common/runtime/sync.h"
#include "common/runtime/world.h"

namespace cairn {

inline constexpr uint32_t kMaxLogRunBlocks = 4 * kMiB / kBlockSizeBytes;  // per write
inline constexpr uint64_t kReserveStepBytes = 32 * kMiB;                  // disk space reserved in advance
inline constexpr size_t kOpenSegmentsMax = 256;
// Closed, unshared segments are rewritten if their live data is below 1 / kCleanBelow of the full segment size. For a
// segment that was full, the copying costs at most a third of the original writes. See segment_cleaner.h for others.
inline constexpr uint64_t kCleanBelow = 4;
inline constexpr uint32_t kHoleBlocksMin = 16;
inline constexpr uint32_t kHardDiskHoleBlocksMin = 256;  // new segments would be scattered over shorter holes
// A freed range is long if it has at least this many blocks.
constexpr uint32_t hole_blocks_min(bool keeps_extents, bool hard_disk = false) {
  if (keeps_extents) return UINT32_MAX;
  return hard_disk ? kHardDiskHoleBlocksMin : kHoleBlocksMin;
}

class ValueLog {
 public:
  struct Segment {
    explicit Segment(Executor& executor) : synced_changed(executor) {}
    uint32_t number = 0;
    std::shared_ptr<SegmentFile> file;
    SegmentRecord record;                // as in the newest batch, which may still be in progress
    bool record_changed = false;         // the next batch must write it
    uint32_t live_blocks = 0;            // as `record`, but decreases only when the batch is durable
    uint32_t dead_blocks = 0;            // those of `record` in short ranges, until take_dead()
    uint64_t freed_in = 0;               // the newest epoch in which blocks died: earlier reads may still need them
    uint64_t named_in = 0;               // the newest batch that added references; durable if below batches_
    std::optional<SharedRanges> shared;  // none: not loaded (record.shared_ranges > 0)
    bool rewriting = false;              // SegmentRewriter is replacing its file: holes and removal wait
    // Only for segments created by this process:
    std::optional<TimePoint> closed_at;
    bool active = false;
    bool retired = false;             // was active; the unused rest can be cut off
    uint32_t end_block = 0;           // allocated up to here
    uint32_t reserved_block = 0;      // disk space reserved up to here
    uint32_t uncommitted_blocks = 0;  // allocated, but neither committed nor freed
    // Writing and syncing.
    uint64_t writes_started = 0;
    std::set<uint64_t> writes_running;
    uint64_t writes_done = 0;
    uint64_t writes_synced = 0;  // of writes_done
    bool name_durable = true;
    bool syncing = false;
    Condition synced_changed;
    std::optional<std::list<uint32_t>::iterator> opened;  // its entry in opened_
  };
  using SegmentPtr = std::shared_ptr<Segment>;

  ValueLog(World& world, std::string folder, uint64_t segment_size_bytes, BlockingPool& write_pool,
           bool keeps_extents = false, bool hard_disk = false);

  const std::string& folder() const { return folder_; }
  std::string path_of(uint32_t segment) const;
  uint32_t segment_blocks() const { return segment_blocks_; }
  bool keeps_extents() const { return keeps_extents_; }
  bool hard_disk() const { return hard_disk_; }
  // The longest run that allocate() returns.
  uint32_t max_run_blocks() const;

  // Segments found by recovery. `next_segment` must be higher than all segments that have a file or a record. So the
  // number of a removed segment may be used again after a restart.
  void add_recovered(uint32_t number, SegmentRecord record);
  void start(uint32_t next_segment) { next_segment_ = next_segment; }
  const std::map<uint32_t, SegmentPtr>& segments() const { return segments_; }
  SegmentPtr find(uint32_t segment) const;

  // ---- writing

  // Allocates consecutive blocks, at most max_run_blocks(). Returns nothing if make_room() must be awaited first.
  std::optional<LogPlace> allocate(uint32_t blocks);
  // Reserves disk space, or begins a new segment. `budget_bytes`: limit for reserving in advance. kNoSpace; kAgain if
  // it must be repeated.
  Task<Result<void>> make_room(uint32_t blocks, uint64_t budget_bytes);
  // Writes blocks to a place from allocate(). Durable only after sync().
  Task<Result<void>> write(LogPlace place, std::vector<BlockBytes> blocks);
  // Call before a small commit that writes nothing here: for a moment, write() issues one write at a time. Otherwise
  // the disk would finish many earlier writes before the commit.
  void give_way();
  bool gives_way() const { return world_.clock().now() < give_way_until_; }
  // Makes everything that write() has written to these segments durable.
  Task<Result<void>> sync(std::vector<uint32_t> segments);
  // Disk space that is reserved but not allocated.
  uint64_t reserved_ahead_bytes() const;

  // ---- references (for the store's batches)

  // The batch that is being built refers to these blocks.
  void add_references(const std::vector<LogPlace>& places);
  // The batch that is being built removes a reference to each of these blocks. Returns those without any left: pass
  // them to free() when the batch is durable. The shared ranges of their segments must be loaded.
  std::vector<LogRange> drop_references(const std::vector<LogPlace>& places);
  // The same for unshared blocks whose places are unknown. Call free_unknown() when the batch is durable.
  void drop_unknown(uint32_t segment, uint32_t blocks);
  // Adds a reference to blocks that already have one.
  void share(const std::vector<LogPlace>& places);
  // Returns those of the places' segments whose shared ranges must be loaded first.
  std::vector<uint32_t> shared_to_load(const std::vector<LogPlace>& places) const;
  void load_shared(uint32_t segment, SharedRanges ranges);
  // Returns the segments whose records the batch must write.
  std::vector<SegmentPtr> take_changed();

  // ---- reclaiming

  // Call it once for every batch when that is durable, even without ranges: it also counts the batches. `ranges`: the
  // blocks whose last references the batch has removed.
  void free(const std::vector<LogRange>& ranges);
  // The blocks count as dead, like short ranges.
  void free_unknown(uint32_t segment, uint32_t blocks);
  // Frees allocated blocks that were never committed.
  void free_uncommitted(const std::vector<LogPlace>& places);
  // One pass: punches holes, cuts off unused ends, removes segments. Returns the removed segments, whose records can be
  // erased. Long ranges beyond `bytes_max` wait for a later pass, and so does the removal of their segments.
  Task<Result<std::vector<uint32_t>>> reclaim(uint64_t bytes_max = UINT64_MAX);
  bool has_work() const { return !waiting_.empty(); }
  // Dead data in long ranges, which waits for reclaim().
  uint64_t unpunched_bytes() const;
  // Dead data in short ranges of plain segments, which still takes disk space.
  uint64_t dead_bytes() const { return dead_blocks_ * kBlockSizeBytes; }
  // A closed segment that consists mostly of holes and is not shared, for the cleaner. 0: none.
  uint32_t mostly_holes() const;
  // Whether a search of the store's records finds all live blocks of the segment, and its file is not being replaced.
  bool is_settled(const Segment& segment) const {
    return segment.record.closed && segment.named_in < batches_ && !segment.rewriting;
  }
  // The settled, plain segment with the most dead data in short ranges. 0: none.
  uint32_t most_dead() const;
  // To turn a segment's short ranges into holes, call take_dead() before, and punched() with its result afterwards.
  uint32_t take_dead(Segment& segment);
  void punched(const SegmentPtr& segment, uint32_t blocks);
  // Instead of punched(), after a failure.
  void still_dead(const SegmentPtr& segment, uint32_t blocks);
  // The segment has a new compressed file, which is durable, and contains so many blocks of data.
  void use_compressed(const SegmentPtr& segment, uint32_t file_bytes, uint32_t blocks);
  // Records that compressing the segment saves too little.
  void leave_plain(const SegmentPtr& segment);
  // Call it after removing or rewriting segments, so that writers can use the space.
  Task<void> show_freed_space();
  // The same as a blocking function, for a pool.
  std::function<void()> freed_space_shower() const;
  // Waits until all reads that began before the call have finished.
  Task<void> wait_for_readers();
  // A read on a pool holds a pin from looking up its extents until it has the data. A read that completes on the event
  // loop, without an await, needs none.
  struct Unpin {
    uint64_t epoch = 0;
    void operator()(ValueLog* log) const;
  };
  using Pin = std::unique_ptr<ValueLog, Unpin>;
  Pin pin();
  // For a read on a pool; null if the segment does not exist.
  std::shared_ptr<SegmentFile> file(uint32_t segment);

  // Stops allocating from the active segment, so that the next reclaim() cuts off its rest and closes it.
  void retire_active();
  // For a segment whose file was removed or shortened by others: allocates no more from it. Also closes the file, which
  // would still look intact, unless writes are pending.
  void distrust(Segment& segment);

 private:
  struct Hole {
    LogRange range;
    uint64_t epoch = 0;        // wait for reads with pins up to this epoch
    uint64_t after_write = 0;  // wait for the segment's writes up to this number
  };
  // What a pass does to one segment.
  struct Round {
    SegmentPtr segment;
    std::shared_ptr<SegmentFile> file;
    bool remove = false;
    bool cut = false;
    uint32_t end_block = 0;
    std::vector<LogRange> holes;
  };
  void changed(const SegmentPtr& segment);
  bool is_mostly_holes(const Segment& segment) const;
  void add_dead(Segment& segment, uint32_t blocks);
  void died(Segment& segment, Hole hole);
  bool unread_since(uint64_t epoch) const { return pins_.empty() || pins_.begin()->first > epoch; }
  bool removable(const Segment& segment) const;
  void remove(Segment& segment);
  uint64_t unpunched_blocks(uint32_t segment) const;
  // Takes the ranges that no read or write needs, and subtracts their size from `blocks_left`.
  std::vector<LogRange> take_holes(const Segment& segment, uint64_t& blocks_left);
  // Returns the work for a pass. Ranges that are freed during the pass belong to the next one.
  std::vector<Round> choose(uint64_t blocks_left);
  static Result<void> run_round(Disk& disk, const Round& round);
  void close_finished();
  void used(Segment& segment);

  World& world_;
  const std::string folder_;
  const uint32_t segment_blocks_;
  const bool keeps_extents_;
  const bool hard_disk_;
  BlockingPool& pool_;
  Semaphore write_slots_;  // one per write; during give_way(), a write takes all
  TimePoint give_way_until_{};
  std::map<uint32_t, SegmentPtr> segments_;
  SegmentPtr active_;
  uint32_t next_segment_ = 1;
  Mutex room_mutex_;
  std::vector<SegmentPtr> changed_;                 // those with record_changed
  std::set<uint32_t> mostly_holes_;                 // as of the last batch
  std::set<uint32_t> waiting_;                      // segments that may have something to reclaim
  std::map<uint32_t, std::vector<Hole>> to_punch_;  // by segment
  uint64_t dead_blocks_ = 0;                        // of all plain segments
  uint64_t batches_ = 1;                            // number of the batch that is being built
  // Grows with each free() and wait_for_readers(). A pin protects the blocks that die in its epoch or later.
  uint64_t epoch_ = 1;
  std::map<uint64_t, uint32_t> pins_;  // number of pins by epoch
  Condition unpinned_;
  std::list<uint32_t> opened_;  // segments whose file may be open, recently used last
};

}  // namespace cairn
