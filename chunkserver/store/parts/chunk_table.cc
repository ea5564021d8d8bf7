#include "chunkserver/store/parts/chunk_table.h"

#include <algorithm>
#include <memory>
#include <string>

#include "common/base/check.h"

namespace cairn {
namespace {

constexpr size_t kChunkMemoryBytes = 768;  // approximate size of a slot with its chunk

// ---- reading the key-value store, on a pool

struct LoadedGroup {
  uint32_t group = 0;
  ExtentGroup extents;
};

struct LoadedChunk {
  StoredChunkRecord record;
  std::optional<ExtentGroup> first_group;
};

Result<std::vector<LoadedGroup>> read_groups(const KvLookup& kv, BodyId body, const std::vector<uint32_t>& groups) {
  std::vector<LoadedGroup> loaded;
  for (uint32_t group : groups) {
    Result<ExtentGroup> extents = read_extents(kv, body, group);
    if (!extents) return extents.error();
    loaded.push_back({group, *extents});
  }
  return loaded;
}

Result<std::optional<LoadedChunk>> read_chunk(const KvLookup& kv, ChunkId id) {
  Result<std::string> value = kv.get(store_keys::chunk(id));
  if (value.failed_with(ErrorCode::kNotFound)) return std::optional<LoadedChunk>();
  if (!value) return value.error();
  Result<StoredChunkRecord> record = StoredChunkRecord::decode(*value);
  if (!record) return record.error().in("chunk " + to_string(id));
  LoadedChunk loaded{*record, std::nullopt};
  // Most chunks are small files: load their only extents as well. If these are damaged, only access to the data fails,
  // so that the chunk can still be removed or replaced.
  if (record->length_bytes <= kExtentGroupBytes) {
    Result<ExtentGroup> extents = read_extents(kv, record->body, 0);
    if (!extents && !extents.failed_with(ErrorCode::kCorrupt)) return extents.error();
    if (extents) loaded.first_group = *extents;
  }
  return std::optional(loaded);
}

ReplicaStatus status_of_record(ChunkId id, const StoredChunkRecord& record, uint32_t current_boot) {
  ReplicaStatus status;
  status.chunk = id;
  status.version = record.version;
  status.state = record.state;
  // A chunk that was open when the machine restarted may have lost accepted writes. A seal updates `boot`, and so does
  // a version bump of a sealed chunk. A version bump of an open chunk does not.
  status.verified = record.state == ChunkState::kSealed || record.boot == current_boot;
  status.sequence = status.synced_sequence = record.synced_sequence;
  status.length = record.length_bytes;
  status.allocated_bytes = record.allocated_blocks * kBlockSizeBytes;
  status.inode = record.owner.inode;
  status.index = record.owner.index;
  return status;
}

struct Scan {
  std::vector<ReplicaStatus> chunks;
  std::vector<std::pair<ChunkId, Error>> bad;
  ChunkId up_to{UINT64_MAX};
};

Result<Scan> scan_chunks(KvIterator& it, ChunkId after, size_t limit, uint32_t boot) {
  Scan out;
  it.seek(store_keys::chunk(ChunkId(after.value + 1)));
  for (; it.valid() && it.key()[0] == store_keys::kChunkLetter; it.next()) {
    Result<uint64_t> id = store_keys::parse_number_key(it.key());
    if (!id) return id.error();
    if (out.chunks.size() == limit) {
      out.up_to = out.chunks.back().chunk;
      break;
    }
    Result<StoredChunkRecord> record = StoredChunkRecord::decode(it.value());
    if (!record) {
      out.bad.emplace_back(ChunkId(*id), record.error());
      continue;
    }
    out.chunks.push_back(status_of_record(ChunkId(*id), *record, boot));
  }
  Result<void> ended = it.status();
  if (!ended) return ended.error();
  return out;
}

Error not_found(ChunkId id) {
  return {ErrorCode::kNotFound, "chunk " + to_string(id)};
}

}  // namespace

ChunkTable::ChunkTable(Executor& executor, Clock& clock, uint64_t cache_limit_bytes, KvReader& reader,
                       StoreNumbers& numbers, StoreHealth& health)
    : executor_(executor),
      clock_(clock),
      cache_limit_bytes_(cache_limit_bytes),
      reader_(reader),
      numbers_(numbers),
      health_(health),
      absent_(numbers.highest_chunk()),
      more_(executor) {
  health_.on_end([this] {
    for (auto& [id, slot] : slots_) {
      if (slot.main) slot.main->may_write.notify_all();
      if (slot.incoming) slot.incoming->may_write.notify_all();
    }
    more_.notify_all();
  });
}

// ---- finding

Task<Result<ChunkPtr>> ChunkTable::find(ChunkId id) {
  while (true) {
    Result<void> ready = health_.usable();
    if (!ready) co_return ready.error();
    auto found = slots_.find(id);
    if (found != slots_.end() && found->second.looked_up) {
      ChunkPtr chunk = found->second.main;
      if (!chunk) co_return not_found(id);
      touched(id);
      co_return chunk;
    }
    if (absent_.contains(id)) co_return not_found(id);
    if (found == slots_.end() || !found->second.loading) break;
    co_await more_.wait();
  }
  Result<ChunkPtr> loaded = co_await load(id);
  co_return loaded;
}

Task<Result<ChunkPtr>> ChunkTable::load(ChunkId id) {
  slots_[id].loading = true;
  Result<std::optional<LoadedChunk>> loaded =
      co_await reader_.run([id](const KvLookup& kv) { return read_chunk(kv, id); });
  Slot& slot = slots_[id];
  slot.loading = false;
  more_.notify_all();
  if (slot.looked_up) {  // a copy was added in the meantime
    if (slot.main) co_return slot.main;
    co_return not_found(id);
  }
  if (!loaded) {
    forget(id);
    health_.records_unreadable(id, loaded.error());
    co_return loaded.error();
  }
  if (!*loaded) {
    forget(id);
    co_return not_found(id);
  }
  const auto& [record, first_group] = **loaded;
  auto chunk = std::make_shared<Chunk>(executor_, id, record);
  chunk->in_kv = true;
  if (first_group) chunk->map.load(0, *first_group);
  slot.main = chunk;
  slot.looked_up = true;
  touched(id);
  co_return chunk;
}

Task<Result<ChunkPtr>> ChunkTable::find_version(ChunkId id, uint64_t version) {
  Result<ChunkPtr> found = co_await find(id);
  if (!found || version == (*found)->version) co_return found;
  Result<void> right = (*found)->check_version(version);
  if (!right) co_return right.error();
  co_return found;
}

ChunkPtr ChunkTable::cached(ChunkId id) const {
  auto found = slots_.find(id);
  return found == slots_.end() ? nullptr : found->second.main;
}

Task<Result<std::string>> ChunkTable::raw_record(ChunkId id) {
  return reader_.run([id](const KvLookup& kv) { return kv.get(store_keys::chunk(id)); });
}

ChunkPtr ChunkTable::incoming(ChunkId id) const {
  auto found = slots_.find(id);
  return found == slots_.end() ? nullptr : found->second.incoming;
}

Task<Result<void>> ChunkTable::wait_for_more(TimePoint deadline) {
  return more_.wait_until(clock_, deadline);
}

Task<Result<void>> ChunkTable::load_groups(ChunkPtr chunk, std::vector<uint32_t> groups) {
  std::erase_if(groups, [&](uint32_t group) { return chunk->map.loaded(group); });
  if (groups.empty()) co_return Result<void>{};
  Result<std::vector<LoadedGroup>> loaded = co_await reader_.run(
      [body = chunk->body, groups = std::move(groups)](const KvLookup& kv) { return read_groups(kv, body, groups); });
  if (!loaded) {
    if (!chunk->removed) health_.records_unreadable(chunk->id, loaded.error());
    co_return loaded.error();
  }
  for (const LoadedGroup& group : *loaded)
    chunk->map.load(group.group, group.extents);
  touched(chunk->id);
  co_return Result<void>{};
}

std::vector<ChunkPtr> ChunkTable::unsynced() const {
  std::vector<ChunkPtr> unsynced;
  for (const auto& [id, slot] : slots_) {
    if (slot.main && slot.main->unsynced()) unsynced.push_back(slot.main);
  }
  return unsynced;
}

// ---- the cache

void ChunkTable::touched(ChunkId id) {
  auto found = slots_.find(id);
  if (found == slots_.end()) return;
  Slot& slot = found->second;
  if (slot.place) {
    recent_.splice(recent_.end(), recent_, *slot.place);
  } else {
    slot.place = recent_.insert(recent_.end(), id);
  }
  size_t bytes = kChunkMemoryBytes;
  if (slot.main) bytes += slot.main->map.cache_bytes();
  if (slot.incoming) bytes += slot.incoming->map.cache_bytes();
  cache_bytes_ += bytes - slot.counted_bytes;
  slot.counted_bytes = bytes;
  if (cache_bytes_ > cache_limit_bytes_) shrink();
}

void ChunkTable::forget(ChunkId id) {
  auto found = slots_.find(id);
  if (found == slots_.end()) return;
  if (found->second.place) recent_.erase(*found->second.place);
  cache_bytes_ -= found->second.counted_bytes;
  slots_.erase(found);
}

// Drops unused chunks, least recently used first. Busy ones move to the end of the list. Each call looks at only a few,
// so that many busy chunks do not slow down every request.
void ChunkTable::shrink() {
  constexpr int kLookedAtMax = 8;
  for (int i = 0; i < kLookedAtMax && cache_bytes_ > cache_limit_bytes_ && recent_.size() > 1; ++i) {
    ChunkId id = recent_.front();
    Slot& slot = slots_.at(id);
    bool idle = !slot.incoming && !slot.loading && slot.main && slot.main.use_count() == 1 && slot.main->in_kv &&
                !slot.main->unsynced();
    if (idle) {
      forget(id);
    } else {
      recent_.splice(recent_.end(), recent_, recent_.begin());
    }
  }
}

// ---- adding and removing

ChunkPtr ChunkTable::make_chunk(ChunkId id, uint64_t version, uint64_t sequence, OwnerHint owner) {
  const StoredChunkRecord record{.body = numbers_.new_body(id),
                                 .version = version,
                                 .synced_sequence = sequence,
                                 .boot = numbers_.boot(),
                                 .owner = owner};
  auto chunk = std::make_shared<Chunk>(executor_, id, record);
  absent_.created(id);
  chunk->map.set_fresh();
  return chunk;
}

ChunkPtr ChunkTable::add(ChunkId id, uint64_t version, OwnerHint owner) {
  Slot& slot = slots_[id];
  if (slot.main) return slot.main;
  ChunkPtr chunk = make_chunk(id, version, /*sequence=*/0, owner);
  slot.main = chunk;
  slot.looked_up = true;
  more_.notify_all();
  touched(id);
  return chunk;
}

ChunkPtr ChunkTable::add_incoming(ChunkId id, uint64_t version, uint64_t sequence, OwnerHint owner) {
  Slot& slot = slots_[id];
  if (slot.incoming) return nullptr;
  ChunkPtr chunk = make_chunk(id, version, sequence, owner);
  chunk->install = std::make_unique<Install>();
  slot.incoming = chunk;
  slot.looked_up = true;
  more_.notify_all();
  touched(id);
  return chunk;
}

void ChunkTable::promote(const ChunkPtr& incoming) {
  Slot& slot = slots_.at(incoming->id);
  CHECK(slot.incoming == incoming);
  slot.main = std::move(slot.incoming);
  slot.incoming.reset();
  slot.looked_up = true;
  more_.notify_all();
  touched(incoming->id);
}

ChunkPtr ChunkTable::reserve(ChunkId id, uint64_t version, OwnerHint owner) {
  Slot& slot = slots_[id];
  if (slot.main || slot.loading) return nullptr;
  slot.loading = true;
  return make_chunk(id, version, 0, owner);
}

void ChunkTable::publish(const ChunkPtr& reserved) {
  Slot& slot = slots_[reserved->id];
  slot.loading = false;
  slot.main = reserved;
  slot.looked_up = true;
  more_.notify_all();
  touched(reserved->id);
}

void ChunkTable::cancel(const ChunkPtr& reserved) {
  more_.notify_all();
  forget(reserved->id);
}

void ChunkTable::remove(const ChunkPtr& copy) {
  Slot& slot = slots_.at(copy->id);
  CHECK(slot.main == copy || slot.incoming == copy);
  (slot.main == copy ? slot.main : slot.incoming).reset();
  if (!slot.main && !slot.incoming) forget(copy->id);
}

// ---- state

ReplicaStatus ChunkTable::status_of(const Chunk& chunk) const {
  ReplicaStatus status = status_of_record(chunk.id, chunk.record(), numbers_.boot());
  status.complete = !chunk.install;
  status.sequence = chunk.sequence;
  if (chunk.install) status.synced_sequence = 0;
  uint64_t blocks = uint64_t{chunk.allocated_blocks} + chunk.map.overlay_blocks();
  status.allocated_bytes = static_cast<uint32_t>(std::min<uint64_t>(blocks * kBlockSizeBytes, kChunkSizeBytes));
  return status;
}

Task<Result<ReplicaStatus>> ChunkTable::status(ChunkId id) {
  Result<ChunkPtr> found = co_await find(id);
  if (found) co_return status_of(**found);
  ChunkPtr copy = incoming(id);
  if (found.failed_with(ErrorCode::kNotFound) && copy) co_return status_of(*copy);
  co_return found.error();
}

Task<Result<ChunkPage>> ChunkTable::list(ChunkId after, size_t limit) {
  limit = std::max<size_t>(limit, 1);
  // A failed store still lists its chunks, as far as they can be read.
  if (health_.closing()) co_return Error(ErrorCode::kCancelled, health_.folder() + " is being closed");
  Result<Scan> scan = co_await reader_.scan(
      [after, limit, boot = numbers_.boot()](KvIterator& view) { return scan_chunks(view, after, limit, boot); });
  if (!scan) {
    // No listing gets past a damaged table. The store is opened again, which replaces its index.
    if (scan.failed_with(ErrorCode::kCorrupt)) health_.fail(scan.error());
    health_.fail_if_disk(scan.error());
    co_return scan.error();
  }
  for (const auto& [id, error] : scan->bad)
    health_.report_bad(id, error);
  // The state in memory is newer.
  std::map<ChunkId, ReplicaStatus> merged;
  for (const ReplicaStatus& status : scan->chunks)
    merged[status.chunk] = status;
  for (auto it = slots_.upper_bound(after); it != slots_.end() && it->first <= scan->up_to; ++it) {
    if (it->second.main) {
      merged[it->first] = status_of(*it->second.main);
    } else if (it->second.incoming) {
      merged[it->first] = status_of(*it->second.incoming);
    }
  }
  ChunkPage page;
  page.last = scan->up_to == ChunkId(UINT64_MAX);
  for (const auto& [id, status] : merged) {
    if (page.chunks.size() == limit) {
      page.last = false;
      break;
    }
    page.chunks.push_back(status);
  }
  co_return page;
}

}  // namespace cairn
