#include "chunkserver/store/extent_map.h"

#include <algorithm>

#include "common/base/bytes.h"
#include "common/base/check.h"

namespace cairn {
namespace {

constexpr uint8_t kGroupFormat = 1;
constexpr size_t kGroupMemoryBytes = sizeof(BlockEntry) * kBlocksPerGroup + 128;
constexpr size_t kRememberedBytes = kBlockSizeBytes + 256;

uint32_t group_of(uint32_t block) {
  return block / kBlocksPerGroup;
}
uint32_t in_group(uint32_t block) {
  return block % kBlocksPerGroup;
}

}  // namespace

std::vector<LogRange> ranges_of(std::vector<LogPlace> places) {
  std::sort(places.begin(), places.end());
  std::vector<LogRange> ranges;
  for (LogPlace place : places) {
    if (!ranges.empty() && ranges.back().place.plus(ranges.back().blocks) == place) {
      ++ranges.back().blocks;
    } else {
      ranges.push_back({place, 1});
    }
  }
  return ranges;
}

std::vector<BlockBytes> blocks_of(const PiecePtr& piece) {
  std::vector<BlockBytes> blocks;
  blocks.reserve(piece->checksums.size());
  for (uint32_t i = 0; i < piece->checksums.size(); ++i)
    blocks.push_back({piece, i});
  return blocks;
}

// ---- ExtentGroup

uint32_t ExtentGroup::allocated_blocks() const {
  return static_cast<uint32_t>(
      std::count_if(entries_.begin(), entries_.end(), [](const BlockEntry& e) { return e.kind != BlockKind::kHole; }));
}

std::vector<uint32_t> ExtentGroup::segments() const {
  std::vector<uint32_t> segments;
  for (const BlockEntry& entry : entries_) {
    if (entry.kind != BlockKind::kLog) continue;
    if (segments.empty() || segments.back() != entry.place.segment) segments.push_back(entry.place.segment);
  }
  std::sort(segments.begin(), segments.end());
  segments.erase(std::unique(segments.begin(), segments.end()), segments.end());
  return segments;
}

std::string ExtentGroup::encode() const {
  struct Extent {
    uint32_t first;
    uint32_t count;
  };
  std::vector<Extent> extents;
  for (uint32_t i = 0; i < kBlocksPerGroup; ++i) {
    const BlockEntry& entry = entries_[i];
    if (entry.kind == BlockKind::kHole) continue;
    if (!extents.empty() && extents.back().first + extents.back().count == i) {
      const BlockEntry& head = entries_[extents.back().first];
      if (head.kind == entry.kind &&
          (entry.kind == BlockKind::kInline || head.place.plus(extents.back().count) == entry.place)) {
        ++extents.back().count;
        continue;
      }
    }
    extents.push_back({i, 1});
  }
  ByteWriter out;
  out.u8(kGroupFormat);
  out.u8(static_cast<uint8_t>(extents.size()));
  for (const Extent& extent : extents) {
    const BlockEntry& head = entries_[extent.first];
    out.u8(static_cast<uint8_t>(head.kind));
    out.u8(static_cast<uint8_t>(extent.first));
    out.u8(static_cast<uint8_t>(extent.count));
    if (head.kind == BlockKind::kLog) {
      out.varint(head.place.segment);
      out.varint(head.place.block);
    }
    for (uint32_t i = 0; i < extent.count; ++i)
      out.u32(entries_[extent.first + i].checksum);
  }
  return out.take();
}

Result<ExtentGroup> ExtentGroup::decode(std::string_view in) {
  ByteReader reader(in);
  uint8_t format = reader.u8();
  if (reader.ok() && format > kGroupFormat)
    return Error(ErrorCode::kNotSupported, "the extents have a newer format than this program supports");
  uint8_t extents = reader.u8();
  ExtentGroup group;
  uint32_t next = 0;
  for (uint32_t i = 0; i < extents && reader.ok(); ++i) {
    uint8_t kind = reader.u8();
    uint32_t first = reader.u8();
    uint32_t count = reader.u8();
    bool in_log = kind == static_cast<uint8_t>(BlockKind::kLog);
    if (!in_log && kind != static_cast<uint8_t>(BlockKind::kInline))
      return Error(ErrorCode::kCorrupt, "an extent has an invalid kind");
    if (first < next || count == 0 || first + count > kBlocksPerGroup)
      return Error(ErrorCode::kCorrupt, "an extent has an invalid range");
    LogPlace place;
    if (in_log) {
      uint64_t segment = reader.varint();
      uint64_t block = reader.varint();
      if (segment == 0 || segment > UINT32_MAX || block > UINT32_MAX - count) {
        return Error(ErrorCode::kCorrupt, "an extent has an invalid location");
      }
      place = {static_cast<uint32_t>(segment), static_cast<uint32_t>(block)};
    }
    for (uint32_t k = 0; k < count; ++k) {
      group.entries_[first + k] = {static_cast<BlockKind>(kind), in_log ? place.plus(k) : LogPlace{}, reader.u32()};
    }
    next = first + count;
  }
  Result<void> finished = reader.finish("extents");
  if (!finished) return finished.error();
  return group;
}

// ---- the committed layer

ExtentMap::Group& ExtentMap::group_for(uint32_t group) {
  auto [it, added] = groups_.try_emplace(group);
  if (added) {
    it->second.loaded = fresh_;
    it->second.generation = next_generation_++;
  }
  return it->second;
}

bool ExtentMap::loaded(uint32_t group) const {
  auto it = groups_.find(group);
  return it == groups_.end() ? fresh_ : it->second.loaded;
}

void ExtentMap::load(uint32_t group, const ExtentGroup& extents) {
  Group& node = group_for(group);
  if (node.loaded) return;
  node.loaded = true;
  node.committed = extents;
}

std::vector<uint32_t> ExtentMap::missing_groups(uint32_t first_block, uint32_t count) const {
  std::vector<uint32_t> missing;
  if (count == 0) return missing;
  for (uint32_t group = group_of(first_block); group <= group_of(first_block + count - 1); ++group) {
    if (!loaded(group)) missing.push_back(group);
  }
  return missing;
}

uint64_t ExtentMap::generation(uint32_t group) const {
  auto it = groups_.find(group);
  return it == groups_.end() ? 0 : it->second.generation;
}

void ExtentMap::remember(uint32_t block, BlockBytes bytes, uint64_t generation) {
  auto it = groups_.find(group_of(block));
  if (it == groups_.end() || it->second.generation != generation) return;
  Group& node = it->second;
  if (!node.loaded || node.committed.at(in_group(block)).kind == BlockKind::kHole) return;
  // A slice of a large message would keep all of it in memory.
  if (const Buffer& data = bytes.piece->data; data.memory_bytes() > 2 * data.size())
    bytes = {std::make_shared<Piece>(Buffer::copy_of(bytes.span()), std::vector{bytes.checksum()}), 0};
  remembered_[block] = std::move(bytes);
}

void ExtentMap::forget() {
  CHECK(overlay_.empty());
  groups_.clear();
  remembered_.clear();
  fresh_ = false;
}

size_t ExtentMap::cache_bytes() const {
  return groups_.size() * kGroupMemoryBytes + remembered_.size() * kRememberedBytes;
}

const ExtentGroup* ExtentMap::committed(uint32_t group) const {
  auto it = groups_.find(group);
  return it == groups_.end() || !it->second.loaded ? nullptr : &it->second.committed;
}

// ---- the overlay

ExtentMap::View ExtentMap::view(uint32_t block, bool past_cache) const {
  if (auto over = overlay_.find(block); over != overlay_.end()) {
    const BlockBytes& bytes = over->second.bytes;
    if (!bytes.piece) return {};
    return {.where = View::Where::kMemory, .bytes = bytes, .place = {}, .checksum = bytes.checksum()};
  }
  View out;
  const ExtentGroup* extents = committed(group_of(block));
  if (!extents) {
    if (!loaded(group_of(block))) out.where = View::Where::kUnknown;
    return out;
  }
  const BlockEntry& entry = extents->at(in_group(block));
  out.checksum = entry.checksum;
  out.place = entry.place;
  if (entry.kind == BlockKind::kLog) out.where = View::Where::kLog;
  if (entry.kind == BlockKind::kInline) out.where = View::Where::kInline;
  if (auto kept = remembered_.find(block); kept != remembered_.end() && !past_cache) {
    out.where = View::Where::kMemory;
    out.bytes = kept->second;
  }
  return out;
}

void ExtentMap::count(uint32_t block, const OverlayBlock& over) {
  if (!over.memory_only()) return;
  ++memory_only_blocks_;
  if (!over.committing) unplaced_.insert(block);
}

void ExtentMap::uncount(uint32_t block, const OverlayBlock& over) {
  if (!over.memory_only()) return;
  --memory_only_blocks_;
  unplaced_.erase(block);
}

void ExtentMap::replace(uint32_t first_block, uint32_t blocks, const PiecePtr& piece, LogPlace place,
                        std::vector<LogPlace>& unused) {
  const uint64_t id = next_id_++;
  auto next = overlay_.lower_bound(first_block);
  for (uint32_t i = 0; i < blocks; ++i, ++next) {
    next = overlay_.try_emplace(next, first_block + i);
    auto& [block, over] = *next;
    if (over.place && !over.committing) unused.push_back(over.place);
    uncount(block, over);
    over = {id, {piece, i}, place ? place.plus(i) : LogPlace{}};
    count(block, over);
  }
}

void ExtentMap::put(uint32_t first_block, PiecePtr piece, LogPlace place, std::vector<LogPlace>& unused) {
  uint32_t blocks = static_cast<uint32_t>(piece->checksums.size());
  CHECK(piece->data.size() == blocks * kBlockSizeBytes);
  replace(first_block, blocks, piece, place, unused);
}

void ExtentMap::put_hole(uint32_t first_block, uint32_t blocks, std::vector<LogPlace>& unused) {
  replace(first_block, blocks, nullptr, {}, unused);
}

std::vector<BlockBytes> ExtentMap::place_unplaced(uint32_t blocks, LogPlace place) {
  CHECK(blocks <= unplaced_.size());
  std::vector<BlockBytes> placed;
  placed.reserve(blocks);
  for (uint32_t i = 0; i < blocks; ++i) {
    const uint32_t block = *unplaced_.begin();
    OverlayBlock& over = overlay_.at(block);
    uncount(block, over);
    over.place = place.plus(i);
    placed.push_back(over.bytes);
  }
  return placed;
}

std::vector<LogPlace> ExtentMap::drop_overlay() {
  std::vector<LogPlace> unused;
  for (const auto& [block, over] : overlay_) {
    CHECK(!over.committing);
    if (over.place) unused.push_back(over.place);
  }
  overlay_.clear();
  unplaced_.clear();
  memory_only_blocks_ = 0;
  return unused;
}

// ---- committing

std::vector<ExtentMap::Pending> ExtentMap::snapshot() {
  std::vector<Pending> pending;
  pending.reserve(overlay_.size());
  for (auto& [block, over] : overlay_) {
    CHECK(!std::exchange(over.committing, true));
    pending.push_back({block, over.id, over.bytes, over.place});
  }
  unplaced_.clear();
  return pending;
}

std::vector<uint32_t> ExtentMap::groups(const std::vector<Pending>& pending) {
  std::vector<uint32_t> groups;
  for (const Pending& block : pending) {
    if (groups.empty() || groups.back() != group_of(block.block)) groups.push_back(group_of(block.block));
  }
  return groups;
}

std::vector<BlockBytes> ExtentMap::unplaced(const std::vector<Pending>& pending) {
  std::vector<BlockBytes> blocks;
  for (const Pending& block : pending) {
    if (block.bytes.piece && !block.place) blocks.push_back(block.bytes);
  }
  return blocks;
}

std::span<const LogPlace> ExtentMap::place(std::vector<Pending>& pending, std::span<const LogPlace> places) {
  size_t used = 0;
  for (Pending& block : pending) {
    if (block.bytes.piece && !block.place && used < places.size()) block.place = places[used++];
  }
  return places.subspan(used);
}

namespace {

std::vector<uint32_t> only_in_first(const std::vector<uint32_t>& first, const std::vector<uint32_t>& second) {
  std::vector<uint32_t> out;
  std::set_difference(first.begin(), first.end(), second.begin(), second.end(), std::back_inserter(out));
  return out;
}

ExtentMap::GroupChange change_of(uint32_t group, const ExtentGroup& before, const ExtentGroup& after) {
  ExtentMap::GroupChange change;
  change.group = group;
  change.erase = after.allocated_blocks() == 0;
  if (!change.erase) change.record = after.encode();
  std::vector<uint32_t> old_segments = before.segments();
  std::vector<uint32_t> new_segments = after.segments();
  change.new_segments = only_in_first(new_segments, old_segments);
  change.gone_segments = only_in_first(old_segments, new_segments);
  return change;
}

}  // namespace

ExtentMap::Plan ExtentMap::plan(const std::vector<Pending>& pending) {
  Plan plan;
  for (size_t i = 0; i < pending.size();) {
    uint32_t group = group_of(pending[i].block);
    Group& node = group_for(group);
    CHECK(node.loaded);
    ExtentGroup before = node.committed;
    for (; i < pending.size() && group_of(pending[i].block) == group; ++i) {
      const Pending& change = pending[i];
      BlockEntry& entry = node.committed.at(in_group(change.block));
      remembered_.erase(change.block);
      if (entry.kind == BlockKind::kLog) plan.freed.push_back(entry.place);
      bool was_inline = entry.kind == BlockKind::kInline;
      plan.allocated_blocks_delta -= entry.kind != BlockKind::kHole;
      if (!change.bytes.piece) {
        entry = {};
      } else if (change.place) {
        entry = {BlockKind::kLog, change.place, change.bytes.checksum()};
        plan.added.push_back(change.place);
      } else {
        entry = {BlockKind::kInline, {}, change.bytes.checksum()};
        plan.inline_put.emplace_back(change.block, change.bytes);
      }
      plan.allocated_blocks_delta += entry.kind != BlockKind::kHole;
      if (was_inline && entry.kind != BlockKind::kInline) plan.inline_erase.push_back(change.block);
    }
    node.generation = next_generation_++;
    plan.groups.push_back(change_of(group, before, node.committed));
  }
  return plan;
}

ExtentMap::Plan ExtentMap::plan_moves(const std::vector<Move>& moves, std::vector<LogPlace>& unused) {
  Plan plan;
  std::map<uint32_t, ExtentGroup> before;
  for (const Move& move : moves) {
    Group& node = group_for(group_of(move.block));
    CHECK(node.loaded);
    BlockEntry& entry = node.committed.at(in_group(move.block));
    if (entry.kind != BlockKind::kLog || entry.place != move.from) {
      unused.push_back(move.to);
      continue;
    }
    before.try_emplace(group_of(move.block), node.committed);
    plan.freed.push_back(move.from);
    plan.added.push_back(move.to);
    entry.place = move.to;
    node.generation = next_generation_++;
  }
  for (const auto& [group, extents] : before)
    plan.groups.push_back(change_of(group, extents, group_for(group).committed));
  return plan;
}

ExtentMap::Plan ExtentMap::plan_shares(const std::vector<std::pair<uint32_t, BlockEntry>>& blocks) {
  Plan plan;
  std::map<uint32_t, ExtentGroup> before;
  for (const auto& [block, shared] : blocks) {
    Group& node = group_for(group_of(block));
    BlockEntry& entry = node.committed.at(in_group(block));
    CHECK(node.loaded && entry.kind == BlockKind::kHole);
    before.try_emplace(group_of(block), node.committed);
    entry = shared;
    node.generation = next_generation_++;
  }
  for (const auto& [group, extents] : before)
    plan.groups.push_back(change_of(group, extents, group_for(group).committed));
  return plan;
}

void ExtentMap::finish(const std::vector<Pending>& pending, bool is_small) {
  for (const Pending& done : pending) {
    auto over = overlay_.find(done.block);
    if (over == overlay_.end() || over->second.id != done.id) continue;  // written again since
    // Small data has no place in the overlay, even if the commit has given it one.
    bool wanted_again = done.bytes.piece && ((is_small && !over->second.place) || done.bytes.piece->partly_written);
    uncount(done.block, over->second);
    overlay_.erase(over);
    if (wanted_again) remember(done.block, done.bytes, generation(group_of(done.block)));
  }
}

std::vector<LogPlace> ExtentMap::cancel(const std::vector<Pending>& pending) {
  std::vector<LogPlace> unused;
  for (const Pending& failed : pending) {
    auto over = overlay_.find(failed.block);
    if (over == overlay_.end() || over->second.id != failed.id) {
      if (failed.place) unused.push_back(failed.place);  // written again since
      continue;
    }
    uncount(failed.block, over->second);
    over->second.committing = false;
    count(failed.block, over->second);
  }
  return unused;
}

}  // namespace cairn
