// MetaService: requests of clients (methods 1 to 40), and metadata repairs. Checks the session and the client's rights,
// reads the state, and adds leases to the answers.
//
// Loop thread only. Lives for one term.
#pragma once

#include "common/rpc/rpc_typed.h"
#include "master/access/client_rights.h"
#include "master/chunks/chunks.h"
#include "master/core/core.h"
#include "master/core/method_table.h"
#include "master/events/events.h"
#include "master/service/change_service.h"
#include "master/service/export_control.h"
#include "master/service/export_gate.h"
#include "master/service/export_moves.h"
#include "master/service/journals.h"
#include "master/service/meta_decisions.h"
#include "master/service/meta_leases.h"
#include "master/service/meta_locks.h"
#include "master/service/meta_mutations.h"
#include "master/service/meta_open_files.h"
#include "master/service/meta_repairs.h"
#include "master/service/object_locks.h"
#include "master/sessions/removals.h"
#include "master/sessions/sessions.h"

namespace cairn {

class MetaService {
 public:
  // `inodes_max`: see MetaDecisions. `change_lists_bytes`: the limit for all lists of changes together.
  MetaService(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Trees& trees,
              ClientRights& rights, Events& events, uint64_t inodes_max, uint64_t change_lists_bytes);
  void add_handlers(MethodTable& methods);

 private:
  // Adds a handler for requests within a session. Before it is called, this is verified: the session exists and belongs
  // to the client, and the client's exports permit the request.
  template <class Request, class Function>
  void add(MethodTable& methods, Function answer);
  template <class Request, class Returned>
  void add(MethodTable& methods, Returned (MetaService::*answer)(Request, RpcRequest)) {
    add<Request>(methods, [this, answer](Request&& request, RpcRequest&& rpc) {
      return (this->*answer)(std::move(request), std::move(rpc));
    });
  }
  // Like run_handler(), for replies with a lease. They wait until the session's footprint is in the log.
  template <class Request, class Function>
  Task<Result<RpcMessage>> run_granting(Function answer, Request request, RpcRequest rpc);

  Task<Result<OpenSessionReply>> open_session(OpenSessionRequest request, RpcRequest rpc);
  Task<Result<RenewSessionReply>> renew_session(RenewSessionRequest request, RpcRequest rpc);
  Task<Result<ReportActivityReply>> report_activity(ReportActivityRequest request, RpcRequest rpc);
  Task<Result<EmptyReply>> close_session(CloseSessionRequest request, RpcRequest rpc);

  Task<Result<EmptyReply>> answer_recalls(AnswerRecallsRequest request, RpcRequest) {
    co_return recalls_.answer(request);
  }
  Task<Result<LeaseNumberReply>> return_leases(ReturnLeasesRequest request, RpcRequest) {
    co_return recalls_.give_back(request);
  }

  Task<Result<MutationReply>> mutate(MutateRequest request, RpcRequest rpc);
  Task<Result<RepairMetadataReply>> repair_metadata(RepairMetadataRequest request, RpcRequest rpc) {
    const Result<void> allowed = trees_.locks().check_may_endanger(*rpc.connection, "a repair");
    if (!allowed) co_return allowed.error();
    Result<RepairMetadataReply> reply = co_await repairs_.repair(std::move(request), rpc.deadline);
    co_return reply;
  }

  Task<Result<EntryReply>> lookup(LookupRequest request, RpcRequest rpc);
  Task<Result<AttributesReply>> get_attributes(GetAttributesRequest request, RpcRequest rpc);
  Task<Result<EmptyReply>> close(CloseRequest request, RpcRequest rpc);
  Task<Result<RefreshReply>> refresh(RefreshRequest request, RpcRequest rpc);
  Task<Result<ReadDirectoryReply>> read_directory(ReadDirectoryRequest request, RpcRequest rpc);
  Task<Result<ReadLinkReply>> read_link(ReadLinkRequest request, RpcRequest rpc);
  Task<Result<GetXattrReply>> get_xattr(GetXattrRequest request, RpcRequest rpc);
  Task<Result<ListXattrReply>> list_xattr(ListXattrRequest request, RpcRequest rpc);
  Task<Result<StatFsReply>> stat_fs(StatFsRequest request, RpcRequest rpc);

  Task<Result<OpenChunkReply>> open_chunk(OpenChunkRequest request, RpcRequest rpc);
  Task<Result<GetLayoutReply>> get_layout(GetLayoutRequest request, RpcRequest rpc);
  Task<Result<LeaseNumberReply>> release_write_lease(ReleaseWriteLeaseRequest request, RpcRequest) {
    co_return leases_.release_write_lease(request);
  }
  Task<Result<EmptyReply>> report_bad_replica(ReportBadReplicaRequest request, RpcRequest rpc);

  Task<Result<TermsReply>> terms(TermsRequest request, RpcRequest rpc);
  Task<Result<TreeInfoReply>> tree_info(TreeInfoRequest request, RpcRequest rpc);
  Task<Result<ListTrashReply>> list_trash(ListTrashRequest request, RpcRequest rpc);
  Task<Result<AccountsReply>> accounts(AccountsRequest request, RpcRequest rpc);

  // Call this first for each request.
  Result<void> arrived(SessionId session, const RpcRequest& rpc);
  // The same, and the session exists.
  Result<void> ready(SessionId session, const RpcRequest& rpc);

  MasterCore& core_;
  ClientRights& rights_;
  Events& events_;
  LeaseTable& table_;
  Footprints& footprints_;
  NameTurns& turns_;
  Recalls& recalls_;
  Writers& writers_;
  Sessions& sessions_;
  Chunks& chunks_;
  Trees& trees_;
  Removals removals_;
  ObjectLocks objects_;
  ClaimGuard claims_;
  ExportControl exports_;
  ExportMoves moves_;
  MetaLeases leases_;
  ExportGate gate_;
  MetaOpenFiles files_;
  MetaLocks locks_;
  MetaDecisions decisions_;
  MetaMutations mutations_;
  Journals journals_;
  MetaRepairs repairs_;
  ChangeService changes_;
};

}  // namespace cairn
