// Examiner answers ExamineRequest: a server's clock, limits and disks, for `cairn doctor`.
//
// Loop thread only. Stop the RpcServer before destroying it.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/rpc_typed.h"

namespace cairn {

class Examiner {
 public:
  // `folders`: the server's data directories.
  Examiner(World& world, std::vector<std::string> folders) : world_(world), folders_(std::move(folders)) {}
  void add_handler_to(RpcServer& server) { add_handler(server, this, &Examiner::examine); }

 private:
  Task<Result<ExamineReply>> examine(ExamineRequest request, RpcRequest rpc);

  World& world_;
  const std::vector<std::string> folders_;
  std::unique_ptr<BlockingPool> pool_;  // created by the first request
};

}  // namespace cairn
