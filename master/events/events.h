// Events records elections, servers that leave or return, and administrators' actions, and answers `cairn events`.
//
// Loop thread only. Stop the RpcServer and await stop() before destroying it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/rpc/rpc.h"
#include "common/runtime/task_group.h"
#include "master/events/action_texts.h"
#include "master/events/event_list.h"
#include "master/events/server_watch.h"

namespace cairn {

class Events {
 public:
  // `chunkservers` returns them as the leader sees them.
  Events(MasterCore& core, std::function<std::vector<ServerStatus>()> chunkservers);
  void add_handler_to(RpcServer& server);

  // Records the election, and watches the servers until the term ends. Call it before any request is served.
  void start_leading();
  Task<void> stop() { return tasks_.stop(); }

  // For RpcServerOptions::run_audited. Records the request if it succeeds, before its answer is sent.
  Task<Result<RpcMessage>> run_audited(std::string name, RpcHandler handler, RpcRequest request);
  // Records an action that has succeeded.
  Task<void> record(SessionId session, TreeAction action);

 private:
  Task<Result<EventsReply>> list(EventsRequest request, RpcRequest rpc);
  void add_action(std::string text);
  Task<void> record_action(std::string text);
  Task<void> record_transfer(std::string text);
  Task<void> watch(uint64_t term, std::vector<WatchedServer> at_election);
  std::vector<WatchedServer> servers() const;

  MasterCore& core_;
  const std::function<std::vector<ServerStatus>()> chunkservers_;
  EventList list_;
  std::string last_action_;
  TimePoint last_action_at_{};
  TaskGroup tasks_;
};

}  // namespace cairn
