// Events records elections, servers that leave or return, administrators' actions, and data that a full cluster
// deletes. It answers `cairn events`.
//
// Loop thread only. Lives for one term.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/rpc/rpc.h"
#include "common/runtime/task_group.h"
#include "master/core/method_table.h"
#include "master/events/action_texts.h"
#include "master/events/event_list.h"
#include "master/events/server_watch.h"

namespace cairn {

class Events {
 public:
  // `chunkservers` returns them as the leader sees them.
  Events(MasterCore& core, std::function<std::vector<ServerStatus>()> chunkservers);
  void add_handlers(MethodTable& methods);

  // Records the election, and watches the servers until the term ends. Call it before any request is served.
  void start();

  // These record an action that has succeeded.
  Task<void> record(SessionId session, TreeAction action, std::string certificate);
  Task<void> record_action(std::string text);
  // Records a transfer of the leadership that is about to begin.
  Task<void> record_transfer(std::string text);
  // These events are stored within a second.
  void record_lack_of_space(std::string text);
  void record_need(std::string text);  // that has ended a silent session

 private:
  Task<Result<EventsReply>> list(EventsRequest request, RpcRequest rpc);
  void add_action(std::string text);
  Task<void> watch(std::vector<WatchedServer> at_election);
  std::vector<WatchedServer> servers() const;

  MasterCore& core_;
  const std::function<std::vector<ServerStatus>()> chunkservers_;
  EventList list_;
  std::string last_action_;
  TimePoint last_action_at_{};
  TaskGroup tasks_;
};

}  // namespace cairn
