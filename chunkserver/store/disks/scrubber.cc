#include "chunkserver/store/disks/scrubber.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

constexpr uint32_t kScrubReadBytes = 1 * kMiB;
constexpr uint32_t kHardDiskScrubBytes = 16 * kMiB;                        // the seek then takes an eighth of the time
constexpr Duration kHardDiskScrubTimeMin = std::chrono::milliseconds(50);  // a quicker range has holes
constexpr size_t kPageChunks = 256;
constexpr Duration kSavePositionEvery = std::chrono::minutes(1);
constexpr int kPartOfTime = 10;
constexpr uint32_t kSkipsPerRead = 64;  // for the pace: skipping this many blocks costs as much as reading one

}  // namespace

Scrubber::Scrubber(World& world, ChunkStore& store, std::string folder, ScrubberOptions options)
    : store_(store),
      clock_(world.clock()),
      disk_(world.disk()),
      folder_(std::move(folder)),
      options_(options),
      pool_(world.make_pool("scrub", 1)),
      position_{.after = {}, .since = clock_.wall()},
      tasks_(world.executor(), world.clock()) {}

void Scrubber::start() {
  if (options_.bytes_per_second > 0) tasks_.spawn(run());
}

Duration Scrubber::age() const {
  if (options_.bytes_per_second == 0) return Duration::zero();
  return Duration(std::max<int64_t>(clock_.wall().ns - position_.since.ns, 0));
}

Task<void> Scrubber::load_position() {
  Result<ScrubPosition> saved =
      co_await pool_->run([disk = &disk_, folder = folder_] { return load_scrub_position(*disk, folder); });
  if (saved) position_ = *saved;
  if (!saved && !saved.failed_with(ErrorCode::kNotFound))
    log_warning("scrub.position", "directory={} error={}", folder_, quoted(saved.error().message()));
  saved_at_ = clock_.now();
}

Task<void> Scrubber::save_position() {
  if (!std::exchange(unsaved_, false) || store_.failed()) co_return;
  Result<void> saved = co_await pool_->run(
      [disk = &disk_, folder = folder_, position = position_] { return save_scrub_position(*disk, folder, position); });
  if (!saved) log_warning("scrub.position", "directory={} error={}", folder_, quoted(saved.error().message()));
  saved_at_ = clock_.now();
}

uint64_t Scrubber::rate() const {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(options_.round_within).count();
  if (seconds == 0) return options_.bytes_per_second;
  const StoreSpace space = store_.space();
  return std::max(options_.bytes_per_second, (space.total_bytes - space.free_bytes) / static_cast<uint64_t>(seconds));
}

Task<void> Scrubber::run() {
  co_await load_position();
  while (true) {
    rate_ = rate();
    bool on = co_await scrub_all();
    verified_ = {};
    co_await save_position();
    if (!on) co_return;
    ++progress_.rounds;
    Result<void> slept = co_await tasks_.sleep_for(options_.pause);
    if (!slept) co_return;
  }
}

Task<bool> Scrubber::scrub_all() {
  for (ChunkId listed = position_.after;;) {
    Result<ChunkPage> page = co_await store_.list(listed, kPageChunks);
    if (!page) {
      if (page.failed_with(ErrorCode::kCancelled)) co_return false;
      log_warning("scrub.list", "error={}", quoted(page.error().message()));
      position_.after = {};  // the chunks before the damage must still be verified again
      co_return true;
    }
    for (const ReplicaStatus& status : page->chunks) {
      if (!status.complete) continue;  // still being filled
      bool on = co_await scrub_chunk(status);
      if (!on) co_return false;
      position_.after = status.chunk;
      unsaved_ = true;
      if (clock_.now() >= saved_at_ + kSavePositionEvery) co_await save_position();
    }
    if (page->last || page->chunks.empty()) break;
    listed = page->chunks.back().chunk;
    if (tasks_.stop_requested()) co_return false;
  }
  if (store_.failed()) co_return true;  // nothing was verified
  unsaved_ = position_.after != ChunkId();
  position_ = {.after = {}, .since = clock_.wall()};
  co_return true;
}

// The estimate for a busy disk follows a slower one by a hundredth with each read.
Duration Scrubber::service_time(Duration took, uint32_t bytes, bool was_busy) {
  if (bytes != kHardDiskScrubBytes || took < kHardDiskScrubTimeMin) return took;
  quickest_ = took > quickest_ ? std::min(took, quickest_ + quickest_ / 100) : took;
  return was_busy ? quickest_ : took;
}

Task<bool> Scrubber::scrub_chunk(ReplicaStatus status) {
  for (uint32_t at = 0, part = 0; at < status.length; at += part) {
    const DiskWork work = store_.disk_work();
    part = std::min(work.hard_disk ? kHardDiskScrubBytes : kScrubReadBytes, status.length - at);
    const TimePoint begun = clock_.now();
    Result<void> verified = co_await store_.verify(status.chunk, status.version, at, part, &verified_);
    const uint32_t skipped = std::min(part, verified_.take_skipped_bytes());
    const Duration took = clock_.now() - begun;
    if (verified.failed_with(ErrorCode::kCorrupt) || verified.failed_with(ErrorCode::kIo)) {
      ++progress_.bad;
      break;
    }
    if (is_shortage(verified)) {
      const Result<void> slept = co_await tasks_.sleep_for(kShortagePause);
      if (!slept) co_return false;
      part = 0;  // the same range again
      continue;
    }
    if (!verified) break;  // removed, or its version bumped, since it was listed
    progress_.bytes += part - skipped;
    const uint64_t paced_bytes = part - skipped + skipped / kSkipsPerRead;
    Duration rest = Duration(paced_bytes * 1'000'000'000 / rate_) - took;
    if (options_.round_within > Duration::zero())
      rest = std::max(rest, service_time(took, part - skipped, work.busy) * kPartOfTime - took);
    Result<void> paced = co_await tasks_.sleep_for(std::max(rest, Duration::zero()));
    if (!paced) co_return false;
  }
  ++progress_.chunks;
  co_return !tasks_.stop_requested();
}

}  // namespace cairn
