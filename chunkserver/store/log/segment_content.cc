#include "chunkserver/store/log/segment_content.h"

#include <algorithm>

#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/kv_reader.h"

namespace cairn {

Result<std::vector<SegmentUser>> users_of(KvIterator& view, uint32_t segment) {
  std::vector<SegmentUser> users;
  const std::string prefix = store_keys::segment_prefix(store_keys::kUserLetter, segment);
  for (view.seek(prefix); view.valid() && view.key().starts_with(prefix); view.next()) {
    const Result<store_keys::UserKey> key = store_keys::parse_user_key(view.key());
    if (!key) return key.error();
    ByteReader value(view.value());
    const ChunkId chunk(value.u64());
    users.push_back({value.finish("a segment's user") ? chunk : ChunkId(), key->body, key->group});
  }
  if (Result<void> ended = view.status(); !ended) return ended.error();
  return users;
}

Result<std::vector<bool>> live_blocks_of(KvIterator& view, uint32_t segment, uint32_t blocks) {
  const Result<std::vector<SegmentUser>> users = users_of(view, segment);
  if (!users) return users.error();
  std::vector<bool> live(blocks, false);
  for (const SegmentUser& user : *users) {
    const Result<ExtentGroup> extents = read_extents(view, user.body, user.group);
    if (!extents) return extents.error();
    for (uint32_t i = 0; i < kBlocksPerGroup; ++i) {
      const BlockEntry& entry = extents->at(i);
      if (entry.kind != BlockKind::kLog || entry.place.segment != segment) continue;
      if (entry.place.block >= live.size()) live.resize(entry.place.block + 1, false);
      live[entry.place.block] = true;
    }
  }
  return live;
}

Result<uint32_t> make_holes(SegmentFile& file, std::vector<bool> live, uint32_t gap_blocks_min) {
  while (!live.empty() && !live.back())
    live.pop_back();
  if (Result<void> cut = file.truncate(static_cast<uint32_t>(live.size())); !cut) return cut.error();
  uint32_t left = 0;
  uint32_t gap = 0;  // blocks before this one
  for (uint32_t block = 0; block < live.size(); ++block) {
    if (!live[block]) {
      ++gap;
      continue;
    }
    if (gap > 0 && gap >= gap_blocks_min) {
      Result<void> punched = file.punch(block - gap, gap);
      if (!punched) return punched.error();
    } else {
      left += gap;
    }
    gap = 0;
  }
  Result<void> synced = file.sync();
  if (!synced) return synced.error();
  return left;
}

Result<void> rewrite_live_blocks(SegmentFile& file, const std::vector<bool>& live, uint32_t step_blocks,
                                 const std::function<void()>& free_old) {
  constexpr uint32_t kRunBlocksMax = kMiB / kBlockSizeBytes;
  for (uint32_t block = 0, step_end = step_blocks; block < live.size();) {
    if (block >= step_end) {
      if (Result<void> synced = file.sync(); !synced) return synced;
      free_old();
      step_end += step_blocks;
    }
    uint32_t run = 0;
    while (run < kRunBlocksMax && block + run < live.size() && live[block + run])
      ++run;
    if (run > 0) {
      Result<void> written = file.rewrite(block, run);
      if (!written) return written;
    }
    block += std::max(run, 1u);
  }
  return file.sync();
}

}  // namespace cairn
