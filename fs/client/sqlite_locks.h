// Recognizes the locks of SQLite, because a single EIO on their handle does not stop SQLite when they are lost
// (docs/decisions/008-locks.md).
//
// Pure functions.
#pragma once

#include <cstdint>

#include "common/locks/inode_locks.h"

namespace cairn {

inline constexpr uint64_t kSqliteWriterByte = 120;
inline constexpr uint64_t kSqliteLastReaderByte = 127;
inline constexpr uint64_t kSqlitePendingByte = 0x40000000;
inline constexpr uint64_t kSqliteLastSharedByte = kSqlitePendingByte + 511;

// Its holder changes the database itself, and rolls these changes back after any error.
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

}  // namespace cairn
