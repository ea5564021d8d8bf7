// SurvivalWatch gathers the facts for the judgement of survival (master/survival): the census, and what the
// chunkservers have reported. It has the census taken when there is none, or when a server's place has changed. And it
// tells repair when misplaced chunks can move.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/servers/down_copies.h"
#include "master/survival/survival.h"

namespace cairn {

// As JudgedServer::disks.
std::set<uint64_t> disks_taking_data(const SpaceReport& space);

class SurvivalWatch {
 public:
  SurvivalWatch(ChunkRoom& room, const DownCopies& down, Repair& repair)
      : room_(room), down_(down), repair_(repair), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start();

  // As if the servers `without` were down. If the facts are not known, the error's text completes "not known, because".
  Result<SurvivalFacts> facts(std::span<const ServerId> without = {}) const;
  Judgement judge(std::span<const ServerId> without = {}) const;

 private:
  enum class Fit : uint8_t {
    kExact,
    kTooClose,  // it takes two machines for one, which errs on the safe side
    kWrong,
  };
  Fit fit_of(const Census& census) const;
  Result<void> check_usable(const Census& census) const;
  JudgedServer judged_server(ServerId id, const ServerPlace& place) const;

  Task<void> run();
  void hasten_moves();

  ChunkRoom& room_;
  const DownCopies& down_;
  Repair& repair_;
  TimePoint servers_due_{};                 // chunkservers have had their time to find this leader
  TimePoint judged_{};                      // by hasten_moves()
  std::optional<uint64_t> movable_chunks_;  // at that time
  TaskGroup tasks_;
};

}  // namespace cairn
