// The rules for SQLite, which a single EIO does not stop after a loss (docs/decisions/008-locks.md). In WAL mode it
// locks one file and writes another, so no rule about handles covers it. Add no further rule for one program.
//
// Pure; event-loop thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "common/base/result.h"
#include "common/locks/inode_locks.h"

namespace cairn {

inline constexpr uint64_t kSqliteWriterByte = 120;
inline constexpr uint64_t kSqliteLastReaderByte = 127;
inline constexpr uint64_t kSqlitePendingByte = 0x40000000;
inline constexpr uint64_t kSqliteLastSharedByte = kSqlitePendingByte + 511;

// Its holder changes the database itself, and rolls these changes back after any error. So it must be stopped even
// while sessions do not lapse.
inline bool is_sqlite_exclusive(const FileLock& lock) {
  return lock.start >= kSqlitePendingByte && lock.end == kSqliteLastSharedByte && lock.mode == LockMode::kExclusive;
}

// One of the locks that each transaction in WAL mode takes on DATABASE-shm. SQLite silently repeats such a call.
inline bool is_sqlite_transaction(const FileLock& lock) {
  return lock.start >= kSqliteWriterByte && lock.end <= kSqliteLastReaderByte;
}

// Its holder appends to the log without any further lock call.
inline bool is_sqlite_writer(const FileLock& lock) {
  return is_sqlite_transaction(lock) && lock.start == kSqliteWriterByte && lock.mode == LockMode::kExclusive;
}

// SqliteLog keeps SQLite from using a journal or a write-ahead log that has lost unsynced data. SQLite relies on
// reading such data back, as a local page cache allows. It would take a shortened journal for a complete rollback, and
// continue a log after its gap. So the file fails until the lost part is written again, or its last writer has closed
// it. Each FileWriter has one. It affects only files with SQLite's names.
class SqliteLog {
 public:
  enum class Kind : uint8_t { kNone, kJournal, kLog };
  static Kind kind_of(std::string_view name) {
    if (name.ends_with("-journal")) return Kind::kJournal;
    return name.ends_with("-wal") ? Kind::kLog : Kind::kNone;
  }
  static Error error() { return {ErrorCode::kIo, "SQLite's journal or log has lost data: reopen the database"}; }

  // Call it before each write with an offset. False if the write would leave a gap.
  bool admit_write(uint64_t offset, uint64_t size) {
    if (has_gap() && offset > unsynced_begin_) return false;
    gap_in_ = Kind::kNone;
    unsynced_begin_ = std::min(unsynced_begin_, offset);
    unsynced_end_ = std::max(unsynced_end_, offset + size);
    ++writes_;
    return true;
  }
  uint64_t writes() const { return writes_; }
  // An fsync has succeeded. `writes`: writes() when it began.
  void synced(uint64_t writes) {
    if (writes == writes_) clear();
  }
  void resized(uint64_t size) {
    if (size <= unsynced_begin_) clear();
  }
  void clear() {
    gap_in_ = Kind::kNone;
    unsynced_begin_ = UINT64_MAX;
    unsynced_end_ = 0;
  }
  // The file has lost unsynced data.
  void lose(Kind kind) {
    if (unsynced_end_ > 0) gap_in_ = kind;
  }

  bool has_gap() const { return gap_in_ != Kind::kNone; }
  // The synced transactions of a log stay readable, so that the next one can fill the gap.
  bool may_read(uint64_t offset) const { return !has_gap() || (gap_in_ == Kind::kLog && offset < unsynced_begin_); }
  // SQLite does not read a journal that looks empty. A failing stat() is no way out: it would hide a hot journal.
  uint64_t size_min() const { return gap_in_ == Kind::kJournal ? unsynced_end_ : 0; }

 private:
  Kind gap_in_ = Kind::kNone;
  uint64_t unsynced_begin_ = UINT64_MAX, unsynced_end_ = 0;  // of the writes since the last fsync
  uint64_t writes_ = 0;
};

}  // namespace cairn
