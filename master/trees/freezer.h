// Freezer: brings the mounts that write in a scope to one instant at which the masters know everything that they have
// confirmed, and no chunk is being written (docs/decisions/020-snapshots.md, 041-scope-of-a-freeze.md).
//
// First the mounts flush while they go on working, so a slow one delays only the caller. Then the caller takes its
// turn, and they freeze. If one is late, the others are thawed, the turn ends, and it all begins again.
//
// Loop thread only. Must outlive its Turns.
#pragma once

#include <set>

#include "master/chunks/chunks.h"
#include "master/sessions/sessions.h"
#include "master/trees/orders.h"
#include "master/trees/writer_search.h"

namespace cairn {

class Freezer {
 public:
  Freezer(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Orders& orders);

  // One caller at a time has the turn. Its end thaws the mounts.
  class Turn {
   public:
    Turn() = default;
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;
    ~Turn() { end(); }
    // For SnapshotOp::sessions_below.
    uint64_t sessions_below() const { return sessions_below_; }

   private:
    friend class Freezer;
    void end();
    Semaphore::Permit permit_;
    Freezer* frozen_ = nullptr;
    uint64_t sessions_below_ = 0;
    bool is_put_off_ = false;  // by a silent mount, so another attempt would fail, too
  };
  // kBusy if a dead mount has open chunks in the scope. freeze() ignores those whose servers are down.
  Task<Result<void>> check_all_recovered(TreeScope scope);
  // Takes the turn, and freezes no mount.
  Task<Result<void>> take(Turn& turn, TimePoint deadline);
  // Takes the turn, and freezes the mounts that write in the scope. kOverload names the mount that has held it up. All
  // sessions must have reported their leases.
  //
  // For new rules, the scope is everything: all mounts freeze.
  //
  // The freeze is a need of this urgency for each silent mount that writes in the scope.
  Task<Result<void>> freeze(Turn& turn, TreeScope scope, Urgency urgency, TimePoint deadline);
  // Gives all mounts the present TreeRules, and waits a moment for those that write in the scope.
  Task<void> announce(TreeScope scope);

 private:
  std::set<SessionId> mounts() const;
  // Leaves out the mounts in `known`.
  Task<Result<std::set<SessionId>>> find_writers(TreeScope scope, std::set<SessionId> known);
  Task<Result<void>> wait_recovered(TreeScope scope, TimePoint deadline);
  Task<Result<void>> try_freeze(Turn& turn, TreeScope scope, Urgency urgency, Duration pause_max, TimePoint deadline);
  Task<Result<void>> freeze_in_turn(Turn& turn, TreeScope scope, std::set<SessionId> writers, Duration pause_max,
                                    TimePoint deadline);
  void thaw();
  Task<void> pause();
  TimePoint now() const { return core_.world().clock().now(); }

  MasterCore& core_;
  Writers& writers_;
  Lapses& lapses_;
  Sessions& sessions_;
  Orders& orders_;
  WriterSearch search_;
  Mutex turns_;
  std::set<SessionId> frozen_;  // in the present turn
  TimePoint frozen_at_{};
  Histogram& pauses_;
  Condition never_;  // its waits end at their deadlines
};

}  // namespace cairn
