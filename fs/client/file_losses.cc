#include "fs/client/file_losses.h"

#include <cerrno>

namespace cairn {

namespace {
// The losses that a call's error reports.
enum class LossReport : uint8_t { kNothing, kLocks, kEverything };

struct LossRule {
  bool fails_for_locks = false;  // that were lost, until that is reported
  bool fails_for_data = false;   // likewise
  bool needs_lock = false;       // it also fails afterwards, until the handle locks or unlocks
  LossReport reports = LossReport::kNothing;
};

LossRule loss_rule_of(FileLosses::Call call) {
  using enum FileLosses::Call;
  switch (call) {
    case kWrite:
      return {.fails_for_locks = true, .fails_for_data = true, .needs_lock = true, .reports = LossReport::kEverything};
    case kFsync:
      return {.fails_for_locks = true, .fails_for_data = true, .reports = LossReport::kEverything};
    case kClose:  // a child process closes inherited descriptors without looking at the result
      return {.fails_for_locks = true, .fails_for_data = true};
    case kOverwrite:  // programs ignore the error, or fall back to writing
      return {.fails_for_locks = true, .fails_for_data = true, .needs_lock = true};
    case kTruncate:
      return {.fails_for_locks = true, .needs_lock = true, .reports = LossReport::kLocks};
    case kAllocate:
      return {.needs_lock = true};
    case kLock:  // a program that only takes its lock again must not get a successful fsync
      return {.fails_for_locks = true, .reports = LossReport::kLocks};
    // SQLite must reopen its database. It never retakes the locks that keep other processes from deleting its log.
    case kSqliteLock:
      return {.fails_for_locks = true};
  }
  return {};
}
}  // namespace

// ---------------------------------------------------------------- the file

FileLosses::FileLosses(const KeptInode& kept)
    : data_((kept.flags & KeptInode::kDataLost) != 0),
      changes_((kept.flags & KeptInode::kChangesLost) != 0),
      fails_sync_((kept.flags & KeptInode::kFailsSync) != 0),
      incomplete_((kept.flags & KeptInode::kIncomplete) != 0) {}

uint32_t FileLosses::kept_flags() const {
  uint32_t flags = 0;
  if (data_) flags |= KeptInode::kDataLost;
  if (changes_) flags |= KeptInode::kChangesLost;
  if (fails_sync_) flags |= KeptInode::kFailsSync;
  if (incomplete_) flags |= KeptInode::kIncomplete;
  return flags;
}

void FileLosses::lose_changes(bool answered) {
  changes_ = true;
  fails_sync_ = fails_sync_ || answered;
}

bool FileLosses::take_data() {
  fails_sync_ = fails_sync_ && changes_;
  return std::exchange(data_, false);
}

// ---------------------------------------------------------------- a handle

FileLosses::Handle::Handle(FileLosses& file, const KeptHandle& kept)
    : file_(file),
      writes_((kept.flags & KeptHandle::kWrite) != 0),
      after_data_loss_((kept.flags & KeptHandle::kAfterLoss) != 0),
      locks_lost_((kept.flags & KeptHandle::kLocksLost) != 0),
      needs_lock_((kept.flags & KeptHandle::kNeedsLock) != 0),
      may_be_in_call_((kept.flags & KeptHandle::kMayBeInCall) != 0) {
  if (kept.error != 0) data_error_ = error_code_from_wire(static_cast<uint16_t>(kept.error));
}

void FileLosses::Handle::add_to(KeptHandle& kept) const {
  if (after_data_loss_) kept.flags |= KeptHandle::kAfterLoss;
  if (locks_lost_) kept.flags |= KeptHandle::kLocksLost;
  if (needs_lock_) kept.flags |= KeptHandle::kNeedsLock;
  if (may_be_in_call_) kept.flags |= KeptHandle::kMayBeInCall;
  if (write_error_) kept.error = static_cast<uint32_t>(write_error_->code);
  if (data_error_) kept.error = static_cast<uint32_t>(*data_error_);
}

void FileLosses::Handle::write_failed(const Error& error) {
  if (writes_) write_error_ = error;
}

void FileLosses::Handle::lose_data() {
  if (writes_) data_error_ = ErrorCode::kIo;
}

void FileLosses::Handle::lose_locks(bool stops) {
  locks_lost_ = true;
  needs_lock_ = needs_lock_ || stops;
}

// A loss that is not reported yet came during the call, and may include the new lock.
void FileLosses::Handle::lock_set(bool unlocked) {
  if (unlocked || !locks_lost_) needs_lock_ = false;
}

Result<void> FileLosses::Handle::check(Call call) const {
  const LossRule rule = loss_rule_of(call);
  if ((rule.fails_for_locks && locks_lost_) || (rule.needs_lock && needs_lock_))
    return Error(ErrorCode::kIo, "locks of this handle were lost");
  if (!rule.fails_for_data) return {};
  return data_error_ ? Error(*data_error_, "written data was lost") : write_error();
}

Result<void> FileLosses::Handle::report(Call call) {
  Result<void> result = check(call);
  // The kernel hides the error of a write's later part behind a short count. The next write begins a new call.
  if (result || (call == Call::kWrite && std::exchange(may_be_in_call_, false))) return result;
  const LossReport reports = loss_rule_of(call).reports;
  if (reports == LossReport::kLocks) locks_lost_ = false;
  if (reports == LossReport::kEverything) {
    data_error_.reset();
    reported(result.error());
  }
  return result;
}

void FileLosses::Handle::write_returns(const Error& error) {
  if (!std::exchange(may_be_in_call_, false)) reported(error);
}

void FileLosses::Handle::reported(const Error& error) {
  write_error_.reset();
  if (error.as_errno() != EIO) return;
  locks_lost_ = false;
  data_error_.reset();
  knows_lost_changes_ = file_.changes_;
}

void FileLosses::Handle::begin_fsync() {
  if (std::exchange(knows_lost_changes_, false)) file_.changes_ = false;
}

// A handle that could write at the time of the loss has its own error, which a write may have reported already.
Result<void> FileLosses::Handle::end_fsync(bool data_lost) {
  const bool had_own_error = writes_ && !std::exchange(after_data_loss_, false);
  Result<void> own = report(Call::kFsync);
  return data_lost && !had_own_error ? Error(ErrorCode::kIo, "written data was lost") : std::move(own);
}

}  // namespace cairn
