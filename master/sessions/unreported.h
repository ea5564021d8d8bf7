// Unreported: the sessions that have not yet told this leader which leases and open files they have. A request waits
// here if their footprints say that they may hold what it uses (docs/decisions/068-footprints.md). A waiting request is
// a need, which ends the silent ones (lapses.h).
//
// Loop thread only. Lives for one term.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/core/core.h"
#include "master/leases/footprint.h"
#include "master/leases/lease_table.h"
#include "master/sessions/footprints.h"
#include "master/sessions/lapses.h"

namespace cairn {

// What a request does with an inode, and so which holders the leader must know. Each includes those above it.
enum class InodeUse : uint8_t {
  kNames,   // reads what a journal can change: the exclusive holder, if it keeps a journal
  kRead,    // reads attributes or data, or locks: the exclusive holder
  kChange,  // begins a change, or gets the exclusive lease or the page slot: all holders
  kRemove,  // may remove the last name: also the sessions that have it open
};

class Unreported {
 public:
  Unreported(MasterCore& core, const LeaseTable& leases, const Footprints& footprints, Lapses& lapses);

  // Call this once, when the term begins.
  void start();
  // The session has reported everything, or has ended and has no time left.
  void erase(SessionId session);
  // From now on, only the session's exclusive leases count: it trusts no shared one until it has reported.
  void fell_silent(SessionId session);

  bool contains(SessionId session) const { return all_.contains(session); }
  bool empty() const { return all_.empty(); }
  // All of them have lapsed.
  bool only_lapsed() const;
  // False for an unreported session with a footprint. Changes pass it, so a new lease could conflict with its report.
  bool may_get_leases(SessionId session) const;
  // Whether no unreported session can hold the inode in a way that matters for `use`. A true answer never changes.
  bool knows(InodeId inode, InodeUse use) const { return all_.empty() || is_known(inode, use); }

  // These return kOverload at the deadline.
  Task<Result<void>> wait_known(InodeId inode, InodeUse use, TimePoint deadline);
  Task<Result<void>> wait_empty(TimePoint deadline, Urgency urgency = Urgency::kNow);
  Task<Result<void>> wait_only_lapsed(TimePoint deadline);
  Task<Result<void>> wait_for(SessionId session, TimePoint deadline);

 private:
  struct Session {
    std::optional<Footprint> footprint;  // no value: it may hold anything
    bool keeps_journal = false;
    bool trusts = true;  // its shared leases
  };
  // The footprints of some of the sessions.
  struct Group {
    explicit Group(uint8_t shift) : sum(shift) {}
    void add(const Session& session);
    void remove(const Session& session);

    FootprintSum sum;
    size_t without = 0;  // sessions without a footprint
  };
  struct Unanswered {
    SessionId session;
    std::vector<uint64_t> sequences;
  };

  bool is_known(InodeId inode, InodeUse use) const;
  bool is_new(InodeId inode) const;
  bool is_proven(InodeId inode, InodeUse use) const;
  bool may_be_open(InodeId inode) const;
  void need_silent_holders(InodeId inode, InodeUse use);
  Task<void> find_created(std::vector<Unanswered> unanswered);
  Task<Result<void>> wait_news(TimePoint deadline);

  MasterCore& core_;
  const LeaseTable& leases_;
  const Footprints& footprints_;
  Lapses& lapses_;
  std::map<SessionId, Session> all_;
  Group everyone_, journals_, trusting_;
  InodeId first_new_;  // of the inodes of this term
  // Inodes on which is_proven() has seen a lease, and whether it was exclusive. The lease may have ended since.
  mutable std::unordered_map<InodeId, bool> proven_;
  // Files that sessions have created, perhaps without an answer or a bit. No value: they are still being read.
  std::optional<std::multimap<InodeId, SessionId>> created_;
  Condition news_;
  TaskGroup tasks_;
};

}  // namespace cairn
