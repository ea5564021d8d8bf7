// KeyedLocks: a mutex for each key that is in use. Waiters get a key in FIFO order.
//
// Loop thread only. Must outlive its holds and all waiting frames.
#pragma once

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "common/runtime/sync.h"

namespace cairn {

template <class Key>
class KeyedLocks {
  struct Lock {
    explicit Lock(Executor& executor) : mutex(executor) {}
    Mutex mutex;
    uint32_t users = 0;  // the holder and the waiters
  };
  using Place = typename std::map<Key, Lock>::iterator;

 public:
  explicit KeyedLocks(Executor& executor) : executor_(executor) {}
  KeyedLocks(const KeyedLocks&) = delete;
  KeyedLocks& operator=(const KeyedLocks&) = delete;

  class Hold {
   public:
    Hold(Hold&& other) noexcept
        : locks_(std::exchange(other.locks_, nullptr)), place_(other.place_), permit_(std::move(other.permit_)) {}
    Hold& operator=(Hold&&) = delete;
    ~Hold() {
      if (!locks_) return;
      permit_ = {};
      if (--place_->second.users == 0) locks_->locks_.erase(place_);
    }

   private:
    friend class KeyedLocks;
    Hold(KeyedLocks* locks, Place place) : locks_(locks), place_(place) { ++place->second.users; }
    KeyedLocks* locks_;
    Place place_;
    Semaphore::Permit permit_;
  };
  using Holds = std::vector<Hold>;

  // Locks one key, however long that takes.
  Task<Hold> lock(Key key) {
    Hold hold(this, locks_.try_emplace(key, executor_).first);
    Semaphore::Permit permit = co_await hold.place_->second.mutex.lock();
    hold.permit_ = std::move(permit);
    co_return hold;
  }
  // Locks all keys, in sorted order to prevent deadlocks. kTimeout if that takes until `deadline`. For `since`, see
  // Semaphore::acquire_until().
  Task<Result<Holds>> lock(std::vector<Key> keys, Clock& clock, TimePoint deadline, TimePoint since = kNever) {
    std::ranges::sort(keys);
    keys.erase(std::ranges::unique(keys).begin(), keys.end());
    Holds holds;
    holds.reserve(keys.size());
    for (const Key& key : keys) {
      holds.push_back(Hold(this, locks_.try_emplace(key, executor_).first));
      Hold& hold = holds.back();
      Result<Semaphore::Permit> permit = co_await hold.place_->second.mutex.acquire_until(1, clock, deadline, since);
      if (!permit) co_return permit.error();
      hold.permit_ = std::move(*permit);
    }
    co_return Result<Holds>(std::move(holds));
  }

  bool is_locked(const Key& key) const { return locks_.contains(key); }
  size_t size() const { return locks_.size(); }

 private:
  Executor& executor_;
  std::map<Key, Lock> locks_;
};

}  // namespace cairn
