// TransferWindow limits the file data that a program has in flight in one direction, to what its link carries in a
// round trip and kQueueTime. Further transfers wait here, before their deadlines begin. So the network's queues stay
// short, and a timeout means the same on a slow link as on a fast one (docs/decisions/027-slow-links.md).
//
// Loop thread only. Must outlive its tickets, and the coroutines that wait here.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "common/base/units.h"
#include "common/runtime/sync.h"
#include "common/runtime/world.h"

namespace cairn {

// The time for `bytes` on the slowest link for which the timeouts are made: about 10 Mbit/s.
inline Duration time_on_slowest_link(uint64_t bytes) {
  return std::chrono::milliseconds(bytes * 1000 / kMiB);
}

class TransferWindow {
 public:
  static constexpr Duration kQueueTime = std::chrono::milliseconds(200);
  static constexpr uint64_t kFirstLimitBytes = kMiB;
  static constexpr uint64_t kLimitBytesMin = 256 * kKiB;

  // A transfer counts as in flight until end() is called, or its ticket is destroyed.
  class Ticket {
   public:
    // Adapts the limit to the time that the transfer took, if it has arrived. Does nothing for an empty ticket.
    // `latency`: the time that it would have taken without data; zero: unknown.
    void end(bool arrived, Duration latency = {});
    bool began_alone() const { return ahead_bytes_ == 0; }

   private:
    friend class TransferWindow;
    struct Leave {
      uint64_t bytes;
      void operator()(TransferWindow* window) const;
    };
    std::unique_ptr<TransferWindow, Leave> window_;
    // When the transfer began:
    TimePoint began_;
    uint64_t ahead_bytes_ = 0;
    uint64_t arrived_bytes_ = 0;
  };

  explicit TransferWindow(World& world, uint64_t first_limit_bytes = kFirstLimitBytes);

  // Waits until less than the limit is in flight. While `alone` returns true, it also waits until nothing is, unless
  // those transfers hang. Transfers begin in FIFO order.
  Task<Ticket> enter(uint64_t bytes, std::function<bool()> alone = {});
  // Whether transfers wait in enter().
  bool crowded() const { return entering_.free() == 0; }
  // For producers of further data: lets one at a time pass, in FIFO order, when no transfer waits. Also returns at
  // the deadline.
  Task<void> wait_uncrowded(TimePoint deadline);

  uint64_t limit_bytes() const { return limit_bytes_; }
  uint64_t in_flight_bytes() const { return in_flight_bytes_; }
  uint64_t arrived_bytes() const { return arrived_bytes_; }
  // A generous estimate of how long the data in flight delays a new request.
  Duration delay() const;

 private:
  void adapt(const Ticket& ticket, Duration latency);

  Clock& clock_;
  uint64_t limit_bytes_;
  uint64_t in_flight_bytes_ = 0;
  uint64_t arrived_bytes_ = 0;  // of all transfers so far
  Duration round_trip_{};       // of a transfer that has no others ahead of it
  Duration late_for_{};         // for how long all transfers under load were late, without idle times
  TimePoint arrived_at_{};      // of the last transfer
  Mutex entering_;
  Mutex producing_;
  Condition changed_;
};

}  // namespace cairn
