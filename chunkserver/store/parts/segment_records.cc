#include "chunkserver/store/parts/segment_records.h"

#include <memory>
#include <string>
#include <utility>

#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/log/segment_content.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

Result<SharedRanges> read_shared(KvIterator& it, uint32_t segment) {
  SharedRanges ranges;
  std::string prefix = store_keys::segment_prefix(store_keys::kSharedLetter, segment);
  for (it.seek(prefix); it.valid() && it.key().starts_with(prefix); it.next()) {
    Result<LogPlace> place = store_keys::parse_place_key(it.key());
    if (!place) return place.error();
    Result<SharedRecord> record = SharedRecord::decode(it.value());
    if (!record) return record.error();
    ranges.load(place->block, *record);
  }
  Result<void> ended = it.status();
  if (!ended) return ended.error();
  return ranges;
}

}  // namespace

Task<Result<void>> SegmentRecords::load_shared(std::vector<LogPlace> places) {
  for (uint32_t segment : log_.shared_to_load(places)) {
    Result<SharedRanges> loaded =
        co_await reader_.scan([segment](KvIterator& view) { return read_shared(view, segment); });
    if (!loaded) {
      if (!is_shortage(loaded)) health_.fail(loaded.error());
      co_return loaded.error();
    }
    log_.load_shared(segment, std::move(*loaded));
  }
  co_return Result<void>{};
}

void SegmentRecords::add(BatchWriter& writer, const Chunk& chunk, const ExtentMap::Plan& plan) {
  writer.add(chunk.id, chunk.body, plan);
  log_.add_references(plan.added);
  writer.add_freed(log_.drop_references(plan.freed));
}

void SegmentRecords::finish(BatchWriter& writer) {
  for (const ValueLog::SegmentPtr& segment : log_.take_changed()) {
    writer.put(store_keys::segment(segment->number), segment->record.encode());
    if (!segment->shared) continue;
    for (const auto& [block, count] : segment->shared->take_changes()) {
      std::string key = store_keys::shared({segment->number, block});
      if (count) {
        writer.put(key, count->encode());
      } else {
        writer.erase(key);
      }
    }
  }
  for (uint32_t segment : std::exchange(removed_, {}))
    writer.erase(store_keys::segment(segment));
}

Task<Result<void>> SegmentRecords::reclaim(uint64_t bytes_max) {
  Result<std::vector<uint32_t>> removed = co_await log_.reclaim(bytes_max);
  if (!removed) {
    health_.fail_if_disk(removed.error());
    co_return removed.error();
  }
  removed_.insert(removed_.end(), removed->begin(), removed->end());
  if (!removed->empty()) co_await log_.show_freed_space();
  co_return Result<void>{};
}

Task<Result<void>> SegmentRecords::punch_dead(uint32_t number) {
  ValueLog::SegmentPtr segment = log_.find(number);
  if (!segment) co_return Result<void>{};
  uint32_t dead = log_.take_dead(*segment);
  Result<std::vector<bool>> live = co_await reader_.scan(
      [number, blocks = log_.segment_blocks()](KvIterator& view) { return live_blocks_of(view, number, blocks); });
  if (!live) {
    log_.still_dead(segment, dead);
    co_return live.error();
  }
  co_await log_.wait_for_readers();
  if (log_.find(number) != segment) co_return Result<void>{};
  if (segment->rewriting || segment->record.compressed()) {
    log_.still_dead(segment, dead);
    co_return Result<void>{};
  }
  auto free_gaps = [file = segment->file, live = std::move(*live), rewrites = log_.keeps_extents(),
                    show = log_.freed_space_shower()]() -> Result<void> {
    if (Result<uint32_t> made = make_holes(*file, live, 1); !made) return made.error();
    return rewrites ? rewrite_live_blocks(*file, live, kReserveStepBytes / kBlockSizeBytes, show) : Result<void>();
  };
  Result<void> punched = co_await log_pool_.run(std::move(free_gaps));
  if (!punched && !punched.failed_with(ErrorCode::kNotFound) && log_.find(number) == segment) {
    log_.still_dead(segment, dead);
    health_.fail_if_disk(punched.error());
    co_return punched.error();
  }
  log_.punched(segment, dead);
  co_await log_.show_freed_space();
  co_return Result<void>{};
}

}  // namespace cairn
