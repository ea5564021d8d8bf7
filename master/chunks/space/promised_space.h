// PromisedSpace counts the free space that sessions may still fill, and what they have filled since the chunkservers'
// last reports. Neither part may be promised again (docs/decisions/073-shares.md).
//
// Pure: time arrives as an argument. Event-loop thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>

#include "common/base/ids.h"
#include "common/proto/goal.h"
#include "common/runtime/clock.h"

namespace cairn {

// Data with several goals.
struct SpaceAmount {
  uint64_t data_bytes = 0;
  uint64_t stored_bytes = 0;  // with all copies

  static SpaceAmount of(Goal goal, uint64_t bytes) { return {bytes, goal.stored_bytes(bytes)}; }
  // How much data with this goal it displaces. Even a single copy may lie on a server that all other data needs.
  uint64_t as(Goal goal) const { return std::max(data_bytes, goal.data_bytes(stored_bytes)); }
  void operator+=(SpaceAmount other) { data_bytes += other.data_bytes, stored_bytes += other.stored_bytes; }
  // Stops at 0.
  void operator-=(SpaceAmount other) {
    data_bytes -= std::min(data_bytes, other.data_bytes), stored_bytes -= std::min(stored_bytes, other.stored_bytes);
  }
};

class PromisedSpace {
 public:
  // A session that writes reports every second. After this time, it counts as silent.
  static constexpr Duration kReportWait = std::chrono::seconds(5);

  // An earlier leader may have promised this much. It counts until the session reports, or falls silent.
  void guess(SessionId session, SpaceAmount amount, TimePoint now);
  // The session still has `held`, and may have written the rest of its promise. If that was a guess, the session may
  // have written `recent` instead.
  void report(SessionId session, SpaceAmount held, SpaceAmount recent, TimePoint now);
  void promise(SessionId session, SpaceAmount amount, TimePoint now);
  // The chunkservers' reports include all data that was written before `time`.
  void settle_before(TimePoint time);
  // Finds the sessions that are silent or have ended. Takes time for each session that has space.
  void tend(const std::function<bool(SessionId)>& exists, TimePoint now);

  SpaceAmount of(SessionId session) const;
  SpaceAmount all() const { return all_; }
  // The part of silent sessions. They keep it, so waiting for it is pointless.
  SpaceAmount of_silent() const { return of_silent_; }

 private:
  struct Holder {
    SpaceAmount amount;
    TimePoint heard{};
    bool is_guess = false;
    bool is_silent = false;
  };
  // Returns the session's entry, which is empty if it had none.
  Holder remove(SessionId session);
  void add_written(SpaceAmount amount, TimePoint now);

  std::map<SessionId, Holder> holders_;
  std::deque<std::pair<TimePoint, SpaceAmount>> written_;  // before these times, the oldest first
  SpaceAmount all_;
  SpaceAmount of_silent_;
};

}  // namespace cairn
