// WriteBrake slows down a mount's fast writers while their queues must become empty: before a snapshot's freeze, and
// before a remount. Otherwise they would refill the queues, and all programs would wait for that data. All files share
// one budget.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/units.h"
#include "common/runtime/sync.h"
#include "common/runtime/world.h"

namespace cairn {

class WriteBrake {
 public:
  static constexpr uint64_t kBytesPerSecond = 16 * kMiB;
  static constexpr Duration kDelayMax = std::chrono::milliseconds(250);  // for one write
  static constexpr uint64_t kFreeBytes = 256 * kKiB;  // a file with less unsynced data, such as a log, does not wait

  explicit WriteBrake(World& world) : clock_(world.clock()), released_(world.executor()) {}

  // Replaces the end of an earlier call.
  void apply_until(TimePoint end) { until_ = end; }
  // Also lets the waiting writes continue.
  void release();
  void apply_forever() { is_forever_ = true; }

  // When a write of `bytes` may begin; no value: now. `unsynced_bytes`: of its file, without this write.
  std::optional<TimePoint> admit(uint64_t bytes, uint64_t unsynced_bytes);
  bool is_applied() const { return is_forever_ || clock_.now() < until_; }
  // Waits for that time, or for release().
  Task<void> wait(TimePoint admitted);

 private:
  Clock& clock_;
  Condition released_;
  bool is_forever_ = false;
  TimePoint until_{};
  TimePoint spent_until_{};
};

}  // namespace cairn
