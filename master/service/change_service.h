// ChangeService applies a client's exports to its requests about lists of changes.
//
// Loop thread only. Lives for one term.
#pragma once

#include "master/access/client_rights.h"
#include "master/changes/change_readers.h"
#include "master/sessions/sessions.h"

namespace cairn {

class ChangeService {
 public:
  // `total_max_bytes`: the limit for all lists together.
  ChangeService(MasterCore& core, ClientRights& rights, uint64_t total_max_bytes)
      : core_(core), rights_(rights), total_max_bytes_(total_max_bytes), readers_(core) {}

  // Sets the fields that only the leader may set. Call this for each mutation.
  void complete(MutateRequest& request, const RpcConnection& connection) const;
  Task<Result<ChangeListsReply>> describe(ChangeListsRequest request, const RpcConnection& connection);
  Task<Result<ReadChangesReply>> read(ReadChangesRequest request, RpcRequest rpc);

 private:
  // Answers ChangeListsRequest::path_below. `client`: null if no exports restrict it.
  Task<Result<ChangeListsReply>> find_path(ChangeListsRequest request, ClientRights::ClientRef client);

  MasterCore& core_;
  ClientRights& rights_;
  const uint64_t total_max_bytes_;
  ChangeReaders readers_;
};

}  // namespace cairn
