#include "master/core/machine_adapter.h"

#include <deque>
#include <utility>

#include "common/base/log.h"
#include "common/base/units.h"
#include "common/kv/leveldb_store.h"
#include "common/runtime/resource_limits.h"
#include "master/core/command_codec.h"

namespace cairn {

namespace {
// The size of a flush: several times the changes in flight, so most stored replies are deleted before they are written.
// A flush takes a few milliseconds, concurrently with apply().
constexpr size_t kHeldBytes = 512 * kKiB;
// The most that must be applied again after the process was killed. When this is reached, apply() waits for LevelDB.
constexpr size_t kHeldBytesMax = 4 * kHeldBytes;
constexpr const char* kDamageRemedy =
    "Restart this master: it rebuilds its state if it has an intact checkpoint. If it has none, replace it from the "
    "other masters, or restore the metadata (recovery.md, \"A master's tables are damaged\")";

Result<std::unique_ptr<KvStore>> open_state(Disk& disk, const std::string& folder,
                                            const MachineAdapterOptions& options) {
  if (options.open_kv) return options.open_kv(disk, folder);
  LevelDbOptions leveldb;
  leveldb.block_cache_bytes = options.block_cache_bytes;
  leveldb.write_buffer_bytes = 32 * kMiB;
  leveldb.compressed = true;
  // About 11 bytes per file. Lookups in further tables read the index from disk each time.
  leveldb.table_index_bytes = part_of_memory(3, 16 * kMiB, UINT64_MAX);
  leveldb.lost_with_machine = true;  // after a reboot, recovery.cc starts from a checkpoint instead
  Result<std::unique_ptr<LevelDbStore>> opened = LevelDbStore::open(disk, folder, leveldb);
  if (!opened) return opened.error();
  return std::unique_ptr<KvStore>(std::move(*opened));
}
}  // namespace

Result<LogIndex> MachineAdapter::open(const std::string& folder) {
  close();
  Result<std::unique_ptr<KvStore>> store = open_state(disk_, folder, options_);
  if (!store) return store.error();
  auto tables = std::make_unique<WatchedStore>(std::move(*store), disk_, folder, kDamageRemedy, on_damage_);
  tables_ = tables.get();
  store_ = std::make_unique<WriteBehindStore>(std::move(tables), kHeldBytesMax);
  Result<std::unique_ptr<Machine>> machine_opened = Machine::open(*store_, {.cache_bytes = options_.cache_bytes});
  if (!machine_opened) {
    store_.reset();
    return machine_opened.error();
  }
  machine_ = std::move(*machine_opened);
  return machine_->applied_index();
}

void MachineAdapter::close() {
  machine_.reset();
  if (store_ != nullptr) {
    // Not needed for correctness: it only saves work at the next start.
    Result<void> flushed = store_->flush();
    if (!flushed) log_warning("state.not_flushed", "error={}", quoted(flushed.error().message()));
  }
  store_.reset();
}

Result<std::vector<std::unique_ptr<CommandReply>>> MachineAdapter::apply(const EntryContext& context,
                                                                         std::span<const EntryCommand> commands) {
  const LogContext log_context{.index = context.index,
                               .term = context.term,
                               .log_time_ms = context.log_time_ms,
                               .wall_ns = context.wall.ns,
                               .seed = context.seed};
  std::deque<Command> decoded_here;  // a deque, because `all` points to its elements
  std::vector<const Command*> all;
  all.reserve(commands.size());
  for (const EntryCommand& command : commands) {
    if (command.decoded) {
      all.push_back(&static_cast<const DecodedMachineCommand*>(command.decoded)->command);
      continue;
    }
    Result<Command> decoded = decode_command(command.bytes);
    if (!decoded) return decoded.error().in("log entry " + std::to_string(context.index));
    all.push_back(&decoded_here.emplace_back(std::move(*decoded)));
  }
  Result<std::vector<Reply>> replies = machine_->apply(log_context, all);
  if (!replies) return replies.error();
  std::vector<std::unique_ptr<CommandReply>> out;
  out.reserve(replies->size());
  for (Reply& reply : *replies)
    out.push_back(std::make_unique<MachineReply>(std::move(reply)));
  return out;
}

bool MachineAdapter::holds_much() const {
  return store_->held_bytes() >= kHeldBytes;
}

void MachineAdapter::write_held() {
  // The store remembers an error, and the next apply() returns it.
  [[maybe_unused]] Result<void> flushed = store_->flush();
}

Result<void> MachineAdapter::checkpoint(const std::string& target, const std::function<void(LogIndex)>& freeze) {
  // Take the index from the store, which has flushed by now: the machine's own counter may be an entry ahead.
  return store_->checkpoint(target, [this, &freeze] { freeze(stored_index(*store_)); });
}

void MachineAdapter::found_damage(const Error& error) {
  (void)tables_->found_damage(error);
}

std::optional<Error> MachineAdapter::damage() const {
  return tables_->damage();
}

}  // namespace cairn
