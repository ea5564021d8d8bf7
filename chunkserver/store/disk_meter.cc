#include "chunkserver/store/disk_meter.h"

#include <algorithm>

#include "common/base/units.h"

namespace cairn {

namespace {
constexpr Duration kMeterSlot = std::chrono::milliseconds(100);
constexpr Duration kBusyTimeMin = std::chrono::milliseconds(300);  // of two seconds; a scrub takes less
// A hard disk finishes 40 to 200 jobs per second, and one that is a hundred times slower at most 2.
constexpr uint32_t kJobsPerSecondMin = 5;
constexpr uint64_t kBytesPerJob = 64 * kKiB;
constexpr size_t kSlotsPerSecond = 10;
// Reads from caches finish although the disk hangs, so each queue must move as well.
constexpr Duration kQueueStands = std::chrono::seconds(5);
// On a hard disk with a queue, each access takes longer. A read from a cache does not, even on a busy machine.
constexpr Duration kLongJob = std::chrono::milliseconds(20);
// A hard disk that streams finishes only a few jobs per second: one sync may write hundreds of MiB.
constexpr int64_t kStreamedBytesPerSecondMin = 20 * kMiB;
constexpr Duration kTransferTimeMax = std::chrono::seconds(3);

size_t slot_number(TimePoint time) {
  return static_cast<size_t>(time.time_since_epoch() / kMeterSlot);
}
}  // namespace

bool DiskMeter::has_jobs() const {
  return std::ranges::any_of(queues_, [](const Queue& queue) { return queue.pending > 0; });
}

void DiskMeter::advance(TimePoint now) {
  const bool busy = has_jobs();
  counted_to_ = std::max(counted_to_, now - static_cast<int64_t>(kSlots + 1) * kMeterSlot);
  while (counted_to_ < now) {
    const TimePoint slot_end = counted_to_ - counted_to_.time_since_epoch() % kMeterSlot + kMeterSlot;
    const TimePoint until = std::min(now, slot_end);
    if (busy) slots_[slot_number(counted_to_) % kSlots].busy += until - counted_to_;
    if (until == slot_end) slots_[slot_number(slot_end) % kSlots] = {};
    counted_to_ = until;
  }
}

void DiskMeter::submitted(size_t queue, TimePoint now) {
  advance(now);
  if (!has_jobs()) moved_ = now;
  if (queues_[queue].pending++ == 0) queues_[queue].moved = now;
}

void DiskMeter::finished(size_t queue, TimePoint now, Duration ran) {
  advance(now);
  --queues_[queue].pending;
  queues_[queue].moved = moved_ = now;
  ++slots_[slot_number(now) % kSlots].jobs;
  if (ran >= kLongJob) ++slots_[slot_number(now) % kSlots].long_jobs;
}

void DiskMeter::reads(uint64_t bytes, TimePoint now, Duration took) {
  if (!hard_disk_ || took >= kLongJob) writes(bytes, now);
}

void DiskMeter::writes(uint64_t bytes, TimePoint now) {
  advance(now);
  slots_[slot_number(now) % kSlots].bytes += bytes;
  const Duration needed = Duration(1s) * static_cast<int64_t>(bytes) / kStreamedBytesPerSecondMin;
  if (hard_disk_) transfers_until_ = std::min(std::max(transfers_until_, now) + needed, now + kTransferTimeMax);
}

DiskMeter::Slot DiskMeter::sum_of_last(size_t slots) const {
  Slot sum;
  for (size_t back = 0; back < slots; ++back) {
    const Slot& slot = slots_[(slot_number(counted_to_) + kSlots - back) % kSlots];
    sum.busy += slot.busy;
    sum.jobs += slot.jobs;
    sum.long_jobs += slot.long_jobs;
    sum.bytes += slot.bytes;
  }
  return sum;
}

DiskWork DiskMeter::report(TimePoint now) {
  advance(now);
  const Slot all = sum_of_last(kSlots);
  const Slot second = sum_of_last(kSlotsPerSecond + 1);  // the last slot has only begun
  const bool crawls = second.busy >= (kSlotsPerSecond - 1) * kMeterSlot && second.jobs < kJobsPerSecondMin;
  const auto stands = [now](const Queue& queue) { return queue.pending > 0 && now >= queue.moved + kQueueStands; };
  return {.jobs = (hard_disk_ ? all.long_jobs : all.jobs) + static_cast<uint32_t>(all.bytes / kBytesPerJob),
          .busy_us = to_microseconds(all.busy),
          .silent_us = has_jobs() ? to_microseconds(now - moved_) : 0,
          .busy = all.busy >= kBusyTimeMin || (hard_disk_ && has_jobs()),
          .stuck = (crawls && now >= transfers_until_) || std::ranges::any_of(queues_, stands),
          .hard_disk = hard_disk_};
}

DiskWork work_of_server(std::span<const DiskWork> disks) {
  if (disks.empty()) return {};
  DiskWork work = std::ranges::max(disks, {}, [](const DiskWork& disk) { return std::pair(disk.busy, disk.busy_us); });
  work.stuck = std::ranges::any_of(disks, &DiskWork::stuck);
  return work;
}

}  // namespace cairn
