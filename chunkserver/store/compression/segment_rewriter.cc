#include "chunkserver/store/compression/segment_rewriter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "chunkserver/store/log/segment_content.h"
#include "common/base/check.h"
#include "common/runtime/shortage.h"

namespace cairn {

Task<Result<uint64_t>> SegmentRewriter::rewrite(ValueLog::SegmentPtr segment, uint64_t bytes_max) {
  CHECK(log_.is_settled(*segment));
  segment->rewriting = true;
  uint32_t dead = log_.take_dead(*segment);
  Result<uint64_t> lacking = co_await try_rewrite(segment, bytes_max, dead);
  log_.still_dead(segment, dead);
  segment->rewriting = false;
  co_return lacking;
}

Task<Result<uint64_t>> SegmentRewriter::try_rewrite(ValueLog::SegmentPtr segment, uint64_t bytes_max, uint32_t& dead) {
  Result<std::vector<bool>> live =
      co_await reader_.scan([number = segment->number](KvIterator& view) { return live_blocks_of(view, number, 0); });
  if (!live) co_return live.error();
  // The comparison uses the same list, so it would not notice a block that is missing here.
  if (std::cmp_less(std::ranges::count(*live, true), segment->record.live_blocks))
    co_return Error(ErrorCode::kCorrupt, "the index lists fewer blocks of the segment than it counts");
  if (live->empty()) co_return Error(ErrorCode::kCancelled);
  if (live->size() > kCompressedSegmentBytesMax / kBlockSizeBytes)
    co_return Error(ErrorCode::kInvalid, "the segment is too large");
  // Earlier reads may still need blocks that have died, and may open the file only after it was replaced.
  co_await log_.wait_for_readers();
  const std::string unfinished = unfinished_segment_path(log_.folder());
  auto copy = std::make_shared<CompressedCopy>(disk_, log_.file(segment->number), std::move(*live), unfinished);
  const Result<uint64_t> estimate = co_await pool_.run([copy] { return copy->estimate_bytes(); });
  if (!estimate) {
    co_await report_unreadable(segment->number, copy, estimate.error());
    co_return estimate;
  }
  const bool was_plain = !segment->record.compressed();
  if (was_plain && *estimate > worthwhile_bytes(uint64_t{copy->live_blocks()} * kBlockSizeBytes)) {
    log_.leave_plain(segment);
    co_return uint64_t{0};
  }
  if (*estimate > bytes_max) co_return estimate;

  Result<void> done = co_await fill(segment, copy, bytes_max);
  if (!done) co_await report_unreadable(segment->number, copy, done.error());
  const auto file_bytes = static_cast<uint32_t>(copy->file_bytes());
  const uint32_t blocks = copy->live_blocks();
  copy.reset();  // an open file keeps its space
  if (done) done = co_await give_name(segment->number);
  if (!done) co_await remove_file(unfinished);
  const bool is_underestimated =
      done.failed_with(ErrorCode::kNoSpace) && bytes_max < uint64_t{blocks} * kBlockSizeBytes;
  if (is_underestimated) co_return bytes_max + bytes_max / 8 + 1;
  if (!done) co_return done.error();

  const std::string old_path = segment->file->path();
  log_.use_compressed(segment, file_bytes, blocks);
  log_.punched(segment, std::exchange(dead, 0));
  co_await log_.wait_for_readers();
  if (was_plain) co_await remove_file(old_path);
  co_await log_.show_freed_space();
  co_return uint64_t{0};
}

Task<Result<void>> SegmentRewriter::fill(ValueLog::SegmentPtr segment, CopyPtr copy, uint64_t bytes_max) {
  for (;;) {
    const TimePoint began = tasks_.clock().now();
    const Result<bool> more = co_await pool_.run([copy, bytes_max] { return copy->step(bytes_max); });
    if (!more) co_return more.error();
    if (segment->live_blocks == 0 || !health_.usable()) co_return Error(ErrorCode::kCancelled);
    if (!*more) co_return Result<void>();
    const Result<void> paused = co_await pace_.pause_after(began);
    if (!paused) co_return paused;
  }
}

// Repair then replaces these chunks, and the next rewrite skips their dead units.
Task<void> SegmentRewriter::report_unreadable(uint32_t segment, CopyPtr copy, Error error) {
  using Damaged = std::vector<std::pair<uint32_t, uint32_t>>;
  const Result<Damaged> damaged = co_await pool_.run([copy]() -> Result<Damaged> { return copy->find_unreadable(); });
  if (!damaged) co_return;
  for (const auto& [first, end] : *damaged) {
    const LogRange range{{segment, first}, end - first};
    co_await watch_.report_unreadable(range, error);
  }
}

// A rename over a compressed file cannot be taken back. So the store fails unless the new name becomes durable.
Task<Result<void>> SegmentRewriter::give_name(uint32_t segment) {
  Result<void> done = co_await pool_.run([&disk = disk_, folder = log_.folder(), segment] {
    return disk.rename(unfinished_segment_path(folder), segment_path(folder, segment, SegmentForm::kCompressed));
  });
  if (!done) {
    health_.fail_if_disk(done.error());
    co_return done;
  }
  done = co_await despite_shortage(tasks_.executor(), tasks_.clock(), [this] {
    return pool_.run([&disk = disk_, folder = log_.folder()] { return disk.sync_folder(folder); });
  });
  if (!done) health_.fail(done.error());
  co_return done;
}

// If this fails or is not durable, the next start removes the file.
Task<void> SegmentRewriter::remove_file(std::string path) {
  (void)co_await despite_shortage(tasks_.executor(), tasks_.clock(), [this, &path] {
    return pool_.run([&disk = disk_, path] { return disk.remove(path); });
  });
}

}  // namespace cairn
