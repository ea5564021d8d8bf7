// BlockingPool runs blocking work (LevelDB, fdatasync, notifications to the kernel) on named threads. In the simulator,
// the work runs on the loop, and its result arrives after a simulated delay.
//
// A pool with one thread runs its work in the order of submission. The destructor waits for all submitted work.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>

#include "common/base/result.h"
#include "common/runtime/executor.h"
#include "common/runtime/future.h"
#include "common/runtime/task.h"

namespace cairn {

class BlockingPool {
 public:
  virtual ~BlockingPool() = default;

  // Runs `work` on one of the pool's threads, then `done` on the loop. Loop thread only.
  virtual void submit(std::move_only_function<void()> work, std::move_only_function<void()> done) = 0;
  // The number of submissions that wait or run.
  virtual size_t pending() const = 0;
  virtual Executor& executor() = 0;

  // The jobs of run() since wait_for_disk(), and their time in the queue and on a thread.
  struct Totals {
    uint64_t jobs = 0;
    Duration time{};
  };
  // From now on, the jobs of run() count as waits for this disk (causes.h). The clock must outlive the executor's work.
  // `watcher` runs on the loop when a job is submitted, and when it has ended. It may outlive the pool.
  // `ran`: the time since an ended job got its thread.
  using JobWatcher = std::function<void(bool ended, TimePoint now, Duration ran)>;
  void wait_for_disk(const Clock& clock, const std::string& disk, JobWatcher watcher = nullptr);
  Totals totals() const { return disk_ ? disk_->totals : Totals(); }

  // Usage: `Result<T> r = co_await pool.run([...]() -> Result<T> {...});`. What the function uses must belong to it, or
  // outlive the pool.
  template <class F>
  auto run(F work) -> Task<std::invoke_result_t<F&>> {
    auto job = std::make_shared<TypedWork<F>>(std::move(work));
    Result<void> done = co_await start(job);
    if (!done) co_return done.error();
    co_return std::move(*job->result);
  }

 private:
  // There are hundreds of calls of run(). It compiles faster the less of it depends on the function's type.
  struct Work {
    virtual ~Work() = default;
    virtual void run() = 0;
    std::optional<Promise<void>> promise;
    TimePoint began{};  // on a thread; only for a disk
  };
  struct UsedDisk {
    const Clock& clock;
    Causes& causes;
    Causes::Name name;
    Totals totals;
    JobWatcher watcher;
  };
  template <class F>
  struct TypedWork final : Work {
    explicit TypedWork(F function_in) : function(std::move(function_in)) {}
    void run() override { result.emplace(function()); }
    F function;
    std::optional<std::invoke_result_t<F&>> result;
  };

  Future<void> start(const std::shared_ptr<Work>& work);

  std::shared_ptr<UsedDisk> disk_;  // shared with completions, which may run after the pool is destroyed
};

}  // namespace cairn
