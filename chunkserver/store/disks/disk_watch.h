// DiskWatch detects the faults that a store does not notice: a disk hangs, is a hundred times slower than usual, or
// fails while it is idle.
//
// It regularly writes a small file, on its own thread. Event-loop thread only. A hanging disk blocks this thread, and
// stop() waits for it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "common/base/result.h"
#include "common/proto/disk_work.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"

namespace cairn {

// Writes and syncs the file PROBE in this directory. Blocking.
Result<void> write_probe(Disk& disk, const std::string& folder);

class DiskWatch {
 public:
  // `given_up` is called with the reason when the disk hangs or is too slow. It returns true if the disk is no longer
  // used; then the watch ends. It also ends after it has called `failed` with the error of a write. A late probe does
  // not count while `work` shows that the disk is only busy.
  DiskWatch(World& world, std::string folder, std::function<bool(const GivenUpDisk&)> given_up,
            std::function<void(const Error&)> failed, std::function<DiskWork()> work);
  // `index`: as in StoreIdentity. Its disk is probed, too.
  void start(std::string index = {});
  Task<void> stop() { return tasks_.stop(); }
  bool is_probing() const { return pool_->pending() > 0; }

  static constexpr Duration kPeriod = std::chrono::seconds(10);
  static constexpr Duration kHangs = std::chrono::seconds(20);
  static constexpr int kTimesSlower = 30;  // not 100, because usual probes also wait for the CPU and other jobs
  static constexpr Duration kSlow = std::chrono::seconds(1);  // shorter delays are harmless
  static constexpr int kSlowOnes = 6;                         // in a row
  static constexpr Duration kProbationOfSlow = std::chrono::minutes(3);

 private:
  struct Probe {
    explicit Probe(Executor& executor) : ended(executor) {}
    std::optional<Duration> took;
    Result<void> written;
    Condition ended;
  };
  Duration normal_probe() const;
  bool is_busy() const;
  Task<void> run();
  Task<void> probe(std::shared_ptr<Probe> probe);

  World& world_;
  std::vector<std::string> folders_;
  std::function<bool(const GivenUpDisk&)> given_up_;
  std::function<void(const Error&)> failed_;
  std::function<DiskWork()> work_;
  Duration usual_{};
  int slow_ones_ = 0;
  std::unique_ptr<BlockingPool> pool_;
  TaskGroup tasks_;
};

}  // namespace cairn
