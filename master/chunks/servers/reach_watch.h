// ReachWatch calls the chunkservers that send heartbeats. A heartbeat does not prove that the advertised address leads
// to its sender (docs/decisions/054-reachability.md). If most calls fail, the fault is probably the leader's own.
//
// Event-loop thread only. Lives for one term.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

class ReachWatch {
 public:
  ReachWatch(ChunkRoom& room, ServerConnections& connections)
      : room_(room), connections_(connections), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start() { tasks_.spawn(run()); }

 private:
  struct Check {
    TimePoint began{};
    bool running = false;
    uint64_t confirmed = 0;  // the last incarnation that has answered
  };

  Task<void> run();
  void begin_checks(TimePoint round);
  Task<void> check(ServerId id);
  Task<Result<void>> call(ServerId id, std::string address, uint64_t incarnation);
  void note(ServerId id, const Result<void>& reached);
  void judge_leader();
  void judge_silence();
  void plan_step_aside();
  Task<void> step_aside();

  ChunkRoom& room_;
  ServerConnections& connections_;
  std::map<ServerId, Check> checks_;
  TimePoint patient_until_ = kNever;  // set while no chunkserver sends heartbeats
  TimePoint step_aside_at_ = kNever;
  TaskGroup tasks_;
};

}  // namespace cairn
