// Semaphore, Mutex and Condition let coroutines on one loop wait for each other, without locks or threads.
//
// They resume waiters with post(), in FIFO order. A waiter whose coroutine is destroyed is forgotten, and units that it
// was granted are returned. Loop thread only. The object must outlive the coroutines that wait for it, and the Permits
// that it has granted; the destructor CHECKs this. To ensure it, declare the object before the TaskGroup.
#pragma once

#include <cstdint>
#include <list>

#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "common/runtime/executor.h"
#include "common/runtime/future.h"
#include "common/runtime/task.h"

namespace cairn {

// Limits anything that is counted in units, such as bytes or requests in flight.
class Semaphore {
 public:
  Semaphore(Executor& executor, uint64_t units) : executor_(executor), free_(units), total_(units) {}
  ~Semaphore();
  Semaphore(const Semaphore&) = delete;
  Semaphore& operator=(const Semaphore&) = delete;

  // Waits until `units` are free, in FIFO order. A request for more than the total waits for the total. The units are
  // returned when the Permit is destroyed.
  class Permit;
  Task<Permit> acquire(uint64_t units);
  // kTimeout if they are not free at the deadline. A waiter goes before those whose `since` is later.
  Task<Result<Permit>> acquire_until(uint64_t units, Clock& clock, TimePoint deadline, TimePoint since = kNever);
  bool try_acquire(uint64_t units, Permit& out);
  // Ends all waits with this error. Only for a semaphore whose waiters all use acquire_until().
  void fail_waiters(const Error& error);
  uint64_t free() const { return free_; }
  uint64_t waiting() const { return waiters_.size(); }

 private:
  struct Waiter;  // lives in the frame that waits
  void release(uint64_t units);
  void wake();
  Executor& executor_;
  uint64_t free_;
  uint64_t total_;
  std::list<Waiter*> waiters_;  // in FIFO order
};

class Semaphore::Permit {
 public:
  Permit() = default;
  Permit(Permit&& other) noexcept;
  Permit& operator=(Permit&& other) noexcept;
  ~Permit();
  uint64_t units() const { return units_; }

 private:
  friend class Semaphore;
  Permit(Semaphore* semaphore, uint64_t units) : semaphore_(semaphore), units_(units) {}
  Semaphore* semaphore_ = nullptr;
  uint64_t units_ = 0;
};

// Allows one holder at a time, also across co_await.
class Mutex : public Semaphore {
 public:
  explicit Mutex(Executor& executor) : Semaphore(executor, 1) {}
  Task<Permit> lock() { return acquire(1); }
};

// notify_all() resumes all waiters. Each must then check again whether what it waits for is true.
class Condition {
 public:
  explicit Condition(Executor& executor) : executor_(executor) {}
  ~Condition();
  Condition(const Condition&) = delete;
  Condition& operator=(const Condition&) = delete;
  Task<void> wait();
  // kTimeout if there was no notification before the deadline.
  Task<Result<void>> wait_until(Clock& clock, TimePoint deadline);
  void notify_all();
  size_t waiting() const { return waiters_.size(); }

 private:
  struct Waiter;  // lives in the frame that waits
  Executor& executor_;
  std::list<Waiter*> waiters_;
};

}  // namespace cairn
