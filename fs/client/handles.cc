#include "fs/client/handles.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/namespace/snapshot_inodes.h"
#include "fs/client/write/file_writer.h"

namespace cairn {

namespace {
// A program that the mount cannot see may guard its files with the lock of another one, as SQLite does. Such files
// usually share a directory. After a remount, that directory is unknown.
bool may_share_hidden_job(const Handles::Handle& one, const Handles::Handle& other) {
  const InodeId here = one.inode.parent, there = other.inode.parent;
  return one.opener == kHiddenJob && other.opener == kHiddenJob && (!here || !there || here == there);
}
}  // namespace

void Handles::keep(Handle& handle) {
  if (!handle.outlives_process) return;
  KeptHandle kept{.handle = handle.id, .inode = handle.inode.id().value};
  if (handle.flags.read) kept.flags |= KeptHandle::kRead;
  if (handle.flags.write) kept.flags |= KeptHandle::kWrite;
  if (handle.flags.append) kept.flags |= KeptHandle::kAppend;
  if (handle.flags.no_atime) kept.flags |= KeptHandle::kNoAtime;
  if (handle.is_fenced) kept.flags |= KeptHandle::kFenced;
  if (handle.error) kept.error = static_cast<uint32_t>(handle.error->code);
  const KeptHandleJobs jobs{.opener = group_of(handle.opener), .locker = group_of(handle.locker)};
  memory_.put(handle.record, kept, bytes_of_record(jobs));
}

Handles::Id Handles::add(Inode& inode, OpenFlagsFs flags, JobId opener, RequestId request) {
  const Id id = next_++;
  const bool is_fenced = flags.write && jobs_.is_fenced(opener);
  Handle handle{.inode = inode, .flags = flags, .id = id, .opener = opener, .is_fenced = is_fenced};
  if (request == 0) keep(handle);
  if (request != 0 && memory_.enabled()) unanswered_[request] = id;
  handles_.emplace(id, std::move(handle));
  if (in_snapshot(inode.id())) in_snapshots_.emplace(id, inode.id());
  return id;
}

void Handles::answering(RequestId request) {
  if (unanswered_.empty()) return;
  const auto opened = unanswered_.extract(request);
  if (Handle* handle = opened ? find(opened.mapped()) : nullptr) keep(*handle);
}

void Handles::end_with_process(Id id) {
  Handle& handle = handles_.at(id);
  handle.outlives_process = false;
  handle.record.erase();
}

void Handles::restore(Inode& inode, StateMemory::Found<KeptHandle> found) {
  const KeptHandle& kept = found.value;
  const auto jobs = take_from_record<KeptHandleJobs>(found.tail);
  auto has = [&kept](KeptHandle::Flag flag) { return (kept.flags & flag) != 0; };
  Handle handle{.inode = inode,
                .flags = {.read = has(KeptHandle::kRead),
                          .write = has(KeptHandle::kWrite),
                          .append = has(KeptHandle::kAppend),
                          .no_atime = has(KeptHandle::kNoAtime)},
                .id = kept.handle,
                .opener = jobs_.of_group(jobs.opener),
                .locker = jobs_.of_group(jobs.locker),
                .is_fenced = has(KeptHandle::kFenced),
                .record = std::move(found.record)};
  if (kept.error != 0) handle.error = Error(error_code_from_wire(static_cast<uint16_t>(kept.error)), "a write failed");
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

// ---------------------------------------------------------------- calls

Author Handles::author(RequestId request, Id id) {
  const JobId caller = jobs_.of_request(request);
  if (is_group(caller)) return {.job = caller, .handle = id};
  if (const Handle* handle = find(id)) return {.job = handle->opener, .handle = id};
  return {.job = caller, .losses_before = request != 0 ? losses_without_group_ : 0};
}

Result<void> Handles::check_fence(Author by) {
  const Handle* handle = find(by.handle);
  const bool is_overtaken = by.losses_before != 0 && by.losses_before != losses_without_group_;
  if (!jobs_.is_fenced(by.job) && (handle == nullptr || !handle->is_fenced) && !is_overtaken) return {};
  return Error(ErrorCode::kIo, "this job has lost a lock or a change: restart it");
}

Result<void> Handles::check(Author by) {
  const Handle* handle = find(by.handle);
  return handle != nullptr && handle->error ? *handle->error : check_fence(by);
}

Result<void> Handles::report(Author by) {
  Result<void> result = check(by);
  if (!result) write_returns(by.handle);
  return result;
}

void Handles::write_returns(Id id) {
  Handle* handle = find(id);
  if (handle != nullptr && std::exchange(handle->error, std::nullopt)) keep(*handle);
}

bool Handles::may_change(Author by, const FileSystem::StillWanted& wanted, Result<void>& why_not) {
  why_not = !wanted || wanted() ? check(by) : Error(ErrorCode::kInterrupted);
  if (const Handle* handle = why_not ? find(by.handle) : nullptr) handle->inode.writer()->will_change(by);
  return why_not.has_value();
}

void Handles::will_lock(Author by) {
  Handle* handle = find(by.handle);
  if (handle != nullptr && std::exchange(handle->locker, by.job) != by.job) keep(*handle);
}

// ---------------------------------------------------------------- events

void Handles::write_failed(InodeId inode, const Error& error) {
  for (auto& [id, handle] : handles_) {
    if (handle.inode.id() != inode || !handle.flags.write) continue;
    handle.error = error;
    keep(handle);
  }
}

// A job that reads and writes the file may have mapped it, or may build on the data that it has read.
void Handles::data_lost(InodeId inode, std::span<const Author> authors, Id opened_before) {
  for (const Author& by : authors)
    fence(by, inode, "data");
  for (const auto& [id, handle] : handles_) {
    const bool depends = handle.inode.id() == inode && handle.flags.read && handle.flags.write && id < opened_before;
    if (depends && !handle.is_fenced) fence({.job = handle.opener, .handle = id}, inode, "data");
  }
}

// The opener counts too, because it may have left the locking to a child, as with `flock 9`.
void Handles::locks_lost(const std::set<Id>& handles) {
  for (const Id id : handles) {
    const Handle* handle = find(id);
    if (handle == nullptr) continue;
    fence({.job = handle->opener, .handle = id}, handle->inode.id(), "a lock");
    fence({.job = handle->locker}, handle->inode.id(), "a lock");
  }
}

void Handles::fence(Author by, InodeId inode, std::string_view what) {
  const auto stop = [this](Handle& handle) {
    if (std::exchange(handle.is_fenced, true)) return;
    handle.first_after_fence = next_;
    keep(handle);
  };
  Handle* const own = find(by.handle);
  const bool has_group = is_group(by.job);
  if (!has_group) ++losses_without_group_;
  const bool is_new = has_group ? !jobs_.is_fenced(by.job) : own != nullptr && !own->is_fenced;
  if (own != nullptr) stop(*own);
  if (!is_new) return;
  if (jobs_.fence(by.job) || !has_group)
    log_warning("client.job_fenced", "group={} inode={} lost={}", has_group ? group_of(by.job) : 0, inode,
                quoted(what));
  for (auto& [id, handle] : handles_) {
    const bool is_of_job = has_group ? handle.opener == by.job : may_share_hidden_job(*own, handle);
    if (is_of_job && handle.flags.write) stop(handle);
  }
}

}  // namespace cairn
