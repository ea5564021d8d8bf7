#include "master/restore/import.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "common/base/part_id.h"
#include "common/kv/folder.h"
#include "common/kv/leveldb_store.h"
#include "master/consensus/restored_folder.h"
#include "master/core/log_backup.h"
#include "master/namespace/keys.h"
#include "master/namespace/record_reader.h"
#include "master/namespace/records.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kBatchBytes = 1 << 20;
constexpr int64_t kMsNs = 1'000'000;
constexpr int64_t kClockBehindMaxNs = 24 * 3600 * 1000 * kMsNs;
constexpr std::string_view kScratch = "importing";  // the state while it is being created
// What a failed attempt may leave behind.
constexpr std::string_view kLeftovers[] = {kScratch, "checkpoints", "log", "LOCK", "rescued-dump", "rescued-logs"};

RecoveryTime recovery_time(const ImportOptions& options, const DumpHeader& header) {
  return {.now_ns = std::max(options.wall_ns, header.wall_ns), .dumped_ns = header.wall_ns};
}

uint64_t first_log_time_ms(const ImportOptions& options, const DumpHeader& header) {
  return first_number(recovery_time(options, header), kTermsPerMs, header.log_time_ms);
}

// Log time jumps ahead by `jump_ms` in a recovery, usually by decades. The times of the trash, the grace times of
// quotas and the locks of snapshots move with it, or all of them would end immediately.
class Loader {
 public:
  Loader(KvStore& store, uint64_t jump_ms) : store_(store), jump_ms_(jump_ms) {}

  Result<void> take(std::string_view key, std::string_view value) {
    switch (static_cast<keys::Kind>(key.front())) {
      case keys::Kind::kGarbage:
        return take_garbage(key, value);
      case keys::Kind::kGarbageDue:
        return key.size() == keys::garbage_due({}, 0, {}).size() && is_part(ChunkId{keys::third_id(key)})
                   ? put(key, value)
                   : Result<void>();
      case keys::Kind::kLocks:
      case keys::Kind::kSessionLocks:
        return {};  // a restored cluster starts without locks
      case keys::Kind::kEvent:
        return {};  // the events after the dump are lost, and the list must not have a gap
      case keys::Kind::kChange:
        return {};  // see restart_lists()
      case keys::Kind::kCounters:
        return take_counters(value);
      case keys::Kind::kTrash:
        if (key.size() != keys::trash(0, {}).size()) return put(key, value);  // damaged
        has_trash_ = true;
        return put(keys::trash(keys::first_id(key) + jump_ms_, InodeId{keys::second_id(key)}), value);
      case keys::Kind::kInode:
        return take_inode(key, value);
      case keys::Kind::kAccount:
        return take_account(key, value);
      case keys::Kind::kSnapshot:
        return take_snapshot(key, value);
      default:
        return put(key, value);
    }
  }
  Result<void> write_batch(bool sync) {
    Result<void> written = store_.write(batch_, sync);
    batch_.clear();
    bytes_ = 0;
    return written;
  }

 private:
  Result<void> take_counters(std::string_view value) {
    if (Result<void> read = decode(value, counters_); !read) return read;
    counters_.garbage = 0;
    if (counters_.trees.trash_entries > 0 && counters_.trees.trash_from_ms != UINT64_MAX)
      counters_.trees.trash_from_ms += jump_ms_;
    return put(keys::counters(), encode(counters_));
  }
  // Drops pending deletions: the chunkserver may have the only copy of the chunk by now. If the chunk is still not
  // needed, the chunkserver will report it. Those of parts stay, because a discarded part may be damaged.
  Result<void> take_garbage(std::string_view key, std::string_view value) {
    if (key.size() != keys::garbage({}, {}).size() || !is_part(ChunkId{keys::second_id(key)})) return {};
    ++counters_.garbage;
    const Result<void> counted = put(keys::counters(), encode(counters_));
    return counted ? put(key, value) : counted;
  }
  Result<void> take_inode(std::string_view key, std::string_view value) {
    InodeRecord inode;
    if (!has_trash_ || !decode(value, inode) || inode.trash_due_ms == 0) return put(key, value);
    inode.trash_due_ms += jump_ms_;
    return put(key, encode(inode));
  }
  Result<void> take_account(std::string_view key, std::string_view value) {
    AccountRecord account;
    if (Result<void> read = decode(value, account); !read) return read;
    for (uint64_t* since_ms : {&account.over_soft_ms.bytes, &account.over_soft_ms.files}) {
      if (*since_ms != 0) *since_ms += jump_ms_;
    }
    return put(key, encode(account));
  }
  Result<void> take_snapshot(std::string_view key, std::string_view value) {
    SnapshotRecord snapshot;
    if (!decode(value, snapshot) || snapshot.lock.end_ms() == 0) return put(key, value);
    for (uint64_t* end_ms : {&snapshot.lock.automatic_end_ms, &snapshot.lock.manual_end_ms}) {
      if (*end_ms != 0) *end_ms += jump_ms_;
    }
    return put(key, encode(snapshot));
  }
  Result<void> put(std::string_view key, std::string_view value) {
    batch_.put(key, value);
    bytes_ += key.size() + value.size();
    return bytes_ < kBatchBytes ? Result<void>() : write_batch(false);
  }

  KvStore& store_;
  const uint64_t jump_ms_;
  CounterRecord counters_;  // its key comes before those of garbage
  bool has_trash_ = false;  // its keys come before those of inodes
  WriteBatch batch_;
  size_t bytes_ = 0;
};

Result<std::vector<ImportedClaim>> find_claims(const RecordReader& records) {
  std::vector<ImportedClaim> claims;
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    const std::optional<std::string> path = tree.claim ? path_below(records, directory, kRootInode) : std::nullopt;
    if (path) claims.push_back({.path = '/' + *path, .host = tree.claim->host, .mountpoint = tree.claim->mountpoint});
  });
  return claims;
}

// Applies the first commands to the new state.
Result<void> begin_restore(KvStore& store, const ImportOptions& options, ImportResult& result) {
  Result<std::unique_ptr<Machine>> machine = Machine::open(store);
  if (!machine) return machine.error();
  const DumpHeader& header = result.dump.header;
  const ClusterRecord cluster = (*machine)->cluster();
  if (cluster.cluster != header.cluster || (*machine)->applied_index() != header.applied_index)
    return Error(ErrorCode::kCorrupt, "the dump's records do not match its header");
  const CounterRecord dumped = (*machine)->counters();
  const RecoveryTime time = recovery_time(options, header);
  LogEntry entry;
  entry.context.index = header.applied_index;
  entry.context.term = first_number(time, kTermsPerMs, header.applied_term);
  entry.context.log_time_ms = first_log_time_ms(options, header);
  entry.context.wall_ns = options.wall_ns;
  auto apply = [&](Command command) -> Result<Reply> {
    ++entry.context.index;
    entry.commands.clear();
    entry.commands.push_back(std::move(command));
    Result<std::vector<Reply>> replies = (*machine)->apply(entry);
    if (!replies) return replies.error();
    return std::move(replies->front());
  };
  const uint64_t ids = std::max({dumped.next_inode, dumped.next_chunk, dumped.next_session, cluster.version_floor});
  Result<Reply> begun = apply(BeginRestore{.source = options.source,
                                           .taken_ns = static_cast<uint64_t>(header.wall_ns),
                                           .first = first_number(time, kIdsPerMs, ids)});
  if (!begun) return begun.error();
  if (!*begun) return begun->error();
  if (options.more) {
    if (Result<void> done = options.more(**machine, dumped, cluster, apply); !done) return done;
  }
  Result<std::vector<ImportedClaim>> claims = (*machine)->read(ReadMode::kMayBlock, &find_claims);
  if (!claims) return claims.error();
  result.claims = std::move(*claims);
  const CounterRecord counters = (*machine)->counters();
  result.inodes = counters.inodes;
  result.chunks = counters.chunks;
  result.index = counters.applied_index;
  result.term = counters.applied_term;
  result.log_time_ms = counters.log_time_ms;
  return {};
}

Result<void> fill(KvStore& store, Disk& disk, const ImportOptions& options, const DumpHeader& header,
                  ImportResult& result) {
  Loader loader(store, first_log_time_ms(options, header) - header.log_time_ms);
  Result<DumpSummary> read = read_dump(
      disk, options.dump, [&](std::string_view key, std::string_view value) { return loader.take(key, value); });
  if (!read) return read.error();
  result.dump = std::move(*read);
  if (Result<void> finished = loader.write_batch(true); !finished) return finished;
  return begin_restore(store, options, result);
}

}  // namespace

Result<std::unique_ptr<KvStore>> open_scratch_store(Disk& disk, const std::string& folder, OpenKv open_kv) {
  if (open_kv) return open_kv(disk, folder);
  LevelDbOptions options;
  options.compressed = true;
  Result<std::unique_ptr<LevelDbStore>> store = LevelDbStore::open(disk, folder, options);
  if (!store) return store.error();
  return std::unique_ptr<KvStore>(std::move(*store));
}

uint64_t first_number(RecoveryTime time, uint64_t per_ms, uint64_t known) {
  auto in = [per_ms](int64_t ns) { return static_cast<uint64_t>(std::max<int64_t>(ns, 0) / kMsNs) * per_ms; };
  // No clock seems to be wrong. A margin would put this recovery ahead of a later one from another dump.
  if (known < in(time.dumped_ns) && time.dumped_ns < time.now_ns) return in(time.now_ns);
  return std::max(in(time.now_ns), known + in(time.now_ns - time.dumped_ns + kClockBehindMaxNs));
}

Result<void> check_free_folder(Disk& disk, const std::string& folder) {
  Result<bool> there = disk.exists(folder);
  if (!there) return there.error();
  if (!*there) return {};
  Result<std::vector<std::string>> names = disk.list(folder);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (name != "lost+found" && std::ranges::find(kLeftovers, name) == std::end(kLeftovers))
      return Error(ErrorCode::kNotEmpty, folder + " is not empty (" + name + ")");
  }
  return {};
}

Result<ImportResult> import_dump(Disk& disk, const ImportOptions& options) {
  // Verify the whole dump before writing anything.
  Result<DumpSummary> whole = read_dump(disk, options.dump);
  if (!whole) return whole.error();
  if (is_log_backup(whole->header))
    return Error(ErrorCode::kCorrupt, options.dump + " is a backup of the log, not a metadata dump");
  if (options.wall_ns + kClockBehindMaxNs < whole->header.wall_ns)
    return Error(ErrorCode::kInvalid,
                 "this machine's clock is days behind the creation time of the dump: set it first, because the time of "
                 "a recovery determines which masters are the newest");
  if (Result<void> free = check_free_folder(disk, options.folder); !free) return free.error();
  if (Result<void> made = make_durable_folder(disk, options.folder); !made) return made.error();
  const std::string scratch = options.folder + "/" + std::string(kScratch);
  if (Result<void> cleared = disk.remove_tree(scratch); !cleared) return cleared.error();
  ImportResult result;
  {
    Result<std::unique_ptr<KvStore>> store = open_scratch_store(disk, scratch, options.open_kv);
    if (!store) return store.error();
    if (Result<void> filled = fill(**store, disk, options, whole->header, result); !filled) return filled.error();
    const RestoredFolder restored{.folder = options.folder,
                                  .cluster = result.dump.header.cluster,
                                  .master = options.master,
                                  .address = options.address,
                                  .index = result.index,
                                  .term = result.term,
                                  .log_time_ms = result.log_time_ms};
    Result<void> made = make_restored_folder(
        disk, restored, options.boot_id, [&](const std::string& target, const std::function<void(uint64_t)>& freeze) {
          return (*store)->checkpoint(target, [&] { freeze(restored.index); });
        });
    if (!made) return made.error();
  }
  if (Result<void> cleared = disk.remove_tree(scratch); !cleared) return cleared.error();
  return result;
}

}  // namespace cairn
