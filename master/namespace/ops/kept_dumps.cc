// Dumps and logs that the leader stores on the chunkservers, for the case that all masters are lost. Each consists of
// the chunks of an inode without a name, so repair, scrubbing and deletion treat them like those of any file.
#include <ranges>
#include <vector>

#include "common/base/units.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/kept_files.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"

namespace cairn {
namespace {

constexpr size_t kKept = 2;  // if one cannot be read, the other can

// A dump that is being written: its size is not known yet.
Result<InodeRecord> unfinished(const Transaction& tx, InodeId id) {
  if (!is_kept_dump(id)) return Error(ErrorCode::kInvalid, "inode " + to_string(id) + " is not a metadata backup");
  Result<InodeRecord> dump = find_inode(tx, id);
  if (dump && dump->attributes.size != 0) return Error(ErrorCode::kConflict, "the metadata backup is already complete");
  return dump;
}

// Seals the chunks of a backup. Returns its record with the size; the caller stores the record.
Result<InodeRecord> seal(Transaction& tx, InodeId id, uint64_t size) {
  Result<InodeRecord> dump = unfinished(tx, id);
  if (!dump) return dump;
  const uint64_t chunks = chunks_in(size);
  if (size == 0 || chunks != dump->chunk_count) return Error(ErrorCode::kInvalid, "invalid size of a metadata backup");
  for (uint64_t index = 0; index < chunks; ++index) {
    std::optional<ChunkRef> ref = tx.ref(id, index);
    std::optional<ChunkRecord> before;
    if (ref) before = tx.chunk(ref->chunk);
    if (!ref || !before || before->version != kFirstVersion)
      return Error(ErrorCode::kConflict, "a chunk of the metadata backup has changed");
    ChunkRecord after = *before;
    after.state = ChunkState::kSealed;
    after.length = static_cast<uint32_t>(std::min(kChunkSizeBytes, size - (index * kChunkSizeBytes)));
    write_chunk(tx, ref->chunk, &*before, after);
  }
  dump->attributes.size = size;
  return dump;
}

void remove_kept_file(Transaction& tx, InodeId id) {
  tx.erase(keys::inode(id));
  push_work(tx, {.kind = WorkRecord::Kind::kRemoveInode, .inode = id});
}

}  // namespace

Reply apply_command(Transaction& tx, const BeginKeptDump&) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster) return ErrorCode::kUnavailable;
  InodeRecord dump;
  Attributes& a = dump.attributes;
  a.inode = InodeId{kKeptDumpInodeBase + tx.context().index};
  if (tx.inode(a.inode)) return ErrorCode::kExists;  // twice in one entry
  a.type = FileType::kRegular;
  a.mode = 0600;
  a.atime = a.mtime = a.ctime = a.btime = tx.context().wall_ns;
  a.goal = cluster->default_goal;
  a.min_copies = cluster->default_min_copies;
  tx.put_inode(dump);
  return ReplyBody{MutationReply{.attributes = a}};
}

Reply apply_command(Transaction& tx, const GrantKeptDumpChunk& grant) {
  Result<InodeRecord> dump = unfinished(tx, grant.inode);
  if (!dump) return dump.error();
  if (grant.servers.empty() || grant.servers.size() > kMaxGoal) return ErrorCode::kTooFewReplicas;
  const uint64_t index = dump->chunk_count;
  Result<ChunkGrant> granted =
      grant_chunk(tx, {.refs = 1, .goal = dump->attributes.goal, .min_copies = 1, .owner = grant.inode, .index = index},
                  grant.servers);
  if (!granted) return granted.error();
  tx.put(keys::ref(grant.inode, index), encode(ChunkRef{.chunk = granted->chunk}));
  ++dump->chunk_count;
  tx.put_inode(*dump);
  return ReplyBody{MutationReply{.grants = {*granted}}};
}

Reply apply_command(Transaction& tx, const FinishKeptDump& finish) {
  Result<InodeRecord> dump = seal(tx, finish.inode, finish.size);
  if (!dump) return dump.error();
  tx.put_inode(*dump);

  // Remove older dumps, the logs from before the oldest dump that stays, and what unfinished attempts have left. A log
  // that was begun after this dump may still be finished.
  size_t kept = 0;
  for (const KeptFile& file : kept_files(tx) | std::views::reverse) {
    if (file.whole && kept < kKept) {
      kept += !file.is_log();
    } else if (file.whole || file.inode() < finish.inode || !tx.counters().trees.needs_level_10) {
      remove_kept_file(tx, file.inode());
    }
  }
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const FinishKeptLog& finish) {
  if (finish.first_index == 0) return ErrorCode::kInvalid;
  Result<InodeRecord> log = seal(tx, finish.inode, finish.size);
  if (!log) return log.error();
  log->attributes.data_change = finish.first_index;
  tx.put_inode(*log);
  tx.counters().trees.needs_level_10 = true;  // older masters would take the log for a dump, and remove the dumps
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const DropKeptFile& drop) {
  if (!is_kept_dump(drop.inode))
    return Error(ErrorCode::kInvalid, "inode " + to_string(drop.inode) + " is not a metadata backup");
  if (!has_lost_chunk(tx, drop.inode)) return Error(ErrorCode::kConflict, "the metadata backup has lost no chunk");
  remove_kept_file(tx, drop.inode);
  tx.counters().needs_level_11 = true;
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
