// DiskWatch detects disks that hang, or are a hundred times slower than usual. Such a disk reports no errors, so the
// store does not notice it.
//
// It regularly writes a small file, on its own thread. Event-loop thread only. A hanging disk blocks this thread, and
// stop() waits for it.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"

namespace cairn {

class DiskWatch {
 public:
  // `given_up` is called with the reason when the disk hangs or is too slow. It returns true if the disk is no longer
  // used; then the watch ends.
  DiskWatch(World& world, std::string folder, std::function<bool(const Error&)> given_up);
  void start();
  Task<void> stop() { return tasks_.stop(); }

  static constexpr Duration kPeriod = std::chrono::seconds(10);
  static constexpr Duration kHangs = std::chrono::seconds(20);
  static constexpr int kTimesSlower = 100;
  static constexpr Duration kSlow = std::chrono::seconds(1);  // shorter delays are harmless
  static constexpr int kSlowOnes = 6;                         // in a row

 private:
  struct Probe {
    explicit Probe(Executor& executor) : ended(executor) {}
    std::optional<Duration> took;
    Condition ended;
  };
  Task<void> run();
  Task<void> probe(std::shared_ptr<Probe> probe);

  World& world_;
  std::string folder_;
  std::function<bool(const Error&)> given_up_;
  Duration usual_{};
  int slow_ones_ = 0;
  std::unique_ptr<BlockingPool> pool_;
  TaskGroup tasks_;
};

}  // namespace cairn
