#include "chunkserver/store/disks/part_watch.h"

#include <algorithm>
#include <utility>

#include "common/base/part_id.h"
#include "common/coding/code.h"

namespace cairn {
namespace {

constexpr size_t kPartsInPage = 500;
constexpr Duration kRestAfterPage = std::chrono::milliseconds(50);  // at most 10,000 records per second
// The pause between two listings, and its limits. It does not follow the last one's duration: a disk may have hung.
constexpr Duration kListingPausePerPart = std::chrono::milliseconds(2);
constexpr Duration kListingPauseMin = std::chrono::seconds(10);
constexpr Duration kListingPauseMax = std::chrono::hours(1);
constexpr uint64_t kNotCounted = UINT64_MAX;

}  // namespace

std::vector<ChunkId> siblings_of(ChunkId chunk) {
  std::vector<ChunkId> siblings;
  for (uint8_t number = 0; number < kPartsMax && is_part(chunk); ++number) {
    if (number != part_number(chunk)) siblings.push_back(part_id(whole_of(chunk), number));
  }
  return siblings;
}

PartWatch::PartWatch(World& world, ChunkStore& store, Disks disks)
    : clock_(world.clock()),
      store_(store),
      disks_(std::move(disks)),
      while_stuck_(kListingPauseMin, kListingPauseMax),
      suspected_(world.executor()),
      tasks_(world.executor(), world.clock()) {}

void PartWatch::start(std::function<void()> on_together) {
  on_together_ = std::move(on_together);
  tasks_.on_stop([this] { suspected_.notify_all(); });
  tasks_.spawn(run());
}

Task<void> PartWatch::check(ChunkId chunk) {
  if (!is_part(chunk) || !on_together_) co_return;
  const bool shared = co_await disks_.may_be_shared(chunk);
  if (shared) suspect();
}

void PartWatch::suspect() {
  suspected_since_listing_began_ = true;
  try_again();
  if (std::exchange(apart_, false)) on_together_();
}

void PartWatch::try_again() {
  while_stuck_.reset();
  suspected_.notify_all();
}

Task<void> PartWatch::run() {
  for (uint64_t left_before = 0;;) {
    suspected_since_listing_began_ = false;
    int64_t listed = 0;
    const uint64_t left = co_await separate_all(&listed);
    // A part that has arrived meanwhile may have a lower id than the listing had reached.
    apart_ = left == 0 && !suspected_since_listing_began_;
    const Duration pause = apart_ ? Duration::zero() : listed * kListingPausePerPart;
    while (apart_ && !tasks_.stop_requested())
      co_await suspected_.wait();
    if (std::exchange(left_before, left) != left) while_stuck_.reset();
    const TimePoint due = clock_.now() + while_stuck_.next();
    const Result<void> slept = co_await tasks_.sleep_for(std::clamp(pause, kListingPauseMin, kListingPauseMax));
    if (!slept) co_return;
    const bool was_reset = while_stuck_.peek() == kListingPauseMin;
    if (!was_reset && clock_.now() < due && !tasks_.stop_requested()) (void)co_await suspected_.wait_until(clock_, due);
    if (tasks_.stop_requested()) co_return;
  }
}

Task<uint64_t> PartWatch::separate_all(int64_t* listed) {
  uint64_t left = 0;
  ChunkId after(kFirstPartId.value - 1);
  for (;;) {
    const Result<ChunkPage> page = co_await store_.list(after, kPartsInPage);
    if (!page) co_return kNotCounted;
    *listed += std::ssize(page->chunks);
    for (const ReplicaStatus& part : page->chunks) {
      // The parts of a chunk are listed in a row. Of each pair, it is enough to check the second.
      const bool follows_sibling = whole_of(after) == whole_of(part.chunk);
      after = part.chunk;
      if (!follows_sibling) continue;
      if (!disks_.separate || tasks_.stop_requested()) co_return kNotCounted;
      const bool separated = co_await separate(part);
      if (!separated) ++left;
    }
    if (page->last || page->chunks.empty()) co_return left;
    const Result<void> rested = co_await tasks_.sleep_for(kRestAfterPage);
    if (!rested) co_return kNotCounted;
  }
}

// Rests for as long as the move took, which leaves the disks to clients for half of the time.
Task<bool> PartWatch::separate(ReplicaStatus part) {
  bool shared = co_await disks_.may_be_shared(part.chunk);
  if (!shared || !part.complete) co_return !shared;
  const TimePoint began = clock_.now();
  co_await disks_.separate(part.chunk);
  if (const Duration took = clock_.now() - began; took > Duration::zero()) (void)co_await tasks_.sleep_for(took);
  shared = co_await disks_.may_be_shared(part.chunk);
  co_return !shared;
}

}  // namespace cairn
