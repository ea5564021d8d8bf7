// Recognizes the locks that SQLite in WAL mode takes on DATABASE-shm. They guard another file, its log, and SQLite
// silently repeats a lock call that fails. So a single EIO on their handle would not tell it that they were lost.
//
// Pure functions.
#pragma once

#include <cstdint>

#include "common/locks/inode_locks.h"

namespace cairn {

inline constexpr uint64_t kSqliteWriterByte = 120;
inline constexpr uint64_t kSqliteLastReaderByte = 127;

// One of the locks that each transaction takes.
inline bool is_sqlite_transaction(const FileLock& lock) {
  return lock.start >= kSqliteWriterByte && lock.end <= kSqliteLastReaderByte;
}

// Its holder appends to the log without any further lock call.
inline bool is_sqlite_writer(const FileLock& lock) {
  return is_sqlite_transaction(lock) && lock.start == kSqliteWriterByte && lock.mode == LockMode::kExclusive;
}

}  // namespace cairn
