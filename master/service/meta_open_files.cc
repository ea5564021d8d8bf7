#include "master/service/meta_open_files.h"

#include <algorithm>
#include <vector>

#include "common/namespace/snapshot_inodes.h"
#include "master/core/command_limits.h"
#include "master/service/closed_orphans.h"

namespace cairn {

namespace {
Error removed_meanwhile(InodeId inode) {
  return Error(ErrorCode::kStale, "inode " + to_string(inode) + " has been removed");
}
}  // namespace

Task<Result<AttributesReply>> MetaOpenFiles::open(OpenRequest request, TimePoint deadline) {
  if (request.write && in_snapshot(request.inode)) co_return Error(ErrorCode::kReadOnly, "snapshots are read-only");
  // An operation that removes the last name relies on the list of sessions that have the file open. Do not change the
  // list until the operation is done.
  Result<void> removed = co_await removals_.wait_over(request.inode, deadline);
  if (!removed) co_return removed.error();
  // A new leader learns what is open when the sessions report it.
  const bool was_open = open_files_.has(request.session, request.inode) || !sessions_.has_said(request.session);
  open_files_.open(request.session, request.inode);
  // Otherwise this session could still be among the holders below, and be removed from them just afterwards.
  Result<void> closed = co_await wait_closed(request.session, request.inode, deadline);
  if (!closed) co_return closed.error();
  // A mount reports an open file while it handles a recall. After a lapse, another mount may be writing the file.
  Result<MetaLeases::Seen> seen = MetaLeases::Seen();
  if (request.is_open) {
    const Result<Attributes> stored = co_await leases_.attributes_of(request.inode);
    seen = stored ? Result<MetaLeases::Seen>(MetaLeases::Seen{.attributes = *stored, .mark = {}}) : stored.error();
  } else {
    seen = co_await leases_.written_attributes(request.session, request.inode, deadline, /*needs_end=*/true);
  }
  // After an error, the file still counts as open until the client closes it: the client may have sent the request
  // again, and both share one entry in the list.
  if (!seen) co_return seen.error();
  if (seen->attributes.nlink == 0) {
    // The last name was removed while this request was on its way. The file only exists for sessions that had it open
    // then. The removal may have counted this request, but the mount that wrote the file may have dropped its data.
    if (!was_open) co_return removed_meanwhile(request.inode);
    auto ask = [inode = request.inode](Machine& machine, ReadMode mode) { return machine.orphan_holders(inode, mode); };
    Result<std::vector<SessionId>> holders = co_await core_.read(ask);
    if (!holders) co_return holders.error();
    if (std::ranges::find(*holders, request.session) == holders->end()) co_return removed_meanwhile(request.inode);
  }
  co_return AttributesReply{.attributes = seen->attributes, .lease = leases_.share(request.session, *seen)};
}

Task<Result<void>> MetaOpenFiles::wait_closed(SessionId session, InodeId inode, TimePoint deadline) {
  while (closing_.contains({session, inode})) {
    Result<void> waited = co_await closed_.wait_until(core_.world().clock(), deadline);
    if (!waited) co_return Error(ErrorCode::kTimeout, "inode " + to_string(inode) + " is still being closed");
  }
  co_return Result<void>();
}

Task<Result<EmptyReply>> MetaOpenFiles::close(CloseRequest request, TimePoint deadline) {
  // Do this before waiting: a file that is opened again in the meantime must count as open.
  for (InodeId inode : request.inodes)
    open_files_.close(request.session, inode);
  for (InodeId inode : request.inodes) {
    // An operation that removes the last name may already have read the list of sessions.
    Result<void> removed = co_await removals_.wait_over(inode, deadline);
    if (!removed) co_return removed.error();
  }
  Result<std::vector<InodeId>> found = co_await find_closed_orphans(core_, request);
  if (!found) co_return found.error();
  std::vector<InodeId> orphans = std::move(*found);
  while (!orphans.empty()) {
    auto rest = orphans.begin() + static_cast<ptrdiff_t>(std::min(orphans.size(), kInodesInCommandMax));
    CloseInodes some{.session = request.session, .inodes = {orphans.begin(), rest}};
    orphans.erase(orphans.begin(), rest);
    Result<void> released = co_await release_orphans(std::move(some));
    if (!released) co_return released.error();
  }
  co_return EmptyReply{};
}

// Only those that have not been opened again in the meantime.
Task<Result<void>> MetaOpenFiles::release_orphans(CloseInodes command) {
  SessionId session = command.session;
  std::erase_if(command.inodes, [&](InodeId inode) { return open_files_.has(session, inode); });
  if (command.inodes.empty()) co_return Result<void>();
  std::vector<InodeId> inodes = command.inodes;
  for (InodeId inode : inodes)
    closing_.emplace(session, inode);
  Result<ReplyBody> released = co_await core_.propose(std::move(command), true);
  for (InodeId inode : inodes)
    closing_.erase(closing_.find({session, inode}));
  closed_.notify_all();
  if (!released) co_return released.error();
  co_return Result<void>();
}

}  // namespace cairn
