// BlockingPool runs blocking work (LevelDB, fdatasync, notifications to the kernel) on named threads. In the simulator,
// the work runs on the loop, and its result arrives after a simulated delay.
//
// A pool with one thread runs its work in the order of submission. The destructor waits for all submitted work.
#pragma once

#include <functional>
#include <memory>
#include <optional>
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
  };
  template <class F>
  struct TypedWork final : Work {
    explicit TypedWork(F function_in) : function(std::move(function_in)) {}
    void run() override { result.emplace(function()); }
    F function;
    std::optional<std::invoke_result_t<F&>> result;
  };

  Future<void> start(const std::shared_ptr<Work>& work);
};

}  // namespace cairn
