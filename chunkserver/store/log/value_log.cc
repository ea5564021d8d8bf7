#include "chunkserver/store/log/value_log.h"

#include <algorithm>

#include "chunkserver/store/log/compressed_format.h"
#include "common/base/check.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

constexpr size_t kWritesAtOnce = 3;
constexpr Duration kGiveWay = std::chrono::milliseconds(200);

// For jobs that cannot be taken back. Each attempt shares the job with the pool.
template <class F>
Task<Result<void>> run_patiently(World& world, BlockingPool& pool, F job) {
  return despite_shortage(world.executor(), world.clock(), [&pool, shared = std::make_shared<F>(std::move(job))] {
    return pool.run([shared] { return (*shared)(); });
  });
}

// May be empty.
LogRange whole_units_of(LogRange range) {
  const uint32_t first = units_for(range.place.block) * kUnitBlocks;
  const uint32_t end = (range.place.block + range.blocks) / kUnitBlocks * kUnitBlocks;
  return {{range.place.segment, first}, first < end ? end - first : 0};
}

}  // namespace

ValueLog::ValueLog(World& world, std::string folder, uint64_t segment_size_bytes, BlockingPool& write_pool,
                   bool keeps_extents, bool hard_disk)
    : world_(world),
      folder_(std::move(folder)),
      segment_blocks_(static_cast<uint32_t>(segment_size_bytes / kBlockSizeBytes)),
      keeps_extents_(keeps_extents),
      hard_disk_(hard_disk),
      pool_(write_pool),
      write_slots_(world.executor(), kWritesAtOnce),
      room_mutex_(world.executor()),
      unpinned_(world.executor()) {
  CHECK(segment_blocks_ > 0);
}

uint32_t ValueLog::max_run_blocks() const {
  return std::min(kMaxLogRunBlocks, segment_blocks_);
}

void ValueLog::add_recovered(uint32_t number, SegmentRecord record) {
  auto segment = std::make_shared<Segment>(world_.executor());
  segment->number = number;
  segment->file = std::make_shared<SegmentFile>(world_.disk(), segment_path(folder_, number, record.form()));
  segment->record = record;
  segment->live_blocks = record.live_blocks;
  add_dead(*segment, record.dead_blocks);
  if (is_mostly_holes(*segment)) mostly_holes_.insert(number);
  segments_[number] = std::move(segment);
}

ValueLog::SegmentPtr ValueLog::find(uint32_t segment) const {
  auto it = segments_.find(segment);
  return it == segments_.end() ? nullptr : it->second;
}

std::string ValueLog::path_of(uint32_t segment) const {
  const SegmentPtr found = find(segment);
  return found ? found->file->path() : segment_path(folder_, segment);
}

// ---- writing

std::optional<LogPlace> ValueLog::allocate(uint32_t blocks) {
  CHECK(blocks > 0 && blocks <= max_run_blocks());
  if (!active_ || active_->end_block + blocks > active_->reserved_block) return std::nullopt;
  LogPlace place{active_->number, active_->end_block};
  active_->end_block += blocks;
  active_->uncommitted_blocks += blocks;
  return place;
}

uint64_t ValueLog::reserved_ahead_bytes() const {
  return active_ ? (active_->reserved_block - active_->end_block) * kBlockSizeBytes : 0;
}

void ValueLog::retire_active() {
  if (!active_) return;
  active_->active = false;
  active_->retired = true;
  waiting_.insert(active_->number);
  active_.reset();
}

void ValueLog::distrust(Segment& segment) {
  if (segment.active) retire_active();
  if (segment.uncommitted_blocks == 0 && segment.writes_running.empty())
    segment.file = std::make_shared<SegmentFile>(world_.disk(), segment.file->path());
}

Task<Result<void>> ValueLog::make_room(uint32_t blocks, uint64_t budget_bytes) {
  Semaphore::Permit permit = co_await room_mutex_.lock();
  if (active_ && active_->end_block + blocks <= active_->reserved_block) co_return Result<void>{};
  if (active_ && active_->end_block + blocks > segment_blocks_) retire_active();
  SegmentPtr segment = active_;
  if (!segment) {
    segment = std::make_shared<Segment>(world_.executor());
    segment->number = next_segment_++;
    segment->file = std::make_shared<SegmentFile>(world_.disk(), path_of(segment->number));
    segment->active = true;
    segment->name_durable = false;
    Result<void> created = co_await pool_.run([file = segment->file] { return file->create(); });
    if (!created) co_return created;
    segments_[segment->number] = segment;
    active_ = segment;
    used(*segment);
  }
  uint32_t from = segment->reserved_block;
  uint32_t least = segment->end_block + blocks;
  uint64_t ahead = std::min<uint64_t>(kReserveStepBytes, budget_bytes) / kBlockSizeBytes;
  uint32_t most = static_cast<uint32_t>(std::clamp<uint64_t>(segment->end_block + ahead, least, segment_blocks_));
  Result<void> reserved = co_await pool_.run([file = segment->file, from, most] { return file->reserve(from, most); });
  if (reserved.failed_with(ErrorCode::kNoSpace) && most > least) {
    most = least;
    reserved = co_await pool_.run([file = segment->file, from, most] { return file->reserve(from, most); });
  }
  if (!reserved) co_return reserved;
  segment->reserved_block = most;
  if (!segment->active) co_return Error(ErrorCode::kAgain, "the segment was retired");
  co_return Result<void>{};
}

void ValueLog::give_way() {
  give_way_until_ = world_.clock().now() + kGiveWay;
}

Task<Result<void>> ValueLog::write(LogPlace place, std::vector<BlockBytes> blocks) {
  SegmentPtr segment = find(place.segment);
  CHECK(segment != nullptr);
  uint64_t number = ++segment->writes_started;
  segment->writes_running.insert(number);
  Semaphore::Permit permit = co_await write_slots_.acquire(gives_way() ? kWritesAtOnce : 1);
  Result<void> written = co_await run_patiently(
      world_, pool_,
      [file = segment->file, place, blocks = std::move(blocks)] { return file->write(place.block, blocks); });
  permit = {};
  segment->writes_running.erase(number);
  ++segment->writes_done;
  co_return written;
}

Task<Result<void>> ValueLog::sync(std::vector<uint32_t> segments) {
  for (uint32_t number : segments) {
    SegmentPtr segment = find(number);
    CHECK(segment != nullptr);
    uint64_t wanted = segment->writes_done;
    while (segment->writes_synced < wanted) {
      if (segment->syncing) {
        co_await segment->synced_changed.wait();
        continue;
      }
      segment->syncing = true;
      uint64_t up_to = segment->writes_done;
      Result<void> synced = co_await run_patiently(
          world_, pool_,
          [file = segment->file, &disk = world_.disk(), folder = folder_, named = segment->name_durable]() {
            Result<void> done = file->sync();
            if (done && file->has_lost_name()) done = file->put_back();  // a file without a name is not durable
            if (done && !named) done = disk.sync_folder(folder);
            return done;
          });
      segment->syncing = false;
      if (synced) {
        segment->name_durable = true;
        segment->writes_synced = up_to;
      }
      segment->synced_changed.notify_all();
      if (!synced) co_return synced;
    }
  }
  co_return Result<void>{};
}

// ---- references

void ValueLog::add_references(const std::vector<LogPlace>& places) {
  for (LogPlace place : places) {
    SegmentPtr segment = find(place.segment);
    CHECK(segment && segment->uncommitted_blocks > 0);
    --segment->uncommitted_blocks;
    ++segment->record.live_blocks;
    ++segment->live_blocks;
    segment->named_in = batches_;
    changed(segment);
  }
}

std::vector<uint32_t> ValueLog::shared_to_load(const std::vector<LogPlace>& places) const {
  std::set<uint32_t> numbers;
  for (LogPlace place : places) {
    SegmentPtr segment = find(place.segment);
    if (segment && !segment->shared && segment->record.shared_ranges > 0) numbers.insert(place.segment);
  }
  return {numbers.begin(), numbers.end()};
}

void ValueLog::load_shared(uint32_t segment, SharedRanges ranges) {
  SegmentPtr found = find(segment);
  if (found && !found->shared) found->shared = std::move(ranges);
}

std::vector<LogRange> ValueLog::drop_references(const std::vector<LogPlace>& places) {
  std::vector<LogRange> gone;
  for (const LogRange& range : ranges_of(places)) {
    SegmentPtr segment = find(range.place.segment);
    if (!segment) continue;  // the segment's file is lost: nothing to free
    changed(segment);
    std::vector<SharedRanges::Blocks> unused = {{range.place.block, range.blocks}};
    if (segment->record.shared_ranges > 0) {
      CHECK(segment->shared.has_value());
      unused = segment->shared->release(unused.front());
      segment->record.shared_ranges = static_cast<uint32_t>(segment->shared->size());
    }
    for (const SharedRanges::Blocks& blocks : unused) {
      CHECK(segment->record.live_blocks >= blocks.blocks);
      segment->record.live_blocks -= blocks.blocks;
      segment->record.dead_blocks += blocks.blocks;
      gone.push_back({{segment->number, blocks.first}, blocks.blocks});
    }
  }
  return gone;
}

void ValueLog::drop_unknown(uint32_t number, uint32_t blocks) {
  SegmentPtr segment = find(number);
  if (!segment) return;
  CHECK(segment->record.live_blocks >= blocks);
  segment->record.live_blocks -= blocks;
  segment->record.dead_blocks += blocks;
  changed(segment);
}

void ValueLog::share(const std::vector<LogPlace>& places) {
  for (const LogRange& range : ranges_of(places)) {
    SegmentPtr segment = find(range.place.segment);
    CHECK(segment != nullptr);
    if (!segment->shared) {
      CHECK(segment->record.shared_ranges == 0);
      segment->shared.emplace();
    }
    segment->shared->add({range.place.block, range.blocks});
    segment->record.shared_ranges = static_cast<uint32_t>(segment->shared->size());
    segment->named_in = batches_;
    changed(segment);
  }
}

void ValueLog::changed(const SegmentPtr& segment) {
  if (!std::exchange(segment->record_changed, true)) changed_.push_back(segment);
}

std::vector<ValueLog::SegmentPtr> ValueLog::take_changed() {
  std::vector<SegmentPtr> changed = std::exchange(changed_, {});
  for (const SegmentPtr& segment : changed)
    segment->record_changed = false;
  std::erase_if(changed, [this](const SegmentPtr& segment) { return find(segment->number) != segment; });
  for (const SegmentPtr& segment : changed) {
    mostly_holes_.erase(segment->number);
    if (is_mostly_holes(*segment)) mostly_holes_.insert(segment->number);
  }
  return changed;
}

// ---- reclaiming

void ValueLog::add_dead(Segment& segment, uint32_t blocks) {
  segment.dead_blocks += blocks;
  if (!segment.record.compressed()) dead_blocks_ += blocks;
}

// The segment's record counts the range as dead until it is a hole. In a compressed segment, only whole units can
// become holes.
void ValueLog::died(Segment& segment, Hole hole) {
  const uint32_t blocks = hole.range.blocks;
  waiting_.insert(segment.number);
  if (segment.record.compressed()) hole.range = whole_units_of(hole.range);
  if (blocks < hole_blocks_min(keeps_extents_, hard_disk_)) hole.range.blocks = 0;
  if (hole.range.blocks > 0) to_punch_[segment.number].push_back(hole);
  add_dead(segment, blocks - hole.range.blocks);
}

void ValueLog::free(const std::vector<LogRange>& ranges) {
  for (const LogRange& range : ranges) {
    SegmentPtr segment = find(range.place.segment);
    CHECK(segment && segment->live_blocks >= range.blocks);
    segment->live_blocks -= range.blocks;
    segment->freed_in = epoch_;
    died(*segment, {.range = range, .epoch = epoch_});
  }
  ++epoch_;
  ++batches_;
}

void ValueLog::free_unknown(uint32_t number, uint32_t blocks) {
  SegmentPtr segment = find(number);
  if (!segment) return;
  segment->live_blocks -= blocks;
  segment->freed_in = epoch_++;
  add_dead(*segment, blocks);
  waiting_.insert(number);
}

void ValueLog::free_uncommitted(const std::vector<LogPlace>& places) {
  for (const LogRange& range : ranges_of(places)) {
    SegmentPtr segment = find(range.place.segment);
    CHECK(segment && segment->uncommitted_blocks >= range.blocks);
    segment->uncommitted_blocks -= range.blocks;
    segment->record.dead_blocks += range.blocks;
    changed(segment);
    died(*segment, {.range = range, .after_write = segment->writes_started});
  }
}

uint64_t ValueLog::unpunched_blocks(uint32_t segment) const {
  const auto holes = to_punch_.find(segment);
  if (holes == to_punch_.end()) return 0;
  uint64_t blocks = 0;
  for (const Hole& hole : holes->second)
    blocks += hole.range.blocks;
  return blocks;
}

uint64_t ValueLog::unpunched_bytes() const {
  uint64_t blocks = 0;
  for (const auto& [segment, holes] : to_punch_)
    blocks += unpunched_blocks(segment);
  return blocks * kBlockSizeBytes;
}

uint32_t ValueLog::take_dead(Segment& segment) {
  if (!segment.record.compressed()) dead_blocks_ -= segment.dead_blocks;
  return std::exchange(segment.dead_blocks, 0);
}

void ValueLog::punched(const SegmentPtr& segment, uint32_t blocks) {
  if (find(segment->number) != segment) return;  // removed in the meantime
  CHECK(segment->record.dead_blocks >= blocks);
  segment->record.dead_blocks -= blocks;
  changed(segment);
}

void ValueLog::still_dead(const SegmentPtr& segment, uint32_t blocks) {
  if (find(segment->number) == segment) add_dead(*segment, blocks);
}

void ValueLog::use_compressed(const SegmentPtr& segment, uint32_t file_bytes, uint32_t blocks) {
  const uint32_t dead = take_dead(*segment);
  segment->record.compressed_bytes = file_bytes;
  segment->record.compressed_blocks = blocks;
  segment->file =
      std::make_shared<SegmentFile>(world_.disk(), segment_path(folder_, segment->number, SegmentForm::kCompressed));
  add_dead(*segment, dead);
  changed(segment);
  const auto waiting = to_punch_.extract(segment->number);
  if (waiting.empty()) return;
  for (const Hole& hole : waiting.mapped())
    died(*segment, hole);
}

void ValueLog::leave_plain(const SegmentPtr& segment) {
  segment->record.incompressible = true;
  changed(segment);
}

bool ValueLog::removable(const Segment& segment) const {
  if (segment.active || segment.live_blocks > 0 || segment.record.live_blocks > 0) return false;
  if (segment.uncommitted_blocks > 0 || !segment.writes_running.empty() || segment.syncing) return false;
  return unread_since(segment.freed_in);
}

void ValueLog::remove(Segment& segment) {
  (void)take_dead(segment);
  to_punch_.erase(segment.number);
  waiting_.erase(segment.number);
  mostly_holes_.erase(segment.number);
  // Otherwise the file would stay open, and keep its space, until the next batch.
  std::erase_if(changed_, [&segment](const SegmentPtr& one) { return one.get() == &segment; });
  if (segment.opened) opened_.erase(*std::exchange(segment.opened, std::nullopt));
  segments_.erase(segment.number);
}

std::vector<LogRange> ValueLog::take_holes(const Segment& segment, uint64_t& blocks_left) {
  std::vector<LogRange> taken;
  const auto holes = to_punch_.find(segment.number);
  if (holes == to_punch_.end() || blocks_left == 0) return taken;
  for (Hole& hole : holes->second) {
    const bool written = segment.writes_running.empty() || *segment.writes_running.begin() > hole.after_write;
    if (!written || !unread_since(hole.epoch)) continue;
    auto blocks = static_cast<uint32_t>(std::min<uint64_t>(hole.range.blocks, blocks_left));
    if (segment.record.compressed()) blocks = std::min(hole.range.blocks, units_for(blocks) * kUnitBlocks);
    taken.push_back({hole.range.place, blocks});
    hole.range = {hole.range.place.plus(blocks), hole.range.blocks - blocks};
    blocks_left -= std::min<uint64_t>(blocks_left, blocks);
    if (blocks_left == 0) break;
  }
  std::erase_if(holes->second, [](const Hole& hole) { return hole.range.blocks == 0; });
  if (holes->second.empty()) to_punch_.erase(holes);
  return taken;
}

std::vector<ValueLog::Round> ValueLog::choose(uint64_t blocks_left) {
  std::vector<Round> rounds;
  std::vector<uint32_t> numbers(waiting_.begin(), waiting_.end());
  for (uint32_t number : numbers) {
    SegmentPtr segment = find(number);
    if (segment->rewriting) continue;
    Round round{.segment = segment, .file = segment->file, .holes = {}};
    if (removable(*segment) && unpunched_blocks(number) <= blocks_left) {
      blocks_left -= unpunched_blocks(number);
      round.remove = true;
      remove(*segment);
      rounds.push_back(std::move(round));
      continue;
    }
    round.cut = segment->retired && segment->reserved_block > segment->end_block && segment->writes_running.empty();
    round.end_block = segment->end_block;
    round.holes = take_holes(*segment, blocks_left);
    if (round.cut || !round.holes.empty()) rounds.push_back(std::move(round));
  }
  return rounds;
}

bool ValueLog::is_mostly_holes(const Segment& segment) const {
  const SegmentRecord& record = segment.record;
  if (!record.closed || record.shared_ranges > 0 || record.live_blocks == 0) return false;
  // Moved blocks are expanded, so they could take more space than the whole compressed segment has had.
  constexpr uint64_t kCleanCompressedBelow = 32;
  return record.live_blocks * (record.compressed() ? kCleanCompressedBelow : kCleanBelow) < segment_blocks_;
}

// A large disk has too many segments to look at all of them.
uint32_t ValueLog::mostly_holes() const {
  for (const uint32_t number : mostly_holes_) {
    if (is_mostly_holes(*segments_.at(number))) return number;
  }
  for (const SegmentPtr& segment : changed_) {
    if (find(segment->number) == segment && is_mostly_holes(*segment)) return segment->number;
  }
  return 0;
}

uint32_t ValueLog::most_dead() const {
  uint32_t worst = 0;
  uint32_t most = 0;
  for (const auto& [number, segment] : segments_) {
    if (segment->dead_blocks <= most || !is_settled(*segment) || segment->record.compressed()) continue;
    worst = number;
    most = segment->dead_blocks;
  }
  return worst;
}

Result<void> ValueLog::run_round(Disk& disk, const Round& round) {
  if (round.remove) return disk.remove(round.file->path());
  for (const LogRange& hole : round.holes) {
    Result<void> punched = round.file->punch(hole.place.block, hole.blocks);
    if (!punched) return punched;
  }
  if (round.cut) {
    Result<void> cut = round.file->truncate(round.end_block);
    if (!cut) return cut;
  }
  // The blocks count as dead until the holes are durable.
  return round.file->sync();
}

// Closes retired segments in which nothing is pending, and removes segments without further work from waiting_.
void ValueLog::close_finished() {
  std::erase_if(waiting_, [this](uint32_t number) {
    SegmentPtr segment = find(number);
    bool finished = segment->retired && segment->reserved_block == segment->end_block &&
                    segment->uncommitted_blocks == 0 && segment->writes_running.empty();
    if (finished && !segment->record.closed) {
      segment->record.closed = true;
      segment->closed_at = world_.clock().now();
      changed(segment);
    }
    bool emptied = !segment->active && segment->live_blocks == 0;
    bool open = segment->retired && !segment->record.closed;
    return !emptied && !open && !to_punch_.contains(number);
  });
}

Task<Result<std::vector<uint32_t>>> ValueLog::reclaim(uint64_t bytes_max) {
  std::vector<Round> rounds = choose(bytes_max / kBlockSizeBytes);
  std::vector<uint32_t> removed;
  if (!rounds.empty()) {
    Result<void> done = co_await run_patiently(world_, pool_, [&disk = world_.disk(), rounds]() -> Result<void> {
      for (const Round& round : rounds) {
        // A missing file has nothing to free.
        if (Result<void> one = run_round(disk, round); !one && !one.failed_with(ErrorCode::kNotFound)) return one;
      }
      return {};
    });
    if (!done) co_return done.error();
  }
  for (const Round& round : rounds) {
    Segment& segment = *round.segment;
    if (round.remove) {
      removed.push_back(segment.number);
      continue;
    }
    if (round.cut) segment.reserved_block = segment.end_block;
    for (const LogRange& hole : round.holes)
      punched(round.segment, hole.blocks);
  }
  close_finished();
  co_return removed;
}

std::function<void()> ValueLog::freed_space_shower() const {
  return [&disk = world_.disk(), folder = folder_] { disk.show_freed_space(folder); };
}

Task<void> ValueLog::show_freed_space() {
  if (!keeps_extents_) co_return;
  (void)co_await pool_.run([show = freed_space_shower()] {
    show();
    return Result<void>();
  });
}

Task<void> ValueLog::wait_for_readers() {
  uint64_t before = epoch_++;
  while (!unread_since(before))
    co_await unpinned_.wait();
}

// ---- reading

ValueLog::Pin ValueLog::pin() {
  ++pins_[epoch_];
  return Pin(this, Unpin{epoch_});
}

void ValueLog::Unpin::operator()(ValueLog* log) const {
  if (--log->pins_.at(epoch) > 0) return;
  log->pins_.erase(epoch);
  log->unpinned_.notify_all();
}

std::shared_ptr<SegmentFile> ValueLog::file(uint32_t segment) {
  SegmentPtr found = find(segment);
  if (!found) return nullptr;
  used(*found);
  return found->file;
}

// Limits the number of open files: closes the least recently used one, as soon as pending jobs no longer use it.
void ValueLog::used(Segment& segment) {
  if (segment.opened) {
    opened_.splice(opened_.end(), opened_, *segment.opened);
    return;
  }
  segment.opened = opened_.insert(opened_.end(), segment.number);
  if (opened_.size() <= kOpenSegmentsMax) return;
  for (auto it = opened_.begin(); it != opened_.end(); ++it) {
    SegmentPtr oldest = find(*it);
    if (!oldest || oldest->active || !oldest->writes_running.empty() || oldest->syncing) continue;
    oldest->file = std::make_shared<SegmentFile>(world_.disk(), oldest->file->path());
    oldest->opened.reset();
    opened_.erase(it);
    return;
  }
}

}  // namespace cairn
