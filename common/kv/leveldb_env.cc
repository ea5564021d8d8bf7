#include "common/kv/leveldb_env.h"

#include <algorithm>
#include <cstdarg>
#include <cstdio>

#include "common/base/buffer.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "common/kv/folder.h"
#include "common/kv/leveldb_status.h"
#include "common/kv/merge_thread.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

using leveldb::Slice;
using leveldb::Status;

constexpr size_t kWriteBufferBytes = 64 * kKiB;

std::string file_name(const std::string& path) {
  return path.substr(path.find_last_of('/') + 1);
}

bool is_log(std::string_view name) {
  return name.ends_with(".log");
}
bool is_manifest(std::string_view name) {
  return name.starts_with("MANIFEST-");
}

std::span<std::byte> writable(char* data, size_t size) {
  return {reinterpret_cast<std::byte*>(data), size};
}

Status status_of(const Result<void>& result) {
  return result ? Status::OK() : to_status(result.error());
}

class Sequential : public leveldb::SequentialFile {
 public:
  explicit Sequential(std::unique_ptr<File> file) : file_(std::move(file)) {}
  Status Read(size_t n, Slice* result, char* scratch) override {
    size_t done = 0;
    // LevelDB treats a short read as the end of the file.
    while (done < n) {
      Result<size_t> got = file_->read(position_ + done, writable(scratch + done, n - done));
      if (!got) return to_status(got.error());
      if (*got == 0) break;
      done += *got;
    }
    position_ += done;
    *result = Slice(scratch, done);
    return Status::OK();
  }
  Status Skip(uint64_t n) override {
    position_ += n;
    return Status::OK();
  }

 private:
  std::unique_ptr<File> file_;
  uint64_t position_ = 0;
};

thread_local bool cached_reads_only = false;
thread_local uint64_t given_up_waits = 0;

template <class F>
auto patiently(F call) -> decltype(call()) {
  for (int attempts = 0;; ++attempts) {
    auto result = call();
    if (!is_shortage(result)) return result;
    if (cached_reads_only) return ErrorCode::kAgain;
    if (!LevelDbEnv::wait_for_resources(attempts, result.error())) return result;
  }
}

class RandomAccess : public leveldb::RandomAccessFile {
 public:
  explicit RandomAccess(std::unique_ptr<File> file) : file_(std::move(file)) {}
  Status Read(uint64_t offset, size_t n, Slice* result, char* scratch) const override {
    std::span<std::byte> out = writable(scratch, n);
    Result<size_t> got =
        patiently([&] { return cached_reads_only ? file_->read_cached(offset, out) : file_->read(offset, out); });
    if (!got) return to_status(got.error());
    *result = Slice(scratch, *got);
    return Status::OK();
  }

 private:
  std::unique_ptr<File> file_;
};

class Lock : public leveldb::FileLock {
 public:
  explicit Lock(std::unique_ptr<FolderLock> lock) : lock_(std::move(lock)) {}

 private:
  std::unique_ptr<FolderLock> lock_;
};

class LogLogger : public leveldb::Logger {
 public:
  explicit LogLogger(std::string folder) : folder_(std::move(folder)) {}
  void Logv(const char* format, va_list arguments) override {
    if (!log_enabled(LogLevel::kDebug)) return;
    char text[512];
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    std::vsnprintf(text, sizeof text, format, arguments);
#pragma GCC diagnostic pop
    std::string_view line(text);
    while (line.ends_with('\n'))
      line.remove_suffix(1);
    log_debug("leveldb", "directory={} text={}", quoted(folder_), quoted(line));
  }

 private:
  std::string folder_;
};

}  // namespace

std::unique_ptr<leveldb::Logger> make_leveldb_logger(std::string folder) {
  return std::make_unique<LogLogger>(std::move(folder));
}

class LevelDbEnv::Writable : public leveldb::WritableFile {
 public:
  Writable(LevelDbEnv& env, std::string name, std::unique_ptr<File> file)
      : env_(env), name_(std::move(name)), file_(std::move(file)) {
    buffer_.reserve(kWriteBufferBytes);
  }
  ~Writable() override {
    // LevelDB 1.23 destroys a log without closing it.
    if (!closed_) (void)Close();
  }

  Status Append(const Slice& data) override {
    if (buffer_.size() + data.size() > kWriteBufferBytes) {
      Status flushed = write_out();
      if (!flushed.ok()) return flushed;
      if (data.size() >= kWriteBufferBytes) return write({data.data(), data.size()});
    }
    buffer_.append(data.data(), data.size());
    return Status::OK();
  }

  // LevelDB calls this after each record of a log, which must survive the end of this process, and after each block of
  // a table, which is useless before its sync.
  Status Flush() override { return is_table(name_) ? Status::OK() : write_out(); }

  Status Sync() override {
    Status synced = sync();
    if (!synced.ok() && is_log(name_)) env_.wait_for_merge();
    return synced;
  }

  Status Close() override {
    if (closed_) return Status::OK();
    closed_ = true;
    const bool must_be_durable = is_log(name_) && env_.sync_closed_logs_ && !(synced_ && buffer_.empty());
    Status done = must_be_durable ? Sync() : write_out();
    file_.reset();
    env_.finished(name_, {.size = position_, .crc = crc_});
    if (is_log(name_)) {
      std::scoped_lock lock(env_.mutex_);
      if (env_.log_ == this) env_.log_ = nullptr;
    }
    return done;
  }

  // Writes zeros for at least `bytes` past the written data. Call it on the writing thread, between two writes.
  Result<void> fill_ahead(uint64_t bytes) {
    if (position_ + bytes <= filled_) return {};
    // If the disk is nearly full, fill only what is needed.
    Result<void> filled = fill_to(std::max(position_ + bytes, filled_ + env_.log_fill_bytes_));
    if (filled.failed_with(ErrorCode::kNoSpace)) filled = fill_to(position_ + bytes);
    return filled;
  }

 private:
  Status write_out() {
    if (buffer_.empty()) return Status::OK();
    Status written = write(buffer_);
    buffer_.clear();
    return written;
  }

  Status sync() {
    Status flushed = write_out();
    if (!flushed.ok()) return flushed;
    if (std::optional<Error> failure = env_.failure()) return to_status(*failure);
    if (is_log(name_)) {
      Result<void> named = env_.sync_folder_if_changed();
      if (!named) return to_status(named.error());
    }
    Result<void> synced = patiently([&] { return file_->sync(); });
    if (synced && is_journal() && env_.sync_closed_logs_ && file_->has_lost_name())
      synced = patiently([&] { return put_back(); });
    if (!synced) env_.fail(synced.error().in(name_));
    synced_ = synced.has_value();
    return status_of(synced);
  }

  // Another program has removed or rotated the file, perhaps because of the name *.log. Later writes would be lost.
  Result<void> put_back() {
    const std::string path = env_.folder_ + "/" + name_;
    std::string content(position_, '\0');
    const Result<size_t> got = file_->read(0, writable(content.data(), content.size()));
    if (!got) return got.error();
    if (*got < content.size()) return Error(ErrorCode::kIo, "it was truncated and removed");
    const Result<void> written = write_file(env_.disk_, path, content);
    Result<std::unique_ptr<File>> opened = written ? env_.disk_.open(path, {}) : written.error();
    if (is_shortage(opened)) return opened.error();
    if (!opened) return Error(ErrorCode::kIo, "it was removed, and cannot be put back: " + opened.error().message());
    log_warning("kv.file_put_back", "path={}", quoted(path));
    file_ = std::move(*opened);
    filled_ = position_;
    return {};
  }

  bool is_journal() const { return is_log(name_) || is_manifest(name_); }

  Status write(std::string_view data) {
    if (std::optional<Error> failure = env_.failure()) return to_status(*failure);
    // Written data may reach the disk at any time, so first make the names of the manifest's tables durable.
    if (is_manifest(name_)) {
      Result<void> named = env_.sync_folder_if_changed();
      if (!named) return to_status(named.error());
    }
    Result<void> written = patiently([&] { return file_->write(position_, bytes_of(data)); });
    if (!written) {
      // LevelDB continues the log as if the record were complete, so later records could not be read. After an error in
      // a manifest, it writes nothing until it is reopened, and then begins a new manifest.
      const bool may_recover = is_manifest(name_) && written.failed_with(ErrorCode::kNoSpace);
      if (is_journal() && !may_recover) env_.fail(written.error().in(name_));
      return to_status(written.error());
    }
    position_ += data.size();
    if (is_table(name_)) crc_ = crc32c(data, crc_);
    synced_ = false;
    if (is_journal()) {
      std::scoped_lock lock(env_.mutex_);
      env_.lengths_[name_] = position_;
    }
    return Status::OK();
  }

  Result<void> fill_to(uint64_t end) {
    static const Buffer zeros = Buffer::zeros(256 * kKiB);
    while (filled_ < end) {
      uint64_t from = std::max(filled_, position_);
      uint64_t size = std::min<uint64_t>(zeros.size(), end - from);
      Result<void> written = patiently([&] { return file_->write(from, zeros.span().first(size)); });
      if (!written) return written;
      filled_ = from + size;
    }
    return {};
  }

  LevelDbEnv& env_;
  const std::string name_;
  std::unique_ptr<File> file_;
  std::string buffer_;
  uint64_t position_ = 0;
  uint32_t crc_ = 0;  // of a table
  uint64_t filled_ = 0;
  bool synced_ = false;  // everything written so far
  bool closed_ = false;
};

LevelDbEnv::LevelDbEnv(Disk& disk, std::string folder, uint64_t log_fill_bytes, bool sync_closed_logs)
    : disk_(disk),
      folder_(std::move(folder)),
      log_fill_bytes_(log_fill_bytes),
      sync_closed_logs_(sync_closed_logs),
      merges_(std::make_unique<MergeThread>()) {}

LevelDbEnv::~LevelDbEnv() = default;

void LevelDbEnv::fail(const Error& error) {
  std::scoped_lock lock(mutex_);
  if (failure_) return;
  failure_ = error;
  log_error("kv.failed", "directory={} error={}", quoted(folder_), quoted(error.message()));
}

bool LevelDbEnv::wait_for_resources(int attempts, const Error& error) {
  if (attempts * kShortagePause >= kShortageWait) {
    ++given_up_waits;
    return false;
  }
  if (attempts == 0) log_warning("kv.shortage", "error={}", quoted(error.message()));
  leveldb::Env::Default()->SleepForMicroseconds(static_cast<int>(kShortagePause / std::chrono::microseconds(1)));
  return true;
}

uint64_t LevelDbEnv::waits_given_up() {
  return given_up_waits;
}

LevelDbEnv::Merge::Merge(LevelDbEnv& env) : env_(env) {
  std::scoped_lock lock(env_.mutex_);
  CHECK(!env_.merging_);
  env_.merging_ = true;
}

LevelDbEnv::Merge::~Merge() {
  std::scoped_lock lock(env_.mutex_);
  env_.merging_ = false;
  env_.merge_ended_.notify_all();
}

void LevelDbEnv::wait_for_merge() {
  std::unique_lock lock(mutex_);
  merge_ended_.wait(lock, [this] { return !merging_; });
}

std::optional<Error> LevelDbEnv::failure() const {
  std::scoped_lock lock(mutex_);
  return failure_;
}

Result<void> LevelDbEnv::reserve_log(uint64_t bytes) {
  Writable* log = nullptr;
  {
    std::scoped_lock lock(mutex_);
    if (failure_) return *failure_;
    reserved_bytes_ = bytes;
    log = log_;
  }
  if (!log || log_fill_bytes_ == 0) return {};
  Result<void> filled = log->fill_ahead(bytes);
  if (!filled && filled.code() != ErrorCode::kNoSpace) fail(filled.error());
  return filled;
}

Result<void> LevelDbEnv::sync_folder_if_changed() {
  std::scoped_lock one_at_a_time(folder_sync_mutex_);
  {
    std::scoped_lock lock(mutex_);
    if (!folder_changed_) return {};
    // Names that are created during this sync need another one.
    folder_changed_ = false;
  }
  Result<void> synced = patiently([&] { return disk_.sync_folder(folder_); });
  if (!synced) fail(synced.error().in(folder_));
  return synced;
}

void LevelDbEnv::finished(const std::string& name, TableSum sum) {
  std::scoped_lock lock(mutex_);
  unfinished_tables_.erase(name);
  if (is_table(name)) sums_[name] = sum;
}

Result<LevelDbEnv::Frozen> LevelDbEnv::freeze() {
  Frozen frozen;
  std::set<std::string> going;
  {
    std::scoped_lock lock(mutex_);
    if (failure_) return *failure_;
    CHECK(!frozen_);
    frozen_ = true;
    frozen.copies = lengths_;
    going = removing_;
  }
  // The manifest's length was taken first: all tables that it names up to there are finished, and stay.
  Result<std::vector<std::string>> names = disk_.list(folder_);
  if (!names) {
    thaw();
    return names.error();
  }
  std::scoped_lock lock(mutex_);
  for (std::string& name : *names) {
    if (!is_table(name) || unfinished_tables_.contains(name) || going.contains(name)) continue;
    if (auto sum = sums_.find(name); sum != sums_.end()) frozen.sums.insert(*sum);
    frozen.tables.push_back(std::move(name));
  }
  return frozen;
}

void LevelDbEnv::thaw() {
  std::set<std::string> remove;
  {
    std::scoped_lock lock(mutex_);
    frozen_ = false;
    remove.swap(remove_at_thaw_);
  }
  // If this fails, the file is removed when the store is opened again.
  for (const std::string& path : remove)
    (void)RemoveFile(path);
}

Status LevelDbEnv::NewSequentialFile(const std::string& path, leveldb::SequentialFile** result) {
  *result = nullptr;
  Result<std::unique_ptr<File>> file = disk_.open(path, {.read_only = true});
  if (!file) return to_status(file.error());
  *result = new Sequential(std::move(*file));
  return Status::OK();
}

Status LevelDbEnv::NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** result) {
  *result = nullptr;
  Result<std::unique_ptr<File>> file = patiently([&] { return disk_.open(path, {.read_only = true}); });
  // LevelDB would pass NotFound on to a reader, as if the key did not exist.
  if (file.failed_with(ErrorCode::kNotFound)) return to_status(Error(ErrorCode::kCorrupt, path + " is missing"));
  if (!file) return to_status(file.error());
  *result = new RandomAccess(std::move(*file));
  return Status::OK();
}

LevelDbEnv::CachedReadsOnly::CachedReadsOnly() {
  cached_reads_only = true;
}

LevelDbEnv::CachedReadsOnly::~CachedReadsOnly() {
  cached_reads_only = false;
}

Status LevelDbEnv::NewWritableFile(const std::string& path, leveldb::WritableFile** result) {
  *result = nullptr;
  std::string name = file_name(path);
  uint64_t reserve = 0;
  {
    std::scoped_lock lock(mutex_);
    if (failure_) return to_status(*failure_);
    if (merging_ && is_log(name)) return to_status(Error(ErrorCode::kBusy, "tables are being merged"));
    // Before creating the file, because freeze() may list the directory at any time.
    if (is_table(name)) unfinished_tables_.insert(name);
    remove_at_thaw_.erase(path);
    reserve = reserved_bytes_;
  }
  OpenFlags flags{.create = true, .exclusive = true};
  // LevelDB begins a log under a lock that readers need. It survives that failure, and the store repeats the write.
  const auto create = [&] { return disk_.open(path, flags); };
  Result<std::unique_ptr<File>> file = is_log(name) ? create() : patiently(create);
  if (file.failed_with(ErrorCode::kExists)) {
    // A checkpoint may have linked the existing file, so replace the name and leave the file unchanged.
    Result<void> removed = disk_.remove(path);
    if (!removed) return to_status(removed.error());
    file = patiently(create);
  }
  if (!file) return to_status(file.error());
  {
    std::scoped_lock lock(mutex_);
    folder_changed_ = true;  // after creating the file: an earlier sync did not include its name
  }
  auto writable = std::make_unique<Writable>(*this, name, std::move(*file));
  if (is_log(name) && log_fill_bytes_ > 0) {
    Result<void> filled = writable->fill_ahead(reserve);
    if (!filled) {
      writable.reset();
      (void)disk_.remove(path);
      return to_status(filled.error());
    }
  }
  std::scoped_lock lock(mutex_);
  if (is_log(name) || is_manifest(name)) lengths_[name] = 0;
  if (is_log(name)) log_ = writable.get();
  *result = writable.release();
  return Status::OK();
}

bool LevelDbEnv::FileExists(const std::string& path) {
  Result<bool> there = disk_.exists(path);
  // LevelDB asks this for CURRENT. If a disk error meant "no", it would create an empty store.
  return !there || *there;
}

Status LevelDbEnv::GetChildren(const std::string& folder, std::vector<std::string>* result) {
  Result<std::vector<std::string>> names = disk_.list(folder);
  if (!names) return to_status(names.error());
  *result = std::move(*names);
  return Status::OK();
}

Status LevelDbEnv::RemoveFile(const std::string& path) {
  std::string name = file_name(path);
  {
    std::scoped_lock lock(mutex_);
    if (frozen_) {
      remove_at_thaw_.insert(path);
      return Status::OK();
    }
    lengths_.erase(name);
    sums_.erase(name);
    removing_.insert(name);
  }
  Result<void> removed = disk_.remove(path);
  std::scoped_lock lock(mutex_);
  removing_.erase(name);
  return status_of(removed);
}

Status LevelDbEnv::CreateDir(const std::string& path) {
  return status_of(disk_.make_folder(path));
}
Status LevelDbEnv::RemoveDir(const std::string& path) {
  return status_of(disk_.remove(path));
}

Status LevelDbEnv::GetFileSize(const std::string& path, uint64_t* size) {
  Result<uint64_t> found = disk_.file_size(path);
  *size = found ? *found : 0;
  return found ? Status::OK() : to_status(found.error());
}

Status LevelDbEnv::RenameFile(const std::string& from, const std::string& to) {
  if (std::optional<Error> failed = failure()) return to_status(*failed);
  Result<void> renamed = disk_.rename(from, to);
  if (!renamed) return to_status(renamed.error());
  Result<void> synced = patiently([&] { return disk_.sync_folder(folder_); });
  if (!synced) fail(synced.error().in(folder_));
  return status_of(synced);
}

Status LevelDbEnv::LockFile(const std::string& path, leveldb::FileLock** lock) {
  *lock = nullptr;
  Result<std::unique_ptr<FolderLock>> taken = disk_.lock_folder(parent_folder(path));
  if (!taken) return to_status(taken.error());
  *lock = new Lock(std::move(*taken));
  return Status::OK();
}

Status LevelDbEnv::UnlockFile(leveldb::FileLock* lock) {
  delete lock;
  return Status::OK();
}

void LevelDbEnv::Schedule(void (*function)(void*), void* argument) {
  merges_->schedule(function, argument);
}

void LevelDbEnv::StartThread(void (*function)(void*), void* argument) {
  leveldb::Env::Default()->StartThread(function, argument);
}

Status LevelDbEnv::GetTestDirectory(std::string*) {
  return Status::NotSupported("no test directory");
}

Status LevelDbEnv::NewLogger(const std::string&, leveldb::Logger** result) {
  *result = make_leveldb_logger(folder_).release();
  return Status::OK();
}

// Only for LevelDB's statistics, which we do not use.
uint64_t LevelDbEnv::NowMicros() {
  return 0;
}

// LevelDB delays writers by a millisecond when compactions fall behind.
void LevelDbEnv::SleepForMicroseconds(int micros) {
  leveldb::Env::Default()->SleepForMicroseconds(micros);
}

}  // namespace cairn

#if __has_feature(thread_sanitizer)
// Debian's LevelDB is not instrumented: ThreadSanitizer cannot see the atomics of its skip list. This suppression also
// hides our Env when LevelDB calls it, so leveldb_env_test.cc calls it directly.
extern "C" const char* __tsan_default_suppressions();
extern "C" const char* __tsan_default_suppressions() {
  return "race:^leveldb::\n";
}
#endif
