#include "chunkserver/store/parts/store_writer.h"

#include <algorithm>
#include <fmt/format.h>

#include "chunkserver/store/block_checksum.h"
#include "common/base/crc32c.h"

namespace cairn {

namespace {

// The part of `block` that [offset, end) covers, without data.
BlockPatch cover_of(uint32_t block, uint32_t offset, uint32_t end) {
  uint32_t start = block * kBlockSizeBytes;
  uint32_t from = std::max(offset, start);
  uint32_t to = static_cast<uint32_t>(std::min<uint64_t>(end, uint64_t{start} + kBlockSizeBytes));
  return {from - start, to - from};
}

// Returns the block after applying `patch` to `old`.
PiecePtr merged_block(const BlockBytes& old, const BlockPatch& patch, uint32_t data_checksum) {
  Buffer block = old.piece ? Buffer::copy_of(old.span()) : Buffer::zeros(kBlockSizeBytes);
  patch.apply_to(block.mutable_span());
  const bool only_zeros_follow = !old.piece && patch.first_byte == 0 && !patch.data.empty();
  const uint32_t checksum =
      only_zeros_follow ? checksum_with_zeros(data_checksum, kBlockSizeBytes - patch.bytes) : crc32c(block.span());
  return std::make_shared<Piece>(std::move(block), std::vector{checksum}, /*partly_written=*/true);
}

Result<void> check_write(const ChunkWrite& write) {
  if (!write.chunk || write.version == 0 || write.sequence == 0)
    return Error(ErrorCode::kInvalid, "a write needs a chunk id, a version and a sequence number");
  if (write.kind == WriteKind::kTruncate) {
    if (write.offset > kChunkSizeBytes) return Error(ErrorCode::kInvalid, "the range exceeds the chunk's 64 MiB");
    return {};
  }
  if (uint64_t{write.offset} + write.length > kChunkSizeBytes)
    return Error(ErrorCode::kInvalid, "the range exceeds the chunk's 64 MiB");
  if (write.kind == WriteKind::kZero) return {};
  if (write.kind != WriteKind::kData) return Error(ErrorCode::kInvalid, "unknown kind of write");
  if (write.length == 0 || write.data.size() != write.length)
    return Error(ErrorCode::kInvalid, "the length does not match the data");
  uint32_t first = write.offset / kBlockSizeBytes;
  uint32_t last = (write.offset + write.length - 1) / kBlockSizeBytes;
  if (write.checksums.size() != last - first + 1) return Error(ErrorCode::kInvalid, "each block needs one checksum");
  if (write.verified) return {};
  size_t at = 0;
  for (uint32_t block = first; block <= last; ++block) {
    const BlockPatch cover = cover_of(block, write.offset, write.offset + write.length);
    if (crc32c(write.data.span().subspan(at, cover.bytes)) != write.checksums[block - first])
      return damaged_on_arrival(write.chunk, block);
    at += cover.bytes;
  }
  return {};
}

}  // namespace

StoreWriter::StoreWriter(Clock& clock, ChunkTable& chunks, StoreReader& reader, ValueLog& log, LogRuns& runs,
                         SpaceGuard& space, StoreFlusher& flusher, StoreHealth& health)
    : clock_(clock),
      chunks_(chunks),
      reader_(reader),
      log_(log),
      runs_(runs),
      space_(space),
      flusher_(flusher),
      health_(health) {}

// Adds an empty chunk, unless another request has added it meanwhile.
Task<Result<void>> StoreWriter::create(ChunkId id, uint64_t version, OwnerHint owner) {
  Result<void> space = co_await space_.take(kBlockSizeBytes);
  if (!space) co_return space;
  // A copy that is being finished has already looked for a chunk to replace. A new one would overwrite its record.
  for (ChunkPtr copy = chunks_.incoming(id); copy && copy->applying(); copy = chunks_.incoming(id))
    co_await copy->wait_until_idle();
  ChunkPtr chunk = chunks_.add(id, version, owner);
  if (!chunk->in_kv) flusher_.mark_dirty(chunk);
  co_return Result<void>{};
}

// Returns the copy that writes of this version go to: the existing one, or one that is being filled.
Task<Result<ChunkPtr>> StoreWriter::find_for_write(ChunkId id, uint64_t version, uint64_t sequence, OwnerHint owner,
                                                   TimePoint deadline) {
  deadline = std::min(deadline, clock_.now() + kMissingWriteWait);
  while (true) {
    Result<ChunkPtr> found = co_await chunks_.find(id);
    ChunkPtr incoming = chunks_.incoming(id);
    if (incoming && (found ? version == incoming->version : version >= incoming->version)) co_return incoming;
    if (found) co_return found;
    if (!found.failed_with(ErrorCode::kNotFound)) co_return found;
    if (sequence == 1) {
      Result<void> created = co_await create(id, version, owner);
      if (!created) co_return created.error();
      continue;
    }
    Result<void> waited = co_await chunks_.wait_for_more(deadline);
    if (!waited) co_return found;
  }
}

// Returns when this write is the next one, or was already accepted.
Task<Result<void>> StoreWriter::wait_until_next(ChunkPtr chunk, uint64_t version, uint64_t sequence,
                                                TimePoint deadline) {
  while (true) {
    Result<void> ready = health_.usable();
    if (!ready) co_return ready;
    if (chunk->removed) co_return was_removed(chunk->id);
    Result<void> right = chunk->check_version(version);
    if (!right) co_return right;
    if (sequence <= chunk->sequence) co_return Result<void>{};
    if (chunk->sealed() || chunk->sealing) {
      co_return Error(ErrorCode::kOldVersion, "chunk " + to_string(chunk->id) + " is sealed");
    }
    if (sequence == chunk->sequence + 1 && !chunk->applying()) co_return Result<void>{};
    const TimePoint until = std::min(deadline, clock_.now() + kMissingWriteWait);
    Result<void> waited = co_await chunk->may_write.wait_until(clock_, until);
    if (!waited && (!chunk->applying() || clock_.now() >= deadline)) {
      co_return Error(ErrorCode::kMissingWrites, fmt::format("chunk {}: write {} arrived, but write {} is missing",
                                                             chunk->id, sequence, chunk->sequence + 1));
    }
  }
}

Task<Result<WriteResult>> StoreWriter::write(ChunkWrite write, TimePoint deadline) {
  Result<void> ready = health_.usable();
  if (!ready) co_return ready.error();
  Result<void> valid = check_write(write);
  if (!valid) co_return valid.error();
  Result<ChunkPtr> found = co_await find_for_write(write.chunk, write.version, write.sequence, write.owner, deadline);
  if (!found) co_return found.error();
  ChunkPtr chunk = std::move(*found);
  Result<void> in_order = co_await wait_until_next(chunk, write.version, write.sequence, deadline);
  if (!in_order) co_return in_order.error();
  if (write.sequence <= chunk->sequence) co_return WriteResult{chunk->sequence, chunk->synced_sequence};
  {
    BlocksLock lock(chunk);
    Result<void> room = co_await flusher_.wait_for_memory(deadline);
    if (!room) co_return room.error();
    uint64_t sequence = write.sequence;
    OwnerHint owner = write.owner;
    Result<void> taken;
    if (write.kind == WriteKind::kData) {
      taken = co_await take_data(chunk, std::move(write));
    } else {
      bool truncate = write.kind == WriteKind::kTruncate;
      uint32_t offset = write.offset;
      uint32_t end = truncate ? static_cast<uint32_t>(kChunkSizeBytes) : offset + write.length;
      // A copy that is being filled may still get data past its current end.
      if (!chunk->install) end = std::min(end, chunk->length_bytes);
      taken = co_await take_zeros(chunk, offset, end);
      if (taken && truncate) {
        chunk->length_bytes = std::min(chunk->length_bytes, offset);
        if (chunk->install) chunk->install->cut_at = std::min(chunk->install->cut_at, offset);
      }
    }
    if (!taken) co_return taken.error();
    // No await between changing the blocks (the last step of both functions) and this: a commit must see both changes
    // or neither.
    chunk->sequence = sequence;
    chunk->owner = owner;
    flusher_.recount(*chunk);
    flusher_.mark_dirty(chunk);
  }
  chunks_.touched(chunk->id);
  co_return WriteResult{chunk->sequence, chunk->synced_sequence, chunks_.status_of(*chunk).allocated_bytes};
}

// ---- changing blocks

// The parts of a range: whole blocks, and up to two edges that it covers only partly.
struct StoreWriter::Split {
  struct Edge {
    uint32_t block = 0;
    BlockPatch patch;
    PiecePtr merged;  // the new content of the block; null if the block is not filled yet
  };
  std::vector<Edge> edges;
  uint32_t whole_from = 0;
  uint32_t whole_to = 0;

  uint32_t whole_blocks() const { return whole_to > whole_from ? whole_to - whole_from : 0; }
};

// Reads the old content of the edges, but changes nothing. Without `write`, the range gets zeros.
Task<Result<StoreWriter::Split>> StoreWriter::split(ChunkPtr chunk, uint32_t offset, uint32_t end,
                                                    const ChunkWrite* write) {
  const uint32_t first = offset / kBlockSizeBytes;
  const uint32_t last = (end - 1) / kBlockSizeBytes;
  Split parts{.whole_from = first, .whole_to = last + 1};
  for (uint32_t block : {first, last}) {
    Split::Edge edge{block, cover_of(block, offset, end)};
    if (edge.patch.bytes == kBlockSizeBytes || block < parts.whole_from) continue;
    // Zeros up to the end of the chunk count as a whole block, because only zeros follow.
    if (!write && edge.patch.first_byte == 0 && end >= chunk->length_bytes && !chunk->install) continue;
    if (block == first) parts.whole_from = first + 1;
    if (block == last) parts.whole_to = last;
    if (write)
      edge.patch.data = write->data.slice(block * kBlockSizeBytes + edge.patch.first_byte - offset, edge.patch.bytes);
    if (!chunk->install || chunk->install->complete[block]) {
      Result<BlockBytes> old = co_await reader_.load_block(chunk, block);
      if (!old) co_return old.error();
      if (!old->piece && !write) continue;  // it stays a hole
      edge.merged = merged_block(*old, edge.patch, write ? write->checksums[block - first] : 0);
    }
    parts.edges.push_back(std::move(edge));
  }
  co_return parts;
}

// Also protects the whole blocks from being filled later. The caller changes these, without an await in between.
void StoreWriter::put_edges(Chunk& chunk, const Split& parts) {
  std::vector<LogPlace> unused;
  for (const Split::Edge& edge : parts.edges) {
    if (edge.merged) {
      chunk.map.put(edge.block, edge.merged, {}, unused);
    } else {
      chunk.install->patch(edge.block, edge.patch);
    }
  }
  log_.free_uncommitted(unused);
  for (uint32_t block = parts.whole_from; chunk.install && block < parts.whole_to; ++block)
    chunk.install->set_complete(block);
}

Task<Result<void>> StoreWriter::take_data(ChunkPtr chunk, ChunkWrite write) {
  const uint32_t end = write.offset + write.length;
  Result<void> space = co_await space_.take(write.checksums.size() * kBlockSizeBytes);
  if (!space) co_return space;
  Result<Split> parts = co_await split(chunk, write.offset, end, &write);
  if (!parts) co_return parts.error();
  const uint32_t blocks = parts->whole_blocks();
  Result<std::vector<LogRange>> runs;
  if (runs_.writes_at_once(blocks)) runs = co_await runs_.allocate(blocks);
  if (!runs) co_return runs.error();
  if (chunk->removed) {
    runs_.free(*runs);
    co_return was_removed(chunk->id);
  }
  // Nothing waits or fails from here on.
  put_edges(*chunk, *parts);
  if (blocks > 0) {
    Buffer data = write.data.slice(parts->whole_from * kBlockSizeBytes - write.offset, blocks * kBlockSizeBytes);
    auto sums = write.checksums.begin() + (parts->whole_from - write.offset / kBlockSizeBytes);
    runs_.put(chunk, parts->whole_from, data, std::vector<uint32_t>(sums, sums + blocks), *runs);
  }
  chunk->length_bytes = std::max(chunk->length_bytes, end);
  runs_.spill(chunk);
  co_return Result<void>{};
}

Task<Result<void>> StoreWriter::take_zeros(ChunkPtr chunk, uint32_t offset, uint32_t end) {
  if (offset >= end) co_return Result<void>{};
  Result<Split> parts = co_await split(chunk, offset, end, nullptr);
  if (!parts) co_return parts.error();
  if (chunk->removed) co_return was_removed(chunk->id);
  put_edges(*chunk, *parts);
  std::vector<LogPlace> unused;
  chunk->map.put_hole(parts->whole_from, parts->whole_blocks(), unused);
  log_.free_uncommitted(unused);
  co_return Result<void>{};
}

}  // namespace cairn
