#include "common/kv/leveldb_store.h"

#include <algorithm>
#include <leveldb/cache.h>
#include <leveldb/db.h>
#include <leveldb/filter_policy.h>
#include <leveldb/table.h>
#include <leveldb/write_batch.h>
#include <mutex>
#include <set>
#include <shared_mutex>

#include "common/base/log.h"
#include "common/kv/failed_iterator.h"
#include "common/kv/folder.h"
#include "common/kv/leveldb_env.h"
#include "common/kv/leveldb_log.h"
#include "common/kv/leveldb_status.h"
#include "common/runtime/resource_limits.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

leveldb::Slice slice_of(std::string_view text) {
  return {text.data(), text.size()};
}
std::string_view view_of(const leveldb::Slice& slice) {
  return {slice.data(), slice.size()};
}

leveldb::ReadOptions read_options() {
  leveldb::ReadOptions options;
  options.verify_checksums = true;  // check data just after reading it
  return options;
}

// LevelDB's own iterator skips a block that it cannot read, and stays valid. It then lacks the records of that block,
// and shows the older ones that they had replaced or erased. Only its status tells, and keeps the error for good.
class LevelDbIterator : public KvIterator {
 public:
  LevelDbIterator(std::shared_ptr<leveldb::DB> db, bool skips_damage)
      : db_(std::move(db)), iterator_(db_->NewIterator(read_options())), skips_damage_(skips_damage) {}
  void seek(std::string_view key) override { iterator_->Seek(slice_of(key)); }
  bool valid() const override { return iterator_->Valid() && (skips_damage_ || iterator_->status().ok()); }
  void next() override { iterator_->Next(); }
  std::string_view key() const override { return view_of(iterator_->key()); }
  std::string_view value() const override { return view_of(iterator_->value()); }
  Result<void> status() const override {
    // The status has only the first error, so damage would hide that intact blocks were skipped, too.
    if (skips_damage_ && LevelDbEnv::waits_given_up() != waits_given_up_)
      return Error(ErrorCode::kOverload, "too few descriptors or too little memory to read all tables");
    leveldb::Status status = iterator_->status();
    if (!status.ok()) return to_error(status);
    return {};
  }

 private:
  const uint64_t waits_given_up_ = LevelDbEnv::waits_given_up();
  const std::shared_ptr<leveldb::DB> db_;  // the store reopens LevelDB only when nothing else uses it
  const std::unique_ptr<leveldb::Iterator> iterator_;
  const bool skips_damage_;
};

// The most that a batch of `bytes` takes in LevelDB's log: a header per fragment, a fragment per block, and the unused
// end of the previous block.
uint64_t log_bytes_max(uint64_t bytes) {
  constexpr uint64_t kFragmentHeaderBytes = 7;
  constexpr uint64_t kBlockDataBytes = 32 * kKiB - kFragmentHeaderBytes;
  return bytes + (bytes / kBlockDataBytes + 2) * 2 * kFragmentHeaderBytes;
}

// Verifies the checksums of all blocks with records.
Result<void> verify_table(leveldb::Env& env, const std::string& path) {
  leveldb::Options options;
  options.env = &env;
  options.paranoid_checks = true;
  uint64_t size = 0;
  leveldb::RandomAccessFile* opened_file = nullptr;
  leveldb::Table* opened_table = nullptr;
  leveldb::Status status = env.GetFileSize(path, &size);
  if (status.ok()) status = env.NewRandomAccessFile(path, &opened_file);
  const std::unique_ptr<leveldb::RandomAccessFile> file(opened_file);
  if (status.ok()) status = leveldb::Table::Open(options, file.get(), size, &opened_table);
  const std::unique_ptr<leveldb::Table> table(opened_table);
  if (status.ok()) {
    const std::unique_ptr<leveldb::Iterator> records(table->NewIterator(read_options()));
    for (records->SeekToFirst(); records->Valid();)
      records->Next();
    status = records->status();
  }
  if (!status.ok()) return to_error(status).in(path);
  return {};
}

// Links or copies the parts of a store into a new directory, CURRENT last: open() refuses a directory with other parts
// of a store and no CURRENT, so an incomplete copy is never used. Verifies the logs, because open() would take damage
// in them for a power failure, and cut them.
Result<void> assemble(Disk& disk, const std::string& from, const std::string& to, const LevelDbEnv::Frozen& parts) {
  Result<std::string> current = read_file(disk, from + "/CURRENT");
  if (!current) return current.error();
  Result<void> done = make_fresh_folder(disk, to);
  if (!done) return done;
  for (const auto& [name, size] : parts.copies) {
    done = copy_prefix(disk, from + "/" + name, to + "/" + name, size);
    if (done) done = verify_leveldb_log(disk, to + "/" + name);
    if (!done) return done;
  }
  for (const std::string& name : parts.tables) {
    done = disk.link(from + "/" + name, to + "/" + name);
    if (!done) return done;
  }
  if (!parts.sums.empty()) done = put_table_sums(disk, to, parts.sums);
  if (done) done = disk.sync_folder(to);
  if (!done) return done;
  return write_file(disk, to + "/CURRENT", *current);
}

uint64_t bytes_of(Disk& disk, const std::string& folder, const Result<std::vector<std::string>>& names) {
  if (!names) return 0;
  uint64_t total = 0;
  for (const std::string& name : *names) {
    Result<uint64_t> size = disk.file_size(folder + "/" + name);
    if (size) total += *size;  // it may have been removed meanwhile
  }
  return total;
}

uint64_t bytes_in(Disk& disk, const std::string& folder) {
  return bytes_of(disk, folder, disk.list(folder));
}

}  // namespace

// Members are destroyed in reverse order: the DB before everything that it uses.
struct LevelDbStore::Impl {
  Impl(Disk& disk_in, std::string folder_in, const LevelDbOptions& options)
      : disk(disk_in),
        folder(std::move(folder_in)),
        syncs_closed_logs(!options.lost_with_machine),
        syncs_all_batches(options.syncs_all_batches),
        reopen_bytes(3 * options.write_buffer_bytes + 2 * options.table_bytes),
        env(disk, folder, options.log_fill_bytes, syncs_closed_logs),
        logger(make_leveldb_logger(folder)),
        cache(leveldb::NewLRUCache(options.block_cache_bytes)),
        filter(leveldb::NewBloomFilterPolicy(/*bits_per_key=*/10)) {
    leveldb_options.create_if_missing = true;
    leveldb_options.paranoid_checks = true;
    leveldb_options.env = &env;
    leveldb_options.info_log = logger.get();
    leveldb_options.write_buffer_size = options.write_buffer_bytes;
    leveldb_options.max_open_files = open_files_for(options, usable_files());
    leveldb_options.block_cache = cache.get();
    leveldb_options.block_size = options.compressed ? 8 * kKiB : 4 * kKiB;
    leveldb_options.max_file_size = options.table_bytes;
    leveldb_options.compression = options.compressed ? leveldb::kSnappyCompression : leveldb::kNoCompression;
    leveldb_options.filter_policy = filter.get();
  }

  // Call it before the first read, or with db_mutex held.
  Result<void> open_db() {
    {
      // Hold the directory's lock during this. LevelDB then takes the lock itself.
      Result<std::unique_ptr<FolderLock>> lock = disk.lock_folder(folder);
      if (!lock) return lock.error();
      Result<void> cut = cut_torn_tails(disk, folder, syncs_closed_logs, syncs_all_batches);
      if (!cut) return cut;
      Result<std::vector<std::string>> unused = unused_tables(disk, folder);
      if (!unused) return unused.error();
      for (const std::string& name : *unused)
        (void)disk.remove(folder + "/" + name);
    }
    leveldb::DB* opened = nullptr;
    leveldb::Status status = leveldb::DB::Open(leveldb_options, folder, &opened);
    if (!status.ok()) return to_error(status).in("opening " + folder);
    db.reset(opened);
    return {};
  }

  // LevelDB stops writing permanently when the disk is full while it writes its own files. Once there is space again,
  // this closes and reopens it, like a restart of the process. Call it with write_mutex held.
  Result<void> recover_from_full_disk() {
    Result<DiskSpace> space = disk.space(folder);
    if (!space) return space.error();
    const uint64_t left_behind = bytes_of(disk, folder, unused_tables(disk, folder));
    if (space->free_bytes + left_behind < reopen_bytes) return Error(ErrorCode::kNoSpace, folder);
    std::unique_lock readers_wait(db_mutex);
    // Copies of `db` are made only under db_mutex: if this is the only one, no reader and no merge uses it.
    if (db && db.use_count() > 1) return Error(ErrorCode::kNoSpace, folder + ": in use while it recovers");
    db.reset();
    Result<void> opened = open_db();
    if (!opened) {
      not_open = opened.error();
      return opened;
    }
    disk_was_full = false;
    log_info("kv.recovered_from_full_disk", "directory={}", quoted(folder));
    return {};
  }

  // Call it with write_mutex held. After kNoSpace, the batch is not in the store.
  Result<void> write(const leveldb::WriteOptions& options, leveldb::WriteBatch& changes) {
    if (disk_was_full) return Error(ErrorCode::kNoSpace, folder);
    Result<void> reserved = env.reserve_log(log_bytes_max(changes.ApproximateSize()));
    if (!reserved) return reserved;
    leveldb::Status status = db->Write(options, &changes);
    for (int attempts = 0; !status.ok() && !env.failure();) {
      const Error refusal = to_error(status);
      if (refusal.code == ErrorCode::kBusy) {
        env.wait_for_merge();
      } else if (!is_shortage(refusal) || !LevelDbEnv::wait_for_resources(attempts++, refusal)) {
        break;
      }
      status = db->Write(options, &changes);
    }
    // The sync of the previous log may have failed while LevelDB began this one.
    if (std::optional<Error> failure = env.failure()) return *failure;
    if (status.ok()) return {};
    Error error = to_error(status);
    disk_was_full = error.code == ErrorCode::kNoSpace;
    return error;
  }

  // Merges all tables between the keys. Null: from the first, to the last.
  Result<void> merge(const leveldb::Slice* from, const leveldb::Slice* to) {
    std::scoped_lock one_at_a_time(merge_mutex);
    std::unique_lock nobody_writes(write_mutex);
    if (disk_was_full) return Error(ErrorCode::kNoSpace, folder);
    const Result<std::vector<std::string>> before = disk.list(folder);
    if (!before) return before.error();
    {
      Result<std::shared_ptr<leveldb::DB>> merged = current();
      if (!merged) return merged.error();
      // Without a batch, Write begins a new log, and writes recent changes to a table, with most erased records.
      leveldb::Status status = (*merged)->Write({}, nullptr);
      if (!status.ok()) return to_error(status);
      LevelDbEnv::Merge merge(env);
      nobody_writes.unlock();
      (*merged)->CompactRange(from, to);
    }
    // CompactRange does not report failures, but LevelDB refuses every batch after one.
    nobody_writes.lock();
    leveldb::WriteBatch nothing;
    Result<void> done = write({}, nothing);
    if (disk_was_full) (void)recover_from_full_disk();  // if this fails, the next write tries again
    if (!done) return done;
    // LevelDB keeps the old tables while readers need them, and removes them only after its next merge.
    const Result<std::vector<std::string>> unused = unused_tables(disk, folder);
    if (!unused) return unused.error();
    const bool in_use = std::ranges::any_of(
        *unused, [&](const std::string& name) { return std::ranges::binary_search(*before, name); });
    if (in_use) return Error(ErrorCode::kAgain, folder + ": readers still use the old tables");
    return {};
  }

  // kAgain if LevelDB is being reopened, and the caller must not wait for that.
  Result<std::shared_ptr<leveldb::DB>> current(bool may_wait = true) {
    std::shared_lock lock(db_mutex, std::defer_lock);
    if (may_wait) {
      lock.lock();
    } else if (!lock.try_lock()) {
      return Error(ErrorCode::kAgain);
    }
    if (!db) return not_open;
    return db;
  }

  Result<std::string> get(std::string_view key, bool may_wait) {
    Result<std::shared_ptr<leveldb::DB>> source = current(may_wait);
    if (!source) return source.error();
    std::string value;
    leveldb::Status status = (*source)->Get(read_options(), slice_of(key), &value);
    if (status.IsNotFound()) return Error(ErrorCode::kNotFound);
    if (!status.ok()) return to_error(status);
    return value;
  }

  std::unique_ptr<KvIterator> iterate(bool skips_damage) {
    Result<std::shared_ptr<leveldb::DB>> source = current();
    if (!source) return std::make_unique<FailedIterator>(source.error());
    return std::make_unique<LevelDbIterator>(std::move(*source), skips_damage);
  }

  // The owner of a checkpoint calculates the checksums that `parts` lacks from the files as they are now. So verify
  // these tables first, each once. Call it with checkpoint_mutex held.
  Result<void> verify_older_tables(const std::string& checkpoint, const LevelDbEnv::Frozen& parts) {
    for (const std::string& name : parts.tables) {
      if (parts.sums.contains(name) || verified_tables.contains(name)) continue;
      Result<void> intact = verify_table(env, checkpoint + "/" + name);
      if (!intact) return intact;
      verified_tables.insert(name);
    }
    return {};
  }

  Disk& disk;
  const std::string folder;
  const bool syncs_closed_logs;
  const bool syncs_all_batches;
  const uint64_t reopen_bytes;  // free space that reopening may need: tables for two write buffers, and a merge
  LevelDbEnv env;
  const std::unique_ptr<leveldb::Logger> logger;
  const std::unique_ptr<leveldb::Cache> cache;
  const std::unique_ptr<const leveldb::FilterPolicy> filter;
  leveldb::Options leveldb_options;
  std::set<std::string> verified_tables;  // of earlier processes

  std::mutex checkpoint_mutex;      // one checkpoint at a time; taken before write_mutex
  std::mutex merge_mutex;           // one merge at a time; taken before write_mutex
  std::mutex write_mutex;           // one writer; also held while a checkpoint or a merge begins
  bool disk_was_full = false;       // LevelDB writes no more; guarded by write_mutex
  std::shared_mutex db_mutex;       // taken last
  std::shared_ptr<leveldb::DB> db;  // shared with readers, iterators and a merge while they use it
  Error not_open{ErrorCode::kIo};   // why `db` is null
};

int LevelDbStore::open_files_for(const LevelDbOptions& options, uint64_t files_allowed) {
  const uint64_t index_part = options.compressed ? 8 : 32;  // of a table, for its index and filter
  constexpr uint64_t kFilesPart = 4;               // 1/4 of the files; connections and other stores need some, too
  constexpr uint64_t kLeast = 74, kMost = 50'000;  // LevelDB's own limits
  const uint64_t by_memory = options.table_index_bytes / std::max<uint64_t>(options.table_bytes / index_part, 1);
  return static_cast<int>(std::clamp(std::min(by_memory, files_allowed / kFilesPart), kLeast, kMost));
}

LevelDbStore::LevelDbStore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
LevelDbStore::~LevelDbStore() = default;

Result<std::unique_ptr<LevelDbStore>> LevelDbStore::open(Disk& disk, std::string folder, LevelDbOptions options) {
  Result<void> ready = make_durable_folder(disk, folder);
  if (!ready) return ready.error();
  if (bytes_in(disk, folder) >= kLargeStoreBytes) options.table_bytes *= 4;
  auto impl = std::make_unique<Impl>(disk, std::move(folder), options);
  impl->env.add_sums(take_table_sums(disk, impl->folder).value_or(TableSums()));
  Result<void> opened = impl->open_db();
  if (!opened) return opened.error();
  return std::unique_ptr<LevelDbStore>(new LevelDbStore(std::move(impl)));
}

Result<std::string> LevelDbStore::get(std::string_view key) const {
  return impl_->get(key, /*may_wait=*/true);
}

Result<std::string> LevelDbStore::get_cached(std::string_view key) const {
  // When a write begins a new log, LevelDB syncs the old one under a lock that readers need.
  std::unique_lock nobody_writes(impl_->write_mutex, std::defer_lock);
  if (impl_->syncs_closed_logs && !nobody_writes.try_lock()) return Error(ErrorCode::kAgain);
  LevelDbEnv::CachedReadsOnly only;
  return impl_->get(key, /*may_wait=*/false);
}

std::unique_ptr<KvIterator> LevelDbStore::iterate() const {
  return impl_->iterate(/*skips_damage=*/false);
}

std::unique_ptr<KvIterator> LevelDbStore::iterate_past_damage() const {
  return impl_->iterate(/*skips_damage=*/true);
}

Result<void> LevelDbStore::write(const WriteBatch& batch, bool sync) {
  leveldb::WriteBatch changes;
  for (const WriteBatch::Change& change : batch.changes()) {
    if (change.value) {
      changes.Put(slice_of(change.key), slice_of(*change.value));
    } else {
      changes.Delete(slice_of(change.key));
    }
  }
  leveldb::WriteOptions options;
  options.sync = sync;
  std::scoped_lock lock(impl_->write_mutex);
  Result<void> written = impl_->write(options, changes);
  // The disk may have been full earlier, when LevelDB wrote its own files.
  if (!impl_->disk_was_full) return written;
  Result<void> recovered = impl_->recover_from_full_disk();
  if (!recovered) return recovered;
  return impl_->write(options, changes);
}

Result<void> LevelDbStore::checkpoint(const std::string& target, const std::function<void()>& freeze) {
  std::scoped_lock one_at_a_time(impl_->checkpoint_mutex);
  Result<LevelDbEnv::Frozen> parts = LevelDbEnv::Frozen{};
  {
    std::scoped_lock lock(impl_->write_mutex);
    parts = impl_->env.freeze();
    if (!parts) return parts.error();
    if (freeze) freeze();
  }
  // Writes continue: of the logs and the manifest, only what existed is copied. No file is removed until thaw().
  Result<void> done = assemble(impl_->disk, impl_->folder, target, *parts);
  impl_->env.thaw();
  return done ? impl_->verify_older_tables(target, *parts) : done;
}

uint64_t LevelDbStore::disk_bytes() const {
  return bytes_in(impl_->disk, impl_->folder);
}

Result<void> LevelDbStore::compact(std::string_view from, std::string_view to) {
  const leveldb::Slice begin = slice_of(from);
  const leveldb::Slice end = slice_of(to);
  return impl_->merge(&begin, &end);
}

Result<void> LevelDbStore::compact_all() {
  return impl_->merge(nullptr, nullptr);
}

}  // namespace cairn
