// BusyServers finds out why chunkservers answer late: it asks them how their disks work
// (docs/decisions/044-busy-disks.md). Callers wait for a busy server, and give up on others.
//
// The questions have connections of their own, because a server stops reading one that has too many requests.
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/proto/disk_work.h"
#include "common/rpc/rpc.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

// Overtime for as long as a function returns true.
template <class Function>
class OvertimeWhile final : public Overtime {
 public:
  explicit OvertimeWhile(Function function) : function_(std::move(function)) {}
  bool is_granted() override { return function_(); }

 private:
  Function function_;
};

class BusyServers {
 public:
  BusyServers(World& world, Hello hello);
  ~BusyServers();

  // Asks in the background, unless it has just done so. `link_delay`: the time that the network may take.
  void ask(const std::string& address, Duration link_delay);
  // Waits for the first answer, unless a recent question has ended.
  Task<void> wait_for_answer(std::string address);

  // No value: the server has not answered quickly in the last second.
  std::optional<Diagnosis> diagnosis(const std::string& address) const;
  bool is_busy(const std::string& address) const { return diagnosis(address) == Diagnosis::kBusy; }
  // Stricter, for a read that can use another replica: the server must not pause, and flash has no idle neighbor.
  bool is_worth_waiting_for(const std::string& address) const;

  // For later connections.
  void set_cluster(ClusterId cluster) { options_.hello.cluster = cluster; }
  Task<void> stop();

 private:
  struct Server;
  Task<void> ask_now(Server& server, Duration link_delay);

  World& world_;
  RpcClientOptions options_;
  std::map<std::string, std::unique_ptr<Server>> servers_;
  Condition answered_;
  TaskGroup tasks_;
};

}  // namespace cairn
