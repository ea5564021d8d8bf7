// Messages of chunkservers and administrators to masters, as C++ types. control.capnp and admin.capnp describe each
// field.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/export_rule.h"
#include "common/base/ids.h"
#include "common/base/revoked_name.h"
#include "common/proto/chunk_types.h"
#include "common/proto/meta_types.h"

namespace cairn {

// ---------------------------------------------------------------- chunkserver to master

struct DiskReport {
  uint64_t store = 0;  // id of the directory
  std::string folder;
  uint64_t total_bytes = 0, free_bytes = 0;
  uint64_t chunks = 0;
  std::string state;          // "ok", "draining", "empty", "slow", "failed"
  std::string reason;         // of the state, for people
  std::string device, smart;  // description of the disk, and its own health report
};
struct SpaceReport {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;  // for new data, without the reserve
  uint64_t chunks = 0;
  uint32_t stores = 0;           // data directories in use
  uint32_t stores_failed = 0;
  std::vector<std::string> failures;  // one per failed directory: "DIRECTORY: reason"
  std::vector<DiskReport> disks;      // omitted in StatusReply, where they might not fit
};
struct RegisterServerRequest {
  ServerId server;
  ClusterId cluster;    // 0: a new server, which belongs to none; the answer contains it
  std::string address;  // where clients and other servers reach it
  std::string domain;   // failure domain ("room/rack1"); empty: not configured
  std::string program;
  uint64_t incarnation = 0;
  std::string boot_id;
  SpaceReport space;
  std::vector<std::string> labels;  // of the server; files can prefer them
  std::vector<ServerId> formerly;   // servers that its data directories belonged to before
};
struct CapabilityKey { uint32_t id = 0; std::string key; };
struct RegisterServerReply {
  ClusterId cluster;
  uint64_t term = 0;
  uint64_t log_time_ms = 0;
  std::vector<CapabilityKey> keys;
  uint32_t heartbeat_ms = 0;
  uint64_t revocations = 0;
  std::vector<RevokedName> revoked;
};
struct HeartbeatRequest {
  ServerId server;
  uint64_t incarnation = 0;
  SpaceReport space;
  std::vector<ChunkId> bad_chunks;     // with a wrong checksum or on a failed disk, since the last heartbeat
  uint64_t copy_bytes_per_second = 0;  // what copies may use without slowing down clients; 0: unknown
  uint64_t revocations = 0;            // number of the server's list of revoked names
};
struct HeartbeatReply {
  uint64_t term = 0;
  uint64_t log_time_ms = 0;
  std::vector<CapabilityKey> keys;
  bool register_again = false;
  uint64_t revocations = 0;
  std::vector<RevokedName> revoked;
};
// A page of the list of all chunks on the server, which it sends after registering. After the last page, the master
// compares the list with its records.
struct ChunkReportRequest { ServerId server; uint64_t incarnation = 0; bool first = false; bool last = false; std::vector<ReplicaStatus> chunks; };

// ---------------------------------------------------------------- administration

// Revokes all certificates with this name. Without a name, only returns the list.
struct RevokeRequest {
  std::string name;
};
struct RevokeReply {
  std::vector<RevokedName> revoked;
  uint32_t sessions = 0;  // number of sessions that were ended
};

// Sets or removes an export rule. Without a client in the rule, only returns the list. The master finds
// ExportRule::directory by the path.
struct SetExportRequest {
  ExportRule rule;
  bool remove = false;
};
struct SetExportReply {
  std::vector<ExportRule> rules;
  uint32_t sessions = 0;  // number of sessions that were ended because they have fewer rights now
};

struct StatusRequest {
  SessionId sessions_after;   // return sessions with higher ids
  uint32_t sessions_max = 0;  // at most; 0: as many as fit into one answer
};
struct ServerStatus {
  ServerId server;
  std::string address, domain, program;
  bool alive = false;
  uint64_t silent_ms = 0;        // since its last heartbeat
  SpaceReport space;
  bool draining = false;        // all its chunks are being moved to other chunkservers
  uint64_t chunks_left = 0;     // while draining: chunks that still have to be moved
  uint64_t maintenance_ms = 0;  // time left until it is expected back; 0: not in maintenance
  std::vector<std::string> labels;
};
struct SessionStatus {
  SessionId session;
  std::string host, mountpoint, program;
  uint64_t idle_ms = 0, open_files = 0;
  uint64_t shared_leases = 0, exclusive_leases = 0, unanswered_recalls = 0;
  MountRestarts restarts = {};
};
struct ChunkHealth {
  uint64_t total = 0, healthy = 0, under_goal = 0, at_risk = 0, lost = 0, open = 0, unverified = 0, over_goal = 0, garbage = 0;
  bool counting = false;  // still counting: the numbers of chunks without enough copies are lower bounds
};
struct RepairStatus {
  uint64_t last_copies = 0;  // chunks with one reachable copy that need more
  uint64_t under_goal = 0;   // other chunks with too few copies
  uint64_t misplaced = 0;    // chunks with a copy in the wrong place, or with one too many
  bool more = false;         // there are more such chunks than are counted here
  uint32_t running = 0;      // copies in progress
  uint64_t chunks_per_minute = 0, bytes_per_second = 0;
  bool balancing = false;    // chunks are being moved to emptier chunkservers
  bool balance_off = false;  // an administrator has turned rebalancing off
};
struct StatusReply {
  ClusterId cluster;
  std::string program;
  uint64_t term = 0;
  uint64_t log_time_ms = 0;
  uint64_t inodes = 0;
  uint64_t applied_index = 0;
  uint8_t default_goal = 0;
  ChunkHealth health;
  std::vector<ServerStatus> servers;
  std::vector<SessionStatus> sessions;
  std::vector<std::string> warnings;  // sentences for people
  uint64_t sessions_total = 0;        // 0: a master of 5ff77f7, which lists all of them
  bool more_sessions = false;         // there are sessions after the last one in `sessions`
  RepairStatus repair;
  uint32_t exports = 0;     // number of export rules; 0: none has been set
  bool restricted = false;  // false: every client can access everything as root
  ChunkHealth reachable;    // without copies on chunkservers that are down; total 0: a master up to 76cd37c
};
struct InfoRequest { InodeId inode; uint64_t first_index = 0; uint32_t count = 1024; };
struct ReplicaInfo { ServerId server; std::string address; bool alive = false; std::string state; };  // state: "ok", "missing", "unverified", "bad", ...
struct ChunkInfo {
  uint64_t index = 0;
  ChunkId chunk;
  uint64_t version = 0;
  ChunkState state = ChunkState::kSealed;
  uint32_t length = 0;
  std::vector<ReplicaInfo> replicas;
  uint32_t places = 0;  // number of references from files
};
// Removes a chunkserver that will not return from the records, with its replicas. kBusy: it was active recently.
// kNotEmpty: some chunks have no other copy that can be reached now, and `force` is not set.
struct RemoveServerRequest { ServerId server; bool force = false; };
struct RemoveServerReply {
  uint64_t chunks = 0;               // number of chunks that had a replica on it
  uint64_t lost = 0;                 // of these, chunks without a replica elsewhere
  std::vector<InodeId> lost_inodes;  // the first few files with lost chunks
};
struct InfoReply {
  Attributes attributes;
  std::vector<ChunkInfo> chunks;
  uint64_t chunks_total = 0;
  std::string label;  // of the preferred chunkservers; empty: any
};

enum class ServerCare : uint8_t {
  kDrain = 1,  // move all chunks to other chunkservers, and place no new ones on it
  kUndrain = 2,
  kMaintenance = 3,  // it will be away for a while: place no new chunks on it, and do not replace its copies
};
struct CareForServerRequest {
  ServerId server;
  ServerCare care = ServerCare::kDrain;
  uint64_t for_ms = 0;  // duration of kMaintenance; 0: end it
  std::string folder;   // kDrain, kUndrain: only this data directory
};
struct CareForServerReply {
  uint64_t chunks = 0;  // on the chunkserver
  std::string warning;  // for people: a reason against it
};
struct SetBalancingRequest {
  bool off = false;
};
struct ServerDisksRequest {
  ServerId server;  // 0: all
  ServerId after;   // return chunkservers with higher ids
};
struct ServerDisksReply {
  std::vector<ServerStatus> servers;
  bool more = false;
};

// Checks whether all chunks stay readable and writable if these chunkservers stop together: one page of the chunks of
// `server`, which is one of them.
struct CheckStopRequest {
  std::vector<ServerId> servers;
  ServerId server;
  ChunkId after;
};
// A chunk on several of the chunkservers counts only for the first of them.
struct CheckStopReply {
  uint64_t chunks = 0;            // checked in this page
  uint64_t unreadable = 0;        // chunks without a reachable copy
  uint64_t unwritable = 0;        // chunks with a reachable copy, but too few for writers
  std::vector<InodeId> inodes;    // the first few files with such chunks
  std::vector<ServerId> missing;  // chunkservers whose copies of them do not count: down, or still reporting
  uint32_t takers_left = 0;       // number of remaining chunkservers that can take new chunks
  uint32_t takers_needed = 0;     // number that new files need, but at most those that are available now
  ChunkId next;                   // last chunk of this page
  bool last = false;
};

// ---------------------------------------------------------------- the masters' group

enum class MasterRole : uint8_t {
  kVoter = 1,    // votes in elections and on log entries
  kStandby = 2,  // has the log, but no vote
  kSpare = 3,    // is only known to the group; must catch up before its role can change
};
struct MasterMember {
  MasterId master;
  std::string address;
  MasterRole role = MasterRole::kVoter;
  uint64_t match_index = 0;  // its log is on disk and equal to the leader's up to here; 0: not known by this master
  uint64_t silent_ms = 0;    // since the leader last heard from it; 0: the leader itself, or unknown
};
// Every master answers this request, not only the leader.
struct MasterStatusRequest {};
struct MasterStatusReply {
  ClusterId cluster;
  MasterId master;  // the answering master
  std::string address;
  std::string program;
  bool leading = false;
  bool joining = false;  // its directory belongs to no group yet; it waits for `add_master`
  uint64_t term = 0;
  MasterId leader;  // 0: unknown
  std::string leader_address;
  uint64_t last = 0;  // log index: the newest entry on its disk
  uint64_t committed = 0;
  uint64_t applied = 0;
  uint64_t first = 0;       // the oldest entry in its log
  uint64_t checkpoint = 0;  // the newest durable checkpoint
  uint64_t log_bytes = 0;   // on its disk, including segments kept for reuse
  bool disk_low = false;    // less free space than the reserve
  std::vector<MasterMember> members;
  uint64_t disk_free_bytes = 0;   // of the disk with its log
  uint64_t disk_total_bytes = 0;  // 0: unknown
};
// Adds the master that waits at `address` to the group, as a voter. This may take minutes, because the master first
// copies the state. A repeated request continues where the previous one stopped, and succeeds immediately if the master
// is a voter.
struct AddMasterRequest { std::string address; };
struct AddMasterReply { MasterId master; };
struct RemoveMasterRequest { MasterId master; };
struct TransferLeadershipRequest { MasterId to; };  // zero: to any that is up to date
struct TransferLeadershipReply { MasterId leader; };

// ---------------------------------------------------------------- metadata dumps (common/dump) and recovery

// Returns one part of a metadata dump in the payload. `export_id` 0 begins a new dump. The last part can be requested
// again, in case its answer was lost. `locks`: include file locks, which a recovery does not need.
struct ExportRequest { uint64_t export_id = 0; uint64_t part = 0; bool locks = false; };
struct ExportReply { uint64_t export_id = 0; bool last = false; };
// A chunk that is on chunkservers but in no file, or in a file but on no chunkserver.
struct UnknownChunk { ChunkId chunk; InodeId inode; uint64_t index = 0; uint32_t length = 0; uint64_t version = 0; uint32_t replicas = 0; };
struct RestoreStatusRequest { ChunkId after; uint32_t count = 1024; };
struct RestoreStatusReply {
  bool restored = false;  // and not accepted yet
  bool from_chunkservers = false;
  int64_t taken_ns = 0;
  bool finished = false;  // all chunkservers have reported, so chunks can be used
  std::vector<std::string> waiting_for;
  uint64_t unknown_chunks = 0, unknown_bytes = 0;
  uint64_t stale_replicas = 0;  // replicas of known chunks on chunkservers that are not in the chunk's record
  uint64_t lost_chunks = 0;
  std::vector<UnknownChunk> chunks, lost;
};
// Ends a recovery: chunks that only chunkservers know are deleted. kBusy: some chunkservers have not reported yet.
struct AcceptRestoreRequest {};

// ---------------------------------------------------------------- cairn fsck

// Encoded log commands of type RepairMetadata (master/namespace/command.h). Each is executed or refused separately.
struct RepairMetadataRequest { std::vector<std::string> repairs; };
struct RepairOutcome { uint16_t error = 0; std::string context; };  // ErrorCode; 0: done
struct RepairMetadataReply { std::vector<RepairOutcome> outcomes; };
// Compares a page of a chunkserver's chunks with the records. With `report_again`, the chunkserver reports all its
// chunks again instead, and the master corrects the differences: it replaces missing copies, and deletes unneeded ones
// after the grace time.
struct CheckServerRequest { ServerId server; ChunkId after; bool report_again = false; };
struct CheckServerReply {
  uint64_t held = 0;
  // `missing`: in the records, but not on the chunkserver. `old`: on the chunkserver with a lower version. `unknown`:
  // on the chunkserver, but not needed.
  std::vector<UnknownChunk> missing, old, unknown;
  ChunkId next;  // last chunk of this page
  bool last = false;
};

// ---------------------------------------------------------------- locks and leases (cairn lock, cairn why)

struct SessionName { SessionId session; std::string host; std::string mountpoint; };
struct LockInfo {
  InodeId inode;
  FileLock lock;
  bool waits = false;  // the session waits for the lock; otherwise it has it
};
// Locks of one inode, including those that only the holder of its exclusive lease knows. 0: all that the master knows.
struct ListLocksRequest { InodeId inode; };
struct ListLocksReply {
  std::vector<LockInfo> locks;
  std::vector<SessionName> sessions;  // all that occur in `locks`
  bool more = false;                  // there are more locks than fit here
};
struct BreakLocksRequest { InodeId inode; };
struct BreakLocksReply { std::vector<LockInfo> locks; std::vector<SessionName> sessions; };  // that were taken away

struct LeaseInfo {
  SessionId session;
  bool exclusive = false;
  bool recalled = false;     // it has not answered a recall
  uint64_t recalled_ms = 0;  // time since that recall
};
struct ChangeInfo {
  SessionId session;  // that makes the change; 0: the master itself
  // What other sessions have to drop from their caches. kExclusive: the session requests the exclusive lease.
  RecallKind kind = RecallKind::kAttributes;
  std::string name;                    // kName
  uint64_t unanswered = 0;             // number of recalls that it waits for
};
struct WhyRequest { InodeId inode; };
struct WhyReply {
  Attributes attributes;
  std::vector<LeaseInfo> leases;
  std::vector<ChangeInfo> changes;  // in progress
  std::vector<LockInfo> locks;
  bool locks_are_local = false;       // the holder of the exclusive lease may have more
  std::vector<SessionId> open;        // sessions that have the inode open
  std::vector<ChunkId> writing;       // the first few of its chunks that are open for writing
  std::vector<SessionName> sessions;  // all that occur above
};

}  // namespace cairn
