// Families keeps chunks that share blocks together when they are copied, so that they share the blocks on the target,
// too (docs/decisions/019-copies-keep-sharing.md). A chunk and its relatives are a family. The records do not name
// them: the source of each copy finds them on its disk.
//
// Event-loop thread only. Its tasks must end before it is destroyed.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <vector>

#include "master/chunks/chunk_room.h"
#include "master/placement/repair_plan.h"

namespace cairn {

class Families {
 public:
  explicit Families(ChunkRoom& room) : room_(room), unlocked_(room.core.world().executor()) {}

  // The relatives of the step's chunk on its source, the nearest first. None if the step copies nothing, or if the
  // source does not answer: repair never depends on it.
  Task<std::vector<ChunkId>> relatives(RepairStep step);

  // Members of a family are copied one at a time, because a copy can only share with relatives that have arrived.
  Task<void> lock(RepairStep step, std::vector<ChunkId> relatives);
  void unlock(ChunkId chunk);
  // True if a chunk that lacks copies waits for its family's lock.
  bool repair_waits() const { return repairs_waiting_ > 0; }

  // A server with a relative, if one is as well placed as the step's target. Otherwise that target.
  Task<ServerId> target(RepairStep step, std::vector<ChunkId> relatives);
  // The step that moves `relative` between the same servers as `moved`. Nullopt if it should stay.
  Task<std::optional<RepairStep>> follower(RepairStep moved, ChunkId relative);

 private:
  Task<Result<ChunkRelativesReply>> ask(ServerId server, RepairStep step);

  ChunkRoom& room_;
  std::set<ChunkId> lock_holders_;  // the chunks that have their family's lock
  size_t repairs_waiting_ = 0;
  Condition unlocked_;
};

}  // namespace cairn
