// DiskMeter measures how long a disk had jobs in the last two seconds, and how many it finished.
//
// Pure: time is an argument. Event-loop thread only.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "common/proto/messages.h"
#include "common/runtime/clock.h"

namespace cairn {

class DiskMeter {
 public:
  static constexpr size_t kQueues = 3;  // the pools of a store

  explicit DiskMeter(bool hard_disk) : hard_disk_(hard_disk) {}

  void submitted(size_t queue, TimePoint now);
  void finished(size_t queue, TimePoint now, Duration ran = {});
  // A request moves so many bytes. Large ones count as several jobs, so that disks with different work compare.
  void writes(uint64_t bytes, TimePoint now);
  // On a hard disk, it counts only if `took` shows that it has waited for the disk.
  void reads(uint64_t bytes, TimePoint now, Duration took = {});
  // The `jobs` of a hard disk omit reads that the page cache may have served.
  DiskWork report(TimePoint now);

 private:
  static constexpr size_t kSlots = 20;
  struct Slot {
    Duration busy{};
    uint32_t jobs = 0;
    uint32_t long_jobs = 0;  // those that have waited for the disk
    uint64_t bytes = 0;
  };
  struct Queue {
    uint32_t pending = 0;
    TimePoint moved{};  // when it last finished a job, or stopped being empty
  };

  bool has_jobs() const;
  void advance(TimePoint now);
  Slot sum_of_last(size_t slots) const;

  const bool hard_disk_;
  std::array<Queue, kQueues> queues_;
  std::array<Slot, kSlots> slots_;  // a ring
  TimePoint counted_to_{};
  TimePoint transfers_until_{};  // a healthy hard disk may need so long for the recent bytes
  TimePoint moved_{};            // as in Queue, for the whole disk
};

// The report of a server with these disks: that of the busiest one, but stuck if any is.
DiskWork work_of_server(std::span<const DiskWork> disks);

}  // namespace cairn
