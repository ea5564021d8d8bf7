// LevelDbEnv: the operating system interface of LevelDB, on top of Disk. It adds guarantees that LevelDB needs and
// POSIX does not give (docs/internals/protocol.md, "Versions" 4):
//  - A log is synced before it is closed, so a batch in a later log never outlives one in an earlier log.
//  - A log's name is durable before its first sync returns, and table names are durable before the manifest that lists
//    them. A rename (CURRENT) is followed by a sync of the directory.
//  - An existing file is replaced, never truncated: a table that a checkpoint has linked stays unchanged, even if
//    LevelDB uses its number again.
//  - After a failed write or sync of a log, every later write and sync fails (fsyncgate).
//  - Space for a batch is allocated before LevelDB writes it: a log record that is cut short by a full disk would make
//    all later records of that log unreadable.
//  - Calls wait during a shortage (shortage.h), because LevelDB stops writing after an error in its background work.
//
// Thread-safe. One Env serves one store and must outlive its DB; the Disk must outlive the Env. Compiled without RTTI,
// as LevelDB is.
#pragma once

#include <condition_variable>
#include <leveldb/env.h>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/kv/table_sums.h"
#include "common/runtime/disk.h"

namespace cairn {

class MergeThread;

// Forwards LevelDB's own messages to our log, at debug level.
std::unique_ptr<leveldb::Logger> make_leveldb_logger(std::string folder);

class LevelDbEnv : public leveldb::Env {
 public:
  // Logs are filled with zeros `log_fill_bytes` ahead: a synced write then changes no metadata of the file.
  LevelDbEnv(Disk& disk, std::string folder, uint64_t log_fill_bytes, bool sync_closed_logs = true);
  ~LevelDbEnv() override;

  // While one exists, reads of tables on its thread fail with kAgain instead of waiting for the disk, and so does
  // LevelDB's Get. (A table that is not open yet is opened anyway.)
  class CachedReadsOnly {
   public:
    CachedReadsOnly();
    ~CachedReadsOnly();
    CachedReadsOnly(const CachedReadsOnly&) = delete;
    CachedReadsOnly& operator=(const CachedReadsOnly&) = delete;
  };

  // Call it after each attempt that has met a shortage, with the number of earlier ones. Sleeps and returns true,
  // unless the shortage has lasted too long.
  static bool wait_for_resources(int attempts, const Error& error);
  // How often that has returned false on this thread.
  static uint64_t waits_given_up();

  // Must exist while CompactRange runs. LevelDB 1.23 dereferences a null pointer if, in the meantime, a write fails to
  // sync its log, or begins a new log and the table of the old one fails. So a write that needs a new log fails with
  // kBusy and has no effect, and a failed sync returns only after the merge. Create one at a time, while no write runs.
  class Merge {
   public:
    explicit Merge(LevelDbEnv& env);
    ~Merge();
    Merge(const Merge&) = delete;
    Merge& operator=(const Merge&) = delete;

   private:
    LevelDbEnv& env_;
  };
  void wait_for_merge();

  // Allocates space for `bytes` more in the log. Call it before each write. kNoSpace: nothing has changed.
  Result<void> reserve_log(uint64_t bytes);
  // The error that makes all writes fail, if there was one.
  std::optional<Error> failure() const;

  // Checksums of tables that earlier processes have written. Call it before LevelDB is opened.
  void add_sums(TableSums sums) { sums_.merge(sums); }

  // The content of a checkpoint: finished tables (to be linked), and how much of each log and manifest (to be copied).
  struct Frozen {
    std::vector<std::string> tables;
    std::map<std::string, uint64_t> copies;
    TableSums sums;  // of the tables that this process has written, and from add_sums()
  };
  // Call it while no write runs. Files are not removed until thaw().
  Result<Frozen> freeze();
  void thaw();

  leveldb::Status NewSequentialFile(const std::string& path, leveldb::SequentialFile** result) override;
  leveldb::Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** result) override;
  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** result) override;
  bool FileExists(const std::string& path) override;
  leveldb::Status GetChildren(const std::string& folder, std::vector<std::string>* result) override;
  leveldb::Status RemoveFile(const std::string& path) override;
  leveldb::Status CreateDir(const std::string& path) override;
  leveldb::Status RemoveDir(const std::string& path) override;
  leveldb::Status GetFileSize(const std::string& path, uint64_t* size) override;
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;
  leveldb::Status LockFile(const std::string& path, leveldb::FileLock** lock) override;
  leveldb::Status UnlockFile(leveldb::FileLock* lock) override;
  void Schedule(void (*function)(void*), void* argument) override;
  void StartThread(void (*function)(void*), void* argument) override;
  leveldb::Status GetTestDirectory(std::string* path) override;
  leveldb::Status NewLogger(const std::string& path, leveldb::Logger** result) override;
  uint64_t NowMicros() override;
  void SleepForMicroseconds(int micros) override;

 private:
  class Writable;

  void fail(const Error& error);
  Result<void> sync_folder_if_changed();
  void finished(const std::string& name, TableSum sum);

  Disk& disk_;
  const std::string folder_;
  const uint64_t log_fill_bytes_;
  const bool sync_closed_logs_;
  std::unique_ptr<MergeThread> merges_;

  // Held while the directory is synced: other syncs wait for the result. Taken before mutex_.
  std::mutex folder_sync_mutex_;
  mutable std::mutex mutex_;
  std::optional<Error> failure_;
  bool folder_changed_ = false;  // a new name may not be durable yet
  std::set<std::string> unfinished_tables_;
  TableSums sums_;                           // of finished tables
  std::map<std::string, uint64_t> lengths_;  // of the logs and manifests of this process, without the zeros ahead
  std::set<std::string> removing_;           // names that are being removed
  bool merging_ = false;
  std::condition_variable merge_ended_;
  bool frozen_ = false;
  std::set<std::string> remove_at_thaw_;  // paths
  Writable* log_ = nullptr;               // the newest log
  uint64_t reserved_bytes_ = 0;           // for the current write, in case it begins a new log
};

}  // namespace cairn
