// ChunkTable finds the chunks of a store. It loads their records and extents from the key-value store when they are
// needed, and drops the least recently used ones when the cache is full. A chunk stays while a task holds its
// ChunkPtr, or while it has unsynced data.
//
// Each id has up to two copies: the chunk, and one that is being filled to replace it ("incoming").
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "chunkserver/store/chunk.h"
#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/parts/absent_chunks.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/parts/store_numbers.h"
#include "common/runtime/sync.h"

namespace cairn {

class ChunkTable {
 public:
  ChunkTable(Executor& executor, Clock& clock, uint64_t cache_limit_bytes, KvReader& reader, StoreNumbers& numbers,
             StoreHealth& health);

  // ---- finding

  // kNotFound; kCorrupt if its record is damaged (also reported as a bad chunk); errors of StoreHealth::usable().
  Task<Result<ChunkPtr>> find(ChunkId id);
  // Also kOldVersion and kNewVersion. During a version bump, the previous version is found as well, for readers.
  Task<Result<ChunkPtr>> find_version(ChunkId id, uint64_t version);
  // The chunk if it is in memory; otherwise null.
  ChunkPtr cached(ChunkId id) const;
  // The chunk's record in the key-value store, without decoding it. kNotFound, or an error of that store.
  Task<Result<std::string>> raw_record(ChunkId id);
  // The copy that is being filled, or null.
  ChunkPtr incoming(ChunkId id) const;
  // Waits until a copy of any chunk is added or loaded; the caller must then look again. kTimeout.
  Task<Result<void>> wait_for_more(TimePoint deadline);
  // Makes these groups of extents available in the chunk's map.
  Task<Result<void>> load_groups(ChunkPtr chunk, std::vector<uint32_t> groups);
  // Call it after each use of a chunk. Updates its age and size in the cache, and may evict other chunks.
  void touched(ChunkId id);
  std::vector<ChunkPtr> unsynced() const;

  // ---- adding and removing. New copies have no data, and are not in the key-value store yet.

  // Returns the existing chunk if there is one.
  ChunkPtr add(ChunkId id, uint64_t version, OwnerHint owner);
  // Null if a copy is being filled already.
  ChunkPtr add_incoming(ChunkId id, uint64_t version, uint64_t sequence, OwnerHint owner);
  // The incoming copy replaces the chunk.
  void promote(const ChunkPtr& incoming);
  // Reserves the id for a chunk that is created with its data: until publish() or cancel(), find() waits. Null if the
  // id is in use.
  ChunkPtr reserve(ChunkId id, uint64_t version, OwnerHint owner);
  void publish(const ChunkPtr& reserved);
  void cancel(const ChunkPtr& reserved);
  // Removes one copy from memory.
  void remove(const ChunkPtr& copy);

  // ---- state, as in ChunkStore

  ReplicaStatus status_of(const Chunk& chunk) const;
  Task<Result<ReplicaStatus>> status(ChunkId id);
  Task<Result<ChunkPage>> list(ChunkId after, size_t limit);

 private:
  // The state of one id.
  struct Slot {
    ChunkPtr main;
    ChunkPtr incoming;
    bool looked_up = false;                             // `main` matches the key-value store
    bool loading = false;                               // also while the id is reserved
    size_t counted_bytes = 0;                           // its part of cache_bytes_
    std::optional<std::list<ChunkId>::iterator> place;  // in recent_
  };
  Task<Result<ChunkPtr>> load(ChunkId id);
  ChunkPtr make_chunk(ChunkId id, uint64_t version, uint64_t sequence, OwnerHint owner);
  void forget(ChunkId id);
  void shrink();

  Executor& executor_;
  Clock& clock_;
  const uint64_t cache_limit_bytes_;
  KvReader& reader_;
  StoreNumbers& numbers_;
  StoreHealth& health_;

  std::map<ChunkId, Slot> slots_;
  std::list<ChunkId> recent_;  // the ids in slots_, recently used last
  size_t cache_bytes_ = 0;
  AbsentChunks absent_;
  Condition more_;  // a copy was loaded or created
};

}  // namespace cairn
