// The RPC methods: number, name, request, reply, and callers (callers.h). Numbers are never reused. A call looks like
// this (common/rpc/rpc_typed.h):
//
//   Result<Answer<EntryReply>> answer = co_await typed_call(client, LookupRequest{...}, options);
#pragma once

#include <cstdint>
#include <string_view>

#include "common/proto/callers.h"
#include "common/proto/messages.h"

namespace cairn {

template <class Request>
struct Method;  // { kId, kName, kCallers, Reply }

#define CAIRN_METHOD(number, name, request, reply, callers)   \
  template <>                                                 \
  struct Method<request> {                                    \
    static constexpr uint16_t kId = number;                   \
    static constexpr std::string_view kName = name;           \
    static constexpr Callers kCallers = Callers::callers;     \
    using Reply = reply;                                      \
  };

// client to master
CAIRN_METHOD(1, "open_session", OpenSessionRequest, OpenSessionReply, kClients)
CAIRN_METHOD(2, "renew_session", RenewSessionRequest, RenewSessionReply, kClients)
CAIRN_METHOD(3, "close_session", CloseSessionRequest, EmptyReply, kClients)
CAIRN_METHOD(4, "mutate", MutateRequest, MutationReply, kClients)
CAIRN_METHOD(5, "lookup", LookupRequest, EntryReply, kClients)
CAIRN_METHOD(6, "get_attributes", GetAttributesRequest, AttributesReply, kClients)
CAIRN_METHOD(7, "open", OpenRequest, AttributesReply, kClients)
CAIRN_METHOD(8, "close", CloseRequest, EmptyReply, kClients)
CAIRN_METHOD(9, "read_directory", ReadDirectoryRequest, ReadDirectoryReply, kClients)
CAIRN_METHOD(10, "read_link", ReadLinkRequest, ReadLinkReply, kClients)
CAIRN_METHOD(11, "get_xattr", GetXattrRequest, GetXattrReply, kClients)
CAIRN_METHOD(12, "list_xattr", ListXattrRequest, ListXattrReply, kClients)
CAIRN_METHOD(13, "stat_fs", StatFsRequest, StatFsReply, kClients)
CAIRN_METHOD(14, "get_layout", GetLayoutRequest, GetLayoutReply, kClients)
CAIRN_METHOD(15, "write_lease", WriteLeaseRequest, WriteLeaseReply, kClients)
CAIRN_METHOD(16, "release_write_lease", ReleaseWriteLeaseRequest, LeaseNumberReply, kClients)
CAIRN_METHOD(17, "open_chunk", OpenChunkRequest, OpenChunkReply, kClients)
CAIRN_METHOD(18, "replica_failed", ReplicaFailedRequest, OpenChunkReply, kClients)
CAIRN_METHOD(19, "renew_grant", RenewGrantRequest, ChunkGrant, kClients)
CAIRN_METHOD(20, "report_bad_replica", ReportBadReplicaRequest, EmptyReply, kClients)
CAIRN_METHOD(21, "refresh", RefreshRequest, RefreshReply, kClients)
CAIRN_METHOD(22, "take_recalls", TakeRecallsRequest, TakeRecallsReply, kClients)
CAIRN_METHOD(23, "answer_recalls", AnswerRecallsRequest, EmptyReply, kClients)
CAIRN_METHOD(24, "return_leases", ReturnLeasesRequest, LeaseNumberReply, kClients)
CAIRN_METHOD(25, "test_lock", TestLockRequest, TestLockReply, kClients)
CAIRN_METHOD(26, "wait_lock", WaitLockRequest, WaitLockReply, kClients)
CAIRN_METHOD(27, "cancel_wait", CancelWaitRequest, EmptyReply, kClients)
CAIRN_METHOD(28, "take_order", TakeOrderRequest, Order, kClients)
CAIRN_METHOD(29, "terms", TermsRequest, TermsReply, kClients)
CAIRN_METHOD(30, "tree_info", TreeInfoRequest, TreeInfoReply, kClients)
CAIRN_METHOD(31, "list_trash", ListTrashRequest, ListTrashReply, kClients)
CAIRN_METHOD(32, "accounts", AccountsRequest, AccountsReply, kClients)
CAIRN_METHOD(33, "report_activity", ReportActivityRequest, ReportActivityReply, kClients)
CAIRN_METHOD(34, "decode_chunk", DecodeChunkRequest, DecodeChunkReply, kClients)
CAIRN_METHOD(35, "rates", RatesRequest, RatesReply, kClients)
CAIRN_METHOD(36, "snapshot_changes", SnapshotChangesRequest, SnapshotChangesReply, kClients)
CAIRN_METHOD(37, "mirror_info", MirrorInfoRequest, MirrorInfoReply, kClients)
CAIRN_METHOD(38, "change_lists", ChangeListsRequest, ChangeListsReply, kClients)
CAIRN_METHOD(39, "read_changes", ReadChangesRequest, ReadChangesReply, kClients)
CAIRN_METHOD(40, "ask_space", AskSpaceRequest, AskSpaceReply, kClients)
// any program to chunkserver; a capability determines what it may do with which chunk
CAIRN_METHOD(100, "chunk_write", ChunkWriteRequest, ChunkWriteReply, kAnybody)
CAIRN_METHOD(101, "chunk_sync", ChunkSyncRequest, ChunkSyncReply, kAnybody)
CAIRN_METHOD(102, "chunk_read", ChunkReadRequest, ChunkReadReply, kAnybody)
CAIRN_METHOD(103, "chunk_map", ChunkMapRequest, ChunkMapReply, kAnybody)
CAIRN_METHOD(104, "chunk_write_many", ChunkWriteManyRequest, ChunkWriteReply, kAnybody)
CAIRN_METHOD(105, "write_files", WriteFilesRequest, WriteFilesReply, kAnybody)
CAIRN_METHOD(106, "chunk_relatives", ChunkRelativesRequest, ChunkRelativesReply, kAnybody)
CAIRN_METHOD(107, "shared_blocks", SharedBlocksRequest, SharedBlocksReply, kAnybody)
CAIRN_METHOD(108, "coded_read", CodedReadRequest, ChunkReadReply, kAnybody)
CAIRN_METHOD(109, "coded_map", CodedMapRequest, ChunkMapReply, kAnybody)
CAIRN_METHOD(110, "disk_work", DiskWorkRequest, DiskWorkReply, kAnybody)
// master to chunkserver
CAIRN_METHOD(150, "raise_version", RaiseVersionRequest, RaiseVersionReply, kMasters)
CAIRN_METHOD(151, "copy_chunk", CopyChunkRequest, RaiseVersionReply, kMasters)
CAIRN_METHOD(152, "seal_chunk", SealChunkRequest, RaiseVersionReply, kMasters)
CAIRN_METHOD(153, "delete_chunks", DeleteChunksRequest, EmptyReply, kMasters)
CAIRN_METHOD(154, "clone_chunk", CloneChunkRequest, RaiseVersionReply, kMasters)
CAIRN_METHOD(155, "stat_chunks", StatChunksRequest, StatChunksReply, kMasters)
CAIRN_METHOD(156, "set_disk", SetDiskRequest, EmptyReply, kMasters)
CAIRN_METHOD(157, "build_chunk", BuildChunkRequest, RaiseVersionReply, kMasters)
CAIRN_METHOD(158, "check_parts", CheckPartsRequest, EmptyReply, kMasters)
CAIRN_METHOD(159, "measure_chunk", MeasureChunkRequest, MeasureChunkReply, kMasters)
CAIRN_METHOD(160, "verify_chunk", VerifyChunkRequest, EmptyReply, kMasters)
// chunkserver to master
CAIRN_METHOD(200, "register_server", RegisterServerRequest, RegisterServerReply, kChunkservers)
CAIRN_METHOD(201, "heartbeat", HeartbeatRequest, HeartbeatReply, kChunkservers)
// administration
CAIRN_METHOD(250, "status", StatusRequest, StatusReply, kClients)
CAIRN_METHOD(251, "info", InfoRequest, InfoReply, kClients)
CAIRN_METHOD(252, "remove_server", RemoveServerRequest, RemoveServerReply, kAdmins)
CAIRN_METHOD(253, "master_status", MasterStatusRequest, MasterStatusReply, kAnybody)
CAIRN_METHOD(254, "add_master", AddMasterRequest, AddMasterReply, kGroup)
CAIRN_METHOD(255, "remove_master", RemoveMasterRequest, EmptyReply, kAdmins)
CAIRN_METHOD(256, "transfer_leadership", TransferLeadershipRequest, TransferLeadershipReply, kAdmins)
CAIRN_METHOD(257, "care_for_server", CareForServerRequest, CareForServerReply, kAdmins)
CAIRN_METHOD(258, "set_balancing", SetBalancingRequest, EmptyReply, kAdmins)
CAIRN_METHOD(259, "server_disks", ServerDisksRequest, ServerDisksReply, kClients)
CAIRN_METHOD(260, "revoke", RevokeRequest, RevokeReply, kAdmins)
CAIRN_METHOD(261, "set_export", SetExportRequest, SetExportReply, kAdmins)
CAIRN_METHOD(262, "check_stop", CheckStopRequest, CheckStopReply, kAnybody)
CAIRN_METHOD(263, "activity", ActivityRequest, ActivityReply, kAdmins)
CAIRN_METHOD(264, "trace", TraceRequest, TraceReply, kAdmins)
CAIRN_METHOD(265, "examine", ExamineRequest, ExamineReply, kAdmins)
CAIRN_METHOD(280, "export", ExportRequest, ExportReply, kAdmins)
CAIRN_METHOD(281, "restore_status", RestoreStatusRequest, RestoreStatusReply, kAdmins)
CAIRN_METHOD(282, "accept_restore", AcceptRestoreRequest, EmptyReply, kAdmins)
CAIRN_METHOD(290, "list_locks", ListLocksRequest, ListLocksReply, kClients)
CAIRN_METHOD(291, "break_locks", BreakLocksRequest, BreakLocksReply, kAdmins)
CAIRN_METHOD(292, "why", WhyRequest, WhyReply, kClients)
CAIRN_METHOD(293, "repair_metadata", RepairMetadataRequest, RepairMetadataReply, kAdmins)
CAIRN_METHOD(294, "check_server", CheckServerRequest, CheckServerReply, kAdmins)
CAIRN_METHOD(295, "events", EventsRequest, EventsReply, kAdmins)
CAIRN_METHOD(296, "locked_snapshots", LockedSnapshotsRequest, LockedSnapshotsReply, kClients)
CAIRN_METHOD(298, "finalize", FinalizeRequest, FinalizeReply, kAdmins)
CAIRN_METHOD(299, "set_default_goal", SetDefaultGoalRequest, SetDefaultGoalReply, kAdmins)
// `cairn snapshot unlock`, with the certificate of a master
CAIRN_METHOD(297, "unlock_snapshots", UnlockSnapshotsRequest, UnlockSnapshotsReply, kMasters)
// `cairn rescue` to chunkserver, with the certificate of a master
CAIRN_METHOD(283, "list_chunks", ListChunksRequest, ListChunksReply, kMasters)
CAIRN_METHOD(284, "read_kept_dump", ReadKeptDumpRequest, ChunkReadReply, kMasters)

#undef CAIRN_METHOD

}  // namespace cairn
