#include "chunkserver/store/parts/store_installer.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <utility>

#include "chunkserver/store/block_checksum.h"
#include "chunkserver/store/owned_task.h"
#include "common/base/crc32c.h"

namespace cairn {
namespace {

constexpr Duration kFillWait = 30s;  // for memory

Error cancelled(ChunkId id) {
  return {ErrorCode::kNotFound, "chunk " + to_string(id) + " is no longer being copied to this server"};
}

}  // namespace

StoreInstaller::StoreInstaller(ChunkTable& chunks, LogRuns& runs, SpaceGuard& space, StoreFlusher& flusher,
                               StoreCommitter& committer, StoreRemover& remover, StoreNumbers& numbers,
                               StoreHealth& health, TaskGroup& tasks)
    : chunks_(chunks),
      runs_(runs),
      space_(space),
      flusher_(flusher),
      committer_(committer),
      remover_(remover),
      numbers_(numbers),
      health_(health),
      tasks_(tasks) {}

Result<ChunkPtr> StoreInstaller::find_incoming(ChunkId id, uint64_t version) {
  Result<void> ready = health_.usable();
  if (!ready) return ready.error();
  ChunkPtr chunk = chunks_.incoming(id);
  if (!chunk) return not_being_copied(id);
  Result<void> right = chunk->check_version(version);
  if (!right) return right.error();
  return chunk;
}

Task<Result<void>> StoreInstaller::begin(ChunkId id, uint64_t version, uint64_t sequence, OwnerHint owner) {
  if (!id || version == 0) co_return Error(ErrorCode::kInvalid, "a copy needs a chunk id and a version");
  Result<ChunkPtr> found = co_await chunks_.find(id);
  // If the existing copy's record is damaged, this copy replaces it.
  if (!found && !found.failed_with(ErrorCode::kCorrupt) && !found.failed_with(ErrorCode::kNotFound))
    co_return found.error();
  if (found && (*found)->lowest_version > version) co_return (*found)->check_version(version);
  Result<void> dropped = co_await remover_.remove_incoming(id);
  if (!dropped) co_return dropped;
  const ChunkPtr copy = chunks_.add_incoming(id, version, sequence, owner);
  if (!copy) co_return Error(ErrorCode::kBusy, "chunk " + to_string(id) + " is already being copied to this server");
  // A recovery has bumped the version of the existing copy, and has not sealed it yet.
  if (found && (*found)->version == version && (*found)->state == ChunkState::kOpen)
    copy->install->space_for = SpaceFor::kRecovery;
  co_return Result<void>{};
}

Task<Result<void>> StoreInstaller::abandon(ChunkId id, uint64_t version) {
  Result<ChunkPtr> found = find_incoming(id, version);
  if (found.failed_with(ErrorCode::kNotFound)) co_return Result<void>{};
  if (!found) co_return found.error();
  Result<void> dropped = co_await run_owned(tasks_, remover_.remove_incoming(id));
  co_return dropped;
}

// ---- filling

Task<Result<void>> StoreInstaller::fill(ChunkId id, uint64_t version, uint32_t offset, Payload data,
                                        std::vector<uint32_t> checksums) {
  Result<ChunkPtr> found = find_incoming(id, version);
  if (!found) co_return found.error();
  size_t size = payload_size(data);
  bool shape = offset % kBlockSizeBytes == 0 && offset + size <= kChunkSizeBytes && size > 0 &&
               checksums.size() == blocks_for(size);
  if (!shape) co_return Error(ErrorCode::kInvalid, "copied data must consist of whole blocks");
  ChunkPtr chunk = std::move(*found);
  Result<void> done = co_await fill_now(chunk, offset, std::move(data), std::move(checksums));
  if (done) {
    flusher_.recount(*chunk);
    flusher_.mark_dirty(chunk);
    chunks_.touched(id);
  }
  co_return done;
}

Task<Result<void>> StoreInstaller::fill_now(ChunkPtr chunk, uint32_t offset, Payload data,
                                            std::vector<uint32_t> checksums) {
  Buffer bytes = flatten(data);
  uint32_t blocks = static_cast<uint32_t>(checksums.size());
  for (uint32_t i = 0; i < blocks; ++i) {
    size_t part = std::min<size_t>(kBlockSizeBytes, bytes.size() - i * kBlockSizeBytes);
    if (crc32c(bytes.span().subspan(i * kBlockSizeBytes, part)) != checksums[i])
      co_return damaged_on_arrival(chunk->id, offset / kBlockSizeBytes + i);
  }
  if (bytes.size() % kBlockSizeBytes != 0) {
    // The source's last block: stored as a whole block, padded with zeros.
    uint32_t zeros = static_cast<uint32_t>(blocks * kBlockSizeBytes - bytes.size());
    Buffer whole = Buffer::allocate(blocks * kBlockSizeBytes);
    std::memcpy(whole.mutable_span().data(), bytes.data(), bytes.size());
    std::memset(whole.mutable_span().data() + bytes.size(), 0, zeros);
    checksums.back() = checksum_with_zeros(checksums.back(), zeros);
    bytes = std::move(whole);
  }
  if (!chunk->install) co_return cancelled(chunk->id);
  Result<void> space = co_await space_.take(bytes.size(), chunk->install->space_for);
  if (!space) co_return space;
  Result<void> room = co_await flusher_.wait_for_memory(tasks_.clock().now() + kFillWait);
  if (!room) co_return room;
  co_await chunk->wait_until_idle();
  if (chunk->removed || !chunk->install) co_return cancelled(chunk->id);
  BlocksLock lock(chunk);
  uint32_t first = offset / kBlockSizeBytes;
  // Fill runs of blocks that no newer write has replaced. A block with patches is a run of its own.
  for (uint32_t i = 0; i < blocks;) {
    Install& install = *chunk->install;
    if (install.complete[first + i]) {
      ++i;
      continue;
    }
    auto patches = install.patches.find(first + i);
    uint32_t end = i + 1;
    Buffer run;
    std::vector<uint32_t> sums;
    if (patches != install.patches.end()) {
      run = Buffer::copy_of(bytes.span().subspan(i * kBlockSizeBytes, kBlockSizeBytes));
      for (const BlockPatch& patch : patches->second)
        patch.apply_to(run.mutable_span());
      sums.push_back(crc32c(run.span()));
    } else {
      while (end < blocks && !install.complete[first + end] && !install.patches.contains(first + end))
        ++end;
      run = bytes.slice(i * kBlockSizeBytes, (end - i) * kBlockSizeBytes);
      sums.assign(checksums.begin() + i, checksums.begin() + end);
    }
    Result<void> put = co_await fill_run(chunk, first + i, std::move(run), std::move(sums));
    if (!put) co_return put;
    for (; i < end; ++i)
      install.set_complete(first + i);
  }
  co_return Result<void>{};
}

Task<Result<void>> StoreInstaller::fill_run(ChunkPtr chunk, uint32_t first_block, Buffer data,
                                            std::vector<uint32_t> checksums) {
  const auto blocks = static_cast<uint32_t>(checksums.size());
  Result<std::vector<LogRange>> runs;
  if (runs_.writes_at_once(blocks)) runs = co_await runs_.allocate(blocks);
  if (!runs) co_return runs.error();
  if (chunk->removed) {
    runs_.free(*runs);
    co_return cancelled(chunk->id);
  }
  runs_.put(chunk, first_block, data, checksums, *runs);
  co_return Result<void>{};
}

// Blocks that were never filled are zeros: applies the remaining patches to these.
void StoreInstaller::fill_rest(const ChunkPtr& chunk, uint32_t length_bytes) {
  Install& install = *chunk->install;
  std::map<uint32_t, std::vector<BlockPatch>> patches = std::exchange(install.patches, {});
  for (const auto& [number, list] : patches) {
    Buffer block = Buffer::zeros(kBlockSizeBytes);
    for (const BlockPatch& patch : list)
      patch.apply_to(block.mutable_span());
    runs_.put(chunk, number, block, {crc32c(block.span())}, {});
    install.complete.set(number);
  }
  chunk->length_bytes = std::max(chunk->length_bytes, std::min(length_bytes, install.cut_at));
  flusher_.recount(*chunk);
}

// ---- finishing

Task<Result<ReplicaStatus>> StoreInstaller::finish(ChunkId id, uint64_t version, uint32_t length_bytes, Installed as) {
  return run_owned(tasks_, finish_now(id, version, length_bytes, as));
}

Task<Result<ReplicaStatus>> StoreInstaller::finish_now(ChunkId id, uint64_t version, uint32_t length_bytes,
                                                       Installed as) {
  if (length_bytes > kChunkSizeBytes) co_return Error(ErrorCode::kInvalid, "the length exceeds a chunk's 64 MiB");
  Result<ChunkPtr> found = find_incoming(id, version);
  if (!found) co_return found.error();
  ChunkPtr chunk = std::move(*found);
  // Keep the lock until the end, so that no write comes between applying the last patches and the batch.
  co_await chunk->wait_until_idle();
  BlocksLock lock(chunk);
  bool has_record = false;  // a damaged one, which the count of chunks includes
  if (!chunks_.cached(id)) {
    Result<std::string> record = co_await chunks_.raw_record(id);
    has_record = record.has_value();
  }
  const ChunkPtr locked = chunks_.cached(id);  // outlives the permit, also if it is removed meanwhile
  Semaphore::Permit old_permit;
  if (locked) old_permit = co_await locked->commit_mutex.lock();
  Semaphore::Permit permit = co_await chunk->commit_mutex.lock();
  if (chunk->removed || !chunk->install) co_return cancelled(id);
  const ChunkPtr old = locked && !locked->removed ? locked : nullptr;
  if (old && old->lowest_version > chunk->version) co_return old->check_version(chunk->version).error();
  fill_rest(chunk, length_bytes);
  uint64_t sequence = chunk->sequence;
  const uint32_t boot = as == Installed::kUnverified ? 0 : numbers_.boot();
  Result<void> done = co_await committer_.commit_with(
      chunk, [this, &old, &chunk, as, boot, has_record](BatchWriter& writer, StoredChunkRecord record) {
        if (as == Installed::kSealed) record.state = ChunkState::kSealed;
        record.boot = boot;
        writer.put(store_keys::chunk(chunk->id), record.encode());
        if (chunk->in_kv) writer.erase(store_keys::doomed(chunk->body));
        bool replaces = old && old->in_kv;
        if (replaces) {
          writer.put(store_keys::doomed(old->body), {});
        } else if (has_record) {
          writer.put(store_keys::doomed(kUnknownBody), {});
        } else {
          numbers_.chunk_added();
        }
      });
  if (!done) co_return done.error();
  chunk->install.reset();
  chunk->synced_sequence = sequence;
  chunk->boot = boot;
  if (as == Installed::kSealed) chunk->state = ChunkState::kSealed;
  chunks_.promote(chunk);
  if (old) remover_.discard(old);
  if (has_record) remover_.discard_damaged();
  co_return chunks_.status_of(*chunk);
}

}  // namespace cairn
