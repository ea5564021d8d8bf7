// Repairs of inodes, names and their holders for `cairn fsck`. The check saw an earlier state. So each repair looks at
// the present records, and leaves alone what has changed or is correct. Repairs can therefore be repeated, and done in
// any order. If a repair causes another error, such as a wrong count, the next check finds it.
#include <algorithm>
#include <string>
#include <utility>

#include "master/namespace/census/census.h"
#include "master/namespace/changes/change_lists.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/trash.h"

namespace cairn {
namespace {

constexpr std::string_view kLostAndFound = "lost+found";
constexpr uint32_t kNamesTried = 100;

bool is_directory(const InodeRecord& inode) {
  return inode.attributes.type == FileType::kDirectory;
}

Result<InodeRecord> wanted_inode(const RepairMetadata& repair) {
  InodeRecord wanted;
  if (Result<void> read = decode(repair.wanted, wanted); !read)
    return Error(ErrorCode::kInvalid, "invalid repair of inode " + to_string(repair.inode));
  return wanted;
}

// The inode, if its record is still as the check saw it.
Result<InodeRecord> unchanged_inode(const Transaction& tx, const RepairMetadata& repair) {
  std::optional<std::string> bytes = tx.raw(keys::inode(repair.inode));
  std::optional<InodeRecord> inode = tx.inode(repair.inode);
  if (!bytes || *bytes != repair.seen || !inode) return changed_meanwhile();
  return std::move(*inode);
}

// Gives the inode a name in /lost+found. The inode is not written.
Result<void> name_lost(Transaction& tx, InodeRecord& inode) {
  Result<InodeRecord> folder = lost_and_found(tx);
  if (!folder) return folder.error();
  const InodeId id = inode.attributes.inode;
  if (folder->attributes.inode == id) return Error(ErrorCode::kInvalid, "/lost+found itself has no name");
  const std::string stem = "inode-" + to_string(id);
  std::string name = stem;
  for (uint32_t i = 1; tx.dentry(folder->attributes.inode, name); ++i) {
    if (i == kNamesTried) return Error(ErrorCode::kExists, "/lost+found/" + stem);
    name = stem + "." + std::to_string(i);
  }
  const FileTime now = tx.context().wall_ns;
  const NamePlace place = add_entry(tx, *folder, name, id, inode.attributes.type);
  add_name(folder->attributes, inode.attributes.type, now);
  if (!is_directory(inode)) inode.attributes.nlink = 1;
  inode.names.clear();
  name_found(tx, inode, place);
  touch(inode, now);
  tx.put_inode(*folder);
  return {};
}

Result<void> repair_inode(Transaction& tx, const RepairMetadata& repair) {
  Result<InodeRecord> inode = unchanged_inode(tx, repair);
  if (!inode) return inode.error();
  Result<InodeRecord> wanted = wanted_inode(repair);
  if (!wanted) return wanted.error();
  Attributes& a = inode->attributes;
  if (wanted->attributes.type != a.type)
    return Error(ErrorCode::kInvalid, "a repair cannot change the type of an inode");
  a.nlink = wanted->attributes.nlink;
  a.size = wanted->attributes.size;
  tx.counters().allocated_bytes += wanted->attributes.allocated_bytes - a.allocated_bytes;
  a.allocated_bytes = wanted->attributes.allocated_bytes;
  const bool misplaced = inode->parent != wanted->parent || inode->names != wanted->names;
  if (inode->trash_due_ms != 0 && wanted->trash_due_ms == 0) take_from_trash(tx, *inode);
  inode->parent = wanted->parent;
  inode->names = wanted->names;
  inode->next_cookie = std::max(inode->next_cookie, wanted->next_cookie);
  inode->chunk_count = wanted->chunk_count;
  inode->xattr_count = wanted->xattr_count;
  inode->xattr_bytes = wanted->xattr_bytes;
  inode->xattr_name_bytes = wanted->xattr_name_bytes;
  touch(*inode, tx.context().wall_ns);
  if (misplaced) {
    put_misplaced_inode(tx, *inode);
  } else {
    tx.put_inode(*inode);
  }
  return {};
}

Result<void> repair_name(Transaction& tx, const RepairMetadata& repair) {
  std::optional<InodeRecord> directory = tx.inode(repair.inode);
  std::optional<DentryRecord> entry = tx.dentry(repair.inode, repair.name);
  if (!directory || !is_directory(*directory) || !entry) return changed_meanwhile();
  std::optional<InodeRecord> inode = tx.inode(entry->inode);
  if (!inode) return changed_meanwhile();
  entry->type = inode->attributes.type;
  std::optional<CookieRecord> place = tx.cookie(repair.inode, entry->cookie);
  if (place && place->name != repair.name) {
    std::optional<DentryRecord> other = tx.dentry(repair.inode, place->name);
    if (other && other->cookie == entry->cookie) entry->cookie = directory->next_cookie;
  }
  directory->next_cookie = std::max(directory->next_cookie, entry->cookie + 1);
  put_entry(tx, repair.inode, repair.name, *entry);
  touch_content(*directory, tx.context().wall_ns);
  tx.put_inode(*directory);
  return {};
}

Result<void> drop_bad_name(Transaction& tx, const RepairMetadata& repair) {
  std::optional<InodeRecord> directory = tx.inode(repair.inode);
  std::optional<DentryRecord> entry = tx.dentry(repair.inode, repair.name);
  if (!directory || !is_directory(*directory) || !entry) return changed_meanwhile();
  std::optional<InodeRecord> inode = tx.inode(entry->inode);
  const bool second = inode && is_directory(*inode) && inode->parent != repair.inode;
  if (inode && !second) return changed_meanwhile();
  keep_entry(tx, repair.inode, repair.name, *entry);  // a snapshot may have an older version of the inode
  tx.erase(keys::dentry(repair.inode, repair.name));
  std::optional<CookieRecord> place = tx.cookie(repair.inode, entry->cookie);
  if (place && place->name == repair.name) tx.erase(keys::cookie(repair.inode, entry->cookie));
  Attributes& a = directory->attributes;
  if (a.size > 0) --a.size;  // the size may be wrong, too
  if (entry->type == FileType::kDirectory && a.nlink > 2) --a.nlink;
  touch_content(*directory, tx.context().wall_ns);
  tx.put_inode(*directory);
  return {};
}

Result<void> drop_listing(Transaction& tx, const RepairMetadata& repair) {
  std::optional<CookieRecord> place = tx.cookie(repair.inode, repair.number);
  if (!place) return changed_meanwhile();
  std::optional<DentryRecord> entry = tx.dentry(repair.inode, place->name);
  if (entry && entry->cookie == repair.number) return changed_meanwhile();
  tx.erase(keys::cookie(repair.inode, repair.number));
  return {};
}

Result<void> repair_unnamed(Transaction& tx, const RepairMetadata& repair) {
  Result<InodeRecord> inode = unchanged_inode(tx, repair);
  if (!inode) return inode.error();
  if (repair.inode == kRootInode || is_kept_dump(repair.inode) || tx.orphan(repair.inode)) return changed_meanwhile();
  if (tx.exists(keys::trash(inode->trash_due_ms, repair.inode))) return changed_meanwhile();
  inode->trash_due_ms = 0;
  if (Result<void> named = name_lost(tx, *inode); !named) return named;
  put_misplaced_inode(tx, *inode);
  return {};
}

Result<void> repair_lost_inode(Transaction& tx, const RepairMetadata& repair) {
  if (tx.inode(repair.inode) || !repair.inode || is_kept_dump(repair.inode)) return changed_meanwhile();
  Result<InodeRecord> inode = wanted_inode(repair);
  if (!inode) return inode.error();
  Attributes& a = inode->attributes;
  if (a.type != FileType::kDirectory && a.type != FileType::kRegular)
    return Error(ErrorCode::kInvalid, "only files and directories can be restored");
  std::optional<InodeRecord> root = tx.inode(kRootInode);
  if (!root) return Error(ErrorCode::kCorrupt, "the root directory does not exist");
  a.inode = repair.inode;
  a.goal = root->attributes.goal;
  a.min_copies = root->attributes.min_copies;
  a.atime = a.mtime = a.btime = tx.context().wall_ns;
  // Use the inode's own name if that still exists.
  const InodeId directory{repair.number};
  const std::optional<DentryRecord> entry = tx.dentry(directory, repair.name);
  if (entry && entry->inode == repair.inode && tx.inode(directory)) {
    name_found(tx, *inode, {directory, entry->cookie});
    touch(*inode, a.btime);
  } else if (Result<void> named = name_lost(tx, *inode); !named) {
    return named;
  }
  put_misplaced_inode(tx, *inode);
  ++tx.counters().inodes;
  tx.counters().allocated_bytes += a.allocated_bytes;
  return {};
}

Result<void> remove_remains(Transaction& tx, const RepairMetadata& repair) {
  const bool has_refs = tx.has_prefix(keys::prefix(keys::Kind::kRef, repair.inode.value));
  if (has_refs || tx.inode(repair.inode)) return changed_meanwhile();
  keep_lost_xattrs(tx, repair.inode);
  push_work(tx, {.kind = WorkRecord::Kind::kRemoveInode, .inode = repair.inode});
  return {};
}

Result<void> repair_cuts(Transaction& tx, const RepairMetadata& repair) {
  Result<InodeRecord> inode = unchanged_inode(tx, repair);
  if (!inode) return inode.error();
  for (const CutRecord& cut : inode->cuts)
    push_work(tx, {.kind = WorkRecord::Kind::kCut, .inode = repair.inode, .next = cut.first_index, .cut = cut});
  return {};
}

Result<void> repair_orphan(Transaction& tx, const RepairMetadata& repair) {
  std::optional<OrphanRecord> orphan = tx.orphan(repair.inode);
  const bool held = orphan && std::ranges::count(orphan->holders, repair.session) > 0;
  if (repair.session && !held) tx.erase(keys::session_orphan(repair.session, repair.inode));
  if (!orphan) return {};
  std::optional<InodeRecord> inode = tx.inode(repair.inode);
  const bool is_orphan = inode && inode->attributes.nlink == 0;
  OrphanRecord after{.holders = {}, .never_named = orphan->never_named};
  for (SessionId holder : orphan->holders) {
    if (is_orphan && tx.session(holder)) {
      after.holders.push_back(holder);
      tx.put(keys::session_orphan(holder, repair.inode), {});
    } else {
      tx.erase(keys::session_orphan(holder, repair.inode));
    }
  }
  if (!after.holders.empty()) {
    tx.put(keys::orphan(repair.inode), encode(after));
    return {};
  }
  tx.erase(keys::orphan(repair.inode));
  --tx.counters().orphans;
  if (is_orphan && inode->trash_due_ms == 0) remove_inode(tx, *inode);
  return {};
}

Result<void> repair_locks(Transaction& tx, const RepairMetadata& repair) {
  const InodeLocks living = tx.inode(repair.inode) ? living_locks(tx, repair.inode) : InodeLocks();
  tx.put_locks(repair.inode, living);
  if (!repair.session) return {};
  tx.set_present(keys::session_locks(repair.session, repair.inode), living.has_session(repair.session));
  return {};
}

// The session is created again as an ended one, so that everything is cleaned up: replies, orphans, grants, locks, and
// chunks to recover.
Result<void> repair_session(Transaction& tx, SessionId session) {
  if (!session || tx.session(session)) return changed_meanwhile();
  tx.put_session(session, SessionRecord{.host = {}, .mountpoint = {}, .program = "fsck", .ended = true});
  push_work(tx, {.kind = WorkRecord::Kind::kEndSession, .session = session});
  return {};
}

Result<void> repair_server(Transaction& tx, ServerId server) {
  if (!server || tx.server(server)) return changed_meanwhile();
  push_work(tx, {.kind = WorkRecord::Kind::kForgetServer, .server = server});
  return {};
}

Result<void> run(Transaction& tx, const RepairMetadata& repair) {
  switch (repair.kind) {
    case RepairMetadata::Kind::kInode:
      return repair_inode(tx, repair);
    case RepairMetadata::Kind::kName:
      return repair_name(tx, repair);
    case RepairMetadata::Kind::kDropName:
      return drop_bad_name(tx, repair);
    case RepairMetadata::Kind::kListing:
      return drop_listing(tx, repair);
    case RepairMetadata::Kind::kUnnamed:
      return repair_unnamed(tx, repair);
    case RepairMetadata::Kind::kLostInode:
      return repair_lost_inode(tx, repair);
    case RepairMetadata::Kind::kRemains:
      return remove_remains(tx, repair);
    case RepairMetadata::Kind::kCuts:
      return repair_cuts(tx, repair);
    case RepairMetadata::Kind::kOrphan:
      return repair_orphan(tx, repair);
    case RepairMetadata::Kind::kLocks:
      return repair_locks(tx, repair);
    case RepairMetadata::Kind::kChunk:
      return repair_chunk(tx, repair);
    case RepairMetadata::Kind::kLooseChunk:
      return repair_loose_chunk(tx, repair);
    case RepairMetadata::Kind::kChunkIndex:
      return repair_chunk_index(tx, repair);
    case RepairMetadata::Kind::kGarbage:
      return repair_garbage(tx, repair);
    case RepairMetadata::Kind::kSession:
      return repair_session(tx, repair.session);
    case RepairMetadata::Kind::kServer:
      return repair_server(tx, repair.server);
    case RepairMetadata::Kind::kTotals:
      return repair_totals(tx, repair);
  }
  return ErrorCode::kNotSupported;
}

}  // namespace

Error changed_meanwhile() {
  return Error(ErrorCode::kConflict, "it changed after the check, or is already correct");
}

InodeRecord add_found(Transaction& tx, InodeRecord& directory, std::string_view name, InodeId id, FileType type) {
  const FileTime now = tx.context().wall_ns;
  InodeRecord made = new_inode(id, type, type == FileType::kDirectory ? 0700 : 0600, directory, now);
  name_found(tx, made, add_entry(tx, directory, name, id, type));
  add_name(directory.attributes, type, now);
  tx.put_inode(directory);
  return made;
}

Result<InodeRecord> lost_and_found(Transaction& tx) {
  Result<InodeRecord> root = find_directory(tx, kRootInode);
  if (!root) return root;
  if (std::optional<DentryRecord> entry = find_entry(tx, *root, kLostAndFound)) return find_directory(tx, entry->inode);
  std::optional<ClusterRecord> cluster = tx.cluster();
  const bool restoring = cluster && cluster->restore && !cluster->restore->finished;
  // During a recovery, use the last number before those of new inodes (BeginRestore::first): it was never assigned.
  const InodeId id{restoring ? tx.counters().next_inode - 1 : tx.counters().next_inode++};
  if (tx.inode(id)) return Error(ErrorCode::kExists, "inode " + to_string(id));
  InodeRecord made = add_found(tx, *root, kLostAndFound, id, FileType::kDirectory);
  tx.put_inode(made);
  ++tx.counters().inodes;
  return made;
}

Reply apply_command(Transaction& tx, const RepairMetadata& repair) {
  if (Result<void> done = run(tx, repair); !done) return done.error();
  void_census(tx);  // whatever has damaged the records may have gone past it
  doubt_mirrors(tx);
  append_gaps(tx, "'cairn fsck --repair' has changed the metadata");
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
