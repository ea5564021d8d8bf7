// Lapses: lets the sessions of silent mounts keep what they hold (docs/decisions/066-lapses.md).
//
// A session lapses when its time is over. It keeps its locks, exclusive leases, open files and escrow, but its shared
// leases delay no change any more. It ends when something needs what it holds, or after the grace time. It gets time
// again when it has answered the recalls that it has missed.
//
// Loop thread only. Lives for one term.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "common/base/metrics.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/core/core.h"
#include "master/leases/lease_table.h"
#include "master/sessions/recalls.h"

namespace cairn {

// How soon a need ends a silent session.
enum class Urgency : uint8_t {
  kNow,      // a program or a command waits
  kCanWait,  // work in the background: only after five minutes of silence
};

class Lapses {
 public:
  // `grace`: for how long a silent session is kept. Zero: no session lapses.
  Lapses(MasterCore& core, LeaseTable& table, Recalls& recalls, Duration grace);
  ~Lapses();

  struct Hooks {
    std::function<Task<Result<void>>(SessionId)> end;  // logs the end, and calls forget()
    std::function<void(SessionId)> fell_silent;        // waiting requests may now have a need
    std::function<bool(SessionId)> waits_for_log;      // then its mount is not silent
    std::function<void(std::string)> record_event;
  };
  // Call this once, when the term begins.
  void start(Hooks hooks);
  // Call this when the session's owner has been logged.
  void follow(SessionId session);
  void forget(SessionId session);
  // Call this for each request of a session.
  void heard(SessionId session);
  // Call this every second, unless this master may have missed requests.
  void look();

  // For Tick. Zero until the cluster is finalized.
  uint64_t grace_ms() const;
  bool may_lapse(SessionId session) const { return grace_ > Duration::zero() && states_.contains(session); }
  // Then the session trusts no lease.
  bool has_lapsed(SessionId session) const { return table_.has_lapsed(session); }
  // The sessions that have lapsed, and have not returned. Only these are ended by a need.
  const std::set<SessionId>& silent() const { return silent_; }
  bool is_silent(SessionId session) const { return silent_.contains(session); }

  // For a session with an overdue recall. Returns false if the session cannot lapse or has lapsed: it must end then.
  Task<bool> lapse_instead_of_ending(SessionId session);
  // For a renewal of a session that has reported to this leader. If the session has lapsed, recalls what it has missed,
  // and logs its return. Gives up after a second; the next renewal continues.
  Task<void> resume(SessionId session);
  // Ask this without an await before granting time.
  bool may_get_time(SessionId session) const;

  // Ends `holder` if it is silent. `reason` continues "... was ended, because". If a silent mount has just returned,
  // an outage may be ending. Then the holder first gets the session time to return, too.
  void need(SessionId holder, const std::string& reason, Urgency urgency = Urgency::kNow);
  void need_inode(SessionId holder, InodeId inode);
  // Like need(). kOverload, which names the mount, if the holder is silent and is not being ended yet.
  Result<void> need_for_snapshot(SessionId holder, Urgency urgency);
  // Like need(), and waits until the holder has ended or returned. kOverload at the deadline.
  Task<Result<void>> wait_gone(SessionId holder, std::string reason, TimePoint deadline);

 private:
  struct State {
    std::string mount;  // the same for all sessions of one mountpoint on one machine
    TimePoint heard_at = TimePoint::min();
    bool logging = false;  // its lapse or its return is being logged
    bool needed = false;   // end_when_due() runs
    Duration in_vain{};    // for so long, its renewals have waited without any answer to a recall
  };

  State* find(SessionId session);
  TimePoint quiet_since() const;
  void fall_silent(SessionId session);
  Task<void> lapse(SessionId session);
  Task<bool> catch_up(SessionId session);
  Task<void> end_when_due(SessionId holder, std::string reason);
  Task<void> end(SessionId session, std::string reason);
  Duration session_time() const;
  TimePoint now() const { return core_.world().clock().now(); }

  MasterCore& core_;
  LeaseTable& table_;
  Recalls& recalls_;
  const Duration grace_;
  Hooks hooks_;
  std::map<SessionId, State> states_;        // the sessions that may lapse
  std::map<std::string, SessionId> newest_;  // by State::mount
  std::set<SessionId> silent_;
  TimePoint returned_at_ = TimePoint::min();  // when the last silent mount returned
  Condition left_silence_;
  Counter& lapsed_;
  Gauge& silent_count_;
  TaskGroup tasks_;
};

}  // namespace cairn
