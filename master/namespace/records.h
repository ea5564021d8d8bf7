// The records of the metadata store as values, with their encodings (docs/internals/formats.md, "Metadata records").
// The first byte of each encoding is the version of its format. Plain values; no thread or lifetime rules.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/export_rule.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/revoked_name.h"
#include "common/coding/part_layout.h"
#include "common/namespace/inode_numbers.h"
#include "common/proto/messages.h"
#include "master/namespace/cold/cold_records.h"
#include "master/namespace/command.h"
#include "master/namespace/reserved_ranges.h"
#include "master/namespace/trees/tree_records.h"
#include "master/redundancy/redundancy.h"

namespace cairn {

// A truncate that removes too many chunks for one log entry. ChunkRefs from `first_index` on with an epoch below
// `epoch` are dead, and are removed in steps.
struct CutRecord {
  uint64_t first_index = 0;
  uint32_t epoch = 0;
  bool operator==(const CutRecord&) const = default;
};

struct InodeRecord {
  Attributes attributes;
  // Directories: the parent, which for the root is itself. Other inodes: a directory in which the inode has a name, or
  // had its last one; 0: unknown. See name_places.h, also for `names`.
  InodeId parent;
  std::vector<NamePlace> names;
  uint64_t next_cookie = 3;  // directories: the cookie of the next entry
  uint32_t chunk_count = 0;  // ChunkRefs, including dead ones that are not removed yet
  uint32_t xattr_count = 0;
  uint32_t xattr_bytes = 0;       // names and values
  uint32_t xattr_name_bytes = 0;  // size of a listing: each name and its NUL
  uint32_t epoch = 0;             // increases with each cut
  std::vector<CutRecord> cuts;
  std::string symlink_target;
  ReservedRanges reserved;  // by fallocate
  // Reserved bytes that are not written yet, as far as known (count_reserved() in tree.h). They are also part of
  // attributes.allocated_bytes.
  uint64_t reserved_bytes = 0;
  Stamps stamps;
  uint64_t trash_due_ms = 0;  // log time; not 0: it is in the trash
  std::optional<Nameless> nameless;
  Goal cold_goal = {};  // as in SetGoalOp; new entries of a directory inherit it

  bool operator==(const InodeRecord&) const = default;
};

// Key: (parent, name).
struct DentryRecord {
  InodeId inode;
  FileType type = FileType::kRegular;
  uint64_t cookie = 0;
  uint64_t since = 0;  // as in Stamps
};
// Key: (parent, cookie).
struct CookieRecord {
  InodeId inode;
  FileType type = FileType::kRegular;
  std::string name;
  uint64_t since = 0;  // as in Stamps
};

// Key: (inode, index). The chunk that contains this part of the file.
struct ChunkRef {
  ChunkId chunk;
  uint32_t limit = UINT32_MAX;   // bytes from here on read as zeros
  uint32_t allocated_bytes = 0;  // as last committed
  uint32_t epoch = 0;            // the inode's epoch when the ref was added
  uint64_t since = 0;            // as in Stamps
  Goal cold_goal = {};           // the one that the chunk's record counts for this ref (ColdWish)
  bool operator==(const ChunkRef&) const = default;
};

enum class ChunkKind : uint8_t { kReplicated = 1, kCoded = 2 };

struct ReplicaRecord {
  ServerId server;
  ReplicaState state = ReplicaState::kCurrent;
  // ServerRecord::boots when this replica was last known to be complete. If the server now has another number, its
  // machine has restarted, and the replica is unverified while the chunk is open.
  uint32_t boots = 0;
  bool operator==(const ReplicaRecord&) const = default;
};
struct PendingRaise {
  uint64_t version = 0;
  SessionId session;  // the writer afterwards; 0: none (recovery, repair)
  std::vector<ServerId> survivors, joiners;
  bool operator==(const PendingRaise&) const = default;
};
// The parts of a chunk. Equal versions mean equal bytes: each attempt to code a chunk gets a version of its own.
struct PartSet {
  uint8_t code = 0;  // Code::number
  uint64_t version = 0;
  uint32_t length = 0;               // of the chunk
  std::vector<ReplicaRecord> parts;  // by number; server 0: it is lost with its server
  // Decoding a record makes sure that it exists.
  PartLayout layout() const { return PartLayout::of(code, length).value(); }
  bool operator==(const PartSet&) const = default;
};

struct ChunkRecord {
  ChunkKind kind = ChunkKind::kReplicated;
  ChunkState state = ChunkState::kOpen;
  uint64_t version = 0;          // the active one
  uint64_t highest_version = 0;  // the highest one ever begun
  SessionId session;             // open: the writer; sealed: the last writer
  uint32_t refs = 0;             // number of ChunkRefs; 0: granted, not yet part of a file
  // Several files have shared the chunk. It then stays sealed, even if only one of them is left (ops/clone.cc).
  bool shared = false;
  Goal goal = {};
  uint8_t min_copies = 0;  // fixed when it was granted
  uint32_t length = 0;     // as sealed; open: as last known
  uint32_t allocated_bytes = 0;
  InodeId owner;                        // a hint; shared chunks: the first file
  uint64_t index = 0;                   // position in the owner
  std::vector<ReplicaRecord> replicas;  // in the order of the chain
  std::optional<PendingRaise> pending;
  ColdState cold;
  // kCoded: the chunk's only data, at its version. It is sealed, and has no replicas. kReplicated: unfinished parts.
  std::optional<PartSet> parts;
  uint64_t seal_mark = 0;  // random, and new whenever the chunk is sealed; 0: not sealed since MarkSeals
  // Every valid replica has the writes up to this one; of a sealed chunk it is the last. A replica of this version that
  // reports a lower number is outdated, and must not be used (protocol.md, "Versions" 16). 0: unknown, or coded.
  uint64_t sequence = 0;

  bool is_coded() const { return kind == ChunkKind::kCoded; }
  // The replicas, or the parts of a coded chunk.
  const std::vector<ReplicaRecord>& pieces() const { return is_coded() ? parts.value().parts : replicas; }
  // True if the server has a replica or a finished part. The server's index then lists the chunk.
  bool is_on(ServerId server) const;
  // The most careful of the wishes. Not set if a reference has none.
  Goal cold_goal() const;
  // `goal`, or the copies and the label of the cold goal when that applies.
  Goal goal_now() const;

  const ReplicaRecord* replica_on(ServerId server) const;
  // According to the record alone, as if all servers were alive.
  Redundancy redundancy() const;
  // The goal and the minimum that apply now, before any replica or part is added.
  Redundancy without_pieces() const;
  // As if the servers for which `is_up(ServerId)` is false were dead.
  Redundancy redundancy(const auto& is_up) const {
    Redundancy judged = without_pieces();
    for (const ReplicaRecord& replica : pieces())
      judged.add(replica.state, is_up(replica.server) ? ServerHealth::kAlive : ServerHealth::kDead);
    return judged;
  }
  bool operator==(const ChunkRecord&) const = default;
};

struct SessionRecord {
  std::string host, mountpoint, program;
  uint64_t opened_ms = 0, renewed_ms = 0;  // log time
  uint64_t first_unacknowledged = 1;
  uint64_t highest_sequence = 0;  // of the mutations it has sent
  bool ended = false;             // the record is kept until its chunks are recovered
  bool cleaned = false;           // ended, and its replies, orphans and grants are gone
  // The session has requested inode numbers (GrantInodesOp). It may hold directories exclusively, and report its
  // changes there later.
  bool keeps_journal = false;
  InodeNumbers numbers;  // not used yet; void once the session has ended
  std::optional<SessionOwner> owner = {};
  bool lapsed = false;  // only with an owner
};

struct ServerRecord {
  std::string address, domain, program, boot_id;
  uint64_t incarnation = 0;
  uint32_t boots = 1;                 // boots of its machine, counted by new boot ids
  uint64_t registered_ms = 0;         // log time
  bool draining = false;              // its chunks are moved elsewhere
  uint64_t maintenance_until_ms = 0;  // log time; 0: not in maintenance
  std::string host = {};              // name of its machine; empty: unknown
};

struct GarbageRecord {
  uint64_t version = 0;  // this one and older ones are garbage
  uint64_t due_ms = 0;   // log time after which it may be deleted
};

struct OrphanRecord {
  std::vector<SessionId> holders;  // ascending
  bool never_named = false;        // O_TMPFILE: it may still get a name
};

// A long task, which Tick does in steps of limited size.
struct WorkRecord {
  enum class Kind : uint8_t {
    kRemoveInode = 1,   // remove the ChunkRefs and xattrs of a removed inode
    kCut = 2,           // remove the dead ChunkRefs of an existing inode
    kSetGoal = 3,       // copy the inode's goals to its chunks
    kEndSession = 4,    // remove the replies, locks, orphans and grants of an ended session
    kForgetServer = 5,  // remove the replicas and the garbage of a removed server
    kMakeCold = 6,      // like kSetGoal; the chunks also become cold
  };
  Kind kind = Kind::kRemoveInode;
  InodeId inode;
  SessionId session;
  ServerId server;
  uint64_t next = 0;  // index or chunk with which the next step begins
  CutRecord cut;      // kCut; for kEndSession and kForgetServer: the progress in another list (work.cc)
  Spans spans = {};   // kRemoveInode: the snapshots that contain the inode
};

// Exists after a recovery of the metadata from a dump (or from copies on chunkservers), until an administrator accepts
// the result.
struct RestoreRecord {
  RestoreSource source = RestoreSource::kExport;
  int64_t taken_ns = 0;  // wall clock when the dump was made
  // An ended session. It owns the chunks that must be recovered because servers have newer versions.
  SessionId session;
  bool finished = false;  // versions and replicas match the servers' reports, and chunks may be used
  bool operator==(const RestoreRecord&) const = default;
};

struct ClusterRecord {
  ClusterId cluster;
  uint32_t expected_servers = 0;
  Goal default_goal = {};  // has no label
  uint8_t default_min_copies = 0;
  uint32_t session_ms = 0, delete_grace_ms = 0;
  std::vector<CapabilityKey> keys;  // the current one first, then the previous one
  // New versions of chunks are above this, because lost masters may have used any lower one. 0: no recovery yet.
  uint64_t version_floor = 0;
  std::optional<RestoreRecord> restore;
  // The last entry that corrected the counters, or 0. Corrections that were calculated before it must not be applied.
  uint64_t totals_index = 0;
  bool balance_off = false;
  std::vector<std::string> labels;  // of chunkservers; files refer to the first one as 1 (Goal::label)
  uint64_t revocations = 0;         // number of revocations so far
  std::vector<RevokedName> revoked;
  std::shared_ptr<const ExportRules> exports;  // null: open_to_all()
  // Random. It stands for the seal_mark of chunks that have none. 0: MarkSeals was not applied.
  uint64_t first_seal_mark = 0;
};

// The apply levels that CounterRecord::level can have in this release.
inline constexpr uint8_t kFirstStoredLevel = 13, kLastStoredLevel = 13;

// Changes with every entry.
struct CounterRecord {
  uint64_t applied_index = 0, applied_term = 0;
  uint64_t log_time_ms = 0;
  uint64_t term_began_ms = 0;  // log time of the term's first entry, from which all sessions have their full time
  uint64_t next_inode = 2, next_chunk = 1, next_session = 1, next_work = 1;
  uint64_t inodes = 0;  // with a name (including the root), and orphans
  uint64_t orphans = 0;
  uint64_t sessions = 0;  // not ended
  uint64_t servers = 0;
  uint64_t work = 0;             // WorkRecords
  uint64_t allocated_bytes = 0;  // of all inodes, one copy
  // Chunks of files, by the copies in their records, whether or not the servers are up.
  uint64_t chunks = 0, healthy = 0, under_goal = 0, one_copy = 0, lost = 0, over_goal = 0, open = 0;
  uint64_t granted = 0;         // chunks not yet part of a file
  uint64_t garbage = 0;         // GarbageRecords
  uint64_t reserved_bytes = 0;  // of all inodes, one copy; a part of allocated_bytes
  TreeCounters trees;
  ColdCounters cold;
  bool needs_level_11 = false;  // masters up to 0.4.0 cannot use this state; stored as the counters' format
  bool needs_level_12 = false;  // likewise for 0.5.0
  uint8_t level = 0;            // the apply level that all masters must have (RaiseLevel); 0: 12 is enough
  uint64_t census_next = 0;     // the census has counted the chunks below this id (census/census_records.h)
  bool operator==(const CounterRecord&) const = default;
};

std::string encode(const InodeRecord& r);
std::string encode(const DentryRecord& r);
std::string encode(const CookieRecord& r);
std::string encode(const ChunkRef& r);
std::string encode(const ChunkRecord& r);
std::string encode(const SessionRecord& r);
std::string encode(const ServerRecord& r);
std::string encode(const GarbageRecord& r);
std::string encode(const OrphanRecord& r);
std::string encode(const WorkRecord& r);
std::string encode(const ClusterRecord& r);
std::string encode(const CounterRecord& r);

// kCorrupt if the bytes cannot be decoded. A record does not contain its own id: the caller sets attributes.inode.
Result<void> decode(std::string_view bytes, InodeRecord& r);
Result<void> decode(std::string_view bytes, DentryRecord& r);
Result<void> decode(std::string_view bytes, CookieRecord& r);
Result<void> decode(std::string_view bytes, ChunkRef& r);
Result<void> decode(std::string_view bytes, ChunkRecord& r);
Result<void> decode(std::string_view bytes, SessionRecord& r);
Result<void> decode(std::string_view bytes, ServerRecord& r);
Result<void> decode(std::string_view bytes, GarbageRecord& r);
Result<void> decode(std::string_view bytes, OrphanRecord& r);
Result<void> decode(std::string_view bytes, WorkRecord& r);
Result<void> decode(std::string_view bytes, ClusterRecord& r);
Result<void> decode(std::string_view bytes, CounterRecord& r);

}  // namespace cairn
