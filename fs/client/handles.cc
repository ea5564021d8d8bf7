#include "fs/client/handles.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "fs/client/sqlite_locks.h"
#include "fs/client/write/file_writer.h"

namespace cairn {

namespace {
bool has_unseen_write_error(const Handles::Handle& handle) {
  const FileWriter* writer = handle.inode.writer();
  return writer && handle.flags.write && handle.errors_seen != writer->error_count();
}

Error lost_locks_error() {
  return {ErrorCode::kIo, "locks of this handle were lost"};
}

Result<void> first_unseen_error(const Handles::Handle& handle) {
  if (handle.locks_lost || handle.needs_lock) return lost_locks_error();
  if (handle.earlier_error) return Error(*handle.earlier_error, "written data was lost");
  if (has_unseen_write_error(handle)) return handle.inode.writer()->last_error();
  return {};
}
}  // namespace

Handles::Id Handles::add(Inode& inode, OpenFlagsFs flags) {
  Id id = next_++;
  Handle handle{.inode = inode, .flags = flags, .after_loss = inode.data_lost, .id = id};
  if (flags.write) handle.errors_seen = inode.writer()->error_count();
  keep(handles_.emplace(id, std::move(handle)).first->second);
  if (in_snapshot(inode.id())) in_snapshots_.emplace(id, inode.id());
  return id;
}

void Handles::remove(Id id) {
  handles_.erase(id);
  in_snapshots_.erase(id);
}

std::set<InodeId> Handles::mappable() const {
  std::set<InodeId> files;
  for (const auto& [id, handle] : handles_) {
    if (handle.flags.read && handle.flags.write) files.insert(handle.inode.id());
  }
  return files;
}

Handles::Handle* Handles::find(Id id) {
  auto found = handles_.find(id);
  return found == handles_.end() ? nullptr : &found->second;
}

// ---------------------------------------------------------------- errors

bool Handles::take_locks_lost(Handle& handle) {
  if (!std::exchange(handle.locks_lost, false)) return false;
  keep(handle);
  return true;
}

Result<void> Handles::check_locks(Id id) {
  Handle* handle = find(id);
  if (handle && (take_locks_lost(*handle) || handle->needs_lock)) return lost_locks_error();
  return {};
}

bool Handles::may_change(Id id, const FileSystem::StillWanted& wanted, Result<void>& why_not) {
  why_not = !wanted || wanted() ? peek_error(id) : Error(ErrorCode::kInterrupted);
  return why_not.has_value();
}

Result<void> Handles::unseen_error(Handle& handle) {
  Result<void> unseen = first_unseen_error(handle);
  if (unseen) return unseen;
  handle.earlier_error.reset();
  error_told(handle.id, unseen.error());
  return unseen;
}

Result<void> Handles::unseen_error(Id id) {
  Handle* handle = find(id);
  return handle ? unseen_error(*handle) : Result<void>();
}

Result<void> Handles::peek_error(Id id) {
  const Handle* handle = find(id);
  return handle ? first_unseen_error(*handle) : Result<void>();
}

void Handles::error_told(Id id, const Error& error) {
  Handle* handle = find(id);
  if (!handle) return;
  if (handle->inode.writer()) handle->errors_seen = handle->inode.writer()->error_count();
  if (error.as_errno() == EIO) {
    handle->locks_lost = false;
    handle->earlier_error.reset();
    handle->knows_changes_lost = handle->inode.changes_lost;
  }
  keep(*handle);
}

Result<void> Handles::unseen_error_of_write(Handle& handle) {
  Result<void> unseen = first_unseen_error(handle);
  return unseen || end_call(handle) ? unseen : unseen_error(handle);
}

void Handles::write_error_told(Id id, const Error& error) {
  Handle* handle = find(id);
  if (handle && !end_call(*handle)) error_told(id, error);
}

void Handles::write_may_continue(Id id, bool may_continue) {
  Handle* handle = find(id);
  if (handle && std::exchange(handle->may_be_in_call, may_continue) != may_continue) keep(*handle);
}

bool Handles::end_call(Handle& handle) {
  if (!std::exchange(handle.may_be_in_call, false)) return false;
  keep(handle);
  return true;
}

void Handles::session_lost() {
  for (auto& [id, handle] : handles_)
    handle.knows_changes_lost = false;
}

void Handles::locks_lost(const std::vector<FileLock>& locks, const std::set<Id>& handles) {
  for (Id id : handles) {
    Handle* handle = find(id);
    if (!handle) continue;
    handle->locks_lost = true;
    // In both cases, the open transaction would overwrite what other processes have committed since.
    if (std::ranges::any_of(locks, is_sqlite_exclusive)) handle->needs_lock = true;
    if (std::ranges::any_of(locks, is_sqlite_writer)) fail_writers_in(handle->inode.parent);
    keep(*handle);
  }
}

void Handles::lock_taken(Id id) {
  Handle* handle = find(id);
  if (handle && !handle->locks_lost && std::exchange(handle->needs_lock, false)) keep(*handle);
}

void Handles::fail_writers_in(InodeId directory) {
  for (auto& [id, handle] : handles_) {
    const bool elsewhere = directory && handle.inode.parent && handle.inode.parent != directory;
    if (elsewhere || !handle.flags.write) continue;
    handle.earlier_error = ErrorCode::kIo;
    keep(handle);
  }
}

// ---------------------------------------------------------------- for the mount's next process

void Handles::keep(Handle& handle) {
  KeptHandle kept{.handle = handle.id, .inode = handle.inode.id().value};
  if (handle.flags.read) kept.flags |= KeptHandle::kRead;
  if (handle.flags.write) kept.flags |= KeptHandle::kWrite;
  if (handle.flags.append) kept.flags |= KeptHandle::kAppend;
  if (handle.flags.no_atime) kept.flags |= KeptHandle::kNoAtime;
  if (handle.locks_lost) kept.flags |= KeptHandle::kLocksLost;
  if (handle.needs_lock) kept.flags |= KeptHandle::kNeedsLock;
  if (handle.after_loss) kept.flags |= KeptHandle::kAfterLoss;
  if (handle.may_be_in_call) kept.flags |= KeptHandle::kMayBeInCall;
  if (has_unseen_write_error(handle)) kept.error = static_cast<uint32_t>(handle.inode.writer()->last_error().code);
  if (handle.earlier_error) kept.error = static_cast<uint32_t>(*handle.earlier_error);
  memory_.put(handle.record, kept);
}

void Handles::keep_errors(InodeId inode) {
  for (auto& [id, handle] : handles_) {
    if (handle.inode.id() == inode && handle.record) keep(handle);
  }
}

void Handles::restore(Inode& inode, const KeptHandle& kept, Record record) {
  auto has = [&kept](KeptHandle::Flag flag) { return (kept.flags & flag) != 0; };
  Handle handle{.inode = inode,
                .flags = {.read = has(KeptHandle::kRead),
                          .write = has(KeptHandle::kWrite),
                          .append = has(KeptHandle::kAppend),
                          .no_atime = has(KeptHandle::kNoAtime)},
                .locks_lost = has(KeptHandle::kLocksLost),
                .needs_lock = has(KeptHandle::kNeedsLock),
                .may_be_in_call = has(KeptHandle::kMayBeInCall),
                .after_loss = has(KeptHandle::kAfterLoss),
                .id = kept.handle,
                .record = std::move(record)};
  if (kept.error != 0) handle.earlier_error = error_code_from_wire(static_cast<uint16_t>(kept.error));
  handles_.emplace(kept.handle, std::move(handle));
  if (in_snapshot(inode.id())) in_snapshots_.emplace(kept.handle, inode.id());
  next_ = std::max(next_, kept.handle + 1);
}

void Handles::writes_lost(const Inode& inode) {
  if (!inode.writer()) return;  // no handle can write
  for (auto& [id, handle] : handles_) {
    if (&handle.inode != &inode || !handle.flags.write) continue;
    handle.earlier_error = ErrorCode::kIo;
    keep(handle);
  }
}

}  // namespace cairn
