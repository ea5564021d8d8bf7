#include "chunkserver/store/space/orphaned_data.h"

#include <algorithm>
#include <map>
#include <utility>

namespace cairn {
namespace {

using RecordList = std::vector<std::pair<std::string, std::string>>;
using ReferenceCounts = std::map<uint32_t, uint32_t>;  // by block

bool is_within(const KvIterator& it, std::string_view prefix) {
  return it.valid() && it.key().starts_with(prefix);
}

Result<RecordList> records_within(KvIterator& it, const std::string& prefix) {
  RecordList records;
  for (it.seek(prefix); is_within(it, prefix); it.next())
    records.emplace_back(it.key(), it.value());
  if (Result<void> read = it.status(); !read) return read.error();
  return records;
}

bool seek_exactly(KvIterator& it, const std::string& key) {
  it.seek(key);
  return it.valid() && it.key() == key;
}

// Fails if a group that is not `damaged` cannot be read.
Result<ReferenceCounts> count_references(KvIterator& it, uint32_t segment, const std::set<std::string>& damaged) {
  Result<RecordList> users = records_within(it, store_keys::segment_prefix(store_keys::kUserLetter, segment));
  if (!users) return users.error();
  ReferenceCounts counts;
  for (const auto& [key, chunk] : *users) {
    Result<store_keys::UserKey> user = store_keys::parse_user_key(key);
    if (!user) return user.error();
    const std::string group = store_keys::extents(user->body, user->group);
    if (damaged.contains(group) || !seek_exactly(it, group)) {
      if (Result<void> read = it.status(); !read) return read.error();
      continue;
    }
    Result<ExtentGroup> extents = ExtentGroup::decode(it.value());
    if (!extents) return extents.error();
    for (uint32_t i = 0; i < kBlocksPerGroup; ++i) {
      const BlockEntry& entry = extents->at(i);
      if (entry.kind == BlockKind::kLog && entry.place.segment == segment) ++counts[entry.place.block];
    }
  }
  return counts;
}

// Compares the references of the intact extents with the segment's `stored` record and its shared ranges.
Result<OrphanedBlocks> surplus_references(KvIterator& it, uint32_t segment, std::string_view stored,
                                          const std::set<std::string>& damaged) {
  Result<SegmentRecord> record = SegmentRecord::decode(stored);
  if (!record) return record.error();
  Result<ReferenceCounts> counts = count_references(it, segment, damaged);
  if (!counts) return counts.error();
  Result<RecordList> ranges = records_within(it, store_keys::segment_prefix(store_keys::kSharedLetter, segment));
  if (!ranges) return ranges.error();
  OrphanedBlocks surplus;
  for (const auto& [key, value] : *ranges) {
    Result<LogPlace> first = store_keys::parse_place_key(key);
    if (!first) return first.error();
    Result<SharedRecord> range = SharedRecord::decode(value);
    if (!range) return range.error();
    if (range->blocks > record->live_blocks) return ErrorCode::kCorrupt;
    for (uint32_t i = 0; i < range->blocks; ++i) {
      for (uint32_t& count = (*counts)[first->block + i]; count < range->references; ++count)
        surplus.shared.push_back(first->plus(i));
    }
  }
  if (counts->size() > record->live_blocks) return ErrorCode::kCorrupt;
  surplus.unshared_blocks = record->live_blocks - static_cast<uint32_t>(counts->size());
  return surplus;
}

}  // namespace

Result<std::vector<BodyId>> find_orphaned_bodies(KvIterator& it) {
  std::vector<BodyId> named;
  const std::string chunks = store_keys::prefix(store_keys::kChunkLetter);
  for (it.seek(chunks); is_within(it, chunks); it.next()) {
    Result<StoredChunkRecord> record = StoredChunkRecord::decode(it.value());
    if (!record) return record.error();
    named.push_back(record->body);
  }
  if (Result<void> read = it.status(); !read) return read.error();
  std::ranges::sort(named);

  std::vector<BodyId> orphans;
  const std::string extents = store_keys::prefix(store_keys::kExtentsLetter);
  for (it.seek(extents); is_within(it, extents);) {
    Result<store_keys::BodyKey> key = store_keys::parse_body_key(it.key());
    if (!key) return key.error();
    const BodyId body = key->body;
    if (!std::ranges::binary_search(named, body) && !seek_exactly(it, store_keys::doomed(body)))
      orphans.push_back(body);
    if (!it.status() || body.value == UINT64_MAX) break;
    it.seek(store_keys::prefix(store_keys::kExtentsLetter, body.value + 1));
  }
  if (Result<void> read = it.status(); !read) return read.error();
  return orphans;
}

Result<std::vector<OrphanedBlocks>> find_orphaned_blocks(KvIterator& it, const std::set<std::string>& damaged) {
  Result<RecordList> segments = records_within(it, store_keys::prefix(store_keys::kSegmentLetter));
  if (!segments) return segments.error();
  std::vector<OrphanedBlocks> all;
  for (const auto& [key, stored] : *segments) {
    Result<uint32_t> segment = store_keys::parse_segment_key(key);
    if (!segment) return segment.error();
    std::vector<std::string> user_keys;
    for (const std::string& extents : damaged) {
      Result<store_keys::BodyKey> group = store_keys::parse_body_key(extents);
      if (!group) return group.error();
      std::string user = store_keys::user(*segment, group->body, group->number);
      if (seek_exactly(it, user)) user_keys.push_back(std::move(user));
    }
    if (user_keys.empty()) continue;
    all.push_back(surplus_references(it, *segment, stored, damaged).value_or(OrphanedBlocks{}));
    all.back().segment = *segment;
    all.back().user_keys = std::move(user_keys);
  }
  if (Result<void> read = it.status(); !read) return read.error();
  return all;
}

}  // namespace cairn
