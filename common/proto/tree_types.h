// Messages about trash, snapshots and quotas as C++ types. trees.capnp describes each field. meta_types.h includes this
// header, because the changes are MetaOps. It must not depend on Cap'n Proto or Asio.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"

namespace cairn {

// The user of a command, as the mount's kernel reports it.
struct User {
  uint32_t uid = 0, gid = 0;
  std::vector<uint32_t> groups = {};
  bool admin = false;  // may do everything
};

// ---------------------------------------------------------------- settings of directories

// Of the scheduled snapshots that are younger than `for_ms`, keeps the first one in each period of `every_ms`.
struct KeepRule {
  uint64_t for_ms = 0, every_ms = 0;
  bool operator==(const KeepRule&) const = default;
};
struct Schedule {
  uint64_t every_ms = 0;            // 0: no schedule
  std::vector<KeepRule> keep = {};  // empty: keep all
  bool operator==(const Schedule&) const = default;
};
inline constexpr uint64_t kScheduleEveryMinMs = 1000;
inline constexpr size_t kKeepRulesMax = 16;
inline constexpr uint64_t kTreeTimeMaxMs = 100ull * 366 * 24 * 3600 * 1000;  // of all durations in this header

// Changes the settings that have a value. Subdirectories inherit `trash_ms` and `owner_snapshots`.
struct SetTreeOp {
  InodeId directory;
  std::optional<uint64_t> trash_ms = {};     // how long removed files are kept; 0: not at all
  std::optional<bool> owner_snapshots = {};  // whether owners may snapshot and clone their directories
  std::optional<Schedule> schedule = {};
  User user = {};
};

// ---------------------------------------------------------------- snapshots and clones

struct SnapshotOp {
  InodeId directory;
  std::string name;
  bool remove = false;
  User user = {};
  uint64_t sessions_below = 0;  // set by the leader: it has frozen all mounts with lower session numbers
};
// Creates `directory`/`name` as a writable copy of `source`, a directory that may be in a snapshot.
struct CloneTreeOp {
  InodeId directory;
  std::string name;
  InodeId source;
  User user = {};
  uint64_t sessions_below = 0;  // as in SnapshotOp
};

struct SnapshotInfo {
  std::string name;
  uint64_t epoch = 0;  // increases with each snapshot of the cluster
  int64_t created = 0;
  uint64_t kept_bytes = 0;  // data that has changed or gone since, and that no newer snapshot has; one copy
  bool scheduled = false;
};
struct TreeInfoRequest {
  SessionId session;
  InodeId directory;
  uint64_t after = 0;  // list snapshots with higher epochs
};
struct TreeInfoReply {
  uint64_t trash_ms = 0;  // own or inherited
  bool owner_snapshots = false;
  Schedule schedule;
  std::vector<SnapshotInfo> snapshots;  // oldest first
  bool more = false;
  uint64_t unfilled = 0;  // directories of clones in the cluster whose entries are still to be copied
};

// ---------------------------------------------------------------- trash

// Gives a file that was removed below `directory` a name again. A directory is restored as a new, empty one with the
// same attributes.
struct RestoreTrashOp {
  InodeId directory;
  InodeId inode;
  InodeId new_parent;
  std::string new_name;
  User user = {};
};
// Deletes files that were removed below `directory`. Skips those that are no longer in the trash.
struct PurgeTrashOp {
  InodeId directory;
  std::vector<InodeId> inodes;
  User user = {};
};
inline constexpr size_t kPurgedAtOnceMax = 1024;

struct TrashEntry {
  InodeId inode;
  std::string path;  // relative to the directory of the request
  bool directory = false;
  uint32_t owner = 0;
  uint64_t size = 0;
  uint32_t removed_by = 0;  // kUnknownUser if the mount did not report it
  int64_t removed = 0;
  uint64_t left_ms = 0;
};
inline constexpr uint32_t kUnknownUser = UINT32_MAX;
// Lists what was removed below `directory`: everything for administrators, otherwise the user's own files.
struct ListTrashRequest {
  SessionId session;
  InodeId directory;
  User user = {};
  std::string from = {};  // ListTrashReply::next; empty: from the start
};
struct ListTrashReply {
  std::vector<TrashEntry> entries;  // ordered by the end of their time; may be empty although more follow
  std::string next;                 // empty: this is the last page
};

// ---------------------------------------------------------------- usage and quotas

enum class AccountKind : uint8_t { kTree = 1, kUser = 2, kGroup = 3 };
struct AccountId {
  AccountKind kind = AccountKind::kTree;
  uint64_t number = 0;  // a directory's inode, a uid or a gid
  auto operator<=>(const AccountId&) const = default;
};
// The two things that quotas limit: the sum of the sizes of regular files, and the number of inodes.
struct Amount {
  uint64_t bytes = 0, files = 0;
  bool operator==(const Amount&) const = default;
};
struct Limits {
  Amount hard = {}, soft = {};  // 0: no limit
  uint64_t grace_ms = 0;        // for how long a soft limit may be exceeded
  bool any() const { return hard != Amount{} || soft != Amount{}; }
  bool operator==(const Limits&) const = default;
};
struct Usage {
  uint64_t files = 0;  // all inodes except directories
  uint64_t directories = 0;
  uint64_t bytes = 0;
  uint64_t stored_bytes = 0;  // allocated bytes times the goal
  bool operator==(const Usage&) const = default;
};

// Creates the account if it does not exist, and sets its limits. The number of a tree's account is `directory`.
struct SetQuotaOp {
  InodeId directory;
  AccountId account;
  std::optional<Limits> limits = {};  // none: they stay as they are
  bool remove = false;                // remove the account
  User user = {};
  uint64_t sessions_below = 0;  // as in SnapshotOp
};

struct AccountInfo {
  AccountId account;
  std::string path;  // of a tree, from the root of the cluster
  Usage usage;
  Limits limits;
  bool counted = false;  // false: `usage` is incomplete, and the limits do not hold yet
  uint8_t counted_percent = 0;
  std::optional<uint64_t> bytes_grace_ms = {}, files_grace_ms = {};  // the time left, if the soft limit is exceeded
  uint64_t snapshot_bytes = 0;  // trees: SnapshotInfo::kept_bytes of all snapshots in it
  uint64_t trash_files = 0, trash_bytes = 0;
};
enum class AccountChoice : uint8_t {
  kOne = 1,   // `account`; a tree is that of `directory`
  kMine = 2,  // the trees that contain `directory`, the user and the user's groups
  kAll = 3,   // all after `account`; for administrators
};
struct AccountsRequest {
  SessionId session;
  InodeId directory;
  User user = {};
  AccountChoice choice = AccountChoice::kOne;
  AccountId account = {};
};
struct AccountsReply {
  std::vector<AccountInfo> accounts;
  bool more = false;
};

// ---------------------------------------------------------------- for mounts

// Gets escrow: a part of an account's limit that the session may use without asking. MutationReply::escrow has at least
// `amount`, or kNoLimit. With `give_back`, the session instead returns all its escrow of all accounts.
struct EscrowOp {
  AccountId account;
  Amount amount = {};
  bool give_back = false;
  bool exact = false;  // set by the leader: grant no more than `amount`
};
inline constexpr Amount kNoLimit{.bytes = UINT64_MAX / 2, .files = UINT64_MAX / 2};

// What applies to an inode, and to new files in a directory.
struct TermsRequest {
  SessionId session;
  InodeId inode;
};
struct TermsReply {
  std::vector<InodeId> limited;  // the trees with limits that contain it, ascending
  bool trash = false;            // directories: removed files are kept
};

// The features that are in use anywhere in the cluster. A mount asks for terms and escrow only if it must.
struct TreeRules {
  uint64_t version = 0;  // if it changes, terms and escrow are void
  bool trash = false, tree_limits = false, owner_limits = false;
  bool operator==(const TreeRules&) const = default;
};

enum class OrderKind : uint8_t {
  kRun = 0,
  kFlush = 1,   // make everything durable, and go on working
  kFreeze = 2,  // stop changes and writes, make everything durable, and seal all chunks
};
// What the leader wants all mounts to do (docs/decisions/020-snapshots.md).
struct Order {
  uint64_t term = 0, number = 0;
  OrderKind kind = OrderKind::kRun;
  uint64_t reclaims = 0;  // increases when this session must return its escrow
  TreeRules rules = {};
};
// Waits at the master until there is another order than the one named here. Each mount always has one waiting.
struct TakeOrderRequest {
  SessionId session;
  uint64_t term = 0, number = 0, reclaims = 0;
  bool done = false;         // reports that the order is carried out; such a request does not wait
  std::string failure = {};  // with `done`: why it could not be carried out
};

}  // namespace cairn
