// The entries of the masters' log. A LogEntry contains the leader's time and seed, and commands that the state machine
// (machine.h) applies in order. A command is either a session's mutation, as the client sent it, or a decision of the
// leader about sessions, servers, keys or chunks. The wire form is master/proto/command.capnp. Plain values; no thread
// or lifetime rules.
//
// Commands contain everything that the state machine cannot know: the time, the chosen servers, and which servers
// answered an order. The state machine generates ids, versions and grace times. The rules named below are those of
// docs/internals/protocol.md, "Versions".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "common/base/export_rule.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/revoked_name.h"
#include "common/proto/messages.h"
#include "master/namespace/cold/cold_records.h"
#include "master/redundancy/redundancy.h"

namespace cairn {

struct LogContext {
  uint64_t index = 0;        // of the entry; rises, with gaps for the engine's own entries
  uint64_t term = 0;         // of the leader that made the entry
  uint64_t log_time_ms = 0;  // the time that leaders have measured while they led; never decreases
  int64_t wall_ns = 0;       // the leader's wall clock, for file times only
  uint64_t seed = 0;         // randomness for this entry
};

// A namespace operation of a session. Applied exactly once for each (session, sequence).
using SessionMutation = MutateRequest;
inline constexpr size_t kMaxGrantsPerOp = 1024;  // chunks in one GrantChunksOp

// ---------------------------------------------------------------- the cluster

// Creates the cluster and its root directory. kExists if it is repeated.
struct MakeCluster {
  ClusterId cluster;
  uint32_t expected_servers = 0;      // for how many chunkservers the cluster was created; 0: unknown
  uint8_t default_goal = 3;           // copies: 1..kMaxGoal
  uint8_t default_min_copies = 2;     // lowered to the goal and to expected_servers
  uint32_t session_ms = 10'000;       // log time between a session's last renewal and its end
  uint32_t delete_grace_ms = 60'000;  // log time between the removal of a chunk's record and the deletion of its data
  uint32_t root_mode = 0755, root_uid = 0, root_gid = 0;
};

// Raises CounterRecord::level, and never lowers it. Masters of a lower apply level can then no longer use the state.
// Implies needs_level_11 and needs_level_12. In a new cluster it comes before MakeCluster.
struct RaiseLevel {
  uint8_t level = 0;
};
// Changes ClusterRecord::default_goal and default_min_copies. kInvalid unless 1 <= min_copies <= copies <= kMaxGoal.
struct SetDefaultGoal {
  uint8_t copies = 0;
  uint8_t min_copies = 0;
};
// Adds a new key for signing capabilities. The previous one stays valid. kConflict if the id is not above the current
// one.
struct RotateKeys { CapabilityKey key; };
// Proposed every second while sessions exist, and more often while Machine::work_pending(). Advances log time, ends
// expired sessions, and does a limited part of the work that removals, large truncates and ended sessions have left.
struct Tick {
  uint64_t grace_ms = 0;  // sessions with an owner expire only after so long; 0 before apply level 13
};
// From now on, sealing gives a chunk a random mark, which disk caches need (docs/decisions/030-disk-cache.md). Not an
// error if it is repeated.
struct MarkSeals {};
inline constexpr size_t kEventsMax = 1000;
// Stores events for `cairn events` (master/events/), and removes all but the newest kEventsMax. A leader numbers the
// events of its term, so repeating the command changes nothing.
struct NoteEvents {
  uint64_t first = 0;  // the number of the first record
  std::vector<std::string> records;
};

// ---------------------------------------------------------------- sessions

struct OpenSession { std::string host, mountpoint, program; };   // -> OpenSessionReply
struct RenewSessions { std::vector<SessionId> sessions; };       // -> RenewSessionsReply
// Ends a session at the request of the client or the leader. Its orphans are released, its unused grants become
// garbage, and the chunks that it left open must be recovered (Machine::ended_sessions). Not an error if the session
// does not exist.
struct EndSession { SessionId session; };
inline constexpr uint64_t kSessionsMax = 65536;

// The client that uses a session. A new leader needs it for revocations and exports while the client is silent.
struct SessionOwner {
  std::string certificate;  // its name; empty without TLS
  std::string peer;         // the address of a connection, with the port
  uint8_t role = 0;         // PeerRole

  std::string host() const { return peer.substr(0, peer.find_last_of(":#")); }  // '#': in simulations
};
// Only sessions with an owner can lapse. kSessionEnded if there is no such session, here and for SetLapsed.
struct SetSessionOwner {
  SessionId session;
  SessionOwner owner;
};
// A lapsed session has no time, so it trusts no lease (master/sessions/lapses.h). Clearing the lapse renews it.
struct SetLapsed {
  SessionId session;
  bool lapsed = false;
};
// Replaces the session's footprint (master/leases/footprint.h), which only leaders interpret. Does nothing if the
// session has ended.
struct SetFootprint {
  SessionId session;
  std::string record;
};

// ---------------------------------------------------------------- chunkservers

// A new or returning server. If its boot id has changed, its replicas of open chunks become unverified (rule 8). ->
// RegisterServerResult
struct RegisterServer {
  ServerId server;
  std::string address, domain, program, boot_id;
  uint64_t incarnation = 0;
  std::string host = {};  // only in a state with needs_level_11
};
// Removes a server without chunks (otherwise kNotEmpty).
struct RemoveServer { ServerId server; };

// ---------------------------------------------------------------- chunks

struct ReplicaSpec {
  ServerId server;
  ReplicaState state = ReplicaState::kCurrent;
  // The server's process when it gave the answer on which this is based. If the server has restarted since, the replica
  // is unverified while the chunk is open. 0: the process that is registered now.
  uint64_t incarnation = 0;

  bool operator==(const ReplicaSpec&) const = default;
};

// Rule 5, first half of a version bump: `survivors` (existing replicas) and `joiners` (new servers) are asked to record
// a new version. The machine chooses it, above every version ever begun. Compare-and-swap on (version, state, pending).
// With a session, this session writes afterwards: the set must reach min_copies (kTooFewReplicas), and the chunk must
// be sealed or already belong to the session (kBusy). Without one, it is a recovery or repair. A coded chunk
// has only joiners, which decode its parts. -> RaiseBegun
struct BeginRaise {
  ChunkId chunk;
  uint64_t expected_version = 0;
  ChunkState expected_state = ChunkState::kSealed;
  uint64_t expected_pending = 0;  // version of the pending bump that this one replaces; 0: none
  SessionId session;
  std::vector<ServerId> survivors, joiners;
};
// Rule 5, second half: activates the pending `version` on the replicas that have recorded it. The others leave the set,
// and their data becomes garbage. With `seal`, the chunk is sealed: all these replicas are equal and on disk (recovery,
// rules 7 and 8).
struct FinishRaise {
  struct Seal { uint32_t length = 0, allocated_bytes = 0; };
  ChunkId chunk;
  uint64_t version = 0;
  std::vector<ReplicaSpec> replicas;  // in the order of the chain
  std::optional<Seal> seal;
  uint64_t sequence = 0;  // as in ChunkRecord
};
// Rule 14: the last writer `from` has released the chunk at this version, and `to` continues under it. No version bump
// is needed, because everything that `from` has sent is on disk on every replica. kConflict if anything else has
// happened to the chunk: then the version must be bumped.
struct PassChunk {
  ChunkId chunk;
  uint64_t version = 0;
  SessionId from, to;
};
// Gives up a version bump. Only allowed if no order was sent: a replica that has recorded the version accepts no lower
// one any more. The version is not used again.
struct AbandonRaise { ChunkId chunk; uint64_t version = 0; };
// Rule 9: all replicas are equal and on disk. kConflict unless the chunk is open at that version and belongs to a file,
// no version bump is pending, and no replica is joining.
struct SealChunk { ChunkId chunk; uint64_t version = 0; uint32_t length = 0, allocated_bytes = 0; };
// Rule 11: a new set of replicas for a sealed chunk, after a copy, or to remove copies above the goal. Compare-and-swap
// on version and state. The number of current copies may decrease only down to the goal (kTooFewReplicas). kConflict if
// garbage of this version is queued on a new server. Replicas that are left out become garbage.
struct SetReplicas { ChunkId chunk; uint64_t expected_version = 0; std::vector<ReplicaSpec> replicas; };
// Changes the state of one replica by compare-and-swap: a joiner is complete, or a replica was copied again.
struct MarkReplica {
  ChunkId chunk;
  uint64_t expected_version = 0;
  ServerId server;
  ReplicaState expected = ReplicaState::kJoining, state = ReplicaState::kCurrent;
  uint64_t incarnation = 0;           // as in ReplicaSpec
};
// Raises ChunkRecord::sequence of sealed chunks. Skips those whose version or state has changed. An empty
// one is logged before any other command contains a sequence number, to lock out masters up to 0.4.0.
struct NoteSequences {
  struct Item {
    ChunkId chunk;
    uint64_t version = 0, sequence = 0;
  };
  std::vector<Item> chunks;
};
// A server has reported these chunks as bad or missing. Chunks are skipped if their record does not name the server, or
// has another version (0: any).
struct MarkReplicas {
  struct Item { ChunkId chunk; uint64_t version = 0; };
  ServerId server;
  ReplicaState state = ReplicaState::kBad;
  std::vector<Item> chunks;
};
// Chunks that the server has, although their records do not name it (rule 10). They are also kept for the grace time.
// Chunks whose records do name the server are skipped, and so are ids that were not assigned yet.
struct AddGarbage {
  struct Item { ChunkId chunk; uint64_t version = 0; };  // up to this version
  ServerId server;
  std::vector<Item> chunks;
};
// The chunks were deleted, or are not to be deleted any more.
struct RemoveGarbage { ServerId server; std::vector<ChunkId> chunks; };
// These copies and parts leave the server's garbage, and count again (rule 10). A copy is added to its chunk's record.
// A part replaces the recorded one, which becomes garbage. Items are skipped if they are not garbage, or if their chunk
// is not sealed at this version and sequence number, which the server has reported for them.
struct ReuseGarbage {
  struct Item {
    ChunkId chunk;
    uint64_t version = 0, sequence = 0;
  };
  ServerId server;
  std::vector<Item> chunks;
};

// The session has closed these inodes, and releases those that are orphans. The leader proposes this when a client
// closes files.
struct CloseInodes { SessionId session; std::vector<InodeId> inodes; };

// Removes a server that is lost for good, whatever it has. The next ticks remove its replicas from the records. The
// leader has checked that no data is lost, or an administrator has accepted the loss.
struct DropServer { ServerId server; };

// ---------------------------------------------------------------- recovery of the metadata (ops/restore.cc)

// Where the recovered metadata comes from: a metadata dump, a copy of one on the chunkservers, or the last master of a
// group.
enum class RestoreSource : uint8_t { kExport = 1, kRescue = 2, kMaster = 3 };
// The first command after a recovery. New inodes, chunks, sessions and versions get numbers from `first` on. It is
// above all numbers that masters have ever assigned, also after the dump, and after earlier recoveries from it
// (master/restore/import.cc). All sessions end, and the keys of capabilities are removed. Chunks that only chunkservers
// know are kept until AcceptRestore.
struct BeginRestore {
  RestoreSource source = RestoreSource::kExport;
  uint64_t taken_ns = 0;
  uint64_t first = 0;
};
// Chunks on a server that differ from their records. The newest version that a server has in full becomes the chunk's
// version, and each server that has it becomes a replica. If that version is newer than the record's, the chunk is
// recovered afterwards (rules 7 and 8). After FinishRestore: see takes_late_replica(); kConflict without level 12.
struct AdoptReplicas {
  struct Item {
    ChunkId chunk;
    uint64_t version = 0;
    ChunkState state = ChunkState::kOpen;
    uint8_t complete = 0, verified = 0;
    uint32_t length = 0;
  };
  ServerId server;
  uint64_t incarnation = 0;
  std::vector<Item> chunks;
};
// All servers have reported, so chunks may be used.
struct FinishRestore {};
// An administrator accepts that chunks which only servers know become garbage. kBusy before FinishRestore.
struct AcceptRestore {};
// A chunk of a file that a server has, and that is newer than the recovered metadata. It becomes part of the file if
// its place there is free or has an older chunk. If the inode is unknown, it is created as /lost+found/inode-N.
// AdoptReplicas then sets version and replicas. kStale if the file's chunk is newer. Also kStale for unknown inodes and
// chunks with numbers below `next_inode` and `next_chunk`, the counters of the dump: they were removed before it.
// A chunk that the file already has was written after the dump, unless `length` is 0. Never part of a log.
struct AttachFound {
  InodeId inode;
  uint64_t index = 0;
  ChunkId chunk;
  uint32_t length = 0, allocated_bytes = 0;
  uint64_t next_inode = 0, next_chunk = 0;
};

// ---------------------------------------------------------------- metadata dumps on chunkservers (ops/kept_dumps.cc)

// Begins a metadata dump, which is a file without a name in a special range of inode numbers (kKeptDumpInodeBase). It
// then gets its chunks, one after another. Finishing it removes all but the newest two. -> MutationReply:
// attributes.inode
struct BeginKeptDump {};
// Grants the dump's next chunk on these servers, for the leader to write. -> MutationReply: grants
struct GrantKeptDumpChunk {
  InodeId inode;
  std::vector<ServerId> servers;
};
// All data is written, and on disk on every replica.
struct FinishKeptDump {
  InodeId inode;
  uint64_t size = 0;
};
// Like FinishKeptDump, for a file with the log entries from `first_index` up to its BeginKeptDump. The file stays until
// all dumps from before it are removed.
struct FinishKeptLog {
  InodeId inode;
  uint64_t size = 0;
  uint64_t first_index = 0;
};
// Removes a dump or log that has lost a chunk. kConflict: it has lost none.
struct DropKeptFile {
  InodeId inode;
};

// ---------------------------------------------------------------- file locks (ops/locks.cc)

// Removes all locks on the inode, of all sessions; not an error if there are none. Before, the leader has made sessions
// report the locks that they manage under an exclusive lease. -> BrokenLocks
struct BreakLocks { InodeId inode; };

// ---------------------------------------------------------------- shared chunks (ops/clone.cc)

// Gives a file its own copy of a shared chunk, because shared chunks are never written. Proposed twice: first without
// `copy`, to get an id under which the servers clone their replicas without moving data; then with `copy` and the
// servers that did so, and the file refers to the copy from then on. If the second command never comes, no record names
// the clones, and they are garbage. Both are a compare-and-swap on the file's chunk (kConflict). -> MutationReply: the
// id is in grants
struct UnshareChunk {
  InodeId inode;
  uint64_t index = 0;
  ChunkId chunk;
  ChunkId copy;
  std::vector<ReplicaSpec> replicas;  // in the order of the chain; set together with `copy`, like the next two
  uint32_t length = 0, allocated_bytes = 0;
};

// ---------------------------------------------------------------- repairs of damaged records (ops/repair.cc, ops/repair_chunks.cc)

// Repairs one finding of `cairn fsck --repair`. The machine checks the records again: what has changed since, or is
// already correct, stays as it is (kConflict).
struct RepairMetadata {
  enum class Kind : uint8_t {
    kInode = 1,     // inode, seen, wanted: what its record says about names, entries, chunks and xattrs
    kName = 2,      // inode (the directory), name: its type, and its place in listings
    kDropName = 3,  // the same: the name leads nowhere, or is the second name of a directory
    kListing = 4,   // inode (the directory), number (the cookie): a place in listings without a name
    kUnnamed = 5,   // inode, seen: it has no name, and gets one in /lost+found
    // inode, wanted: its record is lost, but its chunks or names exist. It is created again, as `name` in the directory
    // `number` or in /lost+found.
    kLostInode = 6,
    kRemains = 7,      // inode: its record is gone, but its xattrs are left
    kCuts = 8,         // inode, seen: the rest of a large truncate is still to be removed
    kOrphan = 9,       // inode, session: the sessions that hold a file without a name
    kLocks = 10,       // inode: locks of sessions that no longer exist
    kChunk = 11,       // chunk, seen, wanted: the number of its references, and its place in a file
    kLooseChunk = 12,  // chunk, seen, and its place in a file (inode, number) if that is free: no file refers to it
    kChunkIndex = 13,  // chunk, server, session: the lists that contain it
    kGarbage = 14,     // server, chunk, number (due time): the list by due time
    kSession = 15,     // session: it does not exist, but has left records: it is ended again
    kServer = 16,      // server: the same
    kTotals = 17,      // seen, wanted: the counters
  };
  Kind kind = Kind::kInode;
  InodeId inode;
  ChunkId chunk;
  SessionId session;
  ServerId server;
  uint64_t number = 0;
  std::string name;
  std::string seen, wanted;  // a record as the check saw it, and as it should be
};

// ---------------------------------------------------------------- settings of administrators (ops/servers.cc)

// Sets both values, also if only one has changed.
struct SetServerCare {
  ServerId server;
  bool draining = false;              // its chunks are moved elsewhere
  uint64_t maintenance_until_ms = 0;  // log time; 0: not in maintenance
};
struct SetBalancing {
  bool off = false;
};
// Assigns a number to the label, if it has none (ClusterRecord::labels). kNoSpace if there are kLabelsMax labels.
struct NameLabel {
  std::string label;
};

// Certificates with this name from before that time are invalid. kNoSpace if there are kRevokedMax names.
struct RevokeName {
  RevokedName revoked;
};

// Adds a rule, or replaces the one for the same directory and client; with `remove`, removes that one. kNotFound if it
// does not exist, kNoSpace if there are kExportRulesMax rules.
struct SetExport {
  ExportRule rule;
  bool remove = false;
};
// Stores the parent of files that do not know theirs: each item has a directory that contains the file, and its name
// there. Items that are no longer true are ignored.
struct KnowParents {
  struct Item {
    InodeId inode, parent;
    std::string name;
  };
  std::vector<Item> files;
};

// Replicas that are on another server now because their disk has moved, or that are back with it (then `from` and `to`
// are the same). Chunks with a pending version bump or another version are skipped.
struct MoveReplicas {
  struct Item {
    ChunkId chunk;
    uint64_t version = 0;
    uint8_t verified = 0;
  };
  ServerId from, to;
  uint64_t incarnation = 0;  // of `to`
  std::vector<Item> chunks;
};

// ---------------------------------------------------------------- trash, snapshots and quotas

// Does a limited part of their background work (needs_tending() in machine.h). The first one begins to index the names
// of files, which older masters cannot keep up.
struct TendTrees {
  uint64_t trash_bytes = 0;  // purge so much of the trash early, counted with all copies
};
// Makes the scheduled snapshots of these directories. -> MutationReply: refusals
struct MakeSnapshots {
  std::vector<InodeId> directories;
  std::string name;
  uint64_t sessions_below = 0;  // as in SnapshotOp
  uint64_t lock_max_ms = 0;     // only in a state with needs_level_12
};
struct DeleteSnapshots {
  std::vector<uint64_t> epochs;
};
// Ends the locks of these snapshots that have begun at `since` or later. Before that, the directories lose their
// schedules, and as mirrors keep all states. Only in a state with needs_level_12.
struct UnlockSnapshots {
  std::vector<uint64_t> epochs;
  int64_t since = 0;
  std::vector<InodeId> directories;
};
// Copies some entries into a directory of a clone; with 0, into any. -> MutationReply: attributes.inode is a file that
// must get another name next. Recall its attributes, and repeat the command with it as `recalled`.
struct FillDirectory {
  InodeId directory;
  InodeId recalled;
};
// Switches to the rules for clones, accounts and the trash that masters up to 0.3.0 do not know
// (TreeCounters::upgraded).
struct UpgradeTrees {};
// From now on, the trash also keeps removed names of files that have other names (TreeCounters::keeps_links).
struct KeepRemovedLinks {};
// From now on, the trash also keeps TrashRecord::settings (CounterRecord::needs_level_12). Mirrors then follow the
// rules of level 12, too.
struct KeepRemovedSettings {};

// ---------------------------------------------------------------- cold data (ops/parts.cc, ops/adopt_parts.cc)

// Sets the stage of sealed chunks. Skips those whose version or ColdState::since_s has changed. Old logs also have
// an empty MarkCold, which sets needs_level_10.
struct MarkCold {
  struct Item {
    ChunkId chunk;
    uint64_t version = 0;
    uint32_t since_s = 0;
  };
  ColdStage stage = ColdStage::kCold;
  std::vector<Item> chunks;
};

// Names the servers that are to build the parts of a waiting chunk, by number. The machine chooses the parts' version,
// above every version ever begun. The copies still count, and a version bump drops the parts. -> RaiseBegun
struct BeginParts {
  ChunkId chunk;
  uint64_t expected_version = 0;
  uint8_t code = 0;
  uint32_t length = 0;
  std::vector<ServerId> servers;
};

// All parts of this version are on disk, and were checked. They replace the copies, which become garbage. kConflict if
// the chunk was opened meanwhile, if it no longer waits for this code, or if a part was reported as bad.
struct FinishParts {
  ChunkId chunk;
  uint64_t version = 0;
};

// The unfinished parts become garbage.
struct AbandonParts {
  ChunkId chunk;
  uint64_t version = 0;
};

// One part of a coded chunk was rebuilt on this server, or has moved there. The previous one becomes garbage.
struct SetPart {
  ChunkId chunk;
  uint64_t version = 0;
  uint8_t number = 0;
  ServerId server;
};

// Like AdoptReplicas, for complete parts.
struct AdoptParts {
  struct Item {
    ChunkId part;
    uint64_t version = 0;
    uint64_t sequence = 0;  // PartLayout::as_sequence()
  };
  ServerId server;
  std::vector<Item> parts;
};

// Counts the next chunks by their spread (census/census.h).
struct TakeCensus {
  bool again = false;  // first forget all counts, and take the places from the servers' records
};

// An unused command number.
template <int kNumber>
struct ReservedCommand {};

using CommandVariant =
    std::variant<SessionMutation, MakeCluster, RotateKeys, Tick, OpenSession, RenewSessions, EndSession, RegisterServer,
                 RemoveServer, BeginRaise, FinishRaise, AbandonRaise, SealChunk, SetReplicas, MarkReplica, MarkReplicas,
                 AddGarbage, RemoveGarbage, CloseInodes, DropServer, BeginRestore, AdoptReplicas, FinishRestore,
                 AcceptRestore, AttachFound, BeginKeptDump, GrantKeptDumpChunk, FinishKeptDump, BreakLocks,
                 UnshareChunk, ReservedCommand<30>, RepairMetadata, PassChunk, SetServerCare, SetBalancing, NameLabel,
                 RevokeName, SetExport, KnowParents, MoveReplicas, TendTrees, MakeSnapshots, DeleteSnapshots,
                 FillDirectory, UpgradeTrees, FinishKeptLog, MarkCold, BeginParts, FinishParts, AbandonParts, SetPart,
                 AdoptParts, MarkSeals, ReuseGarbage, KeepRemovedLinks, NoteSequences, NoteEvents, DropKeptFile,
                 TakeCensus, KeepRemovedSettings, UnlockSnapshots, RaiseLevel, SetSessionOwner, SetLapsed, SetFootprint,
                 SetDefaultGoal>;

// The special members of so large a variant take seconds to compile, so only command.cc defines them.
struct Command : CommandVariant {
  using CommandVariant::CommandVariant;
  Command(const Command& other);
  Command(Command&& other) noexcept;
  Command& operator=(const Command& other);
  Command& operator=(Command&& other) noexcept;
  ~Command();
};

struct LogEntry {
  LogContext context;
  std::vector<Command> commands;
};

// ---------------------------------------------------------------- replies

struct RenewSessionsReply { std::vector<SessionId> ended; };     // of those asked for: they are gone
struct TickReply { std::vector<SessionId> ended; };              // whose time ran out with this tick
struct RegisterServerResult { bool is_new = false, rebooted = false, restarted = false; };
struct RaiseBegun { uint64_t version = 0; };
struct BrokenLocks { std::vector<FileLock> locks; };             // that went

using ReplyBody = std::variant<EmptyReply, MutationReply, OpenSessionReply, RenewSessionsReply, TickReply, RegisterServerResult, RaiseBegun,
                               BrokenLocks>;
// One reply per command, in their order.
using Reply = Result<ReplyBody>;

}  // namespace cairn
