#include "chunkserver/store/parts/store_relatives.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/owned_task.h"
#include "common/base/bytes.h"
#include "common/base/crc32c.h"

namespace cairn {
namespace {

using BlockSet = StoreRelatives::BlockSet;
using Ranges = StoreRelatives::Ranges;

// Close relatives share most blocks, so a few groups are enough to find them.
constexpr size_t kSampledSegments = 2;
constexpr size_t kSampledGroups = 4;  // per segment

std::vector<uint32_t> groups_of(const BlockSet& blocks) {
  std::vector<uint32_t> groups;
  for (uint32_t block = 0; block < kBlocksPerChunk; ++block) {
    const uint32_t group = block / kBlocksPerGroup;
    if (blocks[block] && (groups.empty() || groups.back() != group)) groups.push_back(group);
  }
  return groups;
}

Ranges ranges_in(const BlockSet& blocks) {
  Ranges ranges;
  for (uint32_t block = 0; block < kBlocksPerChunk; ++block) {
    if (!blocks[block]) continue;
    if (block == 0 || !blocks[block - 1]) ranges.push_back({static_cast<uint32_t>(block * kBlockSizeBytes), 0});
    ranges.back().length += kBlockSizeBytes;
  }
  return ranges;
}

Result<BlockSet> blocks_in(const Ranges& ranges) {
  BlockSet blocks;
  uint64_t end = 0;
  for (const ChunkMapReply::Range& range : ranges) {
    const bool sound =
        range.offset >= end && range.offset % kBlockSizeBytes == 0 && range.length % kBlockSizeBytes == 0;
    end = uint64_t{range.offset} + range.length;
    if (!sound || end > kChunkSizeBytes)
      return Error(ErrorCode::kInvalid, "shared ranges must consist of whole blocks");
    for (uint64_t at = range.offset; at < end; at += kBlockSizeBytes)
      blocks.set(at / kBlockSizeBytes);
  }
  return blocks;
}

uint32_t checksum_of(const Chunk& chunk, const BlockSet& blocks) {
  ByteWriter checksums;
  for (uint32_t block = 0; block < kBlocksPerChunk; ++block) {
    if (blocks[block]) checksums.u32(chunk.map.view(block).checksum);
  }
  return crc32c(checksums.str());
}

// Some groups of a chunk that have shared blocks in one segment.
struct Sample {
  uint32_t segment = 0;
  std::map<uint32_t, ExtentGroup> groups;
};

// Takes the segments with most of the shared blocks. Their long runs usually mean that they have few other users.
std::vector<Sample> samples_of(const Chunk& chunk, const BlockSet& shared) {
  std::map<uint32_t, std::vector<uint32_t>> by_segment;
  for (uint32_t block = 0; block < kBlocksPerChunk; ++block) {
    if (shared[block]) by_segment[chunk.map.view(block).place.segment].push_back(block);
  }
  std::vector<Sample> samples;
  while (!by_segment.empty() && samples.size() < kSampledSegments) {
    auto most = std::ranges::max_element(by_segment, {}, [](const auto& entry) { return entry.second.size(); });
    Sample& sample = samples.emplace_back(most->first);
    for (size_t i = 0; i < kSampledGroups; ++i) {
      const uint32_t group = most->second[most->second.size() * i / kSampledGroups] / kBlocksPerGroup;
      sample.groups.emplace(group, *chunk.map.committed(group));
    }
    by_segment.erase(most);
  }
  return samples;
}

bool share_a_block(KvIterator& view, const store_keys::UserKey& user, const ExtentGroup& own) {
  Result<ExtentGroup> other = read_extents(view, user.body, user.group);
  for (uint32_t i = 0; other && i < kBlocksPerGroup; ++i) {
    if (own.at(i).place && own.at(i).place == other->at(i).place) return true;
  }
  return false;
}

// Runs on a pool. Visits each body that uses a sampled segment, but only its sampled groups.
Result<std::set<ChunkId>> read_sharers(KvIterator& it, const std::vector<Sample>& samples) {
  std::set<ChunkId> sharers;
  for (const Sample& sample : samples) {
    const std::string prefix = store_keys::segment_prefix(store_keys::kUserLetter, sample.segment);
    for (it.seek(prefix); it.valid() && it.key().starts_with(prefix);) {
      Result<store_keys::UserKey> user = store_keys::parse_user_key(it.key());
      if (!user) return user.error();
      const ChunkId chunk(ByteReader(it.value()).u64());
      auto own = sample.groups.find(user->group);
      if (own != sample.groups.end() && !sharers.contains(chunk)) {
        if (share_a_block(it, *user, own->second)) sharers.insert(chunk);
        it.seek(store_keys::user(sample.segment, user->body, user->group));  // back from the extents
        if (!it.valid()) break;
      }
      auto next = sharers.contains(chunk) ? sample.groups.end() : sample.groups.upper_bound(user->group);
      // Past the last group comes the next body.
      const uint32_t group = next == sample.groups.end() ? std::max(kGroupsPerChunk, user->group) : next->first;
      it.next();
      const std::string wanted = store_keys::user(sample.segment, user->body, group);
      if (it.valid() && it.key() < wanted) it.seek(wanted);
    }
    Result<void> ended = it.status();
    if (!ended) return ended.error();
  }
  return sharers;
}

// Ids grow with time, so the neighbors on both sides are the versions just before and after the chunk.
std::vector<ChunkId> nearest_first(ChunkId id, const std::set<ChunkId>& sharers) {
  std::vector<ChunkId> nearest;
  auto below = sharers.lower_bound(id);
  auto above = sharers.upper_bound(id);
  while (below != sharers.begin() || above != sharers.end()) {
    if (below != sharers.begin()) nearest.push_back(*--below);
    if (above != sharers.end()) nearest.push_back(*above++);
  }
  if (nearest.size() > kRelativesMax) nearest.resize(kRelativesMax);
  return nearest;
}

// Calls `visit(block, place)` for the committed blocks in the value log. Skips holes without a search for each one.
template <class Visit>
void each_block_in_log(const ExtentMap& map, uint32_t blocks, Visit visit) {
  for (uint32_t first = 0; first < blocks; first += kBlocksPerGroup) {
    const ExtentGroup* group = map.committed(first / kBlocksPerGroup);
    if (group == nullptr) continue;
    for (uint32_t block = first; block < std::min(blocks, first + kBlocksPerGroup); ++block) {
      if (!group->at(block - first).place) continue;
      if (const LogPlace place = map.view(block).place) visit(block, place);  // the overlay may hide it
    }
  }
}

}  // namespace

StoreRelatives::StoreRelatives(ChunkTable& chunks, ValueLog& log, KvReader& kv_reader, SegmentRecords& segments,
                               StoreReader& reader, StoreCommitter& committer, SpaceGuard& space, TaskGroup& tasks)
    : chunks_(chunks),
      log_(log),
      kv_reader_(kv_reader),
      segments_(segments),
      reader_(reader),
      committer_(committer),
      space_(space),
      tasks_(tasks) {}

// ---- on the source

Task<Result<BlockSet>> StoreRelatives::shared_with_any(ChunkPtr chunk) {
  const uint32_t blocks = blocks_for(chunk->length_bytes);
  Result<void> loaded = co_await chunks_.load_groups(chunk, chunk->map.missing_groups(0, blocks));
  if (!loaded) co_return loaded.error();
  std::vector<LogPlace> places;  // at least one in each segment
  each_block_in_log(chunk->map, blocks, [&places](uint32_t /*block*/, LogPlace place) {
    if (places.empty() || places.back().segment != place.segment) places.push_back(place);
  });
  loaded = co_await segments_.load_shared(std::move(places));
  if (!loaded) co_return loaded.error();
  BlockSet shared;
  each_block_in_log(chunk->map, blocks, [&](uint32_t block, LogPlace place) {
    const ValueLog::SegmentPtr segment = log_.find(place.segment);
    shared[block] = segment && segment->shared && segment->shared->shared(place.block);
  });
  co_return shared;
}

Task<Result<std::vector<ChunkId>>> StoreRelatives::find(ChunkId id, uint64_t version) {
  Result<ChunkPtr> chunk = co_await chunks_.find_version(id, version);
  if (!chunk) co_return chunk.error();
  Result<BlockSet> shared = co_await shared_with_any(*chunk);
  if (!shared) co_return shared.error();
  if (shared->none()) co_return std::vector<ChunkId>();
  Result<std::set<ChunkId>> sharers = co_await kv_reader_.scan(
      [samples = samples_of(**chunk, *shared)](KvIterator& view) { return read_sharers(view, samples); });
  if (!sharers) co_return sharers.error();
  co_return nearest_first(id, *sharers);
}

Task<Result<uint32_t>> StoreRelatives::shared_bytes(ChunkId id, uint64_t version) {
  Result<ChunkPtr> chunk = co_await chunks_.find_version(id, version);
  if (!chunk) co_return chunk.error();
  Result<BlockSet> shared = co_await shared_with_any(*chunk);
  if (!shared) co_return shared.error();
  co_return static_cast<uint32_t>(shared->count() * kBlockSizeBytes);
}

Task<Result<std::vector<SharedBlocks>>> StoreRelatives::compare(ChunkId id, uint64_t version,
                                                                std::vector<ChunkId> relatives) {
  std::vector<SharedBlocks> all;
  if (relatives.empty()) co_return all;
  Result<ChunkPtr> chunk = co_await chunks_.find_version(id, version);
  if (!chunk) co_return chunk.error();
  Result<BlockSet> left = co_await shared_with_any(*chunk);
  if (!left) co_return left.error();
  for (ChunkId other : relatives) {
    if (left->none()) break;
    Result<ChunkPtr> relative = co_await chunks_.find(other);
    if (!relative || other == id) continue;
    Result<void> loaded = co_await chunks_.load_groups(*relative, groups_of(*left));
    if (!loaded) continue;
    // No await from here on: the places and the relative's sequence number must belong together.
    BlockSet same;
    for (uint32_t block = 0; block < kBlocksPerChunk; ++block) {
      const LogPlace place = (*left)[block] ? (*chunk)->map.view(block).place : LogPlace{};
      same[block] = place && place == (*relative)->map.view(block).place;
    }
    if (same.none()) continue;
    *left &= ~same;
    all.push_back({.relative = other,
                   .version = (*relative)->version,
                   .sequence = (*relative)->sequence,
                   .ranges = ranges_in(same),
                   .checksum = checksum_of(**chunk, same)});
  }
  co_return all;
}

// ---- on the target

Task<BlockSet> StoreRelatives::intact(ChunkPtr relative, BlockSet blocks) {
  const std::vector<uint32_t> groups = groups_of(blocks);
  for (uint32_t group : groups) {
    Result<void> verified =
        co_await reader_.verify(relative->id, kAnyVersion, group * kExtentGroupBytes, kExtentGroupBytes);
    for (uint32_t i = 0; !verified && i < kBlocksPerGroup; ++i)
      blocks.reset(group * kBlocksPerGroup + i);
  }
  co_return blocks;
}

Task<Result<Ranges>> StoreRelatives::share(ChunkId id, uint64_t version, SharedBlocks blocks) {
  return run_owned(tasks_, share_now(id, version, std::move(blocks)));
}

Task<Result<Ranges>> StoreRelatives::share_now(ChunkId id, uint64_t version, SharedBlocks blocks) {
  const Result<BlockSet> offered = blocks_in(blocks.ranges);
  if (!offered) co_return offered.error();
  const ChunkPtr copy = chunks_.incoming(id);
  if (!copy || !copy->install || copy->version != version) co_return not_being_copied(id);
  const SpaceFor purpose = copy->install->space_for;
  Result<ChunkPtr> found = co_await chunks_.find(blocks.relative);
  if (!found) co_return found.error();
  const ChunkPtr relative = std::move(*found);
  BlockSet taken = *offered;
  // The replica that the copy replaces may be damaged, and the relative may have the same damaged blocks.
  Result<ChunkPtr> replaced = co_await chunks_.find(id);
  if (!replaced.failed_with(ErrorCode::kNotFound)) taken = co_await intact(relative, taken);
  Result<void> ready = co_await space_.take(kBlockSizeBytes, purpose);
  if (ready) ready = co_await chunks_.load_groups(relative, groups_of(*offered));
  if (!ready) co_return ready.error();

  co_await copy->wait_until_idle();
  BlocksLock lock(copy);
  if (copy->removed || !copy->install) co_return not_being_copied(id);
  // The relative keeps its references to the blocks until the copy has its own.
  Semaphore::Permit relative_permit = co_await relative->commit_mutex.lock();
  Semaphore::Permit permit = co_await copy->commit_mutex.lock();
  const bool equal = !relative->removed && relative->version == blocks.version &&
                     relative->sequence == blocks.sequence && checksum_of(*relative, *offered) == blocks.checksum;
  if (!equal) co_return Error(ErrorCode::kConflict, fmt::format("chunk {} differs from the source's", relative->id));
  std::vector<std::pair<uint32_t, BlockEntry>> entries;
  std::vector<LogPlace> places;
  for (uint32_t block = 0; block < kBlocksPerChunk; ++block) {
    if (!taken[block]) continue;
    const ExtentMap::View view = relative->map.view(block);
    const bool written = copy->install->complete[block] || copy->install->patches.contains(block);
    taken[block] = !written && view.place && log_.find(view.place.segment);
    if (!taken[block]) continue;
    entries.emplace_back(block, BlockEntry{BlockKind::kLog, view.place, view.checksum});
    places.push_back(view.place);
  }
  if (entries.empty()) co_return Ranges();
  ready = co_await segments_.load_shared(places);
  if (!ready) co_return ready.error();
  ready =
      co_await committer_.commit_with(copy, [this, &copy, &entries, &places](BatchWriter& writer, StoredChunkRecord) {
        writer.add(copy->id, copy->body, copy->map.plan_shares(entries));
        log_.share(places);
        copy->allocated_blocks += static_cast<uint32_t>(entries.size());
        if (!copy->in_kv) writer.put(store_keys::doomed(copy->body), {});  // until the copy is finished
      });
  if (!ready) co_return ready.error();
  copy->install->complete |= taken;
  co_return ranges_in(taken);
}

}  // namespace cairn
