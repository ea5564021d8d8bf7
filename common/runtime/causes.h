// Causes finds out what a coroutine has waited for, even if other tasks did the work (docs/decisions/031-causes.md).
//
// Each finished wait for something outside of the loop, such as a remote call, is an event. The code that runs now has
// a current cause: the newest event that it has waited for. A Promise passes it on to its waiter. Each event refers to
// the cause of the code that began it, so explain() can walk the critical path backwards.
//
// Each Executor has one. Loop thread only. It keeps the last kEventsMax events.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/wait.h"
#include "common/runtime/clock.h"

namespace cairn {

class Causes {
 public:
  using Id = uint64_t;                              // increases with each event; 0: none
  using Name = std::shared_ptr<const std::string>;  // shared by the events, which may outlive the named object
  static constexpr size_t kEventsMax = 8192;

  struct Event {
    Id before = 0;
    TimePoint begin{};
    TimePoint end{};
    WaitKind kind = WaitKind::kOther;
    Name name = nullptr;        // Wait::server of a remote call, otherwise Wait::object; may be null
    uint32_t remote_us = 0;     // kNetwork: the part that the request spent in the server
    std::string reported = {};  // kNetwork: the server's encode_waits()
  };
  Id add(Event event);
  // The answer to an attempt that was given up (kNoAnswer) has arrived, and tells what the server has waited for.
  void answered_late(Id attempt, uint32_t remote_us, std::string reported);

  Id current() const { return current_; }
  // The running code has also waited for this event.
  void follow(Id cause) { current_ = std::max(current_, cause); }
  // Sets the current cause while it exists. It must not live across a co_await.
  class Scope {
   public:
    Scope(Causes& causes, Id cause) : causes_(causes), before_(std::exchange(causes.current_, cause)) {}
    ~Scope() { causes_.current_ = before_; }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    Causes& causes_;
    Id before_;
  };

  // Divides the time from `since` to `now` among the current cause and its predecessors. The longest wait is first.
  std::vector<Wait> explain(TimePoint since, TimePoint now) const;

 private:
  const Event* find(Id id) const;

  std::vector<Event> events_;  // a ring
  Id last_ = 0;
  Id current_ = 0;
};

// Gives a name to a wait in a coroutine, which replaces the events during that time. Create it before the co_await,
// and call end() afterwards.
class NamedWait {
 public:
  NamedWait(Causes& causes, const Clock& clock)
      : causes_(causes), clock_(clock), before_(causes.current()), begin_(clock.now()) {}
  void end(WaitKind kind) const;

 private:
  Causes& causes_;
  const Clock& clock_;
  Causes::Id before_;
  TimePoint begin_;
};

inline uint64_t to_microseconds(Duration duration) {
  return static_cast<uint64_t>(std::max<int64_t>(duration / 1us, 0));
}

}  // namespace cairn
