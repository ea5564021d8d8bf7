#include "master/namespace/tree.h"

#include <algorithm>

#include "common/base/units.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/trash.h"
#include "master/namespace/trees/trash_index.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

// A tick removes files with more.
constexpr uint32_t kInlineRemoveChunks = 16;
constexpr uint32_t kInlineRemoveXattrs = 16;

bool remove_chunks_inline(Transaction& tx, const InodeRecord& inode) {
  if (inode.chunk_count == 0) return true;
  if (!removes_chunks_inline(inode)) return false;
  const uint64_t indexes = chunks_in(inode.attributes.size);
  if (!tx.take_inline_removals(inode.chunk_count)) return false;
  uint32_t found = 0;
  for (uint64_t index = 0; index < indexes && found < inode.chunk_count; ++index) {
    std::optional<ChunkRef> ref = tx.ref(inode.attributes.inode, index);
    if (!ref) continue;
    drop_ref(tx, inode.attributes.inode, nullptr, index, *ref);
    ++found;
  }
  return found == inode.chunk_count;
}

bool remove_xattrs_inline(Transaction& tx, const InodeRecord& inode) {
  if (inode.xattr_count == 0) return true;
  if (inode.xattr_count > kInlineRemoveXattrs || !tx.take_inline_removals(inode.xattr_count)) return false;
  const std::string prefix = keys::prefix(keys::Kind::kXattr, inode.attributes.inode.value);
  for (std::string& key : tx.keys_from(prefix, prefix))
    tx.erase(std::move(key));
  return true;
}

}  // namespace

bool removes_chunks_inline(const InodeRecord& inode) {
  return inode.cuts.empty() && inode.chunk_count <= kInlineRemoveChunks &&
         chunks_in(inode.attributes.size) <= 2 * kInlineRemoveChunks;
}

Result<void> check_name(std::string_view name) {
  if (name.size() > kMaxNameBytes) return ErrorCode::kNameTooLong;
  if (name.empty() || name == "." || name == "..") return ErrorCode::kInvalid;
  if (name.find('/') != name.npos || name.find('\0') != name.npos) return ErrorCode::kInvalid;
  return {};
}

Result<InodeRecord> find_inode(const RecordReader& records, InodeId id) {
  std::optional<InodeRecord> inode = records.inode(id);
  if (!inode || (inode->trash_due_ms != 0 && !records.orphan(id))) return ErrorCode::kStale;
  return std::move(*inode);
}

Result<InodeRecord> find_directory(const RecordReader& records, InodeId id) {
  Result<InodeRecord> inode = find_inode(records, id);
  if (inode && inode->attributes.type != FileType::kDirectory) return ErrorCode::kNotDirectory;
  return inode;
}

std::optional<DentryRecord> find_entry(const RecordReader& records, const InodeRecord& directory,
                                       std::string_view name) {
  if (directory.attributes.size == 0) return std::nullopt;  // saves lookups in a new directory
  return records.dentry(directory.attributes.inode, name);
}

bool is_within(const RecordReader& records, InodeId directory, InodeId ancestor) {
  // Damaged records may form a cycle, which `cairn fsck` finds. Nothing may be moved into one, so this returns true.
  // (Brent's cycle detection, BIT 20, 1980)
  InodeId mark;
  uint64_t steps = 0;
  uint64_t lap = 1;
  while (directory != ancestor && directory != mark) {
    if (directory == kRootInode) return false;
    if (++steps == lap) {
      mark = directory;
      lap *= 2;
      steps = 0;
    }
    std::optional<InodeRecord> inode = records.inode(directory);
    if (!inode) return false;
    directory = inode->parent;
  }
  return true;
}

InodeRecord new_inode(InodeId id, FileType type, uint32_t mode, const InodeRecord& directory, FileTime now) {
  InodeRecord inode;
  inode.attributes = new_attributes(id, type, mode, directory.attributes, now);
  if (type == FileType::kDirectory) inode.parent = directory.attributes.inode;
  return inode;
}

InodeRecord empty_copy(Transaction& tx, const InodeRecord& source) {
  InodeRecord copy;
  Attributes& a = copy.attributes = source.attributes;
  a.inode = InodeId{tx.counters().next_inode++};
  a.nlink = a.type == FileType::kDirectory ? 2 : 1;
  a.size = a.allocated_bytes = 0;
  a.writer_ahead = a.has_snapshots = false;
  a.shown_slot = 0;
  copy.symlink_target = source.symlink_target;
  copy.cold_goal = source.cold_goal;
  copy.xattr_count = source.xattr_count;
  copy.xattr_bytes = source.xattr_bytes;
  copy.xattr_name_bytes = source.xattr_name_bytes;
  for (Xattr& xattr : source.xattr_count > 0 ? tx.xattrs(source.attributes.inode) : Xattrs())
    tx.put(keys::xattr(a.inode, xattr.name), std::move(xattr.value));
  ++tx.counters().inodes;
  return copy;
}

void put_entry(Transaction& tx, InodeId directory, std::string_view name, const DentryRecord& entry) {
  tx.put(keys::dentry(directory, name), encode(entry));
  tx.put(keys::cookie(directory, entry.cookie),
         encode(CookieRecord{entry.inode, entry.type, std::string(name), entry.since}));
}

NamePlace add_entry(Transaction& tx, InodeRecord& directory, std::string_view name, InodeId inode, FileType type) {
  const NamePlace place{directory.attributes.inode, directory.next_cookie++};
  put_entry(tx, place.directory, name, DentryRecord{inode, type, place.cookie, current_stamp(tx)});
  return place;
}

void remove_entry(Transaction& tx, InodeId directory, std::string_view name, const DentryRecord& entry) {
  keep_entry(tx, directory, name, entry);
  tx.erase(keys::dentry(directory, name));
  tx.erase(keys::cookie(directory, entry.cookie));
}

void rename_entry(Transaction& tx, InodeId directory, std::string_view name, std::string_view new_name,
                  const DentryRecord& entry) {
  keep_entry(tx, directory, name, entry);
  tx.erase(keys::dentry(directory, name));
  put_entry(tx, directory, new_name, DentryRecord{entry.inode, entry.type, entry.cookie, current_stamp(tx)});
}

void replace_entry(Transaction& tx, InodeId directory, std::string_view name, const DentryRecord& entry, InodeId inode,
                   FileType type) {
  keep_entry(tx, directory, name, entry);
  put_entry(tx, directory, name, DentryRecord{inode, type, entry.cookie, current_stamp(tx)});
}

void remove_inode(Transaction& tx, const InodeRecord& inode) {
  tx.put_locks(inode.attributes.inode, {});
  const InodeId id = inode.attributes.inode;
  if (inode.xattr_count > 0) {
    InodeRecord unwritten = inode;
    keep_xattrs(tx, unwritten);
  }
  tx.counters().allocated_bytes -= inode.attributes.allocated_bytes;
  tx.counters().reserved_bytes -= inode.reserved_bytes;
  const bool chunks_gone = remove_chunks_inline(tx, inode);
  const bool xattrs_gone = remove_xattrs_inline(tx, inode);
  if (!chunks_gone || !xattrs_gone) {
    // The stored record may still have its last name, and with it its place in snapshots.
    const std::optional<InodeRecord> stored = tx.inode(id);
    push_work(
        tx, {.kind = WorkRecord::Kind::kRemoveInode, .inode = id, .spans = snapshots_with(tx, stored.value_or(inode))});
  }
  if (inode.attributes.type == FileType::kDirectory) move_in_trash_index(tx, id, inode.parent, kLostDirectories);
  tx.erase_inode(id);
  --tx.counters().inodes;
}

void keep_or_remove(Transaction& tx, InodeRecord& inode, const Removal& removal) {
  lose_name(tx, inode, removal.place);
  if (inode.attributes.nlink > 0) {
    keep_removed_link(tx, inode, removal);
    return tx.put_inode(inode);
  }
  move_to_trash(tx, inode, removal);
  if (inode.attributes.type == FileType::kDirectory) forget_tree(tx, inode.attributes.inode);
  OrphanRecord orphan;
  for (SessionId holder : removal.holders) {
    if (tx.is_alive(holder)) orphan.holders.push_back(holder);
  }
  std::sort(orphan.holders.begin(), orphan.holders.end());
  orphan.holders.erase(std::unique(orphan.holders.begin(), orphan.holders.end()), orphan.holders.end());
  if (!orphan.holders.empty()) return put_orphan(tx, inode, orphan);
  if (inode.trash_due_ms == 0) return remove_inode(tx, inode);
  tx.put_locks(inode.attributes.inode, {});
  tx.put_inode(inode);
}

void put_orphan(Transaction& tx, InodeRecord inode, const OrphanRecord& orphan) {
  const InodeId id = inode.attributes.inode;
  for (SessionId holder : orphan.holders)
    tx.put(keys::session_orphan(holder, id), {});
  tx.put(keys::orphan(id), encode(orphan));
  ++tx.counters().orphans;
  limit_nameless(tx, inode);
  tx.put_inode(inode);
}

bool take_from_orphans(Transaction& tx, InodeId id) {
  std::optional<OrphanRecord> orphan = tx.orphan(id);
  if (!orphan || !orphan->never_named) return false;
  forget_orphan(tx, id);
  return true;
}

void forget_orphan(Transaction& tx, InodeId id) {
  std::optional<OrphanRecord> orphan = tx.orphan(id);
  if (!orphan) return;
  for (SessionId holder : orphan->holders)
    tx.erase(keys::session_orphan(holder, id));
  tx.erase(keys::orphan(id));
  --tx.counters().orphans;
}

void release_orphan(Transaction& tx, SessionId session, InodeId id) {
  std::optional<OrphanRecord> orphan = tx.orphan(id);
  if (!orphan || std::erase(orphan->holders, session) == 0) return;
  tx.erase(keys::session_orphan(session, id));
  if (!orphan->holders.empty()) {
    tx.put(keys::orphan(id), encode(*orphan));
    return;
  }
  tx.erase(keys::orphan(id));
  --tx.counters().orphans;
  std::optional<InodeRecord> inode = tx.inode(id);
  if (inode && inode->trash_due_ms == 0) return remove_inode(tx, *inode);
  if (!inode || !inode->nameless) return;
  inode->nameless.reset();  // closed files in the trash do not count against quotas
  tx.put_inode(*inode);
}

// Removes the refs from `first` on, or makes them invisible and leaves the removal to Tick.
static void drop_refs_from(Transaction& tx, InodeRecord& inode, uint64_t first, uint64_t end) {
  if (inode.chunk_count == 0 || first >= end) return;
  const InodeId id = inode.attributes.inode;
  if (end - first <= kInlineRemovalsPerEntry && tx.take_inline_removals(static_cast<uint32_t>(end - first))) {
    for (uint64_t index = first; index < end && inode.chunk_count > 0; ++index) {
      if (std::optional<ChunkRef> ref = tx.ref(id, index)) drop_ref(tx, id, &inode, index, *ref);
    }
    return;
  }
  const CutRecord cut{first, ++inode.epoch};
  // This cut covers earlier ones that begin at or after it.
  std::erase_if(inode.cuts, [&](const CutRecord& older) { return older.first_index >= first; });
  inode.cuts.push_back(cut);
  push_work(tx, {.kind = WorkRecord::Kind::kCut, .inode = id, .next = first, .cut = cut});
}

bool limit_ref(Transaction& tx, InodeRecord& inode, ChunkRef& ref, uint32_t limit) {
  if (limit >= ref.limit) return false;
  ref.limit = limit;
  const uint32_t kept = visible_allocation(ref.allocated_bytes, limit);
  inode.attributes.allocated_bytes -= ref.allocated_bytes - kept;
  tx.counters().allocated_bytes -= ref.allocated_bytes - kept;
  ref.allocated_bytes = kept;
  return true;
}

void allocate_ref(Transaction& tx, InodeRecord& inode, ChunkRef& ref, uint32_t allocated_bytes) {
  const uint32_t allocated = visible_allocation(allocated_bytes, ref.limit);
  const uint64_t grown_by = uint64_t{allocated} - ref.allocated_bytes;  // modulo 2^64 if it shrinks
  inode.attributes.allocated_bytes += grown_by;
  tx.counters().allocated_bytes += grown_by;
  ref.allocated_bytes = allocated;
}

uint32_t visible_allocation(uint32_t allocated_bytes, uint32_t limit) {
  return static_cast<uint32_t>(std::min<uint64_t>(allocated_bytes, whole_blocks(limit)));
}

uint64_t whole_blocks(uint64_t bytes) {
  return (bytes + kBlockSizeBytes - 1) / kBlockSizeBytes * kBlockSizeBytes;
}

FileBytes bytes_of(const InodeRecord& inode) {
  const uint64_t allocated = inode.attributes.allocated_bytes;
  return {.data = allocated - std::min(allocated, inode.reserved_bytes), .reserved = inode.reserved.bytes()};
}

// Only the chunkservers know which blocks have data. This assumes that new data fills reserved blocks as long as some
// are unwritten, and that data which is removed together with a reservation was in it. Two bounds correct the result:
// `least` is exact for a file that has data only in reserved blocks, `most` for one without holes.
void count_reserved(Transaction& tx, InodeRecord& inode, const FileBytes& before) {
  const FileBytes now = bytes_of(inode);
  if (now.reserved == 0 && before.reserved == 0) return;
  const auto gained = static_cast<int64_t>(now.reserved - before.reserved);
  const auto written = static_cast<int64_t>(now.data - before.data);
  auto unwritten = static_cast<int64_t>(inode.reserved_bytes) - std::max<int64_t>(written, 0);
  unwritten += gained > 0 ? gained : std::min<int64_t>(gained - std::min<int64_t>(written, 0), 0);
  const uint64_t reach = std::max(whole_blocks(inode.attributes.size), inode.reserved.end());
  const uint64_t least = now.reserved - std::min(now.reserved, now.data);
  const uint64_t most = std::max(least, std::min(now.reserved, reach - std::min(reach, now.data)));
  const uint64_t bytes = std::clamp(static_cast<uint64_t>(std::max<int64_t>(unwritten, 0)), least, most);

  const uint64_t grown_by = bytes - inode.reserved_bytes;  // modulo 2^64 if it shrinks
  inode.reserved_bytes = bytes;
  inode.attributes.allocated_bytes += grown_by;
  tx.counters().allocated_bytes += grown_by;
  tx.counters().reserved_bytes += grown_by;
}

void resize(Transaction& tx, InodeRecord& inode, uint64_t size) {
  Attributes& a = inode.attributes;
  const FileBytes before = bytes_of(inode);
  if (size < a.size) {
    drop_refs_from(tx, inode, chunks_in(size), chunks_in(a.size));
    const uint64_t index = size / kChunkSizeBytes;
    const auto limit = static_cast<uint32_t>(size % kChunkSizeBytes);
    std::optional<ChunkRef> ref;
    if (limit != 0) ref = tx.ref(a.inode, index);
    if (ref && alive(inode, index, *ref) && limit_ref(tx, inode, *ref, limit)) tx.put_ref(a.inode, index, *ref);
  }
  // Also if the size stays the same, as on a local disk: programs use this to release what they have reserved past the
  // end.
  if (size <= a.size) inode.reserved.remove({whole_blocks(size), UINT64_MAX});
  a.size = size;
  a.writer_ahead = false;  // data past the new end on the replicas may be older than the truncate
  ++a.data_change;
  count_reserved(tx, inode, before);
}

void push_work(Transaction& tx, const WorkRecord& work) {
  tx.put(keys::work(tx.counters().next_work++), encode(work));
  ++tx.counters().work;
}

}  // namespace cairn
