#include "master/namespace/record_reader.h"

#include <algorithm>
#include <utility>

#include "master/namespace/trees/snapshot_view.h"

namespace cairn {

void RecordReader::fail(const Error& error) const {
  if (!failure_) failure_ = error;
}

std::optional<std::string> RecordReader::raw(std::string_view key) const {
  if (failure_) return std::nullopt;
  Result<std::optional<std::string>> loaded = load(key);
  if (!loaded) {
    fail(loaded.error());
    return std::nullopt;
  }
  return std::move(*loaded);
}

void RecordReader::scan(std::string_view prefix, std::string_view from, const Visit& visit) const {
  if (failure_) return;
  if (Result<void> done = load_range(prefix, from, visit); !done) fail(done.error());
}

std::vector<std::string> RecordReader::keys_from(std::string_view prefix, std::string_view from, size_t max) const {
  std::vector<std::string> found;
  if (max == 0) return found;
  scan(prefix, from, [&](std::string_view key, std::string_view) {
    found.emplace_back(key);
    return found.size() < max;
  });
  return found;
}

bool RecordReader::has_prefix(std::string_view prefix) const {
  return !keys_from(prefix, prefix, 1).empty();
}

std::optional<InodeRecord> RecordReader::inode(InodeId id) const {
  if (in_snapshot(id)) return snapshot_view::inode(*this, id);
  std::optional<InodeRecord> record = find<InodeRecord>(keys::inode(id));
  if (!record) return record;
  record->attributes.inode = id;
  const TreeRecord* tree = record->attributes.type == FileType::kDirectory ? trees.find(id) : nullptr;
  record->attributes.has_snapshots = tree && tree->named > 0;
  return record;
}
std::optional<DentryRecord> RecordReader::dentry(InodeId parent, std::string_view name) const {
  if (in_snapshot(parent)) return snapshot_view::dentry(*this, parent, name);
  return find<DentryRecord>(keys::dentry(parent, name));
}
std::optional<CookieRecord> RecordReader::cookie(InodeId parent, uint64_t cookie) const {
  if (in_snapshot(parent)) return snapshot_view::cookie(*this, parent, cookie);
  return find<CookieRecord>(keys::cookie(parent, cookie));
}
std::optional<ChunkRef> RecordReader::ref(InodeId inode, uint64_t index) const {
  if (in_snapshot(inode)) return snapshot_view::ref(*this, inode, index);
  return find<ChunkRef>(keys::ref(inode, index));
}
std::optional<std::string> RecordReader::xattr(InodeId inode, std::string_view name) const {
  if (!in_snapshot(inode)) return raw(keys::xattr(inode, name));
  Xattrs all = xattrs(inode);
  auto found = std::ranges::find(all, name, &Xattr::name);
  return found == all.end() ? std::nullopt : std::optional(std::move(found->value));
}
Xattrs RecordReader::xattrs(InodeId inode) const {
  if (in_snapshot(inode)) return snapshot_view::xattrs(*this, inode);
  Xattrs all;
  const std::string prefix = keys::prefix(keys::Kind::kXattr, inode.value);
  scan(prefix, prefix, [&](std::string_view key, std::string_view value) {
    all.push_back({std::string(keys::name_of(key)), std::string(value)});
    return true;
  });
  return all;
}
std::optional<ChunkRecord> RecordReader::chunk(ChunkId id) const {
  return find<ChunkRecord>(keys::chunk(id));
}
std::optional<OrphanRecord> RecordReader::orphan(InodeId id) const {
  return find<OrphanRecord>(keys::orphan(id));
}
std::optional<GarbageRecord> RecordReader::garbage(ServerId server, ChunkId chunk) const {
  return find<GarbageRecord>(keys::garbage(server, chunk));
}

void RecordReader::each_entry(InodeId directory, uint64_t first_cookie, const VisitEntry& visit) const {
  if (in_snapshot(directory)) return snapshot_view::each_entry(*this, directory, first_cookie, visit);
  scan(keys::prefix(keys::Kind::kCookie, directory.value), keys::cookie_start(directory, first_cookie),
       [&](std::string_view key, std::string_view value) {
         std::optional<CookieRecord> entry = decoded<CookieRecord>(value);
         return entry && visit(keys::second_id(key), std::move(*entry));
       });
}

void RecordReader::each_living_ref(const InodeRecord& inode, uint64_t first, uint64_t end,
                                   const VisitRef& visit) const {
  const InodeId id = inode.attributes.inode;
  if (inode.chunk_count == 0 || first >= end) return;
  const VisitRef living = [&](uint64_t index, const ChunkRef& found) {
    return index < end && (!alive(inode, index, found) || visit(index, found));
  };
  if (end - first <= kPointReadsMax) {
    for (uint64_t index = first; index < end; ++index) {
      if (std::optional<ChunkRef> found = ref(id, index); found && !living(index, *found)) return;
    }
    return;
  }
  if (in_snapshot(id)) return snapshot_view::each_ref(*this, id, first, living);
  scan(keys::prefix(keys::Kind::kRef, id.value), keys::ref(id, first),
       [&](std::string_view key, std::string_view value) {
         std::optional<ChunkRef> found = decoded<ChunkRef>(value);
         return found && living(keys::ref_index(key), *found);
       });
}

void RecordReader::each_above(InodeId directory, const std::function<bool(InodeId)>& visit) const {
  // Damaged records may form a cycle.
  for (uint64_t depth = 0; depth <= counters().inodes && visit(directory) && directory != kRootInode; ++depth) {
    const std::optional<InodeRecord> record = inode(directory);
    if (!record) return;
    directory = record->parent;
  }
}

bool alive(const InodeRecord& inode, uint64_t index, const ChunkRef& ref) {
  return std::ranges::none_of(inode.cuts,
                              [&](const CutRecord& cut) { return index >= cut.first_index && ref.epoch < cut.epoch; });
}

}  // namespace cairn
