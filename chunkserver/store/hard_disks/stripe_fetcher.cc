#include "chunkserver/store/hard_disks/stripe_fetcher.h"

#include <algorithm>

#include "common/base/units.h"

namespace cairn {

namespace {
// A stream has begun if requests of more than kRandomReadBytes have read the start of a stripe, and kStreamBytes of its
// first kStripeHeadBytes. They may arrive in any order.
constexpr uint32_t kRandomReadBytes = 64 * kKiB;
constexpr uint32_t kStreamBytes = 256 * kKiB;
constexpr uint32_t kFileHeaderBytes = kMiB;  // instead, at the start of a large file: many programs read no more
constexpr size_t kFetchedRangesMax = 64;     // a stripe with more would hold up the other streams
constexpr uint32_t kStripeHeadBytes = 2 * kMiB;
constexpr uint32_t kGapBlocksMax = 256 * kKiB / kBlockSizeBytes;
constexpr Duration kStripeStaysCached = std::chrono::seconds(30);  // a guess; after it, a stream fetches it again
}  // namespace

std::vector<LogRange> ranges_to_fetch(std::vector<LogPlace> places) {
  std::ranges::sort(places);
  std::vector<LogRange> ranges;
  for (const LogPlace place : places) {
    LogRange* last = !ranges.empty() && ranges.back().place.segment == place.segment ? &ranges.back() : nullptr;
    const uint32_t distance = last != nullptr ? place.block - last->place.block : 0;
    if (last != nullptr && distance <= last->blocks + kGapBlocksMax && distance < kMaxLogRunBlocks) {
      last->blocks = distance + 1;
    } else {
      ranges.push_back({.place = place, .blocks = 1});
    }
  }
  return ranges;
}

StripeFetcher::StripeFetcher(bool hard_disk, ChunkTable& chunks, ValueLog& log, KvReader& reader, DiskMeter& meter,
                             TaskGroup& tasks)
    : hard_disk_(hard_disk),
      chunks_(chunks),
      log_(log),
      reader_(reader),
      meter_(meter),
      tasks_(tasks),
      turn_(tasks.executor()),
      fetched_(tasks.executor()) {}

void StripeFetcher::forget_old() {
  while (!by_age_.empty() && by_age_.front().first + kStripeStaysCached < tasks_.clock().now()) {
    if (stripes_.at(by_age_.front().second).stage == Stripe::Stage::kFetching) return;
    stripes_.erase(by_age_.front().second);
    by_age_.pop_front();
  }
}

bool StripeFetcher::begins_or_runs(const ChunkPtr& chunk, uint32_t offset, uint32_t length) {
  if (!hard_disk_ || length <= kRandomReadBytes || chunk->length_bytes <= length || tasks_.stop_requested())
    return false;
  forget_old();
  const Key key(chunk->body, offset / kStripeBytes);
  auto found = stripes_.find(key);
  const bool in_head = offset % kStripeBytes < kStripeHeadBytes;
  if (found == stripes_.end()) {
    if (!in_head) return false;
    found = stripes_.emplace(key, Stripe()).first;
    by_age_.emplace_back(tasks_.clock().now(), key);
  }
  Stripe& stripe = found->second;
  if (stripe.stage == Stripe::Stage::kWatched && in_head) {
    stripe.start_was_read = stripe.start_was_read || offset % kStripeBytes <= kRandomReadBytes;
    const bool has_header = offset < kStripeBytes && chunk->owner.index == 0 && chunk->length_bytes > kStripeBytes;
    stripe.head_bytes = std::min(stripe.head_bytes + length, kStripeHeadBytes);
    if (!stripe.start_was_read || stripe.head_bytes < (has_header ? kFileHeaderBytes : kStreamBytes)) return false;
    stripe.stage = Stripe::Stage::kFetching;
    tasks_.spawn(fetch(chunk, key.second));
  }
  return stripe.stage == Stripe::Stage::kFetching;
}

Task<void> StripeFetcher::wait_for(ChunkPtr chunk, uint32_t offset) {
  for (;;) {
    const auto found = stripes_.find({chunk->body, offset / kStripeBytes});
    if (found == stripes_.end() || found->second.stage != Stripe::Stage::kFetching) co_return;
    co_await fetched_.wait();
  }
}

// Loads the extents of the whole chunk, because they lie together. Needs no pin, because the data is not used.
Task<void> StripeFetcher::fetch(ChunkPtr chunk, uint32_t stripe) {
  const Semaphore::Permit turn = co_await turn_.lock();
  (void)co_await chunks_.load_groups(chunk, chunk->map.missing_groups(0, blocks_for(chunk->length_bytes)));
  constexpr uint32_t kStripeBlocks = kStripeBytes / kBlockSizeBytes;
  std::vector<LogPlace> places;
  for (uint32_t block = stripe * kStripeBlocks; block < (stripe + 1) * kStripeBlocks; ++block) {
    const ExtentMap::View view = chunk->map.view(block);
    if (view.where == ExtentMap::View::Where::kLog) places.push_back(view.place);
  }
  const std::vector<LogRange> ranges = ranges_to_fetch(std::move(places));
  for (const LogRange& range : ranges) {
    const std::shared_ptr<SegmentFile> file = log_.file(range.place.segment);
    if (!file || ranges.size() > kFetchedRangesMax || tasks_.stop_requested()) break;
    const TimePoint began = tasks_.clock().now();
    (void)co_await reader_.run([file, range](const KvLookup&) { return file->fetch(range.place.block, range.blocks); });
    const TimePoint now = tasks_.clock().now();
    meter_.reads(uint64_t{range.blocks} * kBlockSizeBytes, now, now - began);
  }
  stripes_.at({chunk->body, stripe}).stage = Stripe::Stage::kFetched;
  fetched_.notify_all();
}

}  // namespace cairn
