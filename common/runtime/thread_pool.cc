#include "common/runtime/thread_pool.h"

#include <utility>

#include "common/base/check.h"
#include "common/runtime/start_thread.h"

namespace cairn {

ThreadPool::ThreadPool(Executor& executor, const std::string& name, size_t threads)
    : executor_(executor), name_(name), threads_max_(threads), pending_(std::make_shared<size_t>(0)) {
  add_thread();
  CHECK(threads > 0 && !threads_.empty());
}

void ThreadPool::add_thread() {
  std::optional<std::thread> thread = start_thread(name_, threads_.size(), [this] { run_jobs(); });
  if (thread) threads_.push_back(std::move(*thread));
}

ThreadPool::~ThreadPool() {
  {
    std::lock_guard lock(mutex_);
    closing_ = true;
  }
  changed_.notify_all();
  for (std::thread& thread : threads_)
    thread.join();
}

void ThreadPool::submit(std::move_only_function<void()> work, std::move_only_function<void()> done) {
  CHECK(executor_.on_loop());
  if (++*pending_ > threads_.size() && threads_.size() < threads_max_) add_thread();
  bool wake = false;
  {
    std::lock_guard lock(mutex_);
    jobs_.push_back(Job{std::move(work), std::move(done)});
    // A busy thread looks for work again before it waits, so wake one only if some are idle: each wake-up costs a
    // context switch.
    wake = idle_ > 0;
  }
  if (wake) changed_.notify_one();
}

void ThreadPool::run_jobs() {
  while (true) {
    Job job;
    {
      std::unique_lock lock(mutex_);
      ++idle_;
      changed_.wait(lock, [this] { return closing_ || !jobs_.empty(); });
      --idle_;
      if (jobs_.empty()) return;
      job = std::move(jobs_.front());
      jobs_.pop_front();
    }
    job.work();
    // Destroy the work before notifying the loop. What it owns is then destroyed by this thread, or later by the loop,
    // but never by both at the same time.
    job.work = nullptr;
    executor_.post([pending = pending_, done = std::move(job.done)]() mutable {
      --*pending;
      done();
    });
  }
}

}  // namespace cairn
