#include "master/chunks/cold/cold_scan.h"

#include <algorithm>

#include "master/chunks/cold/part_orders.h"

namespace cairn {

namespace {

constexpr Duration kColdLookEvery = std::chrono::milliseconds(500);
constexpr Duration kRetryPauseMax = std::chrono::minutes(5);  // for chunks that wait, and could not be converted
constexpr Duration kAgingPauseMax = std::chrono::hours(1);    // for chunks that may become cold
constexpr Duration kSlotPause = std::chrono::milliseconds(100);
// Pauses, in multiples of the time that the reading took.
constexpr int kPauseAfterColdPage = 3, kPauseBeforeRetry = 10, kPauseBeforeAging = 100;
constexpr size_t kServersPerConversion = 3;  // each takes six, so a server takes part in two on average
constexpr uint64_t kBytesMovedPerByte = 3;   // the source sends each byte for a data part and two parity parts

}  // namespace

void ColdScan::Page::add(const ChunkEntry& entry, const ColdVerdict& verdict) {
  const ChunkRecord& chunk = entry.chunk;
  if (chunk.parts && !chunk.is_coded()) unfinished.push_back({entry.id, chunk.parts->version});
  if (verdict.new_stage) marks[*verdict.new_stage].push_back({entry.id, chunk.version, chunk.cold.since_s});
  if (verdict.action == ColdAction::kRepair) {
    to_repair.push_back(entry.id);
  } else if (verdict.action != ColdAction::kNone) {
    work.push_back({entry.id, chunk.allocated_bytes, verdict.action == ColdAction::kDecode});
  }
}

Task<Result<ColdScan::Page>> ColdScan::read_page(ChunkId after) {
  const ColdRules rules = cold_rules(room_);
  return room_.look([after, rules, limit = room_.options.repair_list](Machine& machine) -> Result<Page> {
    const Result<std::vector<ChunkEntry>> entries = machine.chunks(after, limit);
    if (!entries) return entries.error();
    Page page;
    for (const ChunkEntry& entry : *entries)
      page.add(entry, judge_cold(rules, entry));
    if (entries->size() == limit) page.last = entries->back().id;
    return page;
  });
}

size_t ColdScan::running_max() const {
  const size_t most = std::max<size_t>(room_.servers.alive_count() / kServersPerConversion, 1);
  return room_.options.repairs_at_once > 0 ? std::min<size_t>(most, room_.options.repairs_at_once) : most;
}

// Chunkservers limit their speed only while they build one part, so the leader also pauses between small chunks.
Task<void> ColdScan::convert(Work work) {
  const uint64_t budget = conversion_budget(room_, room_.servers.alive_ids());
  const uint64_t least_us = budget == 0 ? 0 : kBytesMovedPerByte * work.bytes * 1'000'000 / budget;
  const TimePoint until = room_.now() + std::chrono::microseconds(least_us);
  Task<Result<bool>> conversion = work.decode ? decoder_.decode(work.chunk) : encoder_.encode(work.chunk);
  const Result<bool> moved = co_await std::move(conversion);
  room_.running.erase(work.chunk);
  if (moved) {
    ++converted_;
  } else if (!moved.failed_with(ErrorCode::kConflict) && !moved.failed_with(ErrorCode::kNotFound)) {
    room_.chunk_log.failed("master.conversion_failed", moved.error(), "chunk={}", work.chunk);
  }
  room_.look_again(work.chunk);  // repair has left it alone meanwhile
  if (moved.value_or(false)) (void)co_await tasks_.sleep_until(until);
  --running_;
  room_.repaired.notify_all();
}

// If a proposal fails, the next pass finds its chunks again.
Task<void> ColdScan::handle(Page page) {
  for (const AbandonParts& parts : page.unfinished) {
    if (!room_.running.contains(parts.chunk)) (void)co_await room_.core.propose(parts, true);
  }
  for (const auto& [stage, items] : page.marks) {
    for (std::vector<MarkCold::Item>& batch : in_batches(items))
      (void)co_await room_.core.propose(MarkCold{stage, std::move(batch)});
  }
  for (const ChunkId chunk : page.to_repair)
    room_.look_again(chunk);
  if (!page.to_repair.empty()) repair_.goals_change();  // look_again() forgets chunks if they are too many
  const bool may_code = !page.work.empty() && coding_obstacle(room_).empty();
  for (const Work& work : page.work) {
    if (!work.decode && !may_code) continue;
    while (running_ >= running_max() || repair_.is_short())
      (void)co_await room_.repaired.wait_until(room_.clock(), room_.now() + kSlotPause);
    if (!room_.running.insert(work.chunk).second) continue;
    ++running_;
    tasks_.spawn(convert(work));
  }
}

// If every pass began at the first chunk, frequent elections would keep the last ones waiting.
Task<Duration> ColdScan::pass() {
  const ChunkId begin = room_.any_chunk();
  Duration reading{};
  bool wrapped = false;
  for (ChunkId after = begin; !(wrapped && after >= begin);) {
    const TimePoint asked = room_.now();
    Result<Page> page = co_await read_page(after);
    if (!page) break;
    const Duration took = room_.now() - asked;
    reading += took;
    after = page->last;
    co_await handle(std::move(*page));
    if (!after && std::exchange(wrapped, true)) break;
    (void)co_await tasks_.sleep_until(asked + took * (1 + kPauseAfterColdPage));
  }
  while (running_ > 0)
    (void)co_await room_.repaired.wait_until(room_.clock(), room_.now() + kSlotPause);
  co_return reading;
}

uint64_t ColdScan::waiting() const {
  const ColdCounters cold = room_.core.machine().counters().cold;
  const uint64_t to_code = cold.chunks_in(ColdForm::kWaiting);
  return cold.chunks_in(ColdForm::kDecoding) + cold.begun +
         (to_code > 0 && coding_obstacle(room_).empty() ? to_code : 0);
}

Task<void> ColdScan::run() {
  TimePoint ended = room_.now() - kAgingPauseMax;
  Duration took{}, retry_pause{};
  uint64_t left = 0;  // waiting() after the last pass
  for (;;) {
    (void)co_await tasks_.sleep_for(kColdLookEvery);
    const ColdCounters cold = room_.core.machine().counters().cold;
    if (cold == ColdCounters() || room_.core.machine().restore()) continue;
    const uint64_t now_waiting = waiting();
    if (now_waiting > left) retry_pause = {};
    left = now_waiting;
    const Duration idle = room_.now() - ended;
    const bool ages = cold.chunks_in(ColdForm::kWarm) + cold.chunks_in(ColdForm::kPostponed) > 0 &&
                      idle >= std::max(std::min(cold_after(room_) / 4, kAgingPauseMax), took * kPauseBeforeAging);
    if (!ages && (left == 0 || idle < std::max(retry_pause, took * kPauseBeforeRetry))) continue;
    const uint64_t converted = converted_;
    took = co_await pass();
    ended = room_.now();
    left = waiting();
    retry_pause = converted_ > converted ? Duration() : std::min(2 * retry_pause + kColdLookEvery, kRetryPauseMax);
  }
}

}  // namespace cairn
