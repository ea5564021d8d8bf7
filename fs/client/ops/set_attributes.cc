#include "fs/client/ops/local_changes.h"
#include "fs/client/ops/mutation.h"
#include "fs/client/ops/trim.h"

namespace cairn::ops {

namespace {
SetAttributesOp op_of(InodeId inode, const FileSystem::Changes& changes) {
  return {.inode = inode,
          .mode = changes.mode,
          .uid = changes.uid,
          .gid = changes.gid,
          .size = changes.size,
          .atime = changes.atime,
          .mtime = changes.mtime,
          .atime_now = changes.atime_now,
          .mtime_now = changes.mtime_now,
          .clear_set_id = changes.clear_set_id,
          .clear_set_gid = changes.clear_set_gid,
          .drop_capability = changes.drop_capability,
          .owned_by = changes.owned_by};
}

// False: nothing has changed, and the masters must set the size.
Task<Result<bool>> extend_locally(Client& client, Inode& inode, Author by, SetAttributesOp op) {
  auto possible = [&] {
    if (!client.handles.check_fence(by)) return false;
    return client.gate.is_open() && !client.escrow.any_limits() && may_extend_locally(client, op);
  };
  if (!possible()) co_return false;
  FileWriter& writer = client.files.writer(inode);
  const Result<Semaphore::Permit> admitted = co_await writer.admit(FileWriter::Change::kWrite);
  if (!admitted) co_return admitted.error();
  if (!possible()) co_return false;
  const ChangeGate::Inside inside(client.gate);
  Result<bool> extended = co_await writer.extend(op.size.value_or(0), by, possible);
  co_return extended;
}

// Makes the change, in the journal or at the masters.
Task<Result<MutationReply>> change(Client& client, Inode& inode, FileSystem::Changes changes, Author by) {
  // The masters take the current time from ctime, which never goes back, not even after a wrong clock.
  if (const FileTime now = client.master.now(); inode.attributes.ctime > now + MasterClock::kStandsStillMax.count()) {
    if (changes.size && !changes.mtime) changes.mtime_now = true;
    if (changes.mtime_now) changes.mtime = now;
    if (changes.atime_now) changes.atime = now;
  }
  return change_inode(client, op_of(inode.id(), changes), inode.id(), changes.request, by);
}

// Updates the cache with the result of a change.
Result<AttributesView> learn(Client& client, const Result<MutationReply>& reply) {
  if (!reply) return reply.error();
  client.view.learn(reply->attributes, true);  // the kernel truncates its own pages
  const Attributes seen = client.view.seen(reply->attributes);
  return AttributesView{.attributes = seen, .valid_for = client.view.left_of(seen)};
}

// The masters truncate a file, so they must first receive what was written, unless it lacks space. Writes wait while
// the permit exists.
Task<Result<Semaphore::Permit>> finish_writes(Client& client, Inode& inode) {
  if (!inode.file && inode.attributes.type != FileType::kRegular) co_return Semaphore::Permit();
  FileWriter& writer = client.files.writer(inode);
  Result<Semaphore::Permit> no_writes = co_await writer.admit(FileWriter::Change::kTruncation);
  if (!no_writes) co_return no_writes;
  Result<void> synced = co_await writer.sync();
  // The truncation itself needs no space. A leader of 0.7.0 has given the data up, and the handles get that error.
  if (synced.failed_with(ErrorCode::kNoSpace) && !writer.lacks_space()) synced = co_await writer.sync();
  if (!synced && !writer.lacks_space()) co_return synced.error();
  co_return no_writes;
}

// Drops what this mount has past the new end.
Result<AttributesView> learn_size(Client& client, Inode& inode, const Attributes& before, uint64_t size,
                                  const Result<MutationReply>& reply) {
  if (client.escrow.reserved_to(inode.attributes) != 0u) client.escrow.forget_terms(inode.id());  // reservations end
  if (!reply && inode.writer()) inode.writer()->size_in_doubt();
  if (!reply) return reply.error();
  if (inode.writer()) inode.writer()->truncated(reply->attributes);
  if (size == 0 && inode.losses.begin_again()) client.inodes.keep(inode);
  if (inode.reader()) inode.reader()->forget_layout();
  Result<AttributesView> view = learn(client, reply);
  trim_after_truncation(client, before, reply->attributes);
  return view;
}

Task<Result<AttributesView>> set_size(Client& client, Inode& inode, FileSystem::Changes changes, uint64_t size,
                                      Author by) {
  if (size > kMaxFileSizeBytes) co_return Error(ErrorCode::kFileTooBig);
  if (client.master.actor()) changes.clear_set_id = true;  // also for root, as in prepare_write()
  const bool is_new = !client.effects.has_earlier(changes.request);
  const auto check_fence = [&] { return is_new ? client.handles.check_fence(by) : Result<void>(); };
  if (const Result<void> free = check_fence(); !free) co_return free.error();
  Result<bool> extended = false;
  if (is_new) extended = co_await extend_locally(client, inode, by, op_of(inode.id(), changes));
  if (!extended) co_return extended.error();
  if (*extended) co_return AttributesView{.attributes = client.view.seen(inode.attributes)};
  const Result<Semaphore::Permit> no_writes = co_await finish_writes(client, inode);
  if (!no_writes) co_return no_writes.error();
  if (const Result<void> free = check_fence(); !free) co_return free.error();  // before any data is dropped
  Result<bool> dropped = false;
  if (inode.writer() && inode.writer()->lacks_space()) dropped = co_await inode.writer()->drop_for_truncation(size);
  if (!dropped) co_return dropped.error();
  const Attributes before = inode.attributes;
  // During an open with O_TRUNC, the kernel still writes pages back. Their commit must not restore the old size.
  if (inode.writer()) inode.writer()->set_truncating(true);
  const Result<MutationReply> reply = co_await change(client, inode, changes, by);
  if (inode.writer()) inode.writer()->set_truncating(false);
  if (*dropped && !reply) inode.writer()->truncation_failed();
  co_return learn_size(client, inode, before, size, reply);
}

// Sets the mtime of a file that has a writer.
Task<Result<AttributesView>> set_time(Client& client, Inode& inode, FileSystem::Changes changes, Author by) {
  const bool new_owner = changes.uid.value_or(inode.attributes.uid) != inode.attributes.uid ||
                         changes.gid.value_or(inode.attributes.gid) != inode.attributes.gid;
  FileWriter& writer = *inode.writer();
  // change_inode() cannot report the size while commits are paused.
  if (new_owner && client.escrow.rules().owner_limits) {
    const Result<void> reported = co_await client.charges.report_size(inode.id());
    if (!reported) co_return reported.error();
  }
  const Result<FileWriter::HeldTime> held = co_await writer.hold_time();
  if (!held) co_return held.error();
  // After a crash, writes come back with their own time. So a time that replaces theirs must be set again.
  const RequestId request = changes.request;
  if (held->time && !client.effects.has_earlier(request)) changes.request = 0;
  std::optional<Origins::OnBehalf> on_behalf;
  if (changes.request == 0 && client.origins.is_on()) on_behalf.emplace(client.origins, inode.id(), request);
  const Result<MutationReply> reply = co_await change(client, inode, changes, by);
  if (reply) writer.replace_time(*held, reply->attributes.mtime);
  co_return learn(client, reply);
}
}  // namespace

Task<Result<AttributesView>> set_attributes(Client& client, InodeId id, FileSystem::Changes changes) {
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly);
  Inode& inode = client.inodes.get(id);
  Using use(inode);
  const Author by = client.handles.author(changes.request, changes.handle);
  if (changes.atime || changes.atime_now) co_await client.access_times.forget(id);
  Result<AttributesView> view = AttributesView();
  if (changes.size) {
    view = co_await set_size(client, inode, changes, *changes.size, by);
  } else if ((changes.mtime || changes.mtime_now) && inode.writer()) {
    view = co_await set_time(client, inode, changes, by);
  } else {
    const Result<MutationReply> reply = co_await change(client, inode, changes, by);
    view = learn(client, reply);
  }
  co_return view;
}

}  // namespace cairn::ops
