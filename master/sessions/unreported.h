// Unreported: the sessions that have not yet told this leader which leases and open files they have. Requests wait here
// if such a session may hold what they use. A waiting request is a need, which ends the silent ones (lapses.h).
//
// Loop thread only. Lives for one term.
#pragma once

#include <set>

#include "common/runtime/sync.h"
#include "master/core/core.h"
#include "master/sessions/lapses.h"

namespace cairn {

class Unreported {
 public:
  Unreported(MasterCore& core, Lapses& lapses) : core_(core), lapses_(lapses), news_(core.world().executor()) {}

  // Call this once, when the term begins.
  void start();
  // The session has reported everything, or has ended.
  void erase(SessionId session);
  // Call this when a session has fallen silent.
  void look_again() { news_.notify_all(); }

  bool contains(SessionId session) const { return all_.contains(session); }
  bool empty() const { return all_.empty(); }
  // None of them keeps a journal, so none can have changed names without asking.
  bool journals_known() const { return journals_.empty(); }
  // All of them have lapsed. Such sessions trust no shared lease until they have reported.
  bool only_lapsed() const;

  // These return kOverload at the deadline.
  Task<Result<void>> wait_empty(TimePoint deadline, Urgency urgency = Urgency::kNow);
  Task<Result<void>> wait_journals_known(TimePoint deadline);
  Task<Result<void>> wait_only_lapsed(TimePoint deadline);
  Task<Result<void>> wait_for(SessionId session, TimePoint deadline);

 private:
  Task<Result<void>> wait_none(const std::set<SessionId>* missing, TimePoint deadline, Urgency urgency);
  Task<Result<void>> wait_news(TimePoint deadline);

  MasterCore& core_;
  Lapses& lapses_;
  std::set<SessionId> all_, journals_;
  Condition news_;
};

}  // namespace cairn
