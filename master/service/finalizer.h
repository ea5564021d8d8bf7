// Finalizer ends an upgrade: it stores this release's apply level, after which the previous release cannot read the
// metadata. It does so for `cairn cluster finalize`, or when all servers have run this release for long enough.
//
// That time is only in memory, because the previous release must be able to read all stored state. So an election
// restarts it.
//
// Loop thread only. Lives for one term.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/chunks/overview.h"
#include "master/core/core.h"
#include "master/core/method_table.h"
#include "master/events/events.h"

namespace cairn {

// One phrase for each server that prevents finalizing, up to a limit. Each master must be able to apply the next
// entry. A chunkserver that stays down is not an obstacle, because it may never return.
std::vector<std::string> finalize_obstacles(const std::vector<GroupMember>& masters,
                                            const std::vector<ServerRelease>& chunkservers);

class Finalizer {
 public:
  // `after`: the time without obstacles after which the leader finalizes automatically.
  Finalizer(MasterCore& core, const Overview& overview, Events& events, Duration after);
  void add_handlers(MethodTable& methods) { methods.add(this, &Finalizer::finalize); }
  void start() { tasks_.spawn(run()); }

  FormatStatus status();

 private:
  Task<Result<FinalizeReply>> finalize(FinalizeRequest request, RpcRequest rpc);
  Task<void> run();
  bool is_finalized() const { return core_.machine().counters().level >= kApplyLevel; }
  // Returns the obstacles, and starts or clears `due_`.
  std::vector<std::string> look();

  MasterCore& core_;
  const Overview& overview_;
  Events& events_;
  const Duration after_;
  std::optional<TimePoint> due_;  // no value: there are obstacles
  TaskGroup tasks_;
};

}  // namespace cairn
