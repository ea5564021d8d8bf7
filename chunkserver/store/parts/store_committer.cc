#include "chunkserver/store/parts/store_committer.h"

#include <algorithm>
#include <fmt/format.h>
#include <set>
#include <utility>

#include "chunkserver/store/owned_task.h"

namespace cairn {

StoreCommitter::StoreCommitter(ChunkTable& chunks, ValueLog& log, LogRuns& runs, CommitRounds& rounds,
                               InlineMover& mover, SegmentRecords& segments, BatchQueue& batches, StoreFlusher& flusher,
                               StoreNumbers& numbers, StoreHealth& health, TaskGroup& tasks)
    : chunks_(chunks),
      log_(log),
      runs_(runs),
      rounds_(rounds),
      mover_(mover),
      segments_(segments),
      batches_(batches),
      flusher_(flusher),
      numbers_(numbers),
      health_(health),
      tasks_(tasks) {}

// ---- committing one chunk

Task<Result<void>> StoreCommitter::commit_owned(ChunkPtr chunk, Goal goal) {
  return run_owned(tasks_, commit_now(std::move(chunk), goal));
}

Task<Result<void>> StoreCommitter::commit_now(ChunkPtr chunk, Goal goal) {
  Semaphore::Permit permit = co_await chunk->commit_mutex.lock();
  Result<void> done = co_await commit_locked(chunk, goal, nullptr);
  co_return done;
}

// The steps between snapshot and batch that may wait or fail.
Task<Result<void>> StoreCommitter::prepare(ChunkPtr chunk, const std::vector<ExtentMap::Pending>* pending,
                                           uint64_t log_writes_before) {
  Result<void> loaded = co_await chunks_.load_groups(chunk, ExtentMap::groups(*pending));
  if (!loaded) co_return loaded;
  std::set<uint32_t> segments;
  std::vector<LogPlace> replaced;
  for (const ExtentMap::Pending& block : *pending) {
    if (block.place) segments.insert(block.place.segment);
    const ExtentGroup* extents = chunk->map.committed(block.block / kBlocksPerGroup);
    if (!extents) continue;
    const BlockEntry& entry = extents->at(block.block % kBlocksPerGroup);
    if (entry.kind == BlockKind::kLog) replaced.push_back(entry.place);
  }
  if (segments.empty() && !pending->empty()) log_.give_way();
  co_await chunk->log_writes.wait_below(log_writes_before);
  if (health_.failed()) co_return health_.usable();
  Result<void> synced = co_await log_.sync({segments.begin(), segments.end()});
  if (!synced) {
    health_.fail(synced.error());
    co_return synced;
  }
  Result<void> shared = co_await segments_.load_shared(std::move(replaced));
  co_return shared;
}

StoreCommitter::Snapshot StoreCommitter::take(Chunk& chunk) {
  Snapshot snapshot{
      .pending = chunk.map.snapshot(), .record = chunk.record(), .log_writes_before = chunk.log_writes.next()};
  snapshot.record.synced_sequence = chunk.sequence;
  flusher_.mark_clean(chunk);
  return snapshot;
}

// The blocks get the round's places last: these are synced already, and the overlay does not know them.
Task<Result<StoreCommitter::Snapshot>> StoreCommitter::take_and_prepare(ChunkPtr chunk, bool in_round) {
  Snapshot snapshot;
  Result<std::vector<LogPlace>> places;
  if (in_round) {
    places = co_await rounds_.store(*chunk, chunk->map.unplaced_blocks(), [this, &chunk, &snapshot] {
      snapshot = take(*chunk);
      return ExtentMap::unplaced(snapshot.pending);
    });
  } else {
    snapshot = take(*chunk);
  }
  Result<void> prepared = places ? Result<void>() : places.error();
  if (prepared) prepared = co_await prepare(chunk, &snapshot.pending, snapshot.log_writes_before);
  if (!prepared) {
    if (places) log_.free_uncommitted(*places);
    log_.free_uncommitted(chunk->map.cancel(snapshot.pending));
    flusher_.mark_dirty(chunk);
    co_return prepared.error();
  }
  ExtentMap::place(snapshot.pending, *places);
  co_return snapshot;
}

Task<Result<void>> StoreCommitter::commit_locked(ChunkPtr chunk, Goal goal, Change change) {
  if (health_.failed()) co_return health_.usable();
  if (chunk->removed) co_return was_removed(chunk->id);
  bool nothing_to_do = !change && !chunk->unsynced() && !goal.seal_at && goal.raise_to <= chunk->version;
  if (nothing_to_do) co_return Result<void>{};
  const bool has_rounds = runs_.waits_for_rounds();
  Result<void> placed;
  if (!has_rounds) placed = co_await runs_.place_overlay(chunk);
  if (!placed) {
    health_.fail_if_disk(placed.error());
    co_return placed;
  }
  if (goal.seal_at && chunk->sequence != *goal.seal_at) {
    ErrorCode code = chunk->sequence < *goal.seal_at ? ErrorCode::kMissingWrites : ErrorCode::kConflict;
    co_return Error(code,
                    fmt::format("chunk {} has received {} writes, not {}", chunk->id, chunk->sequence, *goal.seal_at));
  }
  Semaphore::Permit short_addition;
  const bool in_round = has_rounds && !rounds_.lets_pass(*chunk, short_addition);
  Result<Snapshot> snapshot = co_await take_and_prepare(chunk, in_round);
  if (!snapshot) co_return snapshot.error();
  std::vector<ExtentMap::Pending>& pending = snapshot->pending;
  StoredChunkRecord& record = snapshot->record;
  Result<void> written = co_await batches_.commit(
      [this, &chunk, &pending, &record, &goal, &change](BatchWriter& writer) {
        ExtentMap::Plan plan = chunk->map.plan(pending);
        segments_.add(writer, *chunk, plan);
        chunk->allocated_blocks = static_cast<uint32_t>(chunk->allocated_blocks + plan.allocated_blocks_delta);
        bool opens = goal.raise_to > chunk->version;
        if (opens) {
          if (chunk->sealed()) chunk->boot = numbers_.boot();
          chunk->version = goal.raise_to;
          chunk->lowest_version = std::max(chunk->lowest_version, chunk->version);
          chunk->state = ChunkState::kOpen;
        }
        if (goal.seal_at) {
          chunk->state = ChunkState::kSealed;
          chunk->boot = numbers_.boot();
        }
        record.version = chunk->version;
        record.state = chunk->state;
        record.boot = chunk->boot;
        record.allocated_blocks = chunk->allocated_blocks;
        if (change) {
          change(writer, record);
        } else if (chunk->install) {
          // A restart deletes unfinished copies, because their bodies are marked as doomed.
          if (!chunk->in_kv) writer.put(store_keys::doomed(chunk->body), {});
        } else {
          writer.put(store_keys::chunk(chunk->id), record.encode());
          if (!chunk->in_kv) numbers_.chunk_added();
        }
      },
      has_rounds ? nullptr : &pending);
  if (!written) co_return written;
  chunk->in_kv = true;
  chunk->map.finish(pending, !in_round || !runs_.wants_log(static_cast<uint32_t>(pending.size())));
  if (short_addition.units() > 0) mover_.added(chunk->id, static_cast<uint32_t>(short_addition.units()));
  if (!chunk->install) chunk->synced_sequence = std::max(chunk->synced_sequence, record.synced_sequence);
  flusher_.recount(*chunk);
  chunks_.touched(chunk->id);
  co_return Result<void>{};
}

// ---- requests

Task<Result<WriteResult>> StoreCommitter::sync_one(SyncItem item) {
  Result<ChunkPtr> found = co_await chunks_.find(item.chunk);
  ChunkPtr incoming = chunks_.incoming(item.chunk);
  if (incoming && item.version == incoming->version) co_return still_being_copied(item.chunk);
  if (!found) co_return found.error();
  ChunkPtr chunk = std::move(*found);
  Result<void> right = chunk->check_version(item.version);
  if (!right) co_return right.error();
  if (chunk->sequence < item.sequence) {
    co_return Error(ErrorCode::kMissingWrites,
                    fmt::format("chunk {} has received {} writes, not {}", chunk->id, chunk->sequence, item.sequence));
  }
  // A chunk without any write must become durable, too (in_kv).
  while (!chunk->in_kv || chunk->synced_sequence < item.sequence) {
    Result<void> done = co_await commit_owned(chunk, {});
    if (!done) co_return done.error();
  }
  co_return WriteResult{chunk->sequence, chunk->synced_sequence, chunks_.status_of(*chunk).allocated_bytes};
}

Task<std::vector<Result<WriteResult>>> StoreCommitter::sync(std::vector<SyncItem> items) {
  std::vector<Result<WriteResult>> results;
  if (items.size() == 1) {
    Result<WriteResult> only = co_await sync_one(items.front());
    results.push_back(std::move(only));
    co_return results;
  }
  // In parallel, so that they share batches.
  std::vector<Future<WriteResult>> futures;
  for (const SyncItem& item : items)
    futures.push_back(start_owned(tasks_, sync_one(item)));
  for (Future<WriteResult>& future : futures) {
    Result<WriteResult> result = co_await std::move(future);
    results.push_back(std::move(result));
  }
  co_return results;
}

Task<Result<ReplicaStatus>> StoreCommitter::raise(ChunkId id, uint64_t from_version, uint64_t to_version) {
  if (to_version <= from_version)
    co_return Error(ErrorCode::kInvalid, "the new version must be higher than the old one");
  Result<ChunkPtr> found = co_await chunks_.find(id);
  if (!found) co_return found.error();
  ChunkPtr chunk = std::move(*found);
  if (chunk->lowest_version > to_version) {
    co_return Error(ErrorCode::kOldVersion,
                    fmt::format("chunk {} is at version {}, not {}", id, chunk->lowest_version, from_version));
  }
  if (chunk->version < from_version) {
    co_return Error(ErrorCode::kNewVersion,
                    fmt::format("chunk {} is at version {}, not {}", id, chunk->version, from_version));
  }
  // Lower versions are refused from here on, and waiting writes are woken to fail. A write that is being applied still
  // counts.
  chunk->lowest_version = to_version;
  chunk->may_write.notify_all();
  co_await chunk->wait_until_idle();
  uint64_t taken = chunk->sequence;
  // Also if the chunk has the version already: the batch of an earlier request may still be on its way to the disk.
  do {
    Result<void> done = co_await commit_owned(chunk, {.raise_to = to_version});
    if (!done) co_return done.error();
  } while (chunk->synced_sequence < taken);
  co_return chunks_.status_of(*chunk);
}

Task<Result<ReplicaStatus>> StoreCommitter::seal(ChunkId id, uint64_t version, uint64_t sequence) {
  Result<ChunkPtr> found = co_await chunks_.find(id);
  if (!found) co_return found.error();
  ChunkPtr chunk = std::move(*found);
  while (true) {
    Result<void> right = chunk->check_version(version);
    if (!right) co_return right.error();
    if (chunk->sealed() && !chunk->sealing) {
      if (chunk->sequence == sequence) co_return chunks_.status_of(*chunk);
      co_return Error(ErrorCode::kConflict,
                      fmt::format("chunk {} is sealed with {} writes, not {}", id, chunk->sequence, sequence));
    }
    if (!chunk->applying() && !chunk->sealing) break;
    co_await chunk->may_write.wait();
    if (chunk->removed) co_return was_removed(id);
    Result<void> ready = health_.usable();
    if (!ready) co_return ready.error();
  }
  chunk->sealing = true;
  Result<void> done = co_await commit_owned(chunk, {.seal_at = sequence});
  chunk->sealing = false;
  chunk->may_write.notify_all();
  if (!done) co_return done.error();
  co_return chunks_.status_of(*chunk);
}

}  // namespace cairn
