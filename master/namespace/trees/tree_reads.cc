#include "master/namespace/trees/tree_reads.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/namespace/actor.h"
#include "common/namespace/quota_errors.h"
#include "master/namespace/mirror/mirror_quotas.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/trash.h"
#include "master/namespace/trees/trash_walk.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

// A page ends when it has this size. The item that exceeds it adds at most a path.
constexpr size_t kPageBytes = 10'000;
constexpr size_t kPathBytesMax = 4096;
constexpr size_t kTrashItemBytes = 88, kAccountItemBytes = 192, kClaimItemBytes = 80;  // in a message, without names
constexpr size_t kClaimsLookedAtMax = 1024;                                            // for one page

std::string shortened(std::string path) {
  return path.size() <= kPathBytesMax ? path : "..." + path.substr(path.size() - kPathBytesMax + 3);
}

// The fields that every user may see: where and when the inode was removed, without any name.
TrashEntry place_in_trash(const InodeRecord& inode, const TrashRecord& entry) {
  return {.inode = inode.attributes.inode,
          .directory = inode.attributes.type == FileType::kDirectory,
          .removed = entry.removed,
          .parent = inode.parent,
          .removal = entry.removal,
          .under_lock = entry.under_lock};
}

// Whether the user would miss another user's file after restoring the directory or the removal that had it.
bool concerns_user(const RecordReader& records, const InodeRecord& file, const TrashRecord& entry, uint32_t uid) {
  if (entry.removed_by == uid) return true;
  const std::optional<InodeRecord> directory = records.inode(file.parent);
  return directory && directory->attributes.uid == uid;
}

// Whether the user may search the directories from below `top` down to the entry. The kernel has checked only `top`.
// Owners may, because they could change the mode. So may root, who needs no CAP_SYS_ADMIN for that.
bool may_reach(const RecordReader& records, const User& user, InodeId top, const InodeRecord& inode,
               const TrashRecord& entry) {
  if (user.admin || user.uid == 0) return true;
  const std::optional<Actor> actor =
      Actor::of({.squash = ExportRule::Squash::kAll, .uid = user.uid, .gid = user.gid, .groups = user.groups});
  bool reached = false, allowed = true;
  const auto search = [&](InodeId above) {
    reached = above == top;
    const std::optional<InodeRecord> directory = reached ? std::nullopt : records.inode(above);
    if (!directory) return false;
    const std::optional<PosixAcl> acl = find_acl(records, *directory, AclKind::kAccess);
    allowed =
        actor->owns(directory->attributes) || actor->may(directory->attributes, acl ? &*acl : nullptr, kMayExecute);
    return allowed;
  };
  records.each_above(inode.parent, search);
  if (allowed && !reached) records.each_above(entry.root, search);  // a directory is gone: see trash_path()
  return allowed;
}

std::vector<InodeId> limited_trees(const RecordReader& records, const InodeRecord& inode) {
  std::vector<InodeId> trees;
  for (AccountId id : accounts_of(records, inode)) {
    if (id.kind == AccountKind::kTree && has_acting_limits(records, id)) trees.emplace_back(id.number);
  }
  return trees;
}

// SnapshotRecord::kept_bytes, summed for each tree with an account.
std::map<InodeId, uint64_t> snapshot_bytes(const RecordReader& records) {
  std::map<InodeId, uint64_t> sums;
  records.snapshots.each([&](uint64_t, const SnapshotRecord& snapshot) {
    if (snapshot.deleting || snapshot.kept_bytes == 0) return;
    for (InodeId tree : trees_above(records, snapshot.root))
      sums[tree] += snapshot.kept_bytes;
  });
  return sums;
}

AccountInfo info_of(const RecordReader& records, AccountId id, uint64_t log_time_ms) {
  const AccountRecord& account = *records.accounts.find(id);
  auto grace_left = [&](uint64_t over_ms) -> std::optional<uint64_t> {
    if (over_ms == 0) return std::nullopt;
    const uint64_t end_ms = over_ms + account.limits.grace_ms;
    return end_ms - std::min(end_ms, log_time_ms);
  };
  const bool counted = account.counted_below == kAllCounted;
  const uint64_t percent = account.inodes_seen * 100 / std::max<uint64_t>(records.counters().inodes, 1);
  return {.account = id,
          .path = id.kind == AccountKind::kTree ? shortened(path_of(records, InodeId{id.number})) : "",
          .usage = account.usage,
          .limits = account.limits,
          .counted = counted,
          .counted_percent = static_cast<uint8_t>(counted ? 100 : std::min<uint64_t>(percent, 99)),
          .bytes_grace_ms = grace_left(account.over_soft_ms.bytes),
          .files_grace_ms = grace_left(account.over_soft_ms.files),
          .trash_files = account.trash_files,
          .trash_bytes = account.trash_bytes,
          .held_bytes = account.held_bytes,
          .rests = account.limits.any() && quota_rests(records, id)};
}

SnapshotsAbove count_snapshots_above(const RecordReader& records, InodeId directory) {
  SnapshotsAbove counts;
  if (in_snapshot(directory)) return counts;
  records.each_above(directory, [&](InodeId above) {
    if (const TreeRecord* tree = above != directory ? records.trees.find(above) : nullptr) {
      counts.snapshots += tree->named;
      counts.schedules += tree->schedule.every_ms != 0 ? 1 : 0;
    }
    return true;
  });
  return counts;
}

// Some of them may not exist.
Result<std::vector<AccountId>> chosen_accounts(const RecordReader& records, const AccountsRequest& request) {
  const User& user = request.user;
  std::vector<AccountId> own{{AccountKind::kUser, user.uid}, {AccountKind::kGroup, user.gid}};
  for (uint32_t group : user.groups) {
    if (group != user.gid) own.push_back({AccountKind::kGroup, group});
  }
  std::vector<AccountId> chosen;
  if (request.choice == AccountChoice::kMine) {
    for (InodeId tree : trees_above(records, request.directory))
      chosen.push_back({AccountKind::kTree, tree.value});
    chosen.insert(chosen.end(), own.begin(), own.end());
  } else if (request.choice == AccountChoice::kOne && request.account.kind == AccountKind::kTree) {
    chosen.push_back({AccountKind::kTree, request.directory.value});
  } else if (request.choice == AccountChoice::kOne && (user.admin || std::ranges::count(own, request.account) > 0)) {
    chosen.push_back(request.account);
  } else if (user.admin) {
    records.accounts.each([&](AccountId id, const AccountRecord&) {
      if (id > request.account) chosen.push_back(id);
    });
  } else {
    return Error(ErrorCode::kPermission, "only root on a mount with all rights may see the accounts of others");
  }
  return chosen;
}

}  // namespace

Result<TermsReply> read_terms(const RecordReader& records, InodeId id) {
  Result<InodeRecord> inode = find_inode(records, id);
  if (!inode) return inode.error();
  if (in_snapshot(id)) return TermsReply{};
  const bool directory = inode->attributes.type == FileType::kDirectory;
  return TermsReply{.limited = limited_trees(records, *inode),
                    .trash = directory && trash_time(records, id).ms > 0,
                    .reserved_to = records.counters().trees.upgraded ? reserved_to(*inode) : 0};
}

SnapshotInfo snapshot_info(const SnapshotRecord& snapshot, uint64_t now_ms) {
  return {.name = snapshot.name,
          .epoch = snapshot.epoch,
          .created = snapshot.created,
          .kept_bytes = snapshot.kept_bytes,
          .scheduled = snapshot.scheduled,
          .locked_ms = snapshot.lock.left_ms(now_ms)};
}

Result<TreeInfoReply> read_tree_info(const RecordReader& records, const TreeInfoRequest& request,
                                     const SessionRecord& asker, uint64_t now_ms) {
  if (Result<InodeRecord> directory = find_directory(records, request.directory); !directory) return directory.error();
  TreeInfoReply reply;
  reply.trash_ms = trash_time(records, request.directory).ms;
  reply.trash_limit_ms = trash_limit_ms(records, request.directory);
  reply.owner_snapshots = owners_may_snapshot(records, request.directory);
  reply.rests = settings_rest(records, request.directory);
  reply.unfilled = records.counters().trees.unfilled;
  reply.claim = nearest_claim(records, asker, request.directory);
  if (reply.claim) reply.claim->path = shortened(std::move(reply.claim->path));
  if (request.after == 0) reply.above = count_snapshots_above(records, request.directory);
  const TreeRecord* tree = records.trees.find(request.directory);
  if (!tree) return reply;
  reply.schedule = tree->schedule;
  size_t bytes = 0;
  for (auto epoch = std::ranges::upper_bound(tree->epochs, request.after); epoch != tree->epochs.end(); ++epoch) {
    const SnapshotRecord* snapshot = records.snapshots.find(*epoch % kSnapshotSlots);
    if (!snapshot || snapshot->name.empty()) continue;
    reply.more = bytes >= kPageBytes;
    if (reply.more) break;
    reply.snapshots.push_back(snapshot_info(*snapshot, now_ms));
    bytes += kTrashItemBytes + snapshot->name.size();
  }
  return reply;
}

Result<TreeInfoReply> read_claims(const RecordReader& records, const TreeInfoRequest& request,
                                  const SessionRecord& asker, const SessionCounts& sessions) {
  if (Result<InodeRecord> directory = find_directory(records, request.directory); !directory) return directory.error();
  if (!request.user.admin) return Error(ErrorCode::kPermission, "only root may list claims");
  TreeInfoReply reply{.lists_claims = true};
  size_t bytes = 0, looked_at = 0;
  uint64_t last = 0;
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    if (reply.next != 0 || directory.value <= request.after || !tree.claim) return;
    const bool own = belongs_to(*tree.claim, asker);
    if (request.own_only && !own) return;
    const std::optional<std::string> path = path_below(records, directory, request.directory);
    const auto count = sessions.find({tree.claim->host, tree.claim->mountpoint});
    ClaimInfo claim{.host = tree.claim->host,
                    .mountpoint = tree.claim->mountpoint,
                    .offered = tree.claim->offered,
                    .own = own,
                    .path = path && !path->empty() ? shortened(path->substr(0, path->size() - 1)) : "",
                    .directory = directory,
                    .sessions = count == sessions.end() ? 0 : count->second};
    if (path) bytes += kClaimItemBytes + claim.host.size() + claim.mountpoint.size() + claim.path.size();
    if (++looked_at > kClaimsLookedAtMax || (bytes > kPageBytes && last != 0)) {
      reply.next = last;
      return;
    }
    last = directory.value;
    if (path) reply.claims.push_back(std::move(claim));
  });
  return reply;
}

Result<ListTrashReply> read_trash(const RecordReader& records, const ListTrashRequest& request, uint64_t log_time_ms) {
  if (Result<InodeRecord> directory = find_directory(records, request.directory); !directory) return directory.error();
  ListTrashReply reply{.all_users = request.user.admin};
  std::map<std::pair<InodeId, InodeId>, std::optional<std::string>> paths;  // by directory and TrashRecord::root
  size_t bytes = 0;
  const auto add = [&](const InodeRecord& inode, const TrashRecord& entry) {
    const Attributes& a = inode.attributes;
    const bool listed = !entry.restored && (request.user.admin || a.uid == request.user.uid);
    if (!listed && a.type != FileType::kDirectory && !concerns_user(records, inode, entry, request.user.uid)) return;
    auto [path, is_new] = paths.try_emplace({inode.parent, entry.root});
    if (is_new && may_reach(records, request.user, request.directory, inode, entry))
      path->second = trash_path(records, inode, entry, request.directory);
    if (!path->second) return;
    TrashEntry& item = (listed ? reply.entries : reply.parents).emplace_back(place_in_trash(inode, entry));
    if (listed) {
      item.path = shortened(*path->second + entry.name);
      item.owner = a.uid;
      item.size = entry.file ? records.inode(entry.file).value_or(inode).attributes.size : a.size;
      item.file = entry.file;
      item.removed_by = entry.removed_by;
      item.left_ms = inode.trash_due_ms - std::min(inode.trash_due_ms, log_time_ms);
    } else if (entry.name == ".") {
      item.path = entry.name;
    }
    bytes += kTrashItemBytes + item.path.size();
  };
  reply.next = walk_trash(records, request.directory, request.from, [&](const auto& inode, const auto& entry) {
    add(inode, entry);
    return bytes < kPageBytes;
  });
  return reply;
}

Result<void> check_trash_access(const RecordReader& records, const User& user, InodeId top,
                                const std::vector<InodeId>& entries) {
  for (InodeId id : entries) {
    const std::optional<InodeRecord> inode = records.inode(id);
    const auto entry = inode ? records.find<TrashRecord>(keys::trash(inode->trash_due_ms, id)) : std::nullopt;
    if (entry && !may_reach(records, user, top, *inode, *entry))
      return Error(ErrorCode::kAccess, "you may not enter the directory from which it was removed");
  }
  return {};
}

Result<AccountsReply> read_accounts(const RecordReader& records, const AccountsRequest& request, uint64_t log_time_ms) {
  Result<std::vector<AccountId>> chosen = chosen_accounts(records, request);
  if (!chosen) return chosen.error();
  std::map<InodeId, uint64_t> in_snapshots = snapshot_bytes(records);
  AccountsReply reply;
  size_t bytes = 0;
  for (AccountId id : *chosen) {
    if (!records.accounts.find(id)) continue;
    reply.more = bytes >= kPageBytes;
    if (reply.more) break;
    AccountInfo& info = reply.accounts.emplace_back(info_of(records, id, log_time_ms));
    if (id.kind == AccountKind::kTree) info.snapshot_bytes = in_snapshots[InodeId{id.number}];
    bytes += kAccountItemBytes + info.path.size();
  }
  return reply;
}

Result<StatFsReply> limit_space(const RecordReader& records, const StatFsRequest& request, StatFsReply space) {
  const std::optional<InodeRecord> inode = in_snapshot(request.inode) ? std::nullopt : records.inode(request.inode);
  if (!inode || (inode->attributes.type != FileType::kDirectory && !request.file_limits)) return space;
  uint64_t least_bytes = UINT64_MAX, least_files = UINT64_MAX;
  for (InodeId tree : limited_trees(records, *inode)) {
    const AccountRecord& account = *records.accounts.find({AccountKind::kTree, tree.value});
    const Amount used = taken_of(account);
    Amount limit = account.limits.soft;
    for (uint64_t Amount::* part : kAmountParts) {
      if (const uint64_t present = present_limit(records, account, part); present != 0) limit.*part = present;
    }
    const Amount left{limit.bytes - std::min(limit.bytes, used.bytes), limit.files - std::min(limit.files, used.files)};
    if (limit.bytes != 0 && left.bytes < least_bytes) {
      least_bytes = left.bytes;
      space.total_bytes = limit.bytes;
      space.free_bytes = std::min(space.free_bytes, left.bytes);
    }
    if (limit.files != 0 && left.files < least_files) {
      least_files = left.files;
      space.inodes = used.files;
      space.inodes_free = std::min(space.inodes_free, left.files);
    }
  }
  return space;
}

}  // namespace cairn
