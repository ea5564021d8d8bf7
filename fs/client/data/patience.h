// Patience decides how long a mount waits for masters and chunkservers (docs/decisions/067-hard-mounts.md).
//
// On a soft mount, deadline() is one timeout away. On a hard mount it is *patient*: it lies beyond all real times, and
// passes only one timeout after soften(), or when its call is abandoned. Patience is the Clock that knows this. So pass
// it to each wait that may get such a deadline, and compare the deadline only with is_over().
//
// Event-loop thread only. Must outlive all waits.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>

#include "common/base/error.h"
#include "common/runtime/clock.h"

namespace cairn {

class Patience final : public Clock {
 public:
  // The longest attempt of a patient call, including its wait for a leader.
  static constexpr Duration kAttemptMax = std::chrono::seconds(10);

  Patience(Clock& clock, Duration timeout, bool is_hard) : clock_(clock), timeout_(timeout), is_hard_(is_hard) {}
  ~Patience() override;
  Patience(const Patience&) = delete;
  Patience& operator=(const Patience&) = delete;

  bool is_hard() const { return is_hard_; }
  Duration timeout() const { return timeout_; }
  // Makes the mount soft. Waits that are under way get one more timeout.
  void soften();

  // ---- deadlines
  // For a wait that begins now. Name the kernel's `request` only if ending the wait affects no other call.
  TimePoint deadline(uint64_t request = 0) const;
  // For background work that is repeated after a failure.
  TimePoint ordinary_deadline() const { return now() + timeout_; }
  static bool is_patient(TimePoint deadline);
  // The same deadline for another request; 0: for work that several calls share.
  static TimePoint for_request(TimePoint deadline, uint64_t request);
  // For limits that only soft mounts have: the earlier of both, unless `deadline` is patient.
  static TimePoint unless_patient(TimePoint limit, TimePoint deadline);
  // A real time for one attempt of a call with this deadline.
  TimePoint for_attempt(TimePoint deadline) const;
  // Whether the deadline has passed, or passes within `ahead`.
  bool is_over(TimePoint deadline, Duration ahead = {}) const { return now() + ahead >= end_of(deadline); }

  // ---- requests whose callers no longer wait
  void abandon(uint64_t request);
  void forget_abandoned(uint64_t request);
  bool is_abandoned(uint64_t request) const;
  bool any_abandoned() const { return !abandoned_.empty(); }
  // Whether the deadline is patient, and its request was abandoned.
  bool is_abandoned(TimePoint deadline) const;

  // ---- outages
  // An attempt has failed for lack of `servers`, and will be repeated. A hard mount logs that once per timeout.
  void note_outage(std::string_view servers, const Error& error);
  // Whether this happened on a hard mount a moment ago.
  bool waits_for_servers() const;

  // ---- Clock
  TimePoint now() const override { return clock_.now(); }
  WallTime wall() const override { return clock_.wall(); }
  TimerId call_at(TimePoint when, std::move_only_function<void()> fire) override;
  void cancel(TimerId timer) override;

 private:
  struct PatientTimer {
    TimePoint deadline{};
    std::move_only_function<void()> fire;
    TimerId real = 0;  // 0: it has no end yet
  };
  struct Outage {
    TimePoint began{};
    TimePoint last{};    // failed attempt
    TimePoint logged{};  // or `began`
  };
  TimePoint end_of(TimePoint deadline) const;
  void schedule(TimerId id, PatientTimer& timer);

  Clock& clock_;
  const Duration timeout_;
  bool is_hard_;
  TimePoint ends_at_ = kNever;  // of all patient deadlines
  std::set<uint64_t> abandoned_;
  std::map<TimerId, PatientTimer> timers_;
  TimerId last_timer_ = 0;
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
  bool note_full(TimePoint deadline, Duration ahead);
  // The writer has found space, or lacks something else.
  void reset() { last_.reset(); }

 private:
  const Patience& patience_;
  std::optional<TimePoint> last_;
  Duration waited_{};
};

}  // namespace cairn
