#include "chunkserver/store/parts/store_reader.h"

#include <algorithm>
#include <cstring>

#include "chunkserver/store/block_checksum.h"
#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/verified_blocks.h"
#include "common/base/check.h"
#include "common/base/crc32c.h"

namespace cairn {

// Consecutive blocks of a read, and where to find them.
struct StoreReader::Part {
  uint32_t first_block = 0;
  uint32_t blocks = 0;
  ExtentMap::View first;  // the others follow it in the same piece, or in the value log
  std::shared_ptr<SegmentFile> file;
  Buffer data;  // the result, if it is on_disk()

  bool in(Where where) const { return first.where == where; }
  bool on_disk() const { return in(Where::kInline) || in(Where::kLog); }
  bool continues_with(const ExtentMap::View& next) const {
    if (!in(next.where)) return false;
    if (in(Where::kHole)) return blocks < kBlocksPerGroup;  // the size of zero_buffer()
    if (in(Where::kMemory))
      return next.bytes.piece == first.bytes.piece && next.bytes.index == first.bytes.index + blocks;
    return in(Where::kInline) || next.place == first.place.plus(blocks);
  }
};

struct StoreReader::Plan {
  std::vector<Part> parts;
  std::vector<uint32_t> checksums;
  std::vector<std::pair<uint32_t, uint64_t>> generations;  // of groups with inline blocks, to notice changes
  uint32_t length_bytes = 0;  // of the chunk

  // Inline blocks are not pinned: one that has changed since the plan was made may not match its checksum.
  bool inline_changed(const Chunk& chunk) const {
    return std::ranges::any_of(generations,
                               [&chunk](const auto& seen) { return chunk.map.generation(seen.first) != seen.second; });
  }
};

namespace {

constexpr uint32_t kLoopReadBlocks = 32;  // read from the page cache on the event loop: 128 KiB, about 20 us
constexpr int kReadTriesMax = 8;          // a block that is overwritten each time is in memory by then

// Zeros for replies, shared by all of them.
Buffer zero_buffer(size_t size_bytes) {
  static const Buffer kZeros = Buffer::zeros(kExtentGroupBytes);
  CHECK(size_bytes <= kZeros.size());
  return kZeros.slice(0, size_bytes);
}

}  // namespace

// A report about a removed chunk would concern the copy that has replaced it.
Error StoreReader::report(const Chunk& chunk, Error damage) {
  if (!chunk.removed) health_.report_bad(chunk.id, damage);
  return damage;
}

Result<StoreReader::Plan> StoreReader::plan_read(const ChunkPtr& chunk, uint32_t first_block, uint32_t blocks,
                                                 bool past_cache, VerifiedBlocks* skipped) {
  Plan plan;
  plan.length_bytes = chunk->length_bytes;
  plan.checksums.reserve(blocks);
  for (uint32_t block = first_block; block < first_block + blocks; ++block) {
    ExtentMap::View view = chunk->map.view(block, past_cache);
    CHECK(view.where != Where::kUnknown);
    if (skipped && view.where == Where::kLog && skipped->skip(view.place)) view.where = Where::kHole;
    plan.checksums.push_back(view.where == Where::kHole ? zero_block_checksum() : view.checksum);
    const uint32_t group = block / kBlocksPerGroup;
    if (view.where == Where::kInline && (plan.generations.empty() || plan.generations.back().first != group))
      plan.generations.emplace_back(group, chunk->map.generation(group));
    if (!plan.parts.empty() && plan.parts.back().continues_with(view)) {
      ++plan.parts.back().blocks;
      continue;
    }
    Part& part = plan.parts.emplace_back(block, 1, std::move(view));
    if (!part.in(Where::kLog)) continue;
    part.file = log_.file(part.first.place.segment);
    if (!part.file) return report(*chunk, {ErrorCode::kIo, log_.path_of(part.first.place.segment) + " is missing"});
  }
  return plan;
}

// Runs on a pool. A part with inline blocks that do not exist (any more) gets no data.
Result<StoreReader::Plan> StoreReader::run_read(const KvLookup& kv, BodyId body, Plan plan, bool past_cache) {
  uint32_t waiting_blocks = 0;
  for (const Part& part : plan.parts) {
    if (part.on_disk()) waiting_blocks += part.blocks;
  }
  Buffer whole = Buffer::allocate(waiting_blocks * kBlockSizeBytes);
  size_t at = 0;
  for (Part& part : plan.parts) {
    if (!part.on_disk()) continue;
    Buffer data = whole.slice(at, part.blocks * kBlockSizeBytes);
    at += data.size();
    std::span<std::byte> out = data.mutable_span();
    if (part.in(Where::kLog)) {
      Result<void> read = part.file->read(part.first.place.block, out, past_cache);
      if (!read) return read.error();
    } else {
      bool complete = true;
      for (uint32_t i = 0; i < part.blocks; ++i) {
        Result<std::string> value = kv.get(store_keys::inline_block(body, part.first_block + i));
        if (value.failed_with(ErrorCode::kNotFound)) {
          complete = false;
          break;
        }
        if (!value) return value.error();
        if (value->size() > kBlockSizeBytes) return Error(ErrorCode::kCorrupt, "an inline block is too long");
        std::byte* block = out.data() + i * kBlockSizeBytes;
        std::memcpy(block, value->data(), value->size());
        std::memset(block + value->size(), 0, kBlockSizeBytes - value->size());
      }
      if (!complete) continue;
    }
    part.data = data;
  }
  return plan;
}

// The extents of a removed chunk may have been erased before they were read, and then look like holes.
Task<Result<void>> StoreReader::load_extents(ChunkPtr chunk, uint32_t first_block, uint32_t blocks) {
  Result<void> loaded = co_await chunks_.load_groups(chunk, chunk->map.missing_groups(first_block, blocks));
  if (chunk->removed) co_return was_removed(chunk->id);
  co_return loaded;
}

// Reads from the page cache. Returns false if some data is neither there nor in memory.
bool StoreReader::read_without_waiting(Plan& plan) {
  uint32_t blocks = 0;
  for (const Part& part : plan.parts) {
    if (part.in(Where::kInline)) return false;
    if (part.in(Where::kLog)) blocks += part.blocks;
  }
  if (blocks > kLoopReadBlocks) return false;
  for (Part& part : plan.parts) {
    if (!part.in(Where::kLog)) continue;
    Buffer data = Buffer::allocate(part.blocks * kBlockSizeBytes);
    if (!part.file->try_read(part.first.place.block, data.mutable_span())) return false;
    part.data = data;
  }
  return true;
}

Task<Result<StoreReader::Plan>> StoreReader::read_blocks(ChunkPtr chunk, uint32_t first_block, uint32_t blocks) {
  for (int tries = 0; tries < kReadTriesMax; ++tries) {
    Result<void> loaded = co_await load_extents(chunk, first_block, blocks);
    if (!loaded) co_return loaded.error();
    Result<Plan> plan = plan_read(chunk, first_block, blocks);
    if (!plan) co_return plan;
    if (read_without_waiting(*plan)) co_return plan;
    ValueLog::Pin pin = log_.pin();
    Result<Plan> done = co_await reader_.run([body = chunk->body, plan = std::move(*plan)](const KvLookup& kv) mutable {
      return run_read(kv, body, std::move(plan), /*past_cache=*/false);
    });
    if (!done) co_return report(*chunk, done.error());
    const bool stale = done->inline_changed(*chunk);
    auto missing = [](const Part& part) { return part.in(Where::kInline) && part.data.empty(); };
    if (!stale && std::ranges::none_of(done->parts, missing)) {
      remember_inline(*chunk, *done);
      co_return done;
    }
    if (chunk->removed) co_return was_removed(chunk->id);
    if (!stale)
      co_return report(*chunk, {ErrorCode::kCorrupt, "chunk " + to_string(chunk->id) + ": an inline block is missing"});
  }
  co_return Error(ErrorCode::kAgain, "chunk " + to_string(chunk->id) + " keeps changing while it is read");
}

// Caches small data, which is likely to be read again, or partly overwritten. A partial write trusts a cached block and
// gives it a new checksum, so damaged blocks stay out.
void StoreReader::remember_inline(Chunk& chunk, const Plan& plan) {
  for (const Part& part : plan.parts) {
    if (!part.in(Where::kInline)) continue;
    auto sums = plan.checksums.begin() + (part.first_block - plan.parts.front().first_block);
    auto piece = std::make_shared<Piece>(part.data, std::vector(sums, sums + part.blocks));
    for (uint32_t i = 0; i < part.blocks; ++i) {
      uint32_t block = part.first_block + i;
      if (crc32c(part.data.span().subspan(size_t{i} * kBlockSizeBytes, kBlockSizeBytes)) != piece->checksums[i])
        continue;
      chunk.map.remember(block, {piece, i}, chunk.map.generation(block / kBlocksPerGroup));
    }
  }
  chunks_.touched(chunk.id);
}

Payload StoreReader::payload_of(const Plan& plan) {
  Payload payload;
  for (const Part& part : plan.parts) {
    size_t size = part.blocks * kBlockSizeBytes;
    if (part.on_disk()) {
      payload.push_back(part.data);
    } else if (const BlockBytes& bytes = part.first.bytes; part.in(Where::kMemory)) {
      payload.push_back(bytes.piece->data.slice(bytes.index * kBlockSizeBytes, size));
    } else {
      payload.push_back(zero_buffer(size));
    }
  }
  return payload;
}

Task<Result<BlockBytes>> StoreReader::load_block(ChunkPtr chunk, uint32_t block) {
  Result<Plan> plan = co_await read_blocks(chunk, block, 1);
  if (!plan) co_return plan.error();
  const Part& part = plan->parts.front();
  if (!part.on_disk()) co_return part.first.bytes;
  if (crc32c(part.data.span()) != plan->checksums.front()) co_return report(*chunk, damaged_block(chunk->id, block));
  co_return BlockBytes{std::make_shared<Piece>(part.data, plan->checksums), 0};
}

Task<Result<ReadResult>> StoreReader::read(ChunkId id, uint64_t version, uint32_t offset, uint32_t length) {
  if (uint64_t{offset} + length > kChunkSizeBytes)
    co_return Error(ErrorCode::kInvalid, "the range exceeds the chunk's 64 MiB");
  Result<ChunkPtr> found = co_await chunks_.find_version(id, version);
  if (!found) {
    ChunkPtr incoming = chunks_.incoming(id);
    if (incoming && incoming->version == version) co_return still_being_copied(id);
    co_return found.error();
  }
  ChunkPtr chunk = std::move(*found);
  if (fetcher_.begins_or_runs(chunk, offset, length)) {
    co_await fetcher_.wait_for(chunk, offset);
    const Result<void> right = chunk->check_version(version);
    if (!right && version != chunk->version) co_return right.error();
  }
  ReadResult result;
  result.offset = offset / kBlockSizeBytes * kBlockSizeBytes;
  uint64_t end = blocks_for(std::min(offset + length, chunk->length_bytes)) * kBlockSizeBytes;
  if (length == 0 || end <= result.offset) co_return result;
  uint32_t blocks = static_cast<uint32_t>(end - result.offset) / kBlockSizeBytes;
  Result<Plan> plan = co_await read_blocks(chunk, result.offset / kBlockSizeBytes, blocks);
  if (!plan) co_return plan.error();
  // Use the chunk's length from the time of the plan: it may have changed while the data was read.
  end = std::min<uint64_t>(end, plan->length_bytes);
  if (end <= result.offset) co_return result;
  result.length = static_cast<uint32_t>(end - result.offset);
  result.data = payload_of(*plan);
  result.checksums = std::move(plan->checksums);
  size_t surplus = blocks * kBlockSizeBytes - result.length;
  while (surplus > 0) {
    Buffer& last = result.data.back();
    size_t cut = std::min(surplus, last.size());
    surplus -= cut;
    last = last.slice(0, last.size() - cut);
    if (last.empty()) result.data.pop_back();
  }
  result.checksums.resize(blocks_for(result.length));
  uint32_t short_by = static_cast<uint32_t>(result.checksums.size() * kBlockSizeBytes - result.length);
  if (short_by > 0) result.checksums.back() = checksum_without_zeros(result.checksums.back(), short_by);
  co_return result;
}

Task<Result<void>> StoreReader::verify(ChunkId id, uint64_t version, uint32_t offset, uint32_t length,
                                       VerifiedBlocks* verified) {
  if (uint64_t{offset} + length > kChunkSizeBytes)
    co_return Error(ErrorCode::kInvalid, "the range exceeds the chunk's 64 MiB");
  Result<ChunkPtr> found = co_await chunks_.find_version(id, version);
  if (!found) co_return found.error();
  ChunkPtr chunk = std::move(*found);
  uint64_t end = std::min<uint64_t>(uint64_t{offset} + length, chunk->length_bytes);
  if (offset >= end) co_return Result<void>{};
  uint32_t first = offset / kBlockSizeBytes;
  uint32_t blocks = blocks_for(end) - first;
  Result<void> loaded = co_await load_extents(chunk, first, blocks);
  if (!loaded) co_return loaded;
  Result<Plan> plan = plan_read(chunk, first, blocks, /*past_cache=*/true, verified);
  if (!plan) co_return plan.error();
  ValueLog::Pin pin = log_.pin();
  Result<Plan> read = co_await reader_.run([body = chunk->body, plan = std::move(*plan)](const KvLookup& kv) mutable {
    return run_read(kv, body, std::move(plan), /*past_cache=*/true);
  });
  if (chunk->removed) co_return was_removed(id);
  if (!read) co_return report(*chunk, read.error());
  const bool inline_changed = read->inline_changed(*chunk);
  for (const Part& part : read->parts) {
    if (!part.on_disk() || (part.in(Where::kInline) && inline_changed)) continue;
    for (uint32_t i = 0; i < part.blocks; ++i) {
      bool right = !part.data.empty() && crc32c(part.data.span().subspan(i * kBlockSizeBytes, kBlockSizeBytes)) ==
                                             read->checksums[part.first_block + i - first];
      if (!right) co_return report(*chunk, damaged_block(id, part.first_block + i));
    }
    ValueLog::SegmentPtr segment = verified && part.first.place ? log_.find(part.first.place.segment) : nullptr;
    if (segment && segment->record.shared_ranges > 0) verified->add({part.first.place, part.blocks});
  }
  co_return Result<void>{};
}

Task<Result<ChunkMap>> StoreReader::map(ChunkId id, uint64_t version) {
  Result<ChunkPtr> found = co_await chunks_.find_version(id, version);
  if (!found) co_return found.error();
  ChunkPtr chunk = std::move(*found);
  // The chunk may grow while extents are loaded. The ranges must include all writes that the status counts.
  while (!chunk->map.missing_groups(0, blocks_for(chunk->length_bytes)).empty()) {
    Result<void> loaded = co_await load_extents(chunk, 0, blocks_for(chunk->length_bytes));
    if (!loaded) co_return loaded.error();
  }
  ChunkMap out;
  out.status = chunks_.status_of(*chunk);
  const uint32_t blocks = blocks_for(chunk->length_bytes);
  for (uint32_t block = 0; block < blocks; ++block) {
    if (chunk->map.view(block).where == Where::kHole) continue;
    uint32_t offset = block * kBlockSizeBytes;
    uint32_t length = std::min<uint32_t>(kBlockSizeBytes, chunk->length_bytes - offset);
    if (!out.data.empty() && out.data.back().offset + out.data.back().length == offset) {
      out.data.back().length += length;
    } else {
      out.data.push_back({offset, length});
    }
  }
  co_return out;
}

}  // namespace cairn
