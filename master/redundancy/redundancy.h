// Redundancy judges one chunk: whether it is readable, how many losses it survives, and what it lacks. Ask it instead
// of comparing numbers of replicas with the goal. ChunkRecord::redundancy() builds one from a record.
//
// A pure, plain value. The state machine decides by its answers, and masters of different versions apply the same log.
// So the answers for existing records must never change.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/coding/code.h"
#include "common/proto/messages.h"

namespace cairn {

enum class ReplicaState : uint8_t {
  kCurrent = 1,  // has all data of the chunk's version (of an open chunk: all synced data)
  kJoining = 2,  // gets new writes of an open chunk, while older data is being copied (rule 6); not a copy
  kBad = 3,      // had a wrong checksum
  kMissing = 4,  // the server has reported that it does not have it
};

enum class ServerHealth : uint8_t {
  kAlive = 1,   // answers
  kSilent = 2,  // down for a moment: not used, but its copies still count
  kGone = 3,    // down for longer than a restart takes: its copies count only next to others (expected_copies())
  kDead = 4,    // out: down for so long that its chunks are copied elsewhere
};

// A copy is a current replica on a server that is alive. A coded chunk counts as the number of copies that would
// survive as many losses: with 4+2, six parts are three copies, and four are one.
class Redundancy {
 public:
  enum class Level : uint8_t {
    kUnreadable,
    kAtRisk,     // below its goal, and one more loss makes it unreadable
    kUnderGoal,  // below its goal, but it survives a loss
    kAtGoal,
    kOverGoal,
  };

  // A chunk without replicas. Call add() for each replica in its record, in any order.
  Redundancy(Goal goal, uint8_t min_copies) : goal_(goal), min_copies_(min_copies) {}
  // Likewise for a coded chunk, and its parts.
  Redundancy(const Code& code, uint8_t min_copies)
      : goal_(code.parity + 1), min_copies_(std::min(min_copies, goal_.copies())), bare_(code.data - 1u) {}
  void add(ReplicaState state, ServerHealth server);

  // ---- what it has

  uint32_t copies() const { return copies_; }
  bool is_readable() const { return copies_ > 0; }
  // How many more of its servers may fail while it stays readable. 0 if it is unreadable.
  uint32_t survivable_losses() const { return is_readable() ? copies_ - 1 : 0; }
  Level level() const;
  // Every replica is a copy: none is joining, bad, missing, or on a server that is down.
  bool all_usable() const { return usable_ == replicas_; }
  // It has exactly the copies of its goal, and no other replica. They may still be badly placed.
  bool is_in_order() const { return copies_ == goal_.copies() && all_usable(); }

  // ---- what it lacks

  bool is_under_goal() const { return copies_ < goal_.copies(); }
  bool is_over_goal() const { return copies_ > goal_.copies(); }
  // It has too few copies for fsync to succeed.
  bool is_under_minimum() const { return copies_ < min_copies_; }
  // The copies, and the current replicas that are worth waiting for although their servers are down (but not dead).
  // Waiting pays if the chunk survives another loss, or if at most one replica (two parts of 4+2) is down, and only for
  // a moment.
  uint32_t expected_copies() const;
  // How many copies repair should add now.
  uint32_t copies_to_add() const;

  // ---- which changes are safe

  // Whether a new set of replicas may replace this one: it must be readable, and may lose copies only down to the goal.
  bool may_become(const Redundancy& after) const;
  // How many copies a recovery or a private copy of a shared chunk must have: as many as now, but min_copies are
  // always enough.
  uint32_t copies_to_keep() const;
  // Whether writers can continue, if `other_servers` without a replica accept new copies.
  bool is_writable(uint64_t other_servers) const;

 private:
  Goal goal_;
  uint8_t min_copies_;
  uint32_t bare_ = 0;  // data parts minus one; each usable part beyond these counts as a copy
  uint32_t replicas_ = 0;
  uint32_t usable_ = 0;
  uint32_t copies_ = 0;
  uint32_t silent_ = 0, gone_ = 0;  // current replicas on servers with this health
};

}  // namespace cairn
