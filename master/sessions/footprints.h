// Footprints keeps the footprint of each session in the log, so that the next leader knows what an absent mount may
// hold (docs/decisions/068-footprints.md).
//
// The stored footprint must cover a lease or an open file before its session learns of it. LeaseTable and OpenFiles
// set bits here, and each reply that can grant something first calls wait_logged(). A session without a stored
// footprint may hold anything, so its replies never wait.
//
// Loop thread only. Lives for one term.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/core/core.h"
#include "master/leases/footprint.h"
#include "master/leases/lease_table.h"
#include "master/leases/open_files.h"
#include "master/sessions/recalls.h"

namespace cairn {

class Footprints {
 public:
  Footprints(MasterCore& core, LeaseTable& leases, OpenFiles& open_files, const Recalls& recalls,
             FootprintOptions options);

  // Call this for each session of the previous leader, and for each new one.
  void begin_session(SessionId session);
  void end_session(SessionId session);
  // No value: the session may hold anything.
  std::optional<Footprint> stored(SessionId session) const;
  uint8_t shift() const { return options_.shift; }

  // For grants that are in neither table: page slots.
  void add(SessionId session, InodeId inode, HoldKind how);
  // Whether the stored footprint has all bits that were set so far.
  bool is_logged(SessionId session) const { return behind_.empty() || !behind_.contains(session); }
  // Waits until it has those that were set before the call, or the session has ended. kOverload at the deadline.
  Task<Result<void>> wait_logged(SessionId session, TimePoint deadline);

  // Logs the first footprint of sessions without one, and clears unused bits. Does so only for sessions for which
  // `is_known` is true: the tables have all that they hold. Call this about every second.
  void tend(const std::function<bool(SessionId)>& is_known);

 private:
  struct Session {
    explicit Session(uint8_t shift) : recent(shift) {}
    std::optional<Footprint> wanted;  // stored, or about to be; no value: none is stored
    Footprint recent;                 // bits of the grants since the last recompute(); `wanted` has them, too
    uint64_t added = 0;               // counts the bits that grants have added to `wanted`
    uint64_t logged = 0;              // how many of these the stored footprint has
    bool changed = false;             // `wanted` must still be proposed
    bool logging = false;             // log() is running
    TimePoint due{};                  // of the next recompute()
    // The weight of the tables at the last recompute(), if `wanted` then had only their bits.
    std::optional<size_t> exact_at;
  };

  size_t weight_of(SessionId session) const;
  void recompute(SessionId id, Session& session);
  void start_logging(SessionId id, Session& session);
  Task<void> log(SessionId id);

  MasterCore& core_;
  const LeaseTable& leases_;
  const OpenFiles& open_files_;
  const Recalls& recalls_;
  const FootprintOptions options_;
  std::map<SessionId, Session> sessions_;
  std::set<SessionId> behind_;  // `logged` is below `added`
  TimePoint next_tend_{};
  Condition logged_;
  TaskGroup tasks_;
};

}  // namespace cairn
