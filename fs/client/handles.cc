#include "fs/client/handles.h"

#include <algorithm>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "fs/client/sqlite_rules.h"

namespace cairn {

namespace {
KeptHandle kept_form_of(const Handles::Handle& handle) {
  KeptHandle kept{.handle = handle.id, .inode = handle.inode.id().value};
  if (handle.flags.read) kept.flags |= KeptHandle::kRead;
  if (handle.flags.write) kept.flags |= KeptHandle::kWrite;
  if (handle.flags.append) kept.flags |= KeptHandle::kAppend;
  if (handle.flags.no_atime) kept.flags |= KeptHandle::kNoAtime;
  handle.losses.add_to(kept);
  return kept;
}
}  // namespace

Handles::Id Handles::add(Inode& inode, OpenFlagsFs flags, RequestId request) {
  const Id id = next_++;
  Handle handle{.inode = inode, .flags = flags, .losses = {inode.losses, flags.write}, .id = id};
  if (request == 0) memory_.put(handle.record, kept_form_of(handle));
  if (request != 0 && memory_.enabled()) unanswered_[request] = id;
  handles_.emplace(id, std::move(handle));
  if (in_snapshot(inode.id())) in_snapshots_.emplace(id, inode.id());
  return id;
}

void Handles::answering(RequestId request) {
  if (unanswered_.empty()) return;
  const auto opened = unanswered_.extract(request);
  if (Handle* handle = opened ? find(opened.mapped()) : nullptr) memory_.put(handle->record, kept_form_of(*handle));
}

void Handles::restore(Inode& inode, const KeptHandle& kept, Record record) {
  auto has = [&kept](KeptHandle::Flag flag) { return (kept.flags & flag) != 0; };
  Handle handle{.inode = inode,
                .flags = {.read = has(KeptHandle::kRead),
                          .write = has(KeptHandle::kWrite),
                          .append = has(KeptHandle::kAppend),
                          .no_atime = has(KeptHandle::kNoAtime)},
                .losses = {inode.losses, kept},
                .id = kept.handle,
                .record = std::move(record)};
  handles_.emplace(kept.handle, std::move(handle));
  if (in_snapshot(inode.id())) in_snapshots_.emplace(kept.handle, inode.id());
  next_ = std::max(next_, kept.handle + 1);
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

bool Handles::has_mappable() const {
  return std::ranges::any_of(handles_, [](const auto& one) { return one.second.flags.read && one.second.flags.write; });
}

Handles::Handle* Handles::find(Id id) {
  auto found = handles_.find(id);
  return found == handles_.end() ? nullptr : &found->second;
}

template <class Step>
void Handles::update(Handle* handle, const Step& step) {
  if (handle == nullptr) return;
  const KeptHandle before = kept_form_of(*handle);
  step(handle->losses);
  const KeptHandle after = kept_form_of(*handle);
  if (after.flags != before.flags || after.error != before.error) memory_.put(handle->record, after);
}

// ---------------------------------------------------------------- calls

Result<void> Handles::check(Id id, FileLosses::Call call) {
  const Handle* handle = find(id);
  return handle != nullptr ? handle->losses.check(call) : Result<void>();
}

Result<void> Handles::report(Id id, FileLosses::Call call) {
  Result<void> result;
  update(find(id), [&](FileLosses::Handle& losses) { result = losses.report(call); });
  return result;
}

void Handles::write_returns(Id id, const Error& error) {
  update(find(id), [&](FileLosses::Handle& losses) { losses.write_returns(error); });
}

void Handles::write_may_continue(Id id, bool may_continue) {
  update(find(id), [&](FileLosses::Handle& losses) { losses.write_may_continue(may_continue); });
}

Result<void> Handles::end_fsync(Id id, bool data_lost) {
  Result<void> result;
  update(find(id), [&](FileLosses::Handle& losses) { result = losses.end_fsync(data_lost); });
  return result;
}

void Handles::lock_set(Id id, bool unlocked) {
  update(find(id), [unlocked](FileLosses::Handle& losses) { losses.lock_set(unlocked); });
}

bool Handles::may_change(Id id, FileLosses::Call call, const FileSystem::StillWanted& wanted, Result<void>& why_not) {
  why_not = !wanted || wanted() ? check(id, call) : Error(ErrorCode::kInterrupted);
  return why_not.has_value();
}

// ---------------------------------------------------------------- events

void Handles::session_lost() {
  for (auto& [id, handle] : handles_)
    handle.losses.session_ended();
}

void Handles::locks_lost(const std::vector<FileLock>& locks, const std::set<Id>& handles, bool sessions_lapse) {
  const bool stops = sessions_lapse || std::ranges::any_of(locks, is_sqlite_exclusive);
  for (const Id id : handles) {
    Handle* handle = find(id);
    update(handle, [stops](FileLosses::Handle& losses) { losses.lose_locks(stops); });
    // The open transaction would overwrite what other processes have committed since.
    if (handle != nullptr && std::ranges::any_of(locks, is_sqlite_writer)) fail_writers_in(handle->inode.parent);
  }
}

void Handles::fail_writers_in(InodeId directory) {
  for (auto& [id, handle] : handles_) {
    const bool elsewhere = directory && handle.inode.parent && handle.inode.parent != directory;
    if (!elsewhere) update(&handle, [](FileLosses::Handle& losses) { losses.lose_data(); });
  }
}

void Handles::write_failed(InodeId inode, const Error& error) {
  for (auto& [id, handle] : handles_) {
    if (handle.inode.id() == inode) update(&handle, [&](FileLosses::Handle& losses) { losses.write_failed(error); });
  }
}

void Handles::writes_lost(InodeId inode) {
  for (auto& [id, handle] : handles_) {
    if (handle.inode.id() == inode) update(&handle, [](FileLosses::Handle& losses) { losses.lose_data(); });
  }
}

}  // namespace cairn
