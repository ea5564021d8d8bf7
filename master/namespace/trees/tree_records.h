// The records of trash, snapshots and quotas as values, with their encodings (docs/internals/formats.md, "Records of
// trees"). Plain values; no thread or lifetime rules.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/proto/messages.h"
#include "master/namespace/changes/change_list.h"

namespace cairn {

// The snapshots of the directory `root` whose epochs are in [first, last]. Root 0: those of all directories.
struct Span {
  InodeId root;
  uint64_t first = 0, last = 0;
  auto operator<=>(const Span&) const = default;
};
using Spans = std::vector<Span>;

// Which snapshots contain an inode, and which show its present records (history.h). Each number is the cluster's last
// epoch at the time of a change, so only snapshots with higher epochs show that change.
struct Stamps {
  uint64_t since = 0;         // the inode's record was written
  uint64_t xattrs_since = 0;  // an extended attribute was changed
  uint64_t placed = 0;        // it gained or lost a name
  Spans was_in;               // the snapshots up to `placed` that contain it
  bool operator==(const Stamps&) const = default;
};

// Where an inode has a name (name_places.h).
struct NamePlace {
  InodeId directory;
  uint64_t cookie = 0;  // 0: unknown
  bool operator==(const NamePlace&) const = default;
};

// The progress of the task that fills in NamePlaces and parents of older inodes.
enum class NameIndex : uint8_t { kOff = 0, kBuilding = 1, kComplete = 2 };

// The progress of the task that builds the indexes of the trash (trash_index.h).
enum class TrashIndex : uint8_t { kOff = 0, kClearing = 1, kBuilding = 2, kComplete = 3 };

// A part of CounterRecord.
struct TreeCounters {
  NameIndex name_index = NameIndex::kOff;
  NamePlace index_next;  // kBuilding: the entry with which it continues
  uint64_t indexed = 0;  // kBuilding: entries so far
  uint64_t last_epoch = 0;
  uint64_t deleting = 0;  // snapshots
  uint64_t counting = 0;  // accounts
  uint64_t rules_version = 0;
  uint64_t trash_trees = 0;     // directories with a trash time above 0
  uint64_t limited_trees = 0;   // accounts with limits
  uint64_t limited_owners = 0;  // likewise, of users and groups
  uint64_t trash_entries = 0;
  uint64_t trash_stored_bytes = 0;  // with all copies
  uint64_t trash_from_ms = 0;       // no entry is due earlier
  uint64_t unfilled = 0;            // FillRecords
  InodeId fill_from;                // none has a lower number
  uint64_t clone_links = 0;         // records of the kind kCloneLink
  bool needs_level_10 = false;      // masters up to 0.3.0 cannot use this state; stored as the counters' format
  TrashIndex trash_index = TrashIndex::kOff;
  std::string trash_index_next;   // kClearing, kBuilding: the key with which the task continues
  uint64_t trash_from_index = 0;  // no entry has a lower TrashRecord::removed_index
  bool upgraded = false;          // UpgradeTrees was applied
  bool had_claims = false;        // a directory has had a claim
  bool keeps_links = false;       // KeepRemovedLinks was applied
  uint64_t rated_trees = 0;       // directories with a rate limit
  uint64_t last_lock_ms = 0;      // log time when a snapshot last got a lock; 0: never
  uint64_t change_lists = 0;      // those that are on

  bool indexes_trash() const { return trash_index == TrashIndex::kClearing || trash_index == TrashIndex::kBuilding; }
  TreeRules rules() const {
    return {rules_version, trash_trees > 0, limited_trees > 0, limited_owners > 0, change_lists > 0};
  }
  bool operator==(const TreeCounters&) const = default;
};

// The only mount that may change a tree. The name outlasts the mount's sessions and processes.
struct Claim {
  std::string host, mountpoint;
  bool offered = false;  // any other mount may take it
  bool operator==(const Claim&) const = default;
};

// Key: a directory. Exists only while it has settings, a claim, snapshots or mirrors.
struct TreeRecord {
  std::optional<uint64_t> trash_ms;  // no value: inherited
  std::optional<bool> owner_snapshots;
  Schedule schedule;
  int64_t scheduled = 0;         // when the schedule was set, or has last made a snapshot
  std::vector<uint64_t> epochs;  // of its snapshots, ascending, except those that are being deleted
  uint32_t named = 0;            // how many of them have a name
  uint64_t change = 0;           // Attributes::change of its `.snapshots`
  std::optional<uint64_t> trash_limit_ms;
  std::optional<Claim> claim;
  RateLimit rate;
  std::optional<MirrorRecord> mirror;  // the directory is one; it then also has a claim
  std::vector<MirrorPin> pins;         // of the mirrors whose source it is
  std::optional<MirrorKeep> keep;      // it is a mirror, or has been one
  int64_t rules_changed = 0;           // when `schedule` or `keep` last changed; only in clusters with locks
  bool operator==(const TreeRecord&) const = default;
};

// Resets the fields of its mirror and its pins that masters of 0.5.0 do not store.
void drop_level_12_fields(TreeRecord& tree);

// When a MirrorOp deletes a snapshot.
enum class SnapshotLife : uint8_t {
  kLasting = 0,      // never
  kWhileNeeded = 1,  // as soon as no mirror needs it
  kExpiring = 2,     // by the rules of `--keep`
  kKept = 3,         // not until `cairn mirror keep --release` makes it kExpiring; needs apply level 12
};

// Keeps a snapshot from being deleted (snapshot_locks/lock_rules.h). The ends are in log time; 0: no such lock.
struct SnapshotLock {
  // From a schedule or a mirror, which has set a lock of `length_ms` once per `period_ms`.
  uint64_t automatic_end_ms = 0, length_ms = 0, period_ms = 0;
  uint64_t manual_end_ms = 0;
  int64_t manual_at = 0;  // when it began. An extension keeps this, so that `unlock --since` spares the lock

  uint64_t end_ms() const { return std::max(automatic_end_ms, manual_end_ms); }
  uint64_t left_ms(uint64_t now_ms) const { return end_ms() - std::min(end_ms(), now_ms); }
  bool operator==(const SnapshotLock&) const = default;
};

// Key: the slot, which is the epoch modulo kSnapshotSlots.
struct SnapshotRecord {
  uint64_t epoch = 0;
  InodeId root;
  std::string name;  // empty: hidden; it exists only until a clone is filled
  int64_t created = 0;
  bool scheduled = false;
  uint64_t kept_bytes = 0;  // allocated bytes of the ChunkRefs in its list of versions
  uint64_t unfilled = 0;    // FillRecords that refer to it
  bool deleting = false;
  std::string deleted_to;  // deleting: the key of the version with which this continues
  bool by_admin = false;   // the directory's owner may not delete it
  uint16_t shown_slot = 0;  // as in Attributes
  SnapshotLife life = SnapshotLife::kLasting;
  StateId origin = {};     // a mirror has received this state; none: the snapshot is an original
  int64_t current_at = 0;  // with `origin`: as in MirrorState
  SnapshotLock lock = {};  // needs apply level 12
};

// An old record that snapshots show. Key: the live key, with the cluster's last epoch at the time of the change.
struct VersionRecord {
  uint64_t since = 0;
  Spans spans;  // the snapshots that show it
  std::string value;
};
// VersionRecord::value for the extended attributes of an inode, which are kept together.
struct Xattr {
  std::string name, value;
};
using Xattrs = std::vector<Xattr>;

inline constexpr uint64_t kAllCounted = UINT64_MAX;
struct AccountRecord {
  struct Escrow {
    SessionId session;  // void once it has ended
    Amount amount;
  };
  Usage usage;
  Limits limits;
  uint64_t counted_below = 0;  // `usage` includes the inodes with lower numbers
  uint64_t inodes_seen = 0;    // by the count
  Amount over_soft_ms;         // log time since when each soft limit is exceeded; 0: it is not
  std::vector<Escrow> escrow;
  uint64_t created_index = 0;  // of the log entry
  uint64_t trash_files = 0, trash_bytes = 0;
  uint64_t held_bytes = 0;             // count against the limits beside `usage` (accounts.h)
  std::optional<uint64_t> held_below;  // like `counted_below`, for `held_bytes`; no value before UpgradeTrees

  // The inode with which the count continues.
  uint64_t count_from() const { return std::min(counted_below, held_below.value_or(kAllCounted)); }
  bool is_counting() const { return count_from() != kAllCounted; }
};

// Lets quotas limit the growth of an open file without a name.
struct Nameless {
  uint64_t start_bytes = 0;    // its size when it lost its name, with reservations
  std::vector<InodeId> trees;  // those with an account that contained it then
  uint64_t index = 0;          // of that log entry

  // False for a later account of one of the trees.
  bool counts_for(const AccountRecord& tree) const { return tree.created_index < index; }
  bool operator==(const Nameless&) const = default;
};

// The fields of a removed directory's TreeRecord that return with it, besides its trash times.
struct RemovedSettings {
  RateLimit rate;
  std::optional<bool> owner_snapshots;
  Schedule schedule;
  bool operator==(const RemovedSettings&) const = default;
};

// Key: (InodeRecord::trash_due_ms, inode). The directory is InodeRecord::parent.
struct TrashRecord {
  std::string name;
  InodeId root;  // the directory whose trash time applied
  uint32_t removed_by = kUnknownUser;
  int64_t removed = 0;
  uint64_t removed_index = 0;  // of the log entry
  uint64_t bytes = 0, stored_bytes = 0;
  std::vector<InodeId> trees;        // the accounts whose `trash_files` include it
  std::optional<uint64_t> trash_ms;  // of a directory: its own setting
  bool restored = false;             // a directory that only remains for the paths of other entries
  uint64_t removal = 0;              // this and the next: as in UnlinkOp
  bool under_lock = false;
  std::optional<uint64_t> trash_limit_ms;  // like `trash_ms`
  InodeId file = {};                       // not 0: the inode only stands for a removed hard link to this file
  RemovedSettings settings = {};           // only after KeepRemovedSettings

  bool knows_removal() const { return removal != 0 || under_lock; }
};

// Key: (directory, inode). Exists while the inode is in the trash, or has such records below it.
struct TrashPlace {
  bool removed = false;   // the inode itself is in the trash
  uint64_t children = 0;  // records whose directory is this inode
  bool operator==(const TrashPlace&) const = default;
};

// Key: a directory of a clone that mounts cannot use yet (ops/clone_tree.cc).
struct FillRecord {
  InodeId source;       // in a snapshot
  uint64_t cookie = 0;  // of the next entry
  InodeId clone;        // the top directory
  uint64_t stamp = 0;   // the cluster's last epoch when the clone was made
  enum class Step : uint8_t {
    kCopyOnly = 0,  // a clone from before UpgradeTrees: the directory is usable as soon as it has its entries
    kCopy = 1,
    kLink = 2,  // it has all entries, but files with hard links may still lack names in other directories
  };
  Step step = Step::kCopyOnly;
  uint64_t link_cookie = 0;  // of the first entry that may lack names; 0: none
};

// Key: a number from 1 on. Lets inode numbers from after a recovery fit into those of snapshots (snapshot_view.h).
struct BlockRecord {
  uint64_t high_bits = 0;
};

// The kinds that are always in memory.
struct TreeTables {
  std::map<InodeId, TreeRecord> trees;
  std::map<uint64_t, SnapshotRecord> snapshots;
  std::map<AccountId, AccountRecord> accounts;
  std::map<uint64_t, BlockRecord> blocks;
  std::map<InodeId, ChangeList> change_lists;
};

// The parts of an inode record that this header adds.
struct InodeExtras {
  Stamps stamps;
  std::vector<NamePlace> names;
  uint64_t trash_due_ms = 0;
  std::optional<Nameless> nameless;
  Goal cold_goal = {};
};

// decode() returns kCorrupt if the bytes cannot be decoded.
#define CAIRN_TREE_RECORDS(X) \
  X(TreeCounters)             \
  X(TreeRecord)               \
  X(SnapshotRecord)           \
  X(VersionRecord)            \
  X(Spans)                    \
  X(Xattrs)                   \
  X(AccountRecord)            \
  X(TrashRecord)              \
  X(TrashPlace)               \
  X(FillRecord)               \
  X(BlockRecord)              \
  X(ChangeList)               \
  X(InodeExtras)
#define CAIRN_DECLARE_RECORD(type)   \
  std::string encode(const type& r); \
  Result<void> decode(std::string_view bytes, type& r);
CAIRN_TREE_RECORDS(CAIRN_DECLARE_RECORD)
#undef CAIRN_DECLARE_RECORD

}  // namespace cairn
