// DirectoryTurns: lets sessions whose changes of names in one directory keep colliding hold its exclusive lease in
// turns (docs/decisions/009-journals.md). Turns begin after 32 collisions (see works()), last at least 10 ms each, and
// end when the recent turns have changed fewer than 8 names each. The sessions also wait for their turn before they
// read the directory. Other sessions can cut a turn short with a recall. The caller queues sessions and grants the
// lease.
//
// Pure: time (milliseconds of the leader's boot clock) is an argument. Loop thread only. Bounded: it tracks at most
// `directories_max` directories; others have no turns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <unordered_map>

#include "common/base/ids.h"

namespace cairn {

class DirectoryTurns {
 public:
  explicit DirectoryTurns(size_t directories_max = 100'000) : directories_max_(directories_max) {}

  // The session is about to change names in the directory. `collides`: another session's change is under way there.
  void works(SessionId session, InodeId directory, bool collides, uint64_t now_ms);
  // Whether the session should get the exclusive lease when the current turn is over. Only the first 32 sessions since
  // the first collision get turns.
  bool due(SessionId session, InodeId directory) const;
  // Call this once per turn, when the previous holder has reported all its changes. If the recent turns changed too
  // few names, forgets the directory and its collisions. A slow handover makes the turn longer.
  void began(InodeId directory, uint64_t now_ms, uint64_t handover_ms = 0);
  // Adds to the number of names changed in the current turn.
  void used(InodeId directory, size_t names, uint64_t now_ms);
  // Delays the next turn, so that it does not overtake a waiting request or interrupt a listing. The current turn
  // then lasts 50 ms more, but at most 500 ms after it began. The first turn is not delayed.
  void delay(InodeId directory, uint64_t now_ms);
  // The holder has listed so many names, which it needs to use its turns. Also delays the next turn.
  void listed(InodeId directory, size_t names, uint64_t now_ms);
  // When the next turn may begin. Without a current turn, this time is in the past.
  uint64_t ends_ms(InodeId directory) const;

  // Forgets directories without a change for 1 s, which ends their turns. Call this regularly.
  void expire(uint64_t now_ms);

 private:
  struct Known {
    std::set<SessionId> sessions;  // that have changed names since the first collision
    uint32_t collisions = 0;
    uint64_t changed_ms = 0;
    uint64_t began_ms = 0;  // of the current turn; 0 before the first one
    uint64_t ends_ms = 0;
    size_t names = 0;  // changed in the current turn, plus a limited surplus of earlier turns
  };
  Known* find(InodeId directory);

  size_t directories_max_;
  std::unordered_map<InodeId, Known> known_;
};

}  // namespace cairn
