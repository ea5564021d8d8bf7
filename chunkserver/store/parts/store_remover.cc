#include "chunkserver/store/parts/store_remover.h"

#include <fmt/format.h>
#include <utility>

#include "chunkserver/store/owned_task.h"

namespace cairn {
namespace {

Error too_new_to_remove(const Chunk& copy, uint64_t up_to_version) {
  return {ErrorCode::kConflict,
          fmt::format("chunk {} is at version {}, above {}", copy.id, copy.lowest_version, up_to_version)};
}

}  // namespace

void StoreRemover::discard(const ChunkPtr& copy) {
  copy->removed = true;
  flusher_.mark_clean(*copy);
  log_.free_uncommitted(copy->map.drop_overlay());
  flusher_.recount(*copy);
  if (copy->in_kv) purger_.purge(copy->body, copy->allocated_blocks);
  copy->may_write.notify_all();
}

Task<Result<void>> StoreRemover::remove_incoming(ChunkId id) {
  ChunkPtr copy = chunks_.incoming(id);
  if (!copy) co_return Result<void>{};
  Semaphore::Permit permit = co_await copy->commit_mutex.lock();
  if (health_.failed()) co_return health_.usable();  // a failed batch may have recorded its blocks
  if (chunks_.incoming(id) != copy) co_return Result<void>{};
  // Its body is marked as doomed in the key-value store since its first batch.
  chunks_.remove(copy);
  discard(copy);
  co_return Result<void>{};
}

Task<Result<void>> StoreRemover::remove(ChunkId id, uint64_t up_to_version) {
  return run_owned(tasks_, remove_now(id, up_to_version));
}

Task<Result<void>> StoreRemover::remove_now(ChunkId id, uint64_t up_to_version) {
  if (const ChunkPtr copy = chunks_.incoming(id); copy && copy->lowest_version > up_to_version)
    co_return too_new_to_remove(*copy, up_to_version);
  Result<void> dropped = co_await remove_incoming(id);
  if (!dropped) co_return dropped;
  Result<ChunkPtr> found = co_await chunks_.find(id);
  if (found.failed_with(ErrorCode::kNotFound)) co_return Result<void>{};
  if (found.failed_with(ErrorCode::kCorrupt)) {
    Result<void> removed = co_await remove_damaged(id);
    co_return removed;
  }
  if (!found) co_return found.error();
  ChunkPtr chunk = std::move(*found);
  Semaphore::Permit permit = co_await chunk->commit_mutex.lock();
  if (health_.failed()) co_return health_.usable();  // a failed batch may have recorded the chunk
  if (chunk->removed) co_return Result<void>{};
  if (chunk->lowest_version > up_to_version) co_return too_new_to_remove(*chunk, up_to_version);
  if (chunk->in_kv) {
    Result<void> written = co_await batches_.commit([this, &chunk](BatchWriter& writer) {
      writer.erase(store_keys::chunk(chunk->id));
      writer.put(store_keys::doomed(chunk->body), {});
      numbers_.chunk_removed();
    });
    if (!written) co_return written;
  }
  discard(chunk);
  chunks_.remove(chunk);
  co_return Result<void>{};
}

// The version is unknown, but does not matter: nothing can read this copy.
Task<Result<void>> StoreRemover::remove_damaged(ChunkId id) {
  // The reservation delays new copies, whose record this batch would erase.
  const ChunkPtr reserved = chunks_.incoming(id) ? nullptr : chunks_.reserve(id, kAnyVersion, {});
  if (!reserved) co_return Error(ErrorCode::kBusy, fmt::format("chunk {} is in use", id));
  // If the key-value store itself cannot be read here, the record may not exist at all.
  Result<std::string> record = co_await chunks_.raw_record(id);
  Result<void> done;
  if (!record) {
    done = record.error();
  } else if (!StoredChunkRecord::decode(*record).failed_with(ErrorCode::kCorrupt)) {
    done = Error(ErrorCode::kAgain, fmt::format("the record of chunk {} can be read again", id));
  } else {
    done = co_await batches_.commit([this, id](BatchWriter& writer) {
      writer.erase(store_keys::chunk(id));
      writer.put(store_keys::doomed(kUnknownBody), {});
      numbers_.chunk_removed();
    });
  }
  chunks_.cancel(reserved);
  if (done) discard_damaged();
  co_return done;
}

}  // namespace cairn
