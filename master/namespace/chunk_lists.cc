// Machine's lists of chunks. They can be long and cold, so they neither fill the cache nor keep apply() waiting.
#include <algorithm>

#include "common/base/bytes.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/part_records.h"
#include "master/namespace/keys.h"
#include "master/namespace/machine.h"
#include "master/namespace/machine_impl.h"

namespace cairn {

namespace {
std::string key_after(const std::string& prefix, ChunkId after) {
  ByteWriter key;
  key.bytes(prefix);
  key.key_u64(after.value + 1);
  return key.take();
}

// Passes the records (prefix, chunk) above `after` to `visit`, until that returns false.
Result<void> each_after(KvIterator& records, const std::string& prefix, ChunkId after, const auto& visit) {
  if (after.value == UINT64_MAX) return {};
  for (records.seek(key_after(prefix, after)); records.valid() && records.key().starts_with(prefix); records.next()) {
    const std::string_view key = records.key();
    if (!visit(ChunkId{prefix.size() == 1 ? keys::first_id(key) : keys::second_id(key)}, records.value())) break;
  }
  return records.status();
}

struct IndexPart {
  std::string prefix;
  ChunkId after;
  uint32_t max = 0;
  ChunkId up_to{UINT64_MAX};
};

// The records are read after the index, so `belongs` must confirm each one.
Result<std::vector<ChunkEntry>> chunks_of_index(const Machine& machine, const IndexPart& part, const auto& belongs) {
  std::vector<ChunkEntry> found;
  Result<void> failure;
  const Result<void> read = each_after(*machine.records(), part.prefix, part.after, [&](ChunkId id, std::string_view) {
    if (id > part.up_to || found.size() == part.max) return false;
    Result<ChunkRecord> chunk = machine.chunk_uncached(id);
    if (chunk && belongs(*chunk)) found.push_back({id, std::move(*chunk)});
    if (!chunk && !chunk.failed_with(ErrorCode::kNotFound)) failure = chunk.error();
    return failure.has_value();
  });
  if (!read || !failure) return read ? failure.error() : read.error();
  return found;
}
}  // namespace

Result<ChunkRecord> Machine::chunk_uncached(ChunkId id) const {
  const std::string key = keys::chunk(id);
  Result<std::string> bytes(ErrorCode::kNotFound);
  {
    const std::shared_lock lock(impl_->store_lock);
    std::optional<RecordCache::Value> known = impl_->cache.find(key);
    if (!known) bytes = impl_->store.get(key);
    if (known && *known) bytes = std::move(**known);
  }
  if (!bytes) return bytes.error();
  ChunkRecord chunk;
  if (Result<void> read = decode(*bytes, chunk); !read) return read.error();
  return chunk;
}

Result<std::vector<ChunkEntry>> Machine::chunks(ChunkId after, uint32_t max) const {
  std::vector<ChunkEntry> found;
  Result<void> decoded;
  const Result<void> read =
      each_after(*records(), keys::prefix(keys::Kind::kChunk), after, [&](ChunkId id, std::string_view value) {
        if (found.size() == max) return false;
        decoded = decode(value, found.emplace_back(id).chunk);
        return decoded.has_value();
      });
  if (!read || !decoded) return read ? decoded.error() : read.error();
  return found;
}

Result<std::vector<ChunkEntry>> Machine::chunks_on(ServerId server, ChunkId after, uint32_t max, ChunkId up_to) const {
  return chunks_of_index(*this, {keys::prefix(keys::Kind::kServerChunk, server.value), after, max, up_to},
                         [server](const ChunkRecord& chunk) { return chunk.is_on(server); });
}

Result<ChunkRecord> Machine::stored(ChunkId id) const {
  const Result<ChunkRecord> whole = chunk_uncached(whole_of(id));
  if (!whole) return whole;
  std::optional<ChunkRecord> record = stored_as(id, *whole);
  if (!record) return ErrorCode::kNotFound;
  return std::move(*record);
}

// The server's index has each chunk once, under its own id. So it is read for the copies, and again for the parts.
Result<std::vector<ChunkEntry>> Machine::stored_on(ServerId server, ChunkId after, uint32_t max, ChunkId up_to) const {
  const std::string prefix = keys::prefix(keys::Kind::kServerChunk, server.value);
  Result<std::vector<ChunkEntry>> found = std::vector<ChunkEntry>();
  const auto has_copy = [server](const ChunkRecord& chunk) { return chunk.replica_on(server) != nullptr; };
  if (!is_part(after)) found = chunks_of_index(*this, {prefix, after, max, up_to}, has_copy);
  if (!found || found->size() == max || !is_part(up_to) || counters().cold.coded_chunks() == 0) return found;

  const ChunkId before_first{is_part(after) ? std::max<uint64_t>(whole_of(after).value, 1) - 1 : 0};
  const auto has_part = [server](const ChunkRecord& chunk) { return chunk.is_coded() && chunk.is_on(server); };
  // The first chunk may have no further part.
  const Result<std::vector<ChunkEntry>> coded =
      chunks_of_index(*this, {prefix, before_first, max + 1, whole_of(up_to)}, has_part);
  if (!coded) return coded;
  for (const ChunkEntry& entry : *coded) {
    for (size_t number = 0; number < entry.chunk.pieces().size() && found->size() < max; ++number) {
      const ChunkId id = part_id(entry.id, static_cast<uint8_t>(number));
      if (entry.chunk.pieces()[number].server == server && id > after && id <= up_to)
        found->push_back({id, stored_as(id, entry.chunk).value()});
    }
  }
  return found;
}

Result<std::vector<ChunkEntry>> Machine::chunks_to_repair(ChunkId after, uint32_t max) const {
  return chunks_of_index(*this, {keys::prefix(keys::Kind::kAttention), after, max}, needs_attention);
}

Result<std::vector<ChunkEntry>> Machine::open_chunks(SessionId session, ChunkId after, uint32_t max) const {
  return chunks_of_index(
      *this, {keys::prefix(keys::Kind::kOpenChunk, session.value), after, max},
      [session](const ChunkRecord& chunk) { return chunk.state == ChunkState::kOpen && chunk.session == session; });
}

Result<std::vector<GarbageEntry>> Machine::garbage_on(ServerId server, ChunkId after, uint32_t max) const {
  std::vector<GarbageEntry> found;
  Result<void> decoded;
  const std::string prefix = keys::prefix(keys::Kind::kGarbage, server.value);
  const Result<void> read = each_after(*records(), prefix, after, [&](ChunkId id, std::string_view value) {
    if (found.size() == max) return false;
    GarbageRecord garbage;
    decoded = decode(value, garbage);
    found.push_back({id, garbage.version, garbage.due_ms});
    return decoded.has_value();
  });
  if (!read || !decoded) return read ? decoded.error() : read.error();
  return found;
}

Result<std::vector<SessionId>> Machine::sessions_with_open_chunks() const {
  const std::string prefix = keys::prefix(keys::Kind::kOpenChunk);
  const std::unique_ptr<KvIterator> all = records();
  std::vector<SessionId> found;
  for (all->seek(prefix); all->valid() && all->key().starts_with(prefix);) {
    const uint64_t session = found.emplace_back(keys::first_id(all->key())).value;
    if (session == UINT64_MAX) break;
    all->seek(keys::prefix(keys::Kind::kOpenChunk, session + 1));
  }
  if (Result<void> read = all->status(); !read) return read.error();
  return found;
}

}  // namespace cairn
