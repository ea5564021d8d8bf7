#include "chunkserver/store/space/store_purger.h"

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "chunkserver/store/space/orphaned_data.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

constexpr size_t kPurgeBodiesMax = 256;
constexpr size_t kPurgeKeysMax = 16'384;  // a single large body may have more

struct Doomed {
  BodyId body;
  std::vector<LogPlace> places;
  std::vector<std::string> keys;
  uint64_t inline_bytes = 0;
};

struct DoomedBatch {
  std::vector<Doomed> bodies;
  std::vector<OrphanedBlocks> orphaned;  // by their damaged extents
};

// Reads the first bodies, as many as fit into one batch.
Result<DoomedBatch> read_doomed(KvIterator& it, const std::vector<BodyId>& bodies) {
  std::vector<Doomed> found;
  std::set<std::string> damaged;
  size_t keys = 0;
  for (BodyId body : bodies) {
    Doomed doomed;
    doomed.body = body;
    std::string prefix = store_keys::prefix(store_keys::kExtentsLetter, body.value);
    for (it.seek(prefix); it.valid() && it.key().starts_with(prefix); it.next()) {
      doomed.keys.emplace_back(it.key());
      Result<store_keys::BodyKey> key = store_keys::parse_body_key(it.key());
      Result<ExtentGroup> group = ExtentGroup::decode(it.value());
      if (!key) continue;
      if (!group) {
        damaged.emplace(it.key());
        for (uint32_t i = 0; i < kBlocksPerGroup; ++i)  // any of them may exist
          doomed.keys.push_back(store_keys::inline_block(body, key->number * kBlocksPerGroup + i));
        continue;
      }
      for (uint32_t i = 0; i < kBlocksPerGroup; ++i) {
        const BlockEntry& entry = group->at(i);
        if (entry.kind == BlockKind::kLog) doomed.places.push_back(entry.place);
        if (entry.kind == BlockKind::kInline) {
          doomed.keys.push_back(store_keys::inline_block(body, key->number * kBlocksPerGroup + i));
          doomed.inline_bytes += kBlockSizeBytes;
        }
      }
      for (uint32_t segment : group->segments())
        doomed.keys.push_back(store_keys::user(segment, body, key->number));
    }
    Result<void> ended = it.status();
    if (!ended) return ended.error();
    keys += doomed.keys.size();
    found.push_back(std::move(doomed));
    if (keys >= kPurgeKeysMax) break;
  }
  if (damaged.empty()) return DoomedBatch{std::move(found), {}};
  Result<std::vector<OrphanedBlocks>> orphaned = find_orphaned_blocks(it, damaged);
  if (!orphaned) return orphaned.error();
  return DoomedBatch{std::move(found), std::move(*orphaned)};
}

}  // namespace

StorePurger::StorePurger(ValueLog& log, KvReader& reader, SegmentRecords& segments, BatchQueue& batches,
                         TableMerger& merger, StoreHealth& health, TaskGroup& tasks)
    : log_(log),
      reader_(reader),
      segments_(segments),
      batches_(batches),
      merger_(merger),
      health_(health),
      tasks_(tasks) {}

void StorePurger::purge(BodyId body, uint32_t blocks) {
  if (body == kUnknownBody) {
    has_orphans_ = true;
  } else {
    doomed_.push_back({body, blocks});
    queued_blocks_ += blocks;
  }
  if (running_ || health_.closing()) return;
  running_ = true;
  tasks_.spawn(run());
}

Task<void> StorePurger::run() {
  while ((has_orphans_ || !doomed_.empty()) && !health_.failed() && !tasks_.stop_requested()) {
    if (std::exchange(has_orphans_, false)) {
      Result<void> marked = co_await doom_orphans();
      if (!marked) health_.fail_if_disk(marked.error());  // repeated with the next damaged record, or the next start
      continue;
    }
    size_t count = std::min(doomed_.size(), kPurgeBodiesMax);
    std::vector<BodyId> bodies;
    for (size_t i = 0; i < count; ++i)
      bodies.push_back(doomed_[i].body);
    Result<size_t> done = co_await purge_some(std::move(bodies));
    if (is_shortage(done)) {
      (void)co_await tasks_.sleep_for(kShortagePause);
      continue;
    }
    if (!done) health_.fail_if_disk(done.error());  // the next start finds the others again
    for (size_t left = done ? *done : count; left > 0; --left) {
      queued_blocks_ -= doomed_.front().blocks;
      doomed_.pop_front();
    }
  }
  running_ = false;
}

Task<Result<void>> StorePurger::doom_orphans() {
  Result<std::vector<BodyId>> orphans = co_await reader_.scan(find_orphaned_bodies);
  if (!orphans) co_return orphans.error();
  Result<void> written = co_await batches_.commit([&orphans](BatchWriter& writer) {
    writer.erase(store_keys::doomed(kUnknownBody));
    for (BodyId body : *orphans)
      writer.put(store_keys::doomed(body), {});
  });
  if (!written) co_return written;
  for (BodyId body : *orphans)
    purge(body);
  co_return written;
}

Task<Result<size_t>> StorePurger::purge_some(std::vector<BodyId> bodies) {
  Result<DoomedBatch> found =
      co_await reader_.scan([bodies = std::move(bodies)](KvIterator& view) { return read_doomed(view, bodies); });
  if (!found) co_return found.error();
  std::vector<LogPlace> places;
  for (const Doomed& doomed : found->bodies)
    places.insert(places.end(), doomed.places.begin(), doomed.places.end());
  for (const OrphanedBlocks& blocks : found->orphaned)
    places.insert(places.end(), blocks.shared.begin(), blocks.shared.end());
  Result<void> shared = co_await segments_.load_shared(places);
  if (!shared) co_return shared.error();
  Result<void> written = co_await batches_.commit([this, &found](BatchWriter& writer) {
    for (const Doomed& doomed : found->bodies) {
      for (const std::string& key : doomed.keys)
        writer.erase(key);
      writer.erase(store_keys::doomed(doomed.body));
      writer.add_freed(log_.drop_references(doomed.places));
    }
    for (const OrphanedBlocks& blocks : found->orphaned) {
      for (const std::string& key : blocks.user_keys)
        writer.erase(key);
      for (LogPlace place : blocks.shared)  // one at a time, because a place may be listed twice
        writer.add_freed(log_.drop_references({place}));
      log_.drop_unknown(blocks.segment, blocks.unshared_blocks);
    }
  });
  if (!written) co_return written.error();
  for (const OrphanedBlocks& blocks : found->orphaned)
    log_.free_unknown(blocks.segment, blocks.unshared_blocks);
  for (const Doomed& doomed : found->bodies)
    merger_.erased(doomed.body, doomed.inline_bytes);
  co_return found->bodies.size();
}

}  // namespace cairn
