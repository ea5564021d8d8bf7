// ThreadPool: the real BlockingPool. It starts with one thread, and adds the others when all are busy.
#pragma once

#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "common/runtime/blocking_pool.h"

namespace cairn {

class ThreadPool final : public BlockingPool {
 public:
  ThreadPool(Executor& executor, const std::string& name, size_t threads);
  ~ThreadPool() override;

  void submit(std::move_only_function<void()> work, std::move_only_function<void()> done) override;
  size_t pending() const override { return *pending_; }
  Executor& executor() override { return executor_; }

 private:
  struct Job {
    std::move_only_function<void()> work;
    std::move_only_function<void()> done;
  };
  void add_thread();
  void run_jobs();

  Executor& executor_;
  const std::string name_;
  const size_t threads_max_;
  std::shared_ptr<size_t> pending_;  // loop thread only; shared with results that may arrive after the pool is gone
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Job> jobs_;  // guarded by mutex_
  size_t idle_ = 0;       // guarded by mutex_; number of waiting threads
  bool closing_ = false;  // guarded by mutex_
  std::vector<std::thread> threads_;
};

}  // namespace cairn
