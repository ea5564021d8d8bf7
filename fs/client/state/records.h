// The records in a mount's StateMemory. Together they are its format, kStateFormat: the process of another release
// reads them after `cairn remount` (docs/internals/formats.md, "State of a mount").
//
// They are plain structs without padding. Some are followed by a tail of variable length, or refer to file data.
#pragma once

#include <cstdint>

namespace cairn {

inline constexpr uint32_t kStateFormat = 3;
inline constexpr uint32_t kStateFormatOldest = 1;  // that this program reads; a new memory has it
// The mount has had a replayer. An older program would carry out its calls.
inline constexpr uint32_t kStateFormatOfReplays = 2;
// A release after 0.7.0 has made the mount. An older program would not serve its gate, and has unsafe defaults.
inline constexpr uint32_t kStateFormatOfGates = 3;
// The mount has fenced a job, or withheld files. An older program would take those records for damage.
inline constexpr uint32_t kStateFormatOfLosses = 3;

enum class RecordKind : uint8_t {
  kSession = 1,
  kChange,
  kEffect,
  kJournalEntry,
  kInodeNumbers,
  kInode,
  kHandle,
  kLocks,
  kContent,
  kContentTime,
  kGrant,
  kOrder,
  kMount,
  kInit,
  kReceiveBuffer,
  kRequest,
  kKernelInode,
  kDirectoryHandle,
  kForgetting,
  kListPosition,
  kFence,
  kWithheld,
  kWithheldContent,
  kEnd,
};

// ---------------------------------------------------------------- the client

// Tail, from 0.6.0 on: the host name of the mount's sessions.
struct KeptSession {
  static constexpr RecordKind kKind = RecordKind::kSession;
  uint64_t session = 0;
  uint64_t cluster = 0;
  uint64_t next_sequence = 0;
};

// A change that was sent to the masters, and has no answer.
struct KeptChange {
  static constexpr RecordKind kKind = RecordKind::kChange;
  static constexpr uint64_t kOfEndedSession = 0;  // as `sequence`: the masters can no longer report the outcome
  uint64_t sequence = 0;
  uint64_t request = 0;          // of the kernel, if the change is its effect
  uint32_t journal_entries = 0;  // not 0: it is a message with the oldest entries of the journal
  uint16_t opens = 0;            // 1: it creates an open file
  uint16_t about_trees = 0;      // 1: it concerns trash, snapshots or quotas
};

// What an unanswered request of the kernel has already done (Effects).
struct KeptEffect {
  static constexpr RecordKind kKind = RecordKind::kEffect;
  uint64_t request = 0;
  uint64_t inode = 0;   // that was changed
  uint64_t second = 0;  // the inode that a rename has replaced, or the offset of written data
  uint32_t bytes = 0;   // written so far
  uint16_t type = 0;    // FileType of `inode`
  uint16_t lost = 0;    // 1: the session has ended, and the outcome is unknown
};

// Tail: the encoded MetaOp.
struct KeptJournalEntry {
  static constexpr RecordKind kKind = RecordKind::kJournalEntry;
  static constexpr uint64_t kHasGroup = uint64_t{1} << 63;
  static constexpr int kGroupBits = 23;
  uint64_t serial = 0;  // with kHasGroup, its lowest bits are the job's process group; 0.7.0 only sorts by it
  int64_t at = 0;
  uint64_t touched[4] = {};  // inodes, or 0
};

// Tail: InodeNumbers::Range for each range.
struct KeptInodeNumbers {
  static constexpr RecordKind kKind = RecordKind::kInodeNumbers;
  uint64_t ranges = 0;
};

// What the masters know of this mount's use of an inode, and what programs must still learn.
struct KeptInode {
  static constexpr RecordKind kKind = RecordKind::kInode;
  enum Flag : uint32_t {
    kLeased = 1,
    kExclusive = 2,
    kClaimed = 4,        // HeldState::claimed
    kCounted = 8,        // the masters may count it as open here
    kRemoved = 16,       // LocalFile::Removed::kKept
    kChangesLost = 32,   // FileLosses
    kSynced = 64,        // Inode::synced
    kOpening = 128,      // the masters may have got a request to open it
    kDataLost = 256,     // FileLosses
    kFailsSync = 512,    // FileLosses
    kClosed = 1024,      // Inode::close_report
    kIncomplete = 2048,  // FileLosses
  };
  uint64_t inode = 0;
  uint64_t term = 0;  // of the lease
  uint32_t flags = 0;
  uint32_t type = 0;  // FileType
};

// Tail, from 0.8.0 on: KeptHandleJobs.
struct KeptHandle {
  static constexpr RecordKind kKind = RecordKind::kHandle;
  enum Flag : uint32_t {
    kRead = 1,
    kWrite = 2,
    kAppend = 4,
    kNoAtime = 8,
    kFenced = 16 | 128,  // 0.7.0 sets either bit after a lost lock; it also uses 32 and 64
  };
  uint64_t handle = 0;
  uint64_t inode = 0;
  uint32_t flags = 0;
  uint32_t error = 0;  // the ErrorCode of a write error that it must still return; 0: none
};
struct KeptHandleJobs {  // see group_of()
  uint32_t opener = 0;
  uint32_t locker = 0;
};

// A process group that may change nothing more (Jobs).
struct KeptFence {
  static constexpr RecordKind kKind = RecordKind::kFence;
  uint64_t group = 0;
};

// The locks of programs on one file. Tail: `locks` times KeptLock, and then KeptLockUse to the end.
struct KeptLocks {
  static constexpr RecordKind kKind = RecordKind::kLocks;
  uint64_t inode = 0;
  uint64_t locks = 0;
};
struct KeptLock {
  uint64_t owner = 0;
  uint64_t start = 0;
  uint64_t end = 0;
  uint32_t pid = 0;
  uint16_t kind = 0;  // LockKind
  uint16_t mode = 0;  // LockMode
};
struct KeptLockUse {  // the owner has locked through the handle
  uint64_t owner = 0;
  uint64_t handle = 0;
};

// A change of a file's content that no commit has reported yet. For kData, the record refers to the data.
struct KeptContent {
  static constexpr RecordKind kKind = RecordKind::kContent;
  enum What : uint32_t {
    kData,
    kZeros,
    kReserved,  // for fallocate
    kReleased,  // likewise
    kGrown,     // the file extends at least to `end`
  };
  uint64_t inode = 0;
  uint64_t serial = 0;
  uint64_t begin = 0;
  uint64_t end = 0;
  uint32_t what = kData;
  uint32_t checksum = 0;  // of the data's piece_checksums()
};

// The time that the next commit of a file reports. Tail, from 0.8.0 on: the file's directory (u64; 0: unknown), and a
// KeptAuthor for each author of changes that are not durable.
struct KeptContentTime {
  static constexpr RecordKind kKind = RecordKind::kContentTime;
  enum Flag : uint64_t {
    kHasTime = 1,
    kWasSet = 2,  // by a program
    kSynced = 4,  // all changes would survive the end of the session
  };
  uint64_t inode = 0;
  int64_t mtime = 0;
  uint64_t flags = 0;
};

struct KeptAuthor {
  uint64_t group = 0;
  uint64_t handle = 0;
};

// One of the WithheldFiles. Tail: its name, a NUL, and the target of a symlink.
struct KeptWithheld {
  static constexpr RecordKind kKind = RecordKind::kWithheld;
  enum Flag : uint64_t {
    kIsNew = 1,     // otherwise only some of its content is withheld
    kHasOwner = 2,  // and a mode
    kHasTime = 4,   // that a program has set
  };
  uint64_t loss = 0;  // a serial number
  uint64_t inode = 0;
  uint64_t parent = 0;  // 0: unknown
  uint64_t flags = 0;
  int64_t mtime = 0;
  uint32_t type = 0;  // FileType
  uint32_t mode = 0;
  uint32_t uid = 0;
  uint32_t gid = 0;
};
// Refers to the data, like KeptContent.
struct KeptWithheldContent {
  static constexpr RecordKind kKind = RecordKind::kWithheldContent;
  uint64_t loss = 0;
  KeptContent content;
};

// A chunk that the masters have granted, and that is not yet part of a file.
struct KeptGrant {
  static constexpr RecordKind kKind = RecordKind::kGrant;
  uint64_t chunk = 0;
};

// The TreeRules, and whether the mount is frozen for a snapshot.
struct KeptOrder {
  static constexpr RecordKind kKind = RecordKind::kOrder;
  enum Flag : uint64_t { kTrash = 1, kTreeLimits = 2, kOwnerLimits = 4, kFrozen = 8, kChangeLists = 16 };
  uint64_t version = 0;
  uint64_t flags = 0;
};

// ---------------------------------------------------------------- the FUSE side

// Tail: the addresses of the masters, separated by commas.
struct KeptMount {
  static constexpr RecordKind kKind = RecordKind::kMount;
  uint64_t root = 0;  // the inode that is mounted
  uint64_t restarts = 0;
};

// Tail: the kernel's INIT request, reduced to the features that were agreed.
struct KeptInit {
  static constexpr RecordKind kKind = RecordKind::kInit;
  uint64_t unused = 0;  // versions up to 0.4.0 send FUSE_NOTIFY_INC_EPOCH if this is 1
};

// Refers to the buffer into which the next request is read.
struct KeptReceiveBuffer {
  static constexpr RecordKind kKind = RecordKind::kReceiveBuffer;
  uint64_t unused = 0;
};

// A request without an answer. Tail: its message. For a WRITE, the record refers to the data.
struct KeptRequest {
  static constexpr RecordKind kKind = RecordKind::kRequest;
  uint64_t crashes = 0;  // of processes that were working on it
};

// An inode that the kernel refers to (KernelInode). Tail: the size that the kernel uses, if it is known and the kernel
// has pages. For a directory, from 0.5.0 on: its parent (u64; 0: unknown), and its name there.
struct KeptKernelInode {
  static constexpr RecordKind kKind = RecordKind::kKernelInode;
  enum Flag : uint8_t {
    kPages = 1,
    kDropping = 2,  // its pages are outdated, and are being dropped
    kOwnerKnown = 4,
    kMayBeLost = 8,    // KernelInode::may_be_lost()
    kCoversName = 16,  // KernelInode::covers_a_name()
    kModeKnown = 32,   // the kernel certainly has `mode`
  };
  uint64_t inode = 0;
  uint64_t lookups = 0;
  uint32_t attributes_until = 0;  // CLOCK_BOOTTIME, in tenths of a second
  uint32_t names_until = 0;       // likewise
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t mapping_handles = 0;
  uint16_t mode = 0;  // up to 0.6.0 only of a directory
  uint8_t type = 0;   // FileType
  uint8_t flags = 0;
};

struct KeptDirectoryHandle {
  static constexpr RecordKind kKind = RecordKind::kDirectoryHandle;
  uint64_t handle = 0;
  uint64_t inode = 0;
  uint64_t last_cookie = 0;  // where the listing ends; 0: unknown
};

// The changes of a list up to this ChangePosition are replayed.
struct KeptListPosition {
  static constexpr RecordKind kKind = RecordKind::kListPosition;
  uint64_t directory = 0;
  uint64_t list = 0;
  uint64_t record = 0;
  uint64_t item = 0;
};

// A session has ended, and the kernel has not yet dropped all its caches.
struct KeptForgetting {
  static constexpr RecordKind kKind = RecordKind::kForgetting;
  uint64_t unused = 0;
};

}  // namespace cairn
