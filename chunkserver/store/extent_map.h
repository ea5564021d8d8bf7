// ExtentMap knows where the blocks of one chunk are. It has two layers: the committed extents of the key-value store,
// in groups of 256 KiB, and above them the overlay, blocks in memory that are not durable yet. Checksums are those of
// whole 4 KiB blocks (block_checksum.h).
//
// Pure: no I/O. Not thread-safe; owned by a Chunk, on the event loop. Pieces are shared with jobs on pools, which only
// read them.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn {

inline constexpr uint32_t kBlocksPerGroup = kExtentGroupBytes / kBlockSizeBytes;
inline constexpr uint32_t kBlocksPerChunk = kChunkSizeBytes / kBlockSizeBytes;
inline constexpr uint32_t kGroupsPerChunk = kBlocksPerChunk / kBlocksPerGroup;

// How many blocks hold this many bytes.
constexpr uint32_t blocks_for(uint64_t bytes) {
  return static_cast<uint32_t>((bytes + kBlockSizeBytes - 1) / kBlockSizeBytes);
}

// A block of the value log. Segments are numbered from 1; 0: none.
struct LogPlace {
  uint32_t segment = 0;
  uint32_t block = 0;

  explicit operator bool() const { return segment != 0; }
  auto operator<=>(const LogPlace&) const = default;
  LogPlace plus(uint32_t blocks) const { return {segment, block + blocks}; }
};

// Consecutive blocks of the value log.
struct LogRange {
  LogPlace place;
  uint32_t blocks = 0;

  bool operator==(const LogRange&) const = default;
};
// Sorted, with neighbors merged.
std::vector<LogRange> ranges_of(std::vector<LogPlace> places);

enum class BlockKind : uint8_t { kHole = 0, kInline = 1, kLog = 2 };

struct BlockEntry {
  BlockKind kind = BlockKind::kHole;
  LogPlace place;         // kLog
  uint32_t checksum = 0;  // unused for kHole

  bool operator==(const BlockEntry&) const = default;
};

// The extents of one group, as stored in the key-value store.
class ExtentGroup {
 public:
  const BlockEntry& at(uint32_t block_in_group) const { return entries_[block_in_group]; }
  BlockEntry& at(uint32_t block_in_group) { return entries_[block_in_group]; }
  uint32_t allocated_blocks() const;
  // The segments that it refers to, in ascending order.
  std::vector<uint32_t> segments() const;

  std::string encode() const;                              // docs/internals/formats.md, "Chunk store"
  static Result<ExtentGroup> decode(std::string_view in);  // kCorrupt, kNotSupported
  bool operator==(const ExtentGroup&) const = default;

 private:
  std::array<BlockEntry, kBlocksPerGroup> entries_;
};

// Consecutive whole blocks in memory. Never changed once shared.
struct Piece {
  Buffer data;
  std::vector<uint32_t> checksums;  // one per block
  bool partly_written = false;      // the result of a partial write, which may soon continue where it ended
};
using PiecePtr = std::shared_ptr<const Piece>;

// One block of a piece; without a piece, a hole.
struct BlockBytes {
  PiecePtr piece;
  uint32_t index = 0;

  std::span<const std::byte> span() const {
    return piece->data.span().subspan(index * kBlockSizeBytes, kBlockSizeBytes);
  }
  uint32_t checksum() const { return piece->checksums[index]; }
};

std::vector<BlockBytes> blocks_of(const PiecePtr& piece);

class ExtentMap {
 public:
  // A block of the overlay, as it was when a commit began.
  struct Pending {
    uint32_t block = 0;
    uint64_t id = 0;  // of the put() that created it; not a sequence number
    BlockBytes bytes;
    LogPlace place;  // where it is in the value log; none: stored inline
  };
  // The current state of a block.
  struct View {
    enum class Where : uint8_t {
      kHole,
      kMemory,
      kInline,
      kLog,
      kUnknown
    } where = Where::kHole;  // kUnknown: its group is not loaded
    BlockBytes bytes;        // kMemory
    LogPlace place;          // kLog
    uint32_t checksum = 0;
  };
  // The changes that a commit writes.
  struct GroupChange {
    uint32_t group = 0;
    bool erase = false;
    std::string record;                  // ExtentGroup::encode()
    std::vector<uint32_t> new_segments;  // segments that the group begins to use; gone_segments: stops using
    std::vector<uint32_t> gone_segments;
  };
  struct Plan {
    std::vector<GroupChange> groups;
    std::vector<std::pair<uint32_t, BlockBytes>> inline_put;  // block, bytes
    std::vector<uint32_t> inline_erase;                       // blocks
    std::vector<LogPlace> added;
    std::vector<LogPlace> freed;
    int64_t allocated_blocks_delta = 0;
  };
  // Moves a block within the value log without changing its data (for the cleaner).
  struct Move {
    uint32_t block = 0;
    LogPlace from;
    LogPlace to;
  };

  // ---- the committed layer

  // Call it for a chunk without data in the key-value store: every group counts as loaded.
  void set_fresh() { fresh_ = true; }
  bool loaded(uint32_t group) const;
  void load(uint32_t group, const ExtentGroup& extents);
  // Returns the groups with blocks in [first_block, first_block + count) that are not loaded.
  std::vector<uint32_t> missing_groups(uint32_t first_block, uint32_t count) const;
  // Changes whenever a committed block of the group changes. Data that was read under an older number may be outdated.
  uint64_t generation(uint32_t group) const;
  // Caches a block in memory, unless its group has changed since `generation`.
  void remember(uint32_t block, BlockBytes bytes, uint64_t generation);
  // Drops the committed layer and the cached blocks. Only allowed without an overlay.
  void forget();
  // Approximate memory of the committed layer and the cached blocks.
  size_t cache_bytes() const;
  const ExtentGroup* committed(uint32_t group) const;

  // ---- the overlay

  // With `past_cache`, a cached block is shown with its place on the disk. Blocks of the overlay are always in memory.
  View view(uint32_t block, bool past_cache = false) const;
  // Replaces the blocks from `first_block` on with those of `piece`. `place`: where in the value log they are being
  // written, if anywhere. Appends to `unused` the places of replaced blocks that were never committed.
  void put(uint32_t first_block, PiecePtr piece, LogPlace place, std::vector<LogPlace>& unused);
  void put_hole(uint32_t first_block, uint32_t blocks, std::vector<LogPlace>& unused);
  // Assigns the places from `place` on to the first `blocks` blocks that have data but no place, and returns the data
  // to write there.
  std::vector<BlockBytes> place_unplaced(uint32_t blocks, LogPlace place);
  bool has_overlay() const { return !overlay_.empty(); }
  uint32_t overlay_blocks() const { return static_cast<uint32_t>(overlay_.size()); }
  // Blocks with data that have no place and are not in a commit.
  uint32_t unplaced_blocks() const { return static_cast<uint32_t>(unplaced_.size()); }
  // Blocks with data that have no place: they take no space on the disk yet.
  uint32_t memory_only_blocks() const { return memory_only_blocks_; }
  // Drops the whole overlay, and returns the places that were allocated for it.
  std::vector<LogPlace> drop_overlay();

  // ---- committing: snapshot(), load the missing groups(), plan(), write the plan, finish()

  // Only one commit at a time.
  std::vector<Pending> snapshot();
  static std::vector<uint32_t> groups(const std::vector<Pending>& pending);
  // The blocks with data that have no place.
  static std::vector<BlockBytes> unplaced(const std::vector<Pending>& pending);
  // Gives these blocks the first of `places`, and returns the rest.
  static std::span<const LogPlace> place(std::vector<Pending>& pending, std::span<const LogPlace> places);
  // Applies `pending` to the committed layer before it is durable, and returns the changes to write. Every group must
  // be loaded.
  Plan plan(const std::vector<Pending>& pending);
  // The same for moved blocks. Skips blocks that were changed during the move, and appends their new places to
  // `unused`.
  Plan plan_moves(const std::vector<Move>& moves, std::vector<LogPlace>& unused);
  // The same for blocks of the value log that another chunk has, too. They must be holes so far. The caller adds the
  // references.
  Plan plan_shares(const std::vector<std::pair<uint32_t, BlockEntry>>& blocks);
  // Call it when the plan is durable. Removes the blocks from the overlay, except for those that were written again.
  // `is_small`: cache those that had no place in the overlay.
  void finish(const std::vector<Pending>& pending, bool is_small = true);
  // Call it if the commit failed before plan(). Returns places that are no longer needed.
  std::vector<LogPlace> cancel(const std::vector<Pending>& pending);

 private:
  struct OverlayBlock {
    uint64_t id = 0;
    BlockBytes bytes;
    LogPlace place;
    bool committing = false;  // in an unfinished commit, which will make its place the committed one

    bool memory_only() const { return bytes.piece && !place; }
  };
  struct Group {
    bool loaded = false;
    uint64_t generation = 0;
    ExtentGroup committed;
  };
  Group& group_for(uint32_t group);
  // Without a piece, the blocks become holes.
  void replace(uint32_t first_block, uint32_t blocks, const PiecePtr& piece, LogPlace place,
               std::vector<LogPlace>& unused);
  // Call these before and after each change of a block in the overlay.
  void uncount(uint32_t block, const OverlayBlock& over);
  void count(uint32_t block, const OverlayBlock& over);

  bool fresh_ = false;
  std::map<uint32_t, Group> groups_;
  std::map<uint32_t, BlockBytes> remembered_;  // by block, as the next two
  std::map<uint32_t, OverlayBlock> overlay_;
  std::set<uint32_t> unplaced_;
  uint64_t next_id_ = 1;
  uint64_t next_generation_ = 1;
  uint32_t memory_only_blocks_ = 0;
};

}  // namespace cairn
