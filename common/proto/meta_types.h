// Messages between clients and masters as C++ types. meta.capnp and sessions.capnp describe each field, and codec.h
// converts between the two. The masters' state machine (master/namespace) applies the changes in this form. This header
// must not depend on Cap'n Proto or Asio.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "common/base/export_rule.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/proto/chunk_types.h"
#include "common/proto/tree_types.h"

namespace cairn {

enum class FileType : uint8_t {
  kRegular = 1, kDirectory = 2, kSymlink = 3, kFifo = 4, kSocket = 5, kCharDevice = 6, kBlockDevice = 7,
};

// Nanoseconds since 1970, negative before that.
using FileTime = int64_t;

struct Attributes {
  InodeId inode;
  FileType type = FileType::kRegular;
  uint32_t mode = 0;  // permission bits, set-id bits and sticky bit: 07777
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t nlink = 0;           // directories: 2 + subdirectories
  uint32_t rdev = 0;            // devices: the kernel's 32-bit encoding
  uint64_t size = 0;            // files: bytes; directories: entries; symlinks: length of the target
  uint64_t allocated_bytes = 0;  // space used by one copy of its data, as of the last commit
  FileTime atime = 0, mtime = 0, ctime = 0, btime = 0;
  uint64_t change = 0;        // increases with every change of the inode; directories: also of their entries
  uint64_t data_change = 0;   // increases when data or size change
  uint8_t goal = 0;           // desired number of replicas and a label: make_goal()
  uint8_t min_copies = 0;     // fsync fails with fewer replicas
  bool no_xattrs = false;     // true: no extended attributes, and therefore no ACL; false: unknown
  bool writer_ahead = false;  // the writer may have more data on disk (CommitOp::stays_ahead)
  bool has_snapshots = false;  // a directory that cannot be removed for this reason

  bool operator==(const Attributes&) const = default;
};

// The master seals a file's chunks when no session has held its exclusive lease for kIdleChunkSealMs
// (master/chunks/idle_chunks.cc). A writer that returns after kWriterKeepsChunksMs without the lease must therefore
// request the chunks again.
inline constexpr uint32_t kWriterKeepsChunksMs = 30'000;
inline constexpr uint32_t kIdleChunkSealMs = 60'000;

// Permission to use an answer until it is recalled (docs/decisions/007-recalls.md). Duration 0: no lease, the answer is
// valid for one use.
struct Lease {
  uint32_t duration_ms = 0;
  uint64_t term = 0;       // of the leader that granted it
  uint64_t sequence = 0;   // the leader's counter, which orders the grants and recalls of a term
  bool exclusive = false;  // no other session has one: changes need no request (JournalOp)

  bool operator==(const Lease&) const = default;
};

// ---------------------------------------------------------------- file locks (docs/decisions/008-locks.md)

// fcntl locks (ranges of bytes) and flock locks (whole files) never conflict with each other. Locks of open file
// descriptions are fcntl locks with an owner of their own.
enum class LockKind : uint8_t { kPosix = 1, kFlock = 2 };
enum class LockMode : uint8_t { kUnlock = 1, kShared = 2, kExclusive = 3 };
inline constexpr uint64_t kLockRangeEnd = INT64_MAX;  // the end of the file, wherever it is
struct FileLock {
  SessionId session;
  uint64_t owner = 0;  // the number by which the session's kernel knows the owner
  LockKind kind = LockKind::kPosix;
  LockMode mode = LockMode::kShared;
  uint64_t start = 0;
  uint64_t end = kLockRangeEnd;  // the last byte; for flock always kLockRangeEnd
  uint32_t pid = 0;             // of the process that set it, on the session's machine

  bool operator==(const FileLock&) const = default;
};

// ---------------------------------------------------------------- changes: logged, applied exactly once

struct CreateOp {  // create, mkdir, mknod and symlink
  InodeId parent;
  std::string name;
  FileType type = FileType::kRegular;
  uint32_t mode = 0;            // after the umask
  uint32_t uid = 0, gid = 0;    // a set-gid parent overrides gid, and passes set-gid to new directories
  uint32_t rdev = 0;
  std::string symlink_target;
  bool open = false;     // the session has the file open from now on
  uint32_t masked = 0;   // the permission bits that the umask removed; used if the parent has a default ACL
  bool unnamed = false;  // O_TMPFILE: `name` is empty. Removed with the last handle, unless a LinkOp names it
  InodeId inode = {};    // in a JournalOp: one of the session's own numbers (GrantInodesOp); otherwise 0
};
struct LinkOp {
  InodeId inode;
  InodeId new_parent;
  std::string new_name;
};
// Above this number of holders the message has a shorter form, which masters of 5ff77f7 cannot read.
inline constexpr size_t kHoldersListedMax = 30'000;
struct UnlinkOp {
  InodeId parent;
  std::string name;
  // Sessions that have the file open, filled in by the leader. A mount lists only itself, if its kernel may still use
  // the file: the file then counts as open there until a CloseRequest.
  std::vector<SessionId> holders;
  std::optional<uint32_t> by = {};  // the calling user, for the trash
};
struct RmdirOp {
  InodeId parent;
  std::string name;
  std::optional<uint32_t> by = {};  // as in UnlinkOp
};
struct RenameOp {
  InodeId parent;
  std::string name;
  InodeId new_parent;
  std::string new_name;
  bool no_replace = false;         // RENAME_NOREPLACE
  bool exchange = false;           // RENAME_EXCHANGE
  std::vector<SessionId> holders;  // as in UnlinkOp, for the replaced file
  bool whiteout = false;           // RENAME_WHITEOUT: leaves a character device 0:0 under the old name
  bool keeps_place = false;        // set by the leader: within a directory, the new name keeps its position in listings
  std::optional<uint32_t> by = {};  // as in UnlinkOp
};
// The owner for whom permissions were checked. If the inode has another owner by now, the change is refused
// (kConflict).
struct Ownership {
  uint32_t uid = 0, gid = 0;
  bool operator==(const Ownership&) const = default;
};
struct SetAttributesOp {
  InodeId inode;
  std::optional<uint32_t> mode, uid, gid;
  std::optional<uint64_t> size;  // truncates or extends the file, and updates mtime
  std::optional<FileTime> atime, mtime;
  bool atime_now = false, mtime_now = false;
  bool clear_set_id = false;     // a caller without CAP_FSETID wrote to the file or truncated it
  bool clear_set_gid = false;    // even if the group has no execute permission
  bool drop_capability = false;  // remove the extended attribute security.capability
  std::optional<Ownership> owned_by{};
};
enum class AclKind : uint8_t { kNone = 0, kAccess = 1, kDefault = 2 };
struct SetXattrOp {
  InodeId inode;
  std::string name;
  std::string value;
  bool create_only = false, replace_only = false;
  AclKind acl = AclKind::kNone;  // an ACL: `name` is empty, and the mode changes with it (posix_acl.h)
  bool clear_set_gid = false;    // with `acl`: the caller is not a member of the file's group
  std::optional<Ownership> owned_by{};
};
struct RemoveXattrOp {
  InodeId inode;
  std::string name;
  std::optional<Ownership> owned_by{};
};
// Adds written data to the file. The data must be on disk on every replica before this is sent.
struct CommitOp {
  struct Chunk {
    uint64_t index = 0;  // in the file
    ChunkId chunk;
    uint64_t version = 0;          // the version that was written
    uint32_t allocated_bytes = 0;  // space used by the chunk
    bool trimmed = false;          // the writer has truncated the chunk to ChunkRef::limit, which is now lifted
    uint32_t length = 0;           // end of the last byte in the chunk
    // Seal the chunk: all replicas of this version have everything on disk, and the session writes nothing more with
    // this version. To continue, it needs an OpenChunkRequest.
    bool seal = false;
  };
  // fallocate: blocks that count as used from now on, written or not, or no longer do.
  struct Reservation {
    uint64_t begin = 0, end = 0;  // bytes, multiples of the block size
    bool released = false;
    bool operator==(const Reservation&) const = default;
  };
  InodeId inode;
  std::optional<uint64_t> size_at_least;  // end of the written data; a commit never shrinks a file
  std::optional<FileTime> mtime;          // of the last write
  bool clear_set_id = false;
  std::vector<Chunk> chunks;
  std::vector<Reservation> reservations = {};  // applied in this order
  // Until its next commit, the writer may make more data in these chunks durable without reporting it
  // (docs/decisions/012-a-writer-may-be-ahead.md). Allowed only if Attributes::writer_ahead is set in the reply.
  bool stays_ahead = false;
  bool without_escrow = false;  // set by the leader for mounts up to 76cd37c: refuse it if it exceeds a quota
};
struct SetGoalOp {
  InodeId inode;
  uint8_t goal = 0;        // 1 to kMaxGoal; 0: unchanged
  uint8_t min_copies = 0;  // 0: unchanged; never above the goal
  std::string label;       // of preferred chunkservers; the leader adds its number to `goal`
};
// The session no longer has these unlinked files open.
struct ReleaseOrphansOp {
  std::vector<InodeId> inodes;
};
// Allocates chunks for future writes. The leader chooses the chunkservers, and the state machine ids and versions.
struct GrantChunksOp {
  uint8_t goal = 0;
  uint8_t min_copies = 0;
  std::vector<std::vector<ServerId>> placements;  // the servers of each chunk
  std::vector<ServerId> avoid = {};               // servers that do not answer this client; not logged
};
// Returns granted chunks that the session does not need.
struct ReturnChunksOp {
  std::vector<ChunkId> chunks;
};

// Sets or removes (kUnlock) a range of one owner's locks. If another owner has a conflicting lock, the reply contains
// it and nothing changes, with one exception: an flock whose mode was to change is lost, see flock(2).
struct SetLockOp {
  InodeId inode;
  FileLock lock;
};
// Replaces the session's locks on the inode, as the masters know them, by those that it set under its exclusive lease.
// Sent before the lease is returned. If another session has a conflicting lock, nothing changes (kConflict).
struct ReplaceLocksOp {
  InodeId inode;
  std::vector<FileLock> locks;
};
// Removes all locks of these owners on the inode.
struct ReleaseLocksOp {
  InodeId inode;
  std::vector<uint64_t> owners;
};
// Shares the chunks of a range with another file, or another part of the same file (master/namespace/ops/clone.cc).
// Both offsets are starts of chunks, and the length is a whole number of chunks unless the target ends within the last
// one. kBusy: a chunk is not sealed. kConflict: the source does not have the whole range.
struct CloneRangeOp {
  InodeId source;
  uint64_t source_offset = 0;
  InodeId target;
  uint64_t target_offset = 0;
  uint64_t length = 0;
};
inline constexpr uint64_t kCloneChunksMax = 4096;  // per operation: 256 GiB

// Access times of files that were read. Removed inodes and those with a later atime are skipped. `change` stays the
// same and no leases are recalled, so other mounts see the new time when they next ask for the attributes.
struct SetAccessTimesOp {
  struct Item {
    InodeId inode;
    FileTime atime = 0;
  };
  std::vector<Item> items;      // at most kAccessTimesMax
};
inline constexpr size_t kAccessTimesMax = 1024;

// Reserves inode numbers for files that the session creates without asking. The master may grant fewer.
struct GrantInodesOp {
  uint32_t count = 0;
};
inline constexpr uint32_t kInodesGrantedMax = 4096;  // per request

// Changes that the session has already made, in this order, to objects that it holds exclusively or has created
// (docs/decisions/009-journals.md). Each entry is applied or refused separately.
struct JournalEntry;
struct JournalOp {
  std::vector<JournalEntry> entries;  // at most kJournalEntriesMax
};
inline constexpr size_t kJournalEntriesMax = 1024;

using MetaOp = std::variant<CreateOp, LinkOp, UnlinkOp, RmdirOp, RenameOp, SetAttributesOp, SetXattrOp, RemoveXattrOp,
                            CommitOp, SetGoalOp, ReleaseOrphansOp, GrantChunksOp, ReturnChunksOp, SetLockOp,
                            ReplaceLocksOp, ReleaseLocksOp, CloneRangeOp, SetAccessTimesOp, GrantInodesOp, JournalOp,
                            SetTreeOp, SnapshotOp, CloneTreeOp, RestoreTrashOp, PurgeTrashOp, SetQuotaOp, EscrowOp>;

struct JournalEntry {
  FileTime at = 0;  // when the change was made
  MetaOp op;        // not a JournalOp
};

// Permission for a session to write a chunk.
struct ChunkGrant {
  ChunkId chunk;
  uint64_t version = 0;
  std::vector<ReplicaAddress> replicas;  // in the order of the chain
  uint8_t min_copies = 0;
  std::string capability;  // signed by the master, for reading and writing

  bool operator==(const ChunkGrant&) const = default;
};

struct MutationReply {
  Attributes attributes;              // of the object that was created, changed or unlinked, after the change
  Attributes parent;                  // of the directory; rename: of the old one
  Attributes new_parent;              // rename and link: of the new directory
  Attributes replaced;                // rename: of the inode that was replaced or exchanged
  std::vector<ChunkGrant> grants;     // GrantChunksOp
  Lease lease;                        // on `attributes`; after a create also on the name
  Lease parent_lease;                 // on `parent` and `new_parent`
  std::optional<FileLock> conflict;   // SetLockOp: the conflicting lock
  // Operations on locks, filled in by the leader: another session has or waits for a lock on the inode.
  bool locked_elsewhere = true;
  bool leased_elsewhere = true;  // operations on locks: another session has a lease on the inode
  InodeId first_inode;           // GrantInodesOp: the first of `inode_count` consecutive numbers
  uint32_t inode_count = 0;
  struct Refusal {
    uint32_t entry = 0;  // index in JournalOp::entries
    uint16_t error = 0;  // ErrorCode
    std::string context;
    bool operator==(const Refusal&) const = default;
  };
  std::vector<Refusal> refusals;    // JournalOp: the entries that were not applied
  std::vector<Attributes> touched;  // JournalOp: each changed inode that still exists, after all entries
  Amount escrow;                    // EscrowOp
  bool repeated = false;            // only at the masters: this is the stored reply to a request that was sent again

  bool operator==(const MutationReply&) const = default;
};

struct MutateRequest {
  SessionId session;
  uint64_t sequence = 0;              // numbered from 1; a retry has the same number
  uint64_t first_unacknowledged = 0;  // the session has received all replies below this number
  FileTime now = 0;                   // the time of the change if the master's clock is behind it, by up to 10 s
  MetaOp op;
};

// ---------------------------------------------------------------- reads

// `names_since`: Attributes::change of the parent when the session last knew all its names; 0: never.
struct LookupRequest {
  SessionId session;
  InodeId parent;
  std::string name;
  uint64_t names_since = 0;
};
struct EntryReply {
  Attributes attributes;  // inode 0: the name does not exist, and `lease` covers its absence
  Attributes parent;
  Lease lease;                 // on the name and the attributes
  std::string symlink_target;  // symlinks only
  Lease parent_lease;          // on `parent`
  // If names_known: all names that may have changed since LookupRequest::names_since.
  bool names_known = false;
  std::vector<std::string> changed_names;
};
struct GetAttributesRequest { SessionId session; InodeId inode; };
// Opens the inode for the session, until a CloseRequest or the session's end. Returns current attributes.
struct OpenRequest { SessionId session; InodeId inode; bool write = false; };
struct AttributesReply { Attributes attributes; Lease lease; };
// Returns current attributes of inodes, in the order of the request (inode 0: removed). A mount that restarts uses
// it for the files that it was writing.
struct RefreshRequest { SessionId session; std::vector<InodeId> inodes; };
struct RefreshReply { std::vector<Attributes> attributes; Lease lease; };  // in the order asked; inode 0: gone
struct CloseRequest { SessionId session; std::vector<InodeId> inodes; };  // lazily, in batches
struct ReadDirectoryRequest {
  SessionId session;
  InodeId directory;
  uint64_t cookie = 0;  // return entries after this one; 0: from the start
  uint32_t count_max = 0;
  bool plus = false;           // with attributes
};
struct DirectoryEntry {
  std::string name;
  InodeId inode;
  FileType type = FileType::kRegular;
  uint64_t cookie = 0;  // never changes for this entry; above 2 (1 and 2 are "." and "..")
  std::optional<Attributes> attributes;
  bool leased = false;     // includes a shared lease on the inode, with the term and sequence of the page's `lease`
  bool exclusive = false;  // as Lease::exclusive
};
struct ReadDirectoryReply {
  std::vector<DirectoryEntry> entries;
  bool end = false;
  InodeId parent;  // the inode of ".."
  Attributes directory;
  Lease lease;
  uint64_t last_cookie = 0;  // entries created later have higher cookies; 0: unknown
};
struct ReadLinkRequest { SessionId session; InodeId inode; };
struct ReadLinkReply { std::string target; };
struct GetXattrRequest { SessionId session; InodeId inode; std::string name; };
struct GetXattrReply { std::string value; };
struct ListXattrRequest { SessionId session; InodeId inode; };
struct ListXattrReply { std::vector<std::string> names; };
struct StatFsRequest { SessionId session; InodeId inode; };
struct StatFsReply {
  uint64_t total_bytes = 0;  // that files with the inode's goal can use
  uint64_t free_bytes = 0;
  uint64_t inodes = 0;
  uint64_t inodes_free = 0;
};

struct ChunkLocation {
  uint64_t index = 0;
  ChunkId chunk;
  uint64_t version = 0;
  bool open = false;            // a session may be writing it
  uint32_t limit = UINT32_MAX;  // bytes from this offset on read as zeros, whatever the chunk contains
  std::vector<ReplicaAddress> replicas;
  std::string capability;  // for reading
};
// Maximum number of chunks in an answer. An answer with fewer contains all chunks of the range.
inline constexpr uint32_t kLayoutChunksMax = 1024;
struct GetLayoutRequest { SessionId session; InodeId inode; uint64_t first_index = 0; uint32_t count = 1; };
struct GetLayoutReply { std::vector<ChunkLocation> chunks; Attributes attributes; Lease lease; };  // indexes without data are left out

// ---------------------------------------------------------------- writing

// Gets the exclusive lease, which writing to an inode requires, and waits for its current holder until the deadline.
// `renew` requests no new lease: it confirms the present one or, while the inode is being recalled from the session,
// waits for the page slot, to write dirty pages of mappings. kWait: neither applies.
struct WriteLeaseRequest { SessionId session; InodeId inode; bool renew = false; };
struct WriteLeaseReply {
  Attributes attributes;
  Lease lease;
  bool locked_elsewhere = true;  // another session has or waits for a lock; false: the lease holder decides about them
};
struct ReleaseWriteLeaseRequest { SessionId session; InodeId inode; bool keep_shared = false; };
// The answer to returned leases: grants of them up to this number are void, even if they arrive later.
struct LeaseNumberReply { uint64_t term = 0; uint64_t sequence = 0; };
// A chunk that its writer has released: all data sent under this version is committed, and on disk on every replica.
// The next writer continues after `sequence` under the same version.
struct ReleasedChunk {
  ChunkId chunk;
  uint64_t version = 0;
  uint64_t sequence = 0;  // of the last write
  uint64_t length = 0;    // end of the last byte in the chunk

  bool operator==(const ReleasedChunk&) const = default;
};
// Opens an existing chunk of a file for writing, under a new version unless its last writer has released it.
struct OpenChunkRequest {
  SessionId session;
  InodeId inode;
  uint64_t index = 0;
  ReleasedChunk released = {};  // if this session released the chunk, and no other has opened it since
};
struct OpenChunkReply { ChunkGrant grant; uint32_t limit = UINT32_MAX; uint64_t length = 0; uint64_t sequence = 0; };  // sequence: of the last write all replicas have; the next is + 1
// Reports replicas that failed. The master bumps the chunk's version on the others, and adds a replacement if fewer
// than min_copies are left. The answer contains the new chain, and the sequence number after which the writer must send
// all writes again.
struct ReplicaFailedRequest { SessionId session; ChunkId chunk; uint64_t version = 0; std::vector<ServerId> failed; std::string reason; };
// Requests a new capability before the old one expires, for a chunk that is open for or granted to this session.
struct RenewGrantRequest { SessionId session; ChunkId chunk; };
// Reports a replica that returned wrong data to a reader. The master checks it.
struct ReportBadReplicaRequest { SessionId session; ChunkId chunk; uint64_t version = 0; ServerId server; uint16_t error = 0; };

// ---------------------------------------------------------------- waiting for locks: not logged

// Returns a lock that conflicts with the given one (F_GETLK), if any.
struct TestLockRequest { SessionId session; InodeId inode; FileLock lock; };
struct TestLockReply { std::optional<FileLock> conflict; };
// Waits at the master, in FIFO order, until the lock may be free or a timeout passes. The client then tries SetLockOp
// again. kDeadlock: an owner of a conflicting lock is waiting for this owner.
struct WaitLockRequest {
  SessionId session;
  InodeId inode;
  FileLock lock;
  uint64_t wait = 0;   // chosen by the session, for CancelWaitRequest
  uint64_t place = 0;  // in the queue, from the previous answer; 0: at the end
};
struct WaitLockReply { uint64_t place = 0; };
struct CancelWaitRequest { SessionId session; uint64_t wait = 0; };

// ---------------------------------------------------------------- sessions

struct OpenSessionRequest {
  std::string host, mountpoint, program;
  bool lends_directories = false;  // it can drop all names of a directory from its own and its kernel's cache
  bool takes_orders = false;       // it sends TakeOrderRequest, and uses escrow
};
struct OpenSessionReply {
  SessionId session;
  uint64_t term = 0;
  uint32_t duration_ms = 0;
  FileTime now = 0;
  ClusterId cluster;
  bool takes_journals = false;  // all masters know JournalOp; false if users are mapped, for clients of ec43ad4
  ActsAs acts_as = {};          // if users are mapped; the masters then know JournalOp
  TreeRules rules = {};
};
// What the leader asks a session to do, so that another one can continue (docs/decisions/007-recalls.md).
enum class RecallKind : uint8_t {
  kName = 1,         // drop `name` and the attributes of the directory; keep the lease
  kAttributes = 2,   // drop the attributes; keep the lease
  kContent = 3,      // drop attributes and data; return the lease
  kReader = 4,       // exclusive holders: write back, commit, and keep a shared lease
  kExclusive = 5,    // write back, commit, drop everything; return the lease
  kGiveBack = 6,     // the session has too many leases: return the `count` least useful ones
  kLocksBroken = 7,  // an administrator has removed the session's locks on the inode; keep the lease
};
struct Recall {
  uint64_t sequence = 0;  // grants of this term up to this number are void for the named object
  RecallKind kind = RecallKind::kAttributes;
  InodeId inode;
  std::string name;    // kName
  uint32_t count = 0;  // kGiveBack
  bool owner_changes = false;  // kAttributes: the kernel must look up the inode's names again

  bool operator==(const Recall&) const = default;
};
// Waits at the master until there is a recall; the answer is empty after a timeout. Each client always has one such
// request waiting.
struct TakeRecallsRequest {
  SessionId session;
  // The last recall that the client received; later ones are returned. If the term has changed, all are returned.
  uint64_t term = 0;
  uint64_t after = 0;
  bool at_once = false;  // do not wait; for clients that were suspended and must know what was recalled
};
struct TakeRecallsReply { uint64_t term = 0; std::vector<Recall> recalls; };
struct RecallAnswer {
  uint64_t sequence = 0;
  bool returned = false;                     // return the lease, although the recall would have left it
  std::vector<ReleasedChunk> released = {};  // chunks of the inode, if the lease ends
};
struct AnswerRecallsRequest { SessionId session; uint64_t term = 0; std::vector<RecallAnswer> answers; };
// Returns shared leases that the session no longer needs. It has already dropped everything that they covered.
struct ReturnLeasesRequest {
  SessionId session;
  uint64_t term = 0;
  std::vector<InodeId> inodes;
  std::vector<InodeId> lowered;  // exclusive leases that become shared ones
};

struct HeldLease {
  InodeId inode;
  bool exclusive = false;
  bool writing = false;  // not exclusive: it has the page slot during a recall, and has not committed yet
  bool operator==(const HeldLease&) const = default;
};
struct MountRestarts {  // how often the process of a mount was replaced
  uint32_t count = 0;
  std::string reason;    // of the last time
  bool planned = false;  // the last time was a remount, not a crash or a hang
  uint64_t ago_ms = 0;   // since the last time
  std::string program;   // that runs now, with its version

  bool operator==(const MountRestarts&) const = default;
};
struct RenewSessionRequest {
  SessionId session;
  uint64_t known_term = 0;
  std::vector<InodeId> open_inodes;  // after a change of leaders: all of them
  bool more = false;                 // the lists continue in the next request
  std::vector<HeldLease> leases;
  // Sequence numbers of changes without an answer. The files that they opened count as open.
  std::vector<uint64_t> unanswered = {};
  bool lends_directories = false;         // as in OpenSessionRequest
  bool takes_orders = false;              // as in OpenSessionRequest
  MountRestarts restarts = {};
};
struct RenewSessionReply {
  uint64_t term = 0;
  uint32_t duration_ms = 0;
  FileTime now = 0;
  bool reclaim = false;         // ask again, with open_inodes and leases
  bool takes_journals = false;  // as in OpenSessionReply
  ActsAs acts_as = {};          // as in OpenSessionReply
};
struct CloseSessionRequest { SessionId session; };

struct EmptyReply {};

}  // namespace cairn
