#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "fs/client/client.h"

namespace cairn::ops {

namespace {
// Waits until this mount's changes, up to the last one of the inode, are on the masters' disks. Changes that were lost
// with a session are reported once.
Task<Result<void>> sync_changes(Client& client, Inode& inode, RequestId request, StillWanted wanted = {}) {
  Result<void> told = co_await client.journal.wait_told(inode.id(), client.for_writers.deadline(request));
  if (client.master.is_abandoned(request) || (wanted && !wanted())) co_return Error(ErrorCode::kInterrupted);
  inode.synced = true;
  if (inode.losses.take_changes()) {
    if (told) told = Error(ErrorCode::kIo, "unsaved changes were lost when the session ended");
    client.inodes.let_go(inode);
  }
  client.inodes.keep(inode);
  co_return told;
}

constexpr uint64_t kLeftBytesMax = kMiB;

// Whether close() need not wait until the servers have accepted a small file. Its data is then sent together with that
// of others. Its space must be promised, there must be room on the link, and no server may be silent.
bool may_be_left(Client& client, const Inode& inode) {
  const uint64_t bytes = inode.writer()->unsynced_bytes();
  if (!client.journal.usable() || bytes > kLeftBytesMax || !client.servers.silent_servers().empty()) return false;
  return client.shares.are_promised() && !inode.writer()->lacks_space() && client.servers.reserve_for_closed(bytes);
}

// As on NFS, this includes the writes of other handles. Lost data is left to the handle's errors.
Task<Result<void>> close_durably(Client& client, Inode& inode, RequestId request) {
  Result<void> synced;
  if (inode.writer()->uncommitted()) synced = co_await inode.writer()->sync_for_close(request);
  // The mount's previous process may have changed names locally.
  if (synced && inode.in_journal)
    synced = co_await client.journal.wait_told(inode.id(), client.for_writers.deadline(request));
  co_return synced;
}

// Whether the file is certainly outside one of these trees with quotas.
Task<bool> is_outside(Client& client, const Inode& file, const std::vector<InodeId>& trees) {
  if (trees.empty()) co_return false;
  if (const std::vector<InodeId>* known = client.escrow.trees_of(file.attributes))
    co_return !std::ranges::includes(*known, trees);
  const Result<TermsReply> terms = co_await client.master.ask(TermsRequest{.session = {}, .inode = file.id()});
  co_return terms && !std::ranges::includes(terms->limited, trees);
}

Task<Result<void>> wait_saved(Client& client, Deadline deadline) {
  constexpr Duration kLookAgain = std::chrono::milliseconds(100);
  Result<void> waited;
  while (waited && !client.withheld.empty()) {
    if (client.master.patience().is_over(deadline))
      co_return Error(ErrorCode::kIo, std::to_string(client.withheld.size()) + " lost files are not saved yet");
    waited = co_await client.tasks.sleep_for(kLookAgain);
  }
  co_return waited;
}

// Skips the files that are outside one of `trees`. Continues after an error.
Task<Result<void>> sync_files(Client& client, std::vector<InodeId> trees, Deadline deadline) {
  const std::vector<FileSystem::Unsynced> dirty = client.files.unsynced();
  Result<void> result;
  for (const FileSystem::Unsynced& file : dirty) {
    Inode* inode = client.inodes.find(file.inode);
    if (!inode || !inode->writer() || !inode->writer()->uncommitted()) continue;
    if (client.master.patience().is_over(deadline))
      co_return Error(ErrorCode::kIo, std::to_string(client.unsynced().size()) + " files are not on disk yet");
    const Using use(*inode);
    const bool skipped = co_await is_outside(client, *inode, trees);
    if (skipped) continue;
    Result<void> synced = co_await inode->writer()->sync();
    if (!synced && result) result = synced;
  }
  Result<void> told = co_await client.journal.wait_told({}, deadline);
  if (told) told = co_await wait_saved(client, deadline);
  co_return result ? told : result;
}

// The kernel writes the dirty pages of mappings when it drops them.
Task<void> write_mappings_in(Client& client, std::vector<InodeId> trees) {
  if (!client.view.kernel()) co_return;
  co_await client.takeover.wait_for_kernel();
  for (const InodeId id : client.handles.mappable()) {
    Inode& inode = client.inodes.get(id);
    const Using use(inode);
    const bool skipped = co_await is_outside(client, inode, trees);
    if (!skipped) co_await client.view.kernel()->forget_pages(id);
  }
}

// Reports each loss once.
Task<Result<void>> report_losses_in(Client& client, std::vector<InodeId> trees) {
  size_t count = 0;
  const std::set<InodeId> suspects = client.inodes.with_losses();
  for (const InodeId id : suspects) {
    Inode& inode = client.inodes.get(id);
    if (!inode.losses.fails_sync()) continue;
    const Using use(inode);
    const bool skipped = co_await is_outside(client, inode, trees);
    if (skipped) continue;
    (void)inode.losses.take_sync_failure();
    client.inodes.losses_changed(inode);
    ++count;
  }
  if (count == 0) co_return Result<void>();
  co_return Error(ErrorCode::kIo, "earlier changes were lost (files and directories: " + std::to_string(count) +
                                      "): the mount's log names them, and the directories with saved copies");
}

// `done` is shared with the caller, which may stop waiting.
Task<void> sync_with_mappings(Client& client, std::vector<InodeId> trees, Deadline deadline,
                              std::shared_ptr<Promise<void>> done) {
  co_await write_mappings_in(client, trees);
  Result<void> synced = co_await sync_files(client, std::move(trees), deadline);
  done->set(std::move(synced));
}

Task<Result<void>> sync_completely(Client& client, std::vector<InodeId> trees, Deadline deadline) {
  const auto synced = std::make_shared<Promise<void>>(client.world.executor());
  // On a hard mount, the sync of a file outlasts the deadline. Ending it would give errors to the file's programs.
  const Patience::Timer timer(client.master.patience(), client.is_hard() ? deadline : kNever, [synced] {
    synced->set(Error(ErrorCode::kIo, "the servers did not answer in time; the mount keeps the data"));
  });
  if (client.is_hard()) {
    client.tasks.spawn(sync_with_mappings(client, trees, deadline, synced));
  } else {
    co_await sync_with_mappings(client, trees, deadline, synced);
  }
  Result<void> done = co_await synced->future();
  if (done) co_await client.closes.report(deadline.at_most(client.master.request_deadline()));
  if (done) done = co_await report_losses_in(client, std::move(trees));
  co_return done;
}

}  // namespace

Task<Result<void>> flush(Client& client, HandleId id, RequestId request) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  Inode& inode = handle->inode;
  if (!handle->flags.write || !inode.writer()) co_return client.handles.check({.handle = id});
  Using use(inode);
  Result<void> flushed;
  if (client.has_durable_close()) {
    flushed = co_await close_durably(client, inode, request);
  } else if (!may_be_left(client, inode)) {
    flushed = co_await inode.writer()->flush(request);
  }
  if (flushed) flushed = co_await inode.writer()->show_pages();
  Result<void> unseen = client.handles.check({.handle = id});
  co_return flushed ? std::move(unseen) : std::move(flushed);
}

Task<Result<void>> fsync(Client& client, HandleId id, bool data_only, RequestId request, StillWanted wanted) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  Inode& inode = handle->inode;
  Using use(inode);
  const Author by = client.handles.author(request, id);
  Result<void> synced;
  if (inode.writer()) {
    synced = co_await inode.writer()->fsync(data_only, request);
    if (synced) synced = co_await inode.writer()->show_pages();
  }
  if (synced) synced = co_await sync_changes(client, inode, request, wanted);
  if (client.master.is_abandoned(request) || (wanted && !wanted())) co_return Error(ErrorCode::kInterrupted);
  // If the handle was released meanwhile, the file's next fsync must report the loss.
  if (client.handles.find(id) == nullptr && inode.losses.has_lost_data()) co_return Error(ErrorCode::kBadHandle);
  const bool was_lost = client.inodes.take_data_loss(inode);
  Result<void> unseen = client.handles.report(by);
  if (unseen && was_lost) unseen = Error(ErrorCode::kIo, "written data was lost");
  co_return synced ? std::move(unseen) : std::move(synced);
}

// Only changes in the journal can be missing: all others are on the masters' disks when they return.
Task<Result<void>> fsync_directory(Client& client, InodeId directory, RequestId request) {
  Inode& inode = client.inodes.get(directory);
  Using use(inode);
  const Author by = client.handles.author(request);
  Result<void> synced = co_await sync_changes(client, inode, request);
  (void)client.inodes.take_data_loss(inode);  // it has no data, but `cairn sync` must not repeat the report
  co_return synced ? client.handles.check_fence(by) : synced;
}

Task<Result<void>> sync_all(Client& client, Deadline deadline) {
  Result<void> result = co_await sync_files(client, {}, deadline);
  if (result) co_await client.access_times.tell(deadline.at_most(client.world.clock().now() + kAccessTimePeriod));
  co_return result;
}

Task<void> write_mappings(Client& client) {
  return write_mappings_in(client, {});
}

Task<Result<void>> sync_mount(Client& client, TimePoint deadline) {
  Result<void> done = co_await sync_completely(client, {}, deadline);
  if (done) co_await client.access_times.tell(std::min(deadline, client.world.clock().now() + kAccessTimePeriod));
  co_return done;
}

Task<Result<void>> report_losses(Client& client) {
  return report_losses_in(client, {});
}

// A mount does not know the paths of its files, but it knows which quotas they count for.
Task<Result<void>> sync_tree(Client& client, InodeId directory) {
  const Deadline deadline = client.for_writers.deadline();
  Result<void> done = co_await client.journal.wait_told({}, deadline);
  if (!done) co_return done;
  Result<TermsReply> terms = TermsReply();
  if (client.escrow.rules().tree_limits)
    terms = co_await client.master.ask_until(TermsRequest{.session = {}, .inode = directory}, deadline);
  if (!terms) co_return terms.error();
  done = co_await sync_completely(client, std::move(terms->limited), deadline);
  co_return done;
}

// The first sync may be long. The second one takes what the slowed writers have added meanwhile.
Task<Result<void>> drain(Client& client, TimePoint deadline) {
  client.for_writers.brake.apply_forever();
  Result<void> synced = co_await sync_all(client, deadline);
  if (synced) synced = co_await sync_all(client, deadline);
  co_return synced;
}

}  // namespace cairn::ops
