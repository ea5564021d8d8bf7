#include "master/namespace/machine.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "common/base/check.h"
#include "master/namespace/machine_impl.h"
#include "master/namespace/ops/ops.h"

namespace cairn {
namespace {

// A failed mutation undoes its own operation, and keeps the rest (its stored reply). Any other command that fails must
// change nothing.
Reply run(Transaction& tx, const Command& command) {
  return std::visit(
      [&tx](const auto& c) {
        tx.savepoint();
        Reply reply = apply_command(tx, c);
        if constexpr (!std::is_same_v<std::decay_t<decltype(c)>, SessionMutation>) {
          if (!reply) tx.rollback();
        }
        return reply;
      },
      command);
}

}  // namespace

uint64_t stored_index(const KvStore& store) {
  Result<std::string> bytes = store.get(keys::counters());
  CounterRecord counters;
  if (!bytes || !decode(*bytes, counters)) return 0;
  return counters.applied_index;
}

Result<std::unique_ptr<Machine>> Machine::open(KvStore& store, MachineOptions options) {
  auto impl = std::make_unique<Impl>(store, options);
  if (Result<void> loaded = impl->load(); !loaded) return loaded.error().in("opening the metadata store");
  return std::unique_ptr<Machine>(new Machine(std::move(impl)));
}

Machine::Machine(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Machine::~Machine() = default;

Result<std::vector<Reply>> Machine::apply(const LogContext& context, std::span<const Command* const> commands) {
  return impl_->apply(context, commands);
}

Result<std::vector<Reply>> Machine::apply(const LogEntry& entry) {
  std::vector<const Command*> commands;
  commands.reserve(entry.commands.size());
  for (const Command& command : entry.commands)
    commands.push_back(&command);
  return apply(entry.context, commands);
}

Result<void> Machine::Impl::load() {
  // The counters come first, because they reveal the state of a newer release.
  for (keys::Kind kind :
       {keys::Kind::kCounters, keys::Kind::kCluster, keys::Kind::kSession, keys::Kind::kServer, keys::Kind::kLocks,
        keys::Kind::kTree, keys::Kind::kSnapshot, keys::Kind::kAccount, keys::Kind::kBlock, keys::Kind::kPlace,
        keys::Kind::kAmount, keys::Kind::kChangeList, keys::Kind::kFootprint}) {
    Result<void> decoded;
    const std::string prefix = keys::prefix(kind);
    Result<void> read = scan_store(store, prefix, prefix, [&](std::string_view key, std::string_view value) {
      decoded = update_tables(key, std::string(value));
      return decoded.has_value();
    });
    if (!read) return read;
    if (!decoded) return decoded;
  }
  tables.files_changed_at = tables.counters.applied_index;  // any earlier entry may have changed a file
  return {};
}

static uint64_t promised_to(const SessionRecord& session) {
  return session.ended ? 0 : session.numbers.left();
}

Result<void> Machine::Impl::update_session(SessionId id, const std::optional<std::string>& value) {
  SessionRecord& session = tables.sessions[id];
  tables.promised_inodes -= promised_to(session);
  if (!value) {
    tables.sessions.erase(id);
    tables.ended.erase(id);
    return {};
  }
  Result<void> decoded = decode(*value, session);
  if (session.ended) tables.ended.insert(id);  // an ended session stays ended
  tables.promised_inodes += promised_to(session);
  return decoded;
}

template <class Key, class Record>
static Result<void> update_table(std::map<Key, Record>& table, Key key, const std::optional<std::string>& value) {
  if (value) return decode(*value, table[key]);
  table.erase(key);
  return {};
}

// The records in Transaction::Tables are also kept decoded.
Result<void> Machine::Impl::update_tables(std::string_view key, const std::optional<std::string>& value) {
  switch (static_cast<keys::Kind>(key.front())) {
    case keys::Kind::kSession:
      return update_session(SessionId{keys::first_id(key)}, value);
    case keys::Kind::kFootprint:
      tables.footprints.erase(SessionId{keys::first_id(key)});
      if (value) tables.footprints.emplace(SessionId{keys::first_id(key)}, *value);
      return {};
    case keys::Kind::kServer:
      return update_table(tables.servers, ServerId{keys::first_id(key)}, value);
    case keys::Kind::kLocks:
      return update_table(tables.locks, InodeId{keys::first_id(key)}, value);
    case keys::Kind::kTree:
      return update_table(tables.trees.trees, InodeId{keys::first_id(key)}, value);
    case keys::Kind::kSnapshot:
      return update_table(tables.trees.snapshots, keys::first_id(key), value);
    case keys::Kind::kAccount:
      return update_table(tables.trees.accounts, keys::account_of(key), value);
    case keys::Kind::kBlock:
      return update_table(tables.trees.blocks, keys::first_id(key), value);
    case keys::Kind::kChangeList:
      return update_table(tables.trees.change_lists, InodeId{keys::first_id(key)}, value);
    case keys::Kind::kPlace:
      return update_table(tables.census.places, ServerId{keys::first_id(key)}, value);
    case keys::Kind::kAmount:
      return update_table(tables.census.amounts, keys::first_id(key), value);
    case keys::Kind::kCluster:
      CHECK(value);
      return decode(*value, tables.cluster.emplace());
    case keys::Kind::kCounters:
      CHECK(value);
      return decode(*value, tables.counters);
    default:
      return {};
  }
}

Result<std::vector<Reply>> Machine::Impl::apply(const LogContext& context, std::span<const Command* const> commands) {
  CHECK(context.index > tables.counters.applied_index);
  Transaction tx(store, cache, context, tables);
  CounterRecord& counters = tx.counters();
  counters.applied_index = context.index;
  counters.log_time_ms = std::max(counters.log_time_ms, context.log_time_ms);
  if (context.term != counters.applied_term) {
    counters.applied_term = context.term;
    counters.term_began_ms = counters.log_time_ms;
  }
  std::vector<Reply> replies;
  replies.reserve(commands.size());
  uint64_t removals = 0;
  for (const Command* command : commands) {
    const uint64_t allocated_bytes = counters.allocated_bytes;
    replies.push_back(run(tx, *command));
    removals += counters.allocated_bytes < allocated_bytes;
    if (tx.failed()) return tx.failure().in("applying entry " + std::to_string(context.index));
  }
  tx.finish();

  WriteBatch batch;
  std::lock_guard store_guard(store_lock);
  publish(tx, batch, removals);
  if (Result<void> written = store.write(batch, false); !written) return written.error();
  cache.unpin_all();
  return replies;
}

static bool is_of_files(std::string_view key) {
  switch (static_cast<keys::Kind>(key.front())) {
    case keys::Kind::kInode:
      return !is_kept_dump(InodeId{keys::first_id(key)});
    case keys::Kind::kCluster:
    case keys::Kind::kDentry:
    case keys::Kind::kXattr:
    case keys::Kind::kServer:
    case keys::Kind::kTree:
    case keys::Kind::kAccount:
    case keys::Kind::kChangeList:
      return true;
    default:
      return false;
  }
}

void Machine::Impl::publish(Transaction& tx, WriteBatch& batch, uint64_t removals) {
  batch.reserve(tx.changes().size());
  for (const auto& [key, value] : tx.changes()) {
    if (!value) {
      batch.erase(key);
    } else if (static_cast<keys::Kind>(key.front()) == keys::Kind::kReply) {
      batch.put_new(key, *value);  // a sequence number is used once
    } else {
      batch.put(key, *value);
    }
  }
  std::lock_guard memory_guard(memory_lock);
  tables.removals += removals;
  for (const ServerId server : tx.weakened)
    tables.census.weakened_at[server] = tx.context().index;
  for (const auto& [key, value] : tx.changes()) {
    // These records were just encoded, so decoding cannot fail.
    CHECK(update_tables(key, value).has_value());
    if (is_of_files(key)) tables.files_changed_at = tx.context().index;
    if (keys::is_looked_up(key)) cache.put_pinned(key, value);
  }
}

Result<std::optional<std::string>> StateReader::load(std::string_view key) const {
  Result<std::optional<std::string>> value = load_stored(store_, cache_, key, mode_ == ReadMode::kMemoryOnly);
  if (value.failed_with(ErrorCode::kAgain)) return ErrorCode::kNotCached;
  return value;
}

Result<void> StateReader::load_range(std::string_view prefix, std::string_view from, const Visit& visit) const {
  if (mode_ == ReadMode::kMemoryOnly) return ErrorCode::kNotCached;
  return scan_store(store_, prefix, from, visit);
}

bool replica_verified(const ChunkRecord& chunk, const ReplicaRecord& replica, const ServerRecord& server) {
  if (replica.state != ReplicaState::kCurrent) return false;
  return chunk.state == ChunkState::kSealed || replica.boots == server.boots;
}

}  // namespace cairn
