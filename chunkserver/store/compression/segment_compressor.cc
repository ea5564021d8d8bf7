#include "chunkserver/store/compression/segment_compressor.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

constexpr Duration kSurveyPause = 1s;
constexpr size_t kSegmentsPerSurveyPause = 4096;  // a survey of a larger disk takes longer, and is rarer
constexpr Duration kRewriteFailurePauseMin = 15s;
constexpr Duration kRewriteFailurePauseMax = std::chrono::hours(24);
// Work does not wait if its data exceeds either of these fractions.
constexpr uint64_t kWaitingPartOfDisk = 100;
constexpr uint64_t kWaitingPartOfFree = 8;
constexpr double kHalfDead = 0.5;
constexpr double kDeadShareWhenIdle = 1.0 / 8;
// A rewrite that frees less costs too much, unless writers would fail without it, and enough has died in all.
constexpr double kDeadShareMin = 1.0 / 32;
constexpr double kDeadShareWhenFull = 1.0 / 1024;

double dead_share(const ValueLog::Segment& segment) {
  return static_cast<double>(segment.dead_blocks) / (static_cast<double>(segment.dead_blocks) + segment.live_blocks);
}

}  // namespace

// A full disk can only begin to compress with the reserve. A quarter of that stays free for LevelDB's merges.
SegmentCompressor::SegmentCompressor(const StoreOptions& options, ValueLog& log, SegmentRewriter& rewriter,
                                     CompressionPace& pace, BatchQueue& batches, SpaceGuard& space, StoreHealth& health,
                                     TaskGroup& tasks)
    : compresses_(options.compress),
      segment_bytes_(options.segment_size_bytes),
      delay_(options.compress_delay),
      kept_free_bytes_(options.reserve_bytes / 4),
      directories_(options.disk.directories),
      log_(log),
      rewriter_(rewriter),
      pace_(pace),
      batches_(batches),
      space_(space),
      health_(health),
      tasks_(tasks) {}

void SegmentCompressor::start() {
  survey_ = survey();
  tasks_.spawn(run());
}

uint64_t SegmentCompressor::room_bytes() const {
  return (space_.disk_free_bytes() - std::min(space_.disk_free_bytes(), kept_free_bytes_)) / directories_;
}

SegmentCompressor::Survey SegmentCompressor::survey() const {
  const TimePoint now = tasks_.clock().now();
  const auto can_rewrite = [&](const ValueLog::Segment& segment) {
    const auto failed = postponed_.find(segment.number);
    if (failed == postponed_.end() || !log_.is_settled(segment)) return log_.is_settled(segment);
    const Postponed& last = failed->second;
    // The blocks that have caused the error may have died.
    const Duration pause =
        segment.live_blocks < last.live_blocks ? std::min(last.pause, kRewriteFailurePauseMin) : last.pause;
    return now >= last.at + kSurveyPause + pause && room_bytes() >= last.bytes_per_block * segment.live_blocks;
  };
  Survey found;
  const bool is_needed = space_.free_bytes() < segment_bytes_ / 2 && survey_.dead_bytes > segment_bytes_ / 16;
  double most = is_needed ? kDeadShareWhenFull : kDeadShareMin;
  for (const auto& [number, segment] : log_.segments()) {
    const SegmentRecord& record = segment->record;
    const uint64_t plain_bytes = uint64_t{segment->live_blocks} * kBlockSizeBytes;
    if (plain_bytes == 0) continue;
    if (record.compressed()) {
      found.saved_bytes += plain_bytes - std::min(plain_bytes, record.stored_bytes(segment->live_blocks));
      found.dead_bytes += record.stored_bytes(segment->dead_blocks);
      if (dead_share(*segment) < most || !can_rewrite(*segment)) continue;
      most = dead_share(*segment);
      found.most_dead = number;
    } else if (compresses_ && !record.closed) {
      found.open_bytes += plain_bytes;
    } else if (compresses_ && !record.incompressible) {
      found.waiting_bytes += plain_bytes;
      if (found.oldest_plain == 0 && can_rewrite(*segment)) found.oldest_plain = number;
    }
  }
  return found;
}

uint32_t SegmentCompressor::choose() const {
  const uint64_t part_of_free = space_.free_bytes() / kWaitingPartOfFree;
  const ValueLog::SegmentPtr dead = log_.find(survey_.most_dead);
  const ValueLog::SegmentPtr plain = log_.find(survey_.oldest_plain);
  const bool half_dead = dead && dead_share(*dead) >= kHalfDead;
  const bool must_free = dead && survey_.dead_bytes > part_of_free;
  const bool must_compress =
      plain && survey_.waiting_bytes > std::min(space_.total_bytes() / kWaitingPartOfDisk, part_of_free);
  if (must_free && (half_dead || !must_compress)) return dead->number;
  if (must_compress) return plain->number;
  if (pace_.disk_is_busy()) return 0;
  if (dead && dead_share(*dead) >= kDeadShareWhenIdle) return dead->number;
  const bool is_old = plain && (!plain->closed_at || tasks_.clock().now() >= *plain->closed_at + delay_);
  return is_old ? plain->number : 0;
}

// After an incompressible segment, nothing is promised for the next one: a disk of photos would keep writers waiting.
Task<void> SegmentCompressor::rewrite(ValueLog::SegmentPtr segment) {
  const std::string path = segment->file->path();
  const bool is_plain = !segment->record.compressed();
  const uint64_t blocks = std::max(segment->live_blocks, 1U);
  freeing_bytes_ = survey_.dead_bytes + (is_plain && !last_was_incompressible_ ? segment_bytes_ : 0);
  const Result<uint64_t> lacking = co_await rewriter_.rewrite(segment, room_bytes());
  if (is_plain) last_was_incompressible_ = segment->record.incompressible;
  const bool is_done = lacking && *lacking == 0;
  std::erase_if(postponed_,
                [&](auto& one) { return (is_done && one.first == segment->number) || !log_.find(one.first); });
  if (!health_.usable()) co_return;
  if (is_done) {
    (void)co_await batches_.commit([](BatchWriter&) {});  // saves the record; a failure fails the store
    co_return;
  }
  if (lacking && postponed_.empty()) {
    log_warning("store.not_compressed", "path={} error=\"it needs {} MiB more on the disk: move or delete data\"",
                quoted(path), (*lacking - std::min(*lacking, room_bytes())) / kMiB + 1);
  }
  Postponed& postponed = postponed_[segment->number];
  postponed.at = tasks_.clock().now();
  postponed.live_blocks = segment->live_blocks;
  postponed.bytes_per_block = (lacking.value_or(0) + blocks - 1) / blocks;
  if (lacking || is_shortage(lacking) || lacking.failed_with(ErrorCode::kCancelled)) co_return;
  log_error("store.not_compressed", "path={} error={}", quoted(path), quoted(lacking.error().message()));
  postponed.pause = std::clamp(4 * postponed.pause, kRewriteFailurePauseMin, kRewriteFailurePauseMax);
  freeing_bytes_ = 0;
  (void)co_await tasks_.sleep_for(kSurveyPause);  // the cause may affect all segments
}

// While there is no work, the heartbeats cause the samples of the free space, and with them the reclaimer's passes.
Task<void> SegmentCompressor::run() {
  while (health_.usable()) {
    const uint64_t open_bytes = std::exchange(survey_, survey()).open_bytes;
    if (const ValueLog::SegmentPtr segment = log_.find(choose())) {
      co_await rewrite(segment);
      if (health_.usable()) (void)co_await space_.sample();
      continue;
    }
    // A writer may close a segment and fill the disk between two heartbeats. The masters must then let it wait.
    const bool fills_fast = survey_.open_bytes > open_bytes + segment_bytes_ / 16;
    freeing_bytes_ = fills_fast && !last_was_incompressible_ ? segment_bytes_ : 0;
    const size_t further = pace_.space_is_short() ? 0 : log_.segments().size() / kSegmentsPerSurveyPause;
    const Result<void> slept = co_await tasks_.sleep_for(kSurveyPause * static_cast<int64_t>(1 + further));
    if (!slept) break;
  }
  freeing_bytes_ = 0;
}

}  // namespace cairn
