// Patience decides how long a mount waits for masters and chunkservers (docs/decisions/067-hard-mounts.md).
//
// On a soft mount, deadline() is one timeout away. On a hard mount it is *patient*: it passes only one timeout after
// soften(), or when its request is abandoned. So all waits with a Deadline go through this class.
//
// Event-loop thread only. Must outlive all waits.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string_view>

#include <boost/intrusive/list.hpp>

#include "common/base/error.h"
#include "common/runtime/sync.h"
#include "fs/client/data/deadline.h"

namespace cairn {

class Patience {
 public:
  // The longest attempt of a patient call, including its wait for a leader.
  static constexpr Duration kAttemptMax = std::chrono::seconds(10);

  Patience(Clock& clock, Duration timeout, bool is_hard) : clock_(clock), timeout_(timeout), is_hard_(is_hard) {}
  Patience(const Patience&) = delete;
  Patience& operator=(const Patience&) = delete;

  TimePoint now() const { return clock_.now(); }
  bool is_hard() const { return is_hard_; }
  Duration timeout() const { return timeout_; }
  // Makes the mount soft. Waits that are under way get one more timeout.
  void soften();

  // ---- deadlines
  // For a wait that begins now. Name the kernel's `request` only if ending the wait affects no other call.
  Deadline deadline(uint64_t request = 0) const;
  // For background work that is repeated after a failure.
  TimePoint ordinary_deadline() const { return now() + timeout_; }
  // A real time for one attempt of a call with this deadline.
  TimePoint for_attempt(Deadline deadline) const;
  // Whether the deadline has passed, or passes within `ahead`.
  bool is_over(Deadline deadline, Duration ahead = {}) const { return now() + ahead >= end_of(deadline); }

  // ---- waits. They fail with kTimeout at the deadline.
  Task<Result<void>> wait(Condition& condition, Deadline deadline);
  Task<Result<Semaphore::Permit>> acquire(Semaphore& semaphore, uint64_t units, Deadline deadline);
  // Like ScopedTimer: runs `fire` at the deadline, unless it is destroyed before.
  class Timer : public boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
   public:
    Timer(Patience& patience, Deadline deadline, std::move_only_function<void()> fire);
    ~Timer();
    Timer(const Timer&) = delete;
    Timer& operator=(const Timer&) = delete;

   private:
    friend class Patience;
    void schedule();

    Patience& patience_;
    const Deadline deadline_;
    std::move_only_function<void()> fire_;
    Clock::TimerId scheduled_ = 0;  // 0: it has no end yet, or has fired
  };

  // ---- requests whose callers no longer wait
  void abandon(uint64_t request);
  void forget_abandoned(uint64_t request);
  bool is_abandoned(uint64_t request) const;
  bool any_abandoned() const { return !abandoned_.empty(); }
  // Whether the deadline is patient, and its request was abandoned.
  bool is_abandoned(Deadline deadline) const;

  // ---- outages
  // An attempt has failed for lack of `servers`, and will be repeated. A hard mount logs that once per timeout.
  void note_outage(std::string_view servers, const Error& error);
  // Whether this happened on a hard mount a moment ago.
  bool waits_for_servers() const;

 private:
  class TimerClock;
  struct Outage {
    TimePoint began{};
    TimePoint last{};    // failed attempt
    TimePoint logged{};  // or `began`
  };
  TimePoint end_of(Deadline deadline) const;
  Task<Result<void>> wait_patiently(Condition& condition, Deadline deadline);

  Clock& clock_;
  const Duration timeout_;
  bool is_hard_;
  TimePoint ends_at_ = kNever;  // of all patient deadlines
  std::set<uint64_t> abandoned_;
  // Those with patient deadlines that have not fired, the oldest first.
  boost::intrusive::list<Timer, boost::intrusive::constant_time_size<false>> timers_;
  std::optional<Outage> outage_;
};

// SpaceWait limits one writer's wait for free space. Under a patient deadline it counts only the time between answers
// that say "full", so that an outage does not turn into ENOSPC.
class SpaceWait {
 public:
  explicit SpaceWait(const Patience& patience) : patience_(patience) {}

  // Call it for each such answer. Returns whether they have lasted for a timeout.
  bool note_full();
  // Likewise, but an ordinary `deadline` counts instead, and is over if it passes within `ahead`.
  bool note_full(Deadline deadline, Duration ahead);
  // The writer has found space, or lacks something else.
  void reset() { last_.reset(); }

 private:
  const Patience& patience_;
  std::optional<TimePoint> last_;
  Duration waited_{};
};

}  // namespace cairn
