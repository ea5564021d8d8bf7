// FileLosses has the rules for lost data, changes and locks: events go in, and the error of each call comes out
// (docs/consistency.md, "Write errors"). Each Inode has one, and each of its open handles a FileLosses::Handle.
//
// The file's losses outlive its handles, because programs sync or rename files that others have closed. One EIO from
// write or fsync reports everything that a handle has lost until then.
//
// Pure; event-loop thread only. After an event, Inodes and Handles store the state for the mount's next process.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "common/base/result.h"
#include "fs/client/state/records.h"

namespace cairn {

class FileLosses {
 public:
  enum class Call : uint8_t {
    kWrite,
    kFsync,
    kClose,
    kTruncate,
    kAllocate,   // fallocate(2) that only reserves space
    kOverwrite,  // fallocate(2) that zeroes data, and copy_file_range(2)
    kLock,
    kSqliteLock,  // is_sqlite_transaction()
  };
  class Handle;

  FileLosses() = default;
  explicit FileLosses(const KeptInode& kept);
  uint32_t kept_flags() const;  // of KeptInode

  // ---- events
  void lose_data() { data_ = incomplete_ = fails_sync_ = true; }
  // Changes in the journal were lost. `answered`: their calls had already succeeded.
  void lose_changes(bool answered);
  // The file is emptied, or gets its first writer. Returns whether it was incomplete.
  bool begin_again() { return std::exchange(incomplete_, false); }

  // ---- reports. Each returns whether there is such a loss, which then counts as reported.
  bool take_data();  // by an fsync or a rename; or the data is no longer needed
  bool take_changes() { return std::exchange(changes_, false); }          // by an fsync
  bool take_sync_failure() { return std::exchange(fails_sync_, false); }  // by `cairn sync`

  bool any() const { return data_ || changes_ || fails_sync_; }
  bool has_lost_data() const { return data_; }
  bool fails_sync() const { return fails_sync_; }
  // Whether data was lost since begin_again(), reported or not.
  bool is_incomplete() const { return incomplete_; }

 private:
  bool data_ = false;
  bool changes_ = false;
  bool fails_sync_ = false;
  bool incomplete_ = false;
};

class FileLosses::Handle {
 public:
  // `file` must outlive it.
  Handle(FileLosses& file, bool writes) : file_(file), writes_(writes), after_data_loss_(file.data_) {}
  Handle(FileLosses& file, const KeptHandle& kept);
  void add_to(KeptHandle& kept) const;

  // ---- events
  // The file's writer has a new error, which replaces the previous one.
  void write_failed(const Error& error);
  // Data may be lost, but the file's writer does not know that.
  void lose_data();
  // `stops`: the handle cannot change the file until lock_set().
  void lose_locks(bool stops);
  // A lock or unlock has succeeded. Either shows that the program no longer relies on its lost locks.
  void lock_set(bool unlocked);
  // Earlier errors do not cover the losses of this session.
  void session_ended() { knows_lost_changes_ = false; }
  // See FileSystem::write_may_continue().
  void write_may_continue(bool may_continue) { may_be_in_call_ = may_continue; }

  // ---- calls
  // The error that the call must return. It does not count as reported.
  Result<void> check(Call call) const;
  // The same for a program that receives the error.
  Result<void> report(Call call);
  // A program receives this error from a write, in place of the writer's latest one.
  void write_returns(const Error& error);
  void begin_fsync();
  // Instead of report(). `data_lost`: the result of FileLosses::take_data().
  Result<void> end_fsync(bool data_lost);
  // The writer's latest error, unless it was reported.
  Result<void> write_error() const { return write_error_ ? Result<void>(*write_error_) : Result<void>(); }

 private:
  void reported(const Error& error);

  FileLosses& file_;
  const bool writes_;
  bool after_data_loss_;  // it was opened while the file had lost data
  bool locks_lost_ = false;
  bool needs_lock_ = false;
  bool knows_lost_changes_ = false;  // it has returned EIO since the file lost changes
  bool may_be_in_call_ = false;
  std::optional<ErrorCode> data_error_;  // not from this process's writer
  std::optional<Error> write_error_;
};

}  // namespace cairn
