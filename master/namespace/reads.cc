// The read functions of Machine.
#include <algorithm>
#include <shared_mutex>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/units.h"
#include "master/namespace/cold/part_records.h"
#include "master/namespace/machine_impl.h"
#include "master/namespace/reply_codec.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/snapshot_view.h"

namespace cairn {
namespace {

constexpr uint32_t kDirectoryEntriesMax = 4096;

// A chunk's min_copies can exceed its goal, for example if the goal was lowered before the chunk's first commit.
bool needs_garbage(const Redundancy& left) {
  return left.is_under_minimum() && left.is_under_goal();
}

// `answer`, unless a record could not be read.
template <class T>
Result<T> checked(const RecordReader& reader, Result<T> answer) {
  if (reader.failed()) return reader.failure();
  return answer;
}

// Entries with a cookie above `cookie`, in order, at most `max`.
std::vector<DirectoryEntry> entries_after(const RecordReader& reader, const InodeRecord& directory, uint64_t cookie,
                                          uint32_t max) {
  std::vector<DirectoryEntry> entries;
  const InodeId id = directory.attributes.inode;
  const uint64_t first = std::max<uint64_t>(cookie + 1, 3);
  if (directory.attributes.size == 0 || cookie >= directory.next_cookie) return entries;
  if (directory.next_cookie - first <= kPointReadsMax && !in_snapshot(id)) {
    for (uint64_t at = first; at < directory.next_cookie && entries.size() < max; ++at) {
      std::optional<CookieRecord> entry = reader.cookie(id, at);
      if (entry)
        entries.push_back({.name = std::move(entry->name), .inode = entry->inode, .type = entry->type, .cookie = at});
    }
    return entries;
  }
  reader.each_entry(id, first, [&](uint64_t at, CookieRecord entry) {
    entries.push_back({.name = std::move(entry.name), .inode = entry.inode, .type = entry.type, .cookie = at});
    return entries.size() < max;
  });
  return entries;
}

}  // namespace

uint64_t Machine::applied_index() const {
  return counters().applied_index;
}

uint64_t Machine::files_changed_at() const {
  std::shared_lock lock(impl_->memory_lock);
  return impl_->tables.files_changed_at;
}
uint64_t Machine::removals() const {
  std::shared_lock lock(impl_->memory_lock);
  return impl_->tables.removals;
}
uint64_t Machine::applied_term() const {
  return counters().applied_term;
}
uint64_t Machine::log_time_ms() const {
  return counters().log_time_ms;
}
bool Machine::work_pending() const {
  return counters().work > 0;
}

bool Machine::wants_ticks() const {
  std::shared_lock lock(impl_->memory_lock);
  const Transaction::Tables& tables = impl_->tables;
  return !tables.sessions.empty() || tables.counters.work > 0 || tables.counters.garbage > 0;
}

CounterRecord Machine::counters() const {
  std::shared_lock lock(impl_->memory_lock);
  return impl_->tables.counters;
}

bool Machine::has_cluster() const {
  std::shared_lock lock(impl_->memory_lock);
  return impl_->tables.cluster.has_value();
}

ClusterRecord Machine::cluster() const {
  std::shared_lock lock(impl_->memory_lock);
  return impl_->tables.cluster.value_or(ClusterRecord{});
}

std::shared_ptr<const ExportRules> Machine::exports() const {
  std::shared_lock lock(impl_->memory_lock);
  return impl_->tables.cluster ? impl_->tables.cluster->exports : nullptr;
}

std::optional<RestoreRecord> Machine::restore() const {
  std::shared_lock lock(impl_->memory_lock);
  return impl_->tables.cluster ? impl_->tables.cluster->restore : std::nullopt;
}

Result<EntryReply> Machine::lookup(InodeId parent, std::string_view name, ReadMode mode) const {
  if (name.size() > kMaxNameBytes) return ErrorCode::kNameTooLong;
  const StateReader reader = impl_->reader(mode);
  Result<InodeRecord> directory = checked(reader, find_directory(reader, parent));
  if (!directory) return directory.error();
  EntryReply reply;
  reply.parent = directory->attributes;
  InodeId child;
  if (name == ".") {
    child = parent;
  } else if (name == "..") {
    child = directory->parent;
  } else if (std::optional<DentryRecord> entry = find_entry(reader, *directory, name)) {
    child = entry->inode;
  } else if (name == kSnapshotsName && directory->attributes.has_snapshots) {
    child = inode_in_slot(reader, 0, parent);
  }
  if (child) {
    Result<InodeRecord> inode = find_inode(reader, child);
    if (inode) {
      reply.attributes = inode->attributes;
      reply.symlink_target = std::move(inode->symlink_target);
    }
  }
  return checked<EntryReply>(reader, std::move(reply));
}

Result<void> Machine::with_records(ReadMode mode, const std::function<void(const RecordReader&)>& use) const {
  const StateReader reader = impl_->reader(mode);
  use(reader);
  return checked<void>(reader, {});
}

Result<InodeRecord> Machine::inode(InodeId inode, ReadMode mode) const {
  const StateReader reader = impl_->reader(mode);
  return checked(reader, find_inode(reader, inode));
}

Result<Attributes> Machine::get_attributes(InodeId id, ReadMode mode) const {
  Result<InodeRecord> found = inode(id, mode);
  if (!found) return found.error();
  return found->attributes;
}

Result<ReadDirectoryReply> Machine::read_directory(InodeId directory, uint64_t cookie, uint32_t count_max, bool plus,
                                                   ReadMode mode) const {
  const StateReader reader = impl_->reader(mode);
  Result<InodeRecord> inode = checked(reader, find_directory(reader, directory));
  if (!inode) return inode.error();
  const uint32_t max = std::min(count_max, kDirectoryEntriesMax);
  ReadDirectoryReply reply;
  // Read one more than requested, to know whether this is the end.
  reply.entries = entries_after(reader, *inode, cookie, max + 1);
  reply.end = reply.entries.size() <= max;
  if (!reply.end) reply.entries.pop_back();
  if (plus) {
    for (DirectoryEntry& entry : reply.entries) {
      if (std::optional<InodeRecord> child = reader.inode(entry.inode)) entry.attributes = child->attributes;
    }
  }
  reply.parent = inode->parent;
  reply.directory = inode->attributes;
  reply.last_cookie = inode->next_cookie - 1;
  return checked<ReadDirectoryReply>(reader, std::move(reply));
}

Result<std::string> Machine::read_link(InodeId id, ReadMode mode) const {
  Result<InodeRecord> found = inode(id, mode);
  if (!found) return found.error();
  if (found->attributes.type != FileType::kSymlink) return ErrorCode::kInvalid;
  return std::move(found->symlink_target);
}

Result<std::string> Machine::get_xattr(InodeId id, std::string_view name, ReadMode mode) const {
  const StateReader reader = impl_->reader(mode);
  Result<InodeRecord> inode = checked(reader, find_inode(reader, id));
  if (!inode) return inode.error();
  if (inode->xattr_count == 0 || name.empty()) return ErrorCode::kNoData;
  std::optional<std::string> value = reader.xattr(id, name);
  if (!value) return checked<std::string>(reader, ErrorCode::kNoData);
  return std::move(*value);
}

Result<std::vector<std::string>> Machine::list_xattr(InodeId id, ReadMode mode) const {
  const StateReader reader = impl_->reader(mode);
  Result<InodeRecord> inode = checked(reader, find_inode(reader, id));
  if (!inode) return inode.error();
  std::vector<std::string> names;
  if (inode->xattr_count == 0) return names;
  for (Xattr& xattr : reader.xattrs(id))
    names.push_back(std::move(xattr.name));
  return checked<std::vector<std::string>>(reader, std::move(names));
}

Result<std::vector<SessionId>> Machine::orphan_holders(InodeId inode, ReadMode mode) const {
  const StateReader reader = impl_->reader(mode);
  std::optional<OrphanRecord> orphan = reader.orphan(inode);
  return checked<std::vector<SessionId>>(reader, orphan ? std::move(orphan->holders) : std::vector<SessionId>());
}

Result<std::vector<InodeId>> Machine::created(SessionId session, std::span<const uint64_t> sequences,
                                              ReadMode mode) const {
  const StateReader reader = impl_->reader(mode);
  std::vector<InodeId> found;
  for (uint64_t sequence : sequences) {
    std::optional<std::string> bytes = reader.raw(keys::reply(session, sequence));
    if (!bytes) continue;
    Result<Result<MutationReply>> reply = decode_reply(*bytes);
    if (!reply) return reply.error();
    if (!*reply) continue;
    // Only creating a file leaves it with a parent, one name, and no change since its birth.
    const Attributes& made = (*reply)->attributes;
    bool file = made.inode && made.type == FileType::kRegular && made.nlink == 1 && made.ctime == made.btime;
    if (file && (*reply)->parent.inode) found.push_back(made.inode);
  }
  return checked<std::vector<InodeId>>(reader, std::move(found));
}

Result<std::vector<FileChunk>> Machine::layout(InodeId id, uint64_t first, uint32_t count, ReadMode mode,
                                               size_t max) const {
  const StateReader reader = impl_->reader(mode);
  Result<InodeRecord> inode = checked(reader, find_inode(reader, id));
  if (!inode) return inode.error();
  std::vector<FileChunk> chunks;
  const uint64_t in_file = chunks_in(inode->attributes.size);
  if (inode->chunk_count == 0 || first >= in_file || count == 0) return chunks;
  const uint64_t end = first + std::min<uint64_t>(count, in_file - first);
  reader.each_living_ref(*inode, first, end, [&](uint64_t index, const ChunkRef& ref) {
    if (std::optional<ChunkRecord> chunk = reader.chunk(ref.chunk))
      chunks.push_back({index, ref.chunk, ref.limit, std::move(*chunk), in_snapshot(id) || is_frozen(reader, id, ref)});
    return chunks.size() < max;
  });
  return checked<std::vector<FileChunk>>(reader, std::move(chunks));
}

Result<ChunkRecord> Machine::chunk(ChunkId id, ReadMode mode) const {
  const StateReader reader = impl_->reader(mode);
  std::optional<ChunkRecord> chunk = reader.chunk(id);
  if (!chunk) return checked<ChunkRecord>(reader, Error(ErrorCode::kNotFound, "chunk " + to_string(id)));
  return std::move(*chunk);
}

Result<GarbageEntry> Machine::garbage(ServerId server, ChunkId chunk) const {
  const StateReader reader = impl_->reader(ReadMode::kMayBlock);
  std::optional<GarbageRecord> garbage = reader.garbage(server, chunk);
  if (!garbage) return checked<GarbageEntry>(reader, ErrorCode::kNotFound);
  return GarbageEntry{chunk, garbage->version, garbage->due_ms};
}

Result<GarbagePage> Machine::due_garbage(ServerId server, uint64_t now_ms, uint32_t max, GarbagePlace from,
                                         const std::function<bool(ServerId)>& is_up) const {
  const auto counts = [&is_up](ServerId holder) { return !is_up || is_up(holder); };
  const StateReader reader = impl_->reader(ReadMode::kMayBlock);
  GarbagePage page{.chunks = {}, .next = from, .end = true};
  uint32_t looked_at = 0;
  reader.scan(keys::prefix(keys::Kind::kGarbageDue, server.value), keys::garbage_due(server, from.due_ms, from.chunk),
              [&](std::string_view key, std::string_view) {
                if (keys::second_id(key) > now_ms) return false;
                page.end = looked_at++ < max;
                if (!page.end) return false;
                const ChunkId id{keys::third_id(key)};
                page.next = {.due_ms = keys::second_id(key), .chunk = ChunkId{id.value + 1}};
                const std::optional<ChunkRecord> whole = reader.chunk(whole_of(id));
                const std::optional<ChunkRecord> chunk = stored_as(id, whole);
                const bool kept = (whole && needs_garbage(whole->redundancy(counts))) ||
                                  (chunk && (chunk->replica_on(server) || chunk->pending));
                std::optional<GarbageRecord> garbage = reader.garbage(server, id);
                if (garbage && !kept) page.chunks.push_back({id, garbage->version, garbage->due_ms});
                return true;
              });
  return checked<GarbagePage>(reader, std::move(page));
}

Result<SessionRecord> Machine::session(SessionId session) const {
  std::shared_lock lock(impl_->memory_lock);
  auto found = impl_->tables.sessions.find(session);
  if (found == impl_->tables.sessions.end() || found->second.ended)
    return Error(ErrorCode::kSessionEnded, to_string(session));
  return found->second;
}

std::optional<std::string> Machine::footprint(SessionId session) const {
  std::shared_lock lock(impl_->memory_lock);
  const auto found = impl_->tables.footprints.find(session);
  if (found == impl_->tables.footprints.end()) return std::nullopt;
  return found->second;
}

InodeLocks Machine::locks(InodeId inode) const {
  std::shared_lock lock(impl_->memory_lock);
  auto found = impl_->tables.locks.find(inode);
  if (found == impl_->tables.locks.end()) return {};
  InodeLocks living;
  for (const FileLock& held : found->second.all()) {
    auto session = impl_->tables.sessions.find(held.session);
    if (session != impl_->tables.sessions.end() && !session->second.ended) living.add(held);
  }
  return living;
}

std::vector<InodeId> Machine::locked_inodes(InodeId after, size_t max) const {
  std::shared_lock lock(impl_->memory_lock);
  std::vector<InodeId> inodes;
  for (auto it = impl_->tables.locks.upper_bound(after); it != impl_->tables.locks.end() && inodes.size() < max; ++it)
    inodes.push_back(it->first);
  return inodes;
}

std::vector<SessionEntry> Machine::sessions() const {
  std::shared_lock lock(impl_->memory_lock);
  std::vector<SessionEntry> all;
  for (const auto& [id, session] : impl_->tables.sessions)
    all.push_back({id, session});
  return all;
}

uint64_t Machine::promised_inodes() const {
  std::shared_lock lock(impl_->memory_lock);
  return impl_->tables.promised_inodes;
}

SessionId Machine::session_with_number(InodeId unused) const {
  std::shared_lock lock(impl_->memory_lock);
  for (const auto& [id, session] : impl_->tables.sessions) {
    if (!session.ended && session.numbers.has(unused)) return id;
  }
  return {};
}

std::vector<SessionId> Machine::ended_sessions() const {
  std::shared_lock lock(impl_->memory_lock);
  return {impl_->tables.ended.begin(), impl_->tables.ended.end()};
}

Result<ServerRecord> Machine::server(ServerId server) const {
  std::shared_lock lock(impl_->memory_lock);
  auto found = impl_->tables.servers.find(server);
  if (found == impl_->tables.servers.end()) return Error(ErrorCode::kNotFound, "server " + to_string(server));
  return found->second;
}

Census Machine::census() const {
  std::shared_lock lock(impl_->memory_lock);
  return {impl_->tables.census, impl_->tables.counters.census_next};
}

std::vector<ServerEntry> Machine::servers() const {
  std::shared_lock lock(impl_->memory_lock);
  std::vector<ServerEntry> all;
  for (const auto& [id, server] : impl_->tables.servers)
    all.push_back({id, server});
  return all;
}

std::unique_ptr<KvIterator> Machine::records() const {
  std::shared_lock lock(impl_->store_lock);  // waits until the store has all visible entries
  return impl_->store.iterate();
}

Result<uint64_t> Machine::state_hash() const {
  const StateReader reader = impl_->reader(ReadMode::kMayBlock);
  uint64_t hash = 0xCBF29CE484222325ull;  // FNV-1a
  auto add = [&hash](std::string_view bytes) {
    for (unsigned char c : bytes)
      hash = (hash ^ c) * 0x100000001B3ull;
  };
  reader.scan({}, {}, [&](std::string_view key, std::string_view value) {
    ByteWriter sizes;
    sizes.u32(static_cast<uint32_t>(key.size()));
    sizes.u32(static_cast<uint32_t>(value.size()));
    add(sizes.str());
    add(key);
    add(value);
    return true;
  });
  return checked<uint64_t>(reader, hash);
}

Result<void> Machine::prefetch(const Command& command, ReadMode mode) const {
  return prefetch_command(impl_->reader(mode), command);
}

}  // namespace cairn
