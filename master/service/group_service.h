// GroupService: shows and changes the group of masters for administrators (methods 253 to 256).
//
// Loop thread only. Stop the RpcServer, then await stop() before destroying it.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "common/rpc/rpc_typed.h"
#include "master/core/core.h"
#include "master/service/raft_peers.h"

namespace cairn {

class GroupService {
 public:
  GroupService(MasterCore& core, ClusterId cluster, std::string address, std::string program);
  void add_handlers(RpcServer& server);
  // This master's answer to master_status.
  MasterStatusReply status() const;
  // The master no longer counts as a voter from now on.
  void begin_stopping() { stopping_ = true; }
  void update_metrics() const;
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<Result<MasterStatusReply>> master_status(MasterStatusRequest request, RpcRequest rpc);
  Task<Result<AddMasterReply>> add_master(AddMasterRequest request, RpcRequest rpc);
  Task<Result<EmptyReply>> remove_master(RemoveMasterRequest request, RpcRequest rpc);
  Task<Result<TransferLeadershipReply>> transfer_leadership(TransferLeadershipRequest request, RpcRequest rpc);
  Task<Result<RpcMessage>> join_group(RpcRequest request);
  // Invites the master at `address`. A master that was waiting then belongs to this cluster.
  Task<Result<JoinAnswer>> invite(std::string address, TimePoint deadline);
  // Whether to keep waiting for the master at `address`, which has not answered an invitation.
  bool may_be_reopening(const std::string& address);
  Result<void> check_own_address() const;
  Task<Result<void>> remove_predecessor(std::string address, TimePoint deadline);
  // Limits a deadline to kChangeMax from now.
  TimePoint bounded(TimePoint deadline) const;

  MasterCore& core_;
  ClusterId cluster_;
  std::string address_;
  std::string program_;
  bool stopping_ = false;
  std::map<MasterId, TimePoint> unanswered_since_;  // of members that are being added
  TaskGroup tasks_;
};

// Adds the handlers of a master that is not in a group yet: master_status reports this, all other requests get
// kNotLeader.
void add_waiting_handlers(RpcServer& server, std::function<std::string()> address, std::string program);

}  // namespace cairn
