// Reads the records that applying a command will need.
#include <algorithm>
#include <set>

#include "common/base/units.h"
#include "common/namespace/operations.h"
#include "common/namespace/posix_acl.h"
#include "master/namespace/changes/record_draft.h"
#include "master/namespace/machine_impl.h"
#include "master/namespace/tree.h"

namespace cairn {
namespace {

// The name's entry, and its inode. Removing the last name of a small file also removes its chunks.
void touch_name(const RecordReader& reader, const NameUse& name) {
  std::optional<InodeRecord> directory = reader.inode(name.directory);
  if (!directory || directory->attributes.type != FileType::kDirectory) return;
  std::optional<DentryRecord> entry = find_entry(reader, *directory, name.name);
  if (!entry) return;
  std::optional<InodeRecord> inode = reader.inode(entry->inode);
  if (!name.before.loses_name || !inode || inode->attributes.nlink > 1 || !removes_chunks_inline(*inode)) return;
  uint32_t found = 0;
  for (uint64_t index = 0; index < chunks_in(inode->attributes.size) && found < inode->chunk_count; ++index) {
    std::optional<ChunkRef> ref = reader.ref(entry->inode, index);
    if (!ref) continue;
    reader.chunk(ref->chunk);
    ++found;
  }
}

void touch_acl(const RecordReader& reader, InodeId id, std::string_view name) {
  std::optional<InodeRecord> inode = reader.inode(id);
  if (inode && inode->xattr_count > 0) reader.xattr(id, name);
}

// What an operation needs besides its names and inodes. Servers and locks are in memory.
void touch_more(const RecordReader&, const auto&) {}
void touch_more(const RecordReader& reader, const CreateOp& op) {
  touch_acl(reader, op.parent, kAclDefaultName);
}
void touch_more(const RecordReader& reader, const CreateTreeOp& op) {
  touch_acl(reader, op.directory, kAclDefaultName);
}
void touch_more(const RecordReader& reader, const SetAttributesOp& op) {
  touch_acl(reader, op.inode, kAclAccessName);
}
void touch_more(const RecordReader& reader, const SetXattrOp& op) {
  reader.xattr(op.inode, op.name);
}
void touch_more(const RecordReader& reader, const RemoveXattrOp& op) {
  reader.xattr(op.inode, op.name);
}
void touch_more(const RecordReader& reader, const CommitOp& op) {
  for (const CommitOp::Chunk& chunk : op.chunks) {
    reader.chunk(chunk.chunk);
    reader.ref(op.inode, chunk.index);
  }
  for (const CommitOp::Overwritten& chunk : op.overwritten)
    reader.chunk(chunk.chunk);
}
void touch_more(const RecordReader& reader, const ReleaseOrphansOp& op) {
  for (InodeId inode : op.inodes)
    reader.orphan(inode);
}
void touch_more(const RecordReader& reader, const ReturnChunksOp& op) {
  for (ChunkId chunk : op.chunks)
    reader.chunk(chunk);
}
// The records of further chunks are read when the operation is applied.
constexpr uint32_t kClonedMax = 256;
void touch_more(const RecordReader& reader, const CloneRangeOp& op) {
  const uint64_t count = std::min<uint64_t>((op.length + kChunkSizeBytes - 1) / kChunkSizeBytes, kClonedMax);
  for (uint32_t i = 0; i < count; ++i) {
    std::optional<ChunkRef> source = reader.ref(op.source, op.source_offset / kChunkSizeBytes + i);
    if (source) reader.chunk(source->chunk);
    std::optional<ChunkRef> target = reader.ref(op.target, op.target_offset / kChunkSizeBytes + i);
    if (target) reader.chunk(target->chunk);
  }
}

// A list of changes stores the names and permissions of all directories above a change.
void touch_way(const RecordReader& reader, InodeId directory, std::set<InodeId>& seen) {
  reader.each_above(directory, [&](InodeId above) {
    const std::optional<InodeRecord> inode = above && seen.insert(above).second ? reader.inode(above) : std::nullopt;
    if (inode) listed_directory(reader, *inode);
    return inode.has_value();
  });
}

void touch_listed_inode(const RecordReader& reader, InodeId id, const Origin& origin, std::set<InodeId>& seen) {
  const std::optional<InodeRecord> inode = reader.inode(id);
  if (origin.directory) reader.dentry(origin.directory, origin.name);
  if (inode) touch_way(reader, inode->attributes.type == FileType::kDirectory ? id : inode->parent, seen);
}

void touch_for_lists(const RecordReader& reader, const MetaOp& op, const Description& what, const Origin& origin,
                     std::set<InodeId>& seen) {
  for (const NameUse& name : what.names)
    touch_way(reader, name.directory, seen);
  if (what.names.empty() && !what.inodes.empty() && what.inodes[0].recall)
    touch_listed_inode(reader, what.inodes[0].inode, origin, seen);
  if (const auto* closed = std::get_if<ClosedFilesOp>(&op)) {
    for (const ClosedFilesOp::File& file : closed->files)
      touch_listed_inode(reader, file.inode, file.origin, seen);
  }
}

// `seen`: directories whose ancestors have been read.
void touch_op(const RecordReader& reader, const MetaOp& op, const Origin& origin, std::set<InodeId>& seen) {
  const Description what = describe(op);
  if (reader.counters().trees.change_lists > 0) touch_for_lists(reader, op, what, origin, seen);
  for (const NameUse& name : what.names) {
    touch_name(reader, name);
    // The way up to the root: a directory must not move into itself, and trees pass their settings down.
    const bool inherits = !reader.trees.empty() || !reader.accounts.empty();
    if (inherits || name.directory != what.names[0].directory)
      reader.each_above(name.directory, [&seen](InodeId above) { return seen.insert(above).second; });
  }
  for (const ChangedInode& changed : what.inodes) {
    if (!what.creates) reader.inode(changed.inode);
  }
  std::visit([&](const auto& one) { touch_more(reader, one); }, op);
}

void touch_command(const RecordReader& reader, const SessionMutation& m) {
  const auto* journal = std::get_if<JournalOp>(&m.op);
  std::set<InodeId> seen;
  if (!journal) return touch_op(reader, m.op, m.origin, seen);
  for (const JournalEntry& entry : journal->entries)
    touch_op(reader, entry.op, entry.origin, seen);
}
void touch_command(const RecordReader& reader, const UnshareChunk& c) {
  reader.inode(c.inode);
  reader.ref(c.inode, c.index);
  reader.chunk(c.chunk);
}
void touch_command(const RecordReader& reader, const NoteSequences& c) {
  for (const NoteSequences::Item& item : c.chunks)
    reader.chunk(item.chunk);
}
// The other commands are rare, or need only one chunk or records that are in memory.
template <class C>
void touch_command(const RecordReader& reader, const C& c) {
  if constexpr (requires { ChunkId{c.chunk}; }) reader.chunk(c.chunk);
}

}  // namespace

Result<void> prefetch_command(const StateReader& reader, const Command& command) {
  std::visit([&](const auto& c) { touch_command(reader, c); }, command);
  if (reader.failed()) return reader.failure();
  return {};
}

}  // namespace cairn
