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
Task<Result<bool>> extend_locally(Client& client, Inode& inode, SetAttributesOp op) {
  auto possible = [&] {
    return client.gate.is_open() && !client.escrow.any_limits() && may_extend_locally(client, op);
  };
  if (!possible()) co_return false;
  FileWriter& writer = client.files.writer(inode);
  const Result<Semaphore::Permit> admitted = co_await writer.admit(FileWriter::Change::kWrite);
  if (!admitted) co_return admitted.error();
  if (!possible()) co_return false;
  const ChangeGate::Inside inside(client.gate);
  Result<bool> extended = co_await writer.extend(op.size.value_or(0));
  co_return extended;
}

// Pauses the commits of a file. Without the exclusive lease, first commits the pages that a recall has written.
Task<Result<Semaphore::Permit>> pause_commits(Client& client, Inode& inode) {
  for (;;) {
    Semaphore::Permit no_commits = co_await inode.writer()->pause_commits();
    if (client.leases.exclusive(inode) || !inode.writer()->dirty()) co_return no_commits;
    no_commits = {};
    const Result<void> synced = co_await inode.writer()->sync();
    if (!synced && inode.writer()->dirty()) co_return synced.error();
  }
}
}  // namespace

Task<Result<AttributesView>> set_attributes(Client& client, InodeId id, FileSystem::Changes changes) {
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly);
  if (changes.size && *changes.size > kMaxFileSizeBytes) co_return Error(ErrorCode::kFileTooBig);
  if (changes.size && client.master.actor()) changes.clear_set_id = true;  // also for root, as in prepare_write()
  Inode& inode = client.inodes.get(id);
  Using use(inode);
  const bool done_before = client.effects.has_earlier(changes.request);
  // Without its lock, a truncation would cut off what others have written since.
  const SessionId only_in = client.locks.session_of(id, changes.handle);
  if (changes.size && !done_before) {
    if (const Result<void> locked = client.handles.check_locks(changes.handle); !locked) co_return locked.error();
    Result<bool> extended = co_await extend_locally(client, inode, op_of(id, changes));
    if (!extended) co_return extended.error();
    if (*extended) co_return AttributesView{.attributes = client.view.seen(inode.attributes)};
  }
  Result<Semaphore::Permit> no_writes = Semaphore::Permit();
  if (changes.size && (inode.file || inode.attributes.type == FileType::kRegular)) {
    no_writes = co_await client.files.writer(inode).admit(FileWriter::Change::kTruncation);
    if (!no_writes) co_return no_writes.error();
    // The master truncates the file, so it must first receive what was written before.
    Result<void> synced = co_await inode.writer()->sync();
    // Data without space is given up, and the handles get that error. The truncation itself needs no space.
    if (synced.failed_with(ErrorCode::kNoSpace)) synced = co_await inode.writer()->sync();
    if (synced && !done_before) synced = client.handles.check_locks(changes.handle);  // lost during the waits
    if (!synced) co_return synced.error();
  }
  const bool new_owner = changes.uid.value_or(inode.attributes.uid) != inode.attributes.uid ||
                         changes.gid.value_or(inode.attributes.gid) != inode.attributes.gid;
  // change_inode() cannot report the size while commits are paused.
  if (new_owner && client.escrow.rules().owner_limits && (changes.mtime || changes.mtime_now)) {
    const Result<void> reported = co_await client.charges.report_size(id);
    if (!reported) co_return reported.error();
  }
  if (changes.atime || changes.atime_now) co_await client.access_times.forget(id);
  Result<Semaphore::Permit> no_commits = Semaphore::Permit();
  std::optional<FileTime> written;
  bool sets_mtime = changes.mtime || changes.mtime_now;
  if (sets_mtime && inode.writer()) {
    no_commits = co_await pause_commits(client, inode);
    if (!no_commits) co_return no_commits.error();
    // Only the exclusive holder's request goes first at the masters. Another request may wait there for a recall, and
    // that recall for a commit of mapped pages. During a truncation, the kernel writes no pages.
    const bool stays_paused = changes.size || (client.leases.exclusive(inode) && inode.writer()->uncommitted());
    written = inode.writer()->set_time_aside();
    if (!stays_paused) no_commits = Semaphore::Permit();
  }
  // After a crash, writes come back with their own time. So a time that replaces theirs must be set again.
  const RequestId request = written && !changes.size && !done_before ? 0 : changes.request;
  std::optional<Origins::OnBehalf> on_behalf;
  if (request == 0 && client.origins.is_on()) on_behalf.emplace(client.origins, id, changes.request);
  // The masters take the current time from ctime, which never goes back, not even after a wrong clock.
  if (const FileTime now = client.master.now(); inode.attributes.ctime > now + MasterClock::kStandsStillMax.count()) {
    if (changes.size && !changes.mtime) changes.mtime_now = true;
    if (changes.mtime_now) changes.mtime = now;
    if (changes.atime_now) changes.atime = now;
  }
  const Attributes before = inode.attributes;
  Result<MutationReply> reply = co_await change_inode(client, op_of(id, changes), id, request, only_in);
  if (reply.failed_with(ErrorCode::kIo)) (void)client.handles.check_locks(changes.handle);  // this error reports them
  if (changes.size && client.escrow.reserved_to(inode.attributes) != 0u)
    client.escrow.forget_terms(id);     // truncating frees reservations
  FileWriter* writer = inode.writer();  // it may have been created meanwhile
  if (written && writer) writer->time_is(reply ? reply->attributes.mtime : *written, reply.has_value());
  if (!reply && writer && changes.size) writer->size_in_doubt();
  if (!reply) co_return reply.error();
  if (writer && changes.size) writer->truncated(reply->attributes);
  if (changes.size == 0U && std::exchange(inode.incomplete, false)) client.inodes.keep(inode);
  if (inode.reader() && changes.size) inode.reader()->forget_layout();
  client.view.learn(reply->attributes, true);  // the kernel truncates its own pages
  if (changes.size) trim_after_truncation(client, before, reply->attributes);
  Attributes seen = client.view.seen(reply->attributes);
  co_return AttributesView{.attributes = seen, .valid_for = client.view.left_of(seen)};
}

}  // namespace cairn::ops
