#include "chunkserver/store/disks/merged_listing.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "chunkserver/store/disks/disk_leveller.h"

namespace cairn {

namespace {
constexpr size_t kCursorsMax = 4;  // the leader, `cairn fsck`, and listings that were given up
constexpr size_t kReadCountMin = 64;
constexpr Duration kAheadKept = std::chrono::minutes(1);
}  // namespace

MergedListing::Cursor MergedListing::take_cursor(ChunkId after) {
  const Directory fresh{.ahead = {}, .read_up_to = after};
  const auto found = std::ranges::find(cursors_, after, &Cursor::after);
  if (found == cursors_.end()) return {.after = after, .directories = std::vector(disks_.size(), fresh)};
  Cursor cursor = std::move(*found);
  cursors_.erase(found);
  for (Directory& directory : cursor.directories) {
    if (directory.read_at + kAheadKept < clock_.now()) directory = fresh;
  }
  return cursor;
}

Task<Result<void>> MergedListing::refill(Cursor* cursor, size_t count) {
  for (uint32_t number = 0; number < disks_.size(); ++number) {
    Directory& directory = cursor->directories[number];
    while (directory.ahead.empty() && !directory.ended && disks_.in_use(number)) {
      Result<ChunkPage> page = co_await disks_.ask(number, disks_.store(number).list(directory.read_up_to, count));
      if (!page && disks_.in_use(number)) co_return page.error();
      if (!page) break;
      read_count_ += page->chunks.size();
      directory.ahead.assign(page->chunks.begin(), page->chunks.end());
      directory.read_at = clock_.now();
      directory.ended = page->last || page->chunks.empty();
      if (!page->chunks.empty()) directory.read_up_to = page->chunks.back().chunk;
    }
  }
  co_return Result<void>();
}

bool MergedListing::take_next(Cursor& cursor, ChunkPage& page) {
  std::optional<uint32_t> best;
  for (uint32_t number = 0; number < disks_.size(); ++number) {
    Directory& directory = cursor.directories[number];
    if (!disks_.in_use(number) && !directory.ahead.empty()) directory.ahead.clear();
    if (directory.ahead.empty() && !directory.ended && disks_.in_use(number)) return false;
    if (directory.ahead.empty()) continue;
    const ReplicaStatus& own = directory.ahead.front();
    const ReplicaStatus& other = best ? cursor.directories[*best].ahead.front() : own;
    if (!best || own.chunk < other.chunk || (own.chunk == other.chunk && is_newer(own, other))) best = number;
  }
  if (!best) return false;

  const ChunkId chunk = page.chunks.emplace_back(cursor.directories[*best].ahead.front()).chunk;
  size_t copies = 0;
  for (Directory& directory : cursor.directories) {
    if (directory.ahead.empty() || directory.ahead.front().chunk != chunk) continue;
    if (directory.ahead.front().complete) ++copies;
    directory.ahead.pop_front();
  }
  if (copies > 1) found_twice_();
  const std::optional<uint32_t> known = places_.find(chunk);
  if (!known || !disks_.in_use(*known)) places_.put(chunk, *best);
  cursor.after = chunk;
  return true;
}

Task<Result<ChunkPage>> MergedListing::list(ChunkId after, size_t limit) {
  Cursor cursor = take_cursor(after);
  const size_t count = std::max(limit / std::max<size_t>(disks_.size(), 1), kReadCountMin);
  ChunkPage page;
  for (;;) {
    const Result<void> read = co_await refill(&cursor, count);
    if (!read) co_return read.error();
    page.last = std::ranges::all_of(cursor.directories, [](const Directory& one) { return one.ahead.empty(); });
    if (page.last || page.chunks.size() >= limit) break;
    while (page.chunks.size() < limit && take_next(cursor, page)) {
    }
  }
  places_.listed(after, page.last ? ChunkPlaces::kAllChunks : cursor.after);
  if (!page.last) cursors_.push_front(std::move(cursor));
  if (cursors_.size() > kCursorsMax) cursors_.pop_back();
  co_return page;
}

}  // namespace cairn
