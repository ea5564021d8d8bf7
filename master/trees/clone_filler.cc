#include "master/trees/clone_filler.h"

#include "master/namespace/trees/snapshot_view.h"

namespace cairn {

Task<Result<void>> CloneFiller::wait_filled(InodeId directory, TimePoint deadline) {
  auto ask = [directory](Machine& machine, ReadMode mode) {
    return machine.read(mode, [directory](const RecordReader& records) -> Result<InodeId> {
      const InodeId live = live_inode(records, directory);
      return records.exists(keys::fill(live)) ? live : InodeId();
    });
  };
  while (has_work()) {
    Result<InodeId> unfilled = co_await core_.read(ask);
    if (!unfilled) co_return unfilled.error();
    if (!*unfilled) break;
    if (core_.world().clock().now() >= deadline)
      co_return Error(ErrorCode::kOverload, "the directory of a clone is still being filled");
    Result<void> done = co_await step(*unfilled, deadline);
    if (!done) co_return done;
  }
  co_return Result<void>();
}

Task<Result<void>> CloneFiller::step(InodeId directory, TimePoint deadline) {
  Result<MutationReply> reply = co_await core_.propose_for<MutationReply>(FillDirectory{directory, {}});
  // In clones from before UpgradeTrees, each further name of a file changes attributes that mounts may have cached.
  while (reply && reply->attributes.inode && core_.world().clock().now() < deadline) {
    const InodeId file = reply->attributes.inode;
    Result<void> recalled = co_await sessions_.wait_reclaimed(deadline);
    if (!recalled) co_return recalled;
    Recalls::Change change = recalls_.begin({}, {{.inode = file, .kind = RecallKind::kAttributes, .name = {}}});
    recalled = co_await recalls_.ask_all(change.id(), deadline);
    if (!recalled) co_return recalled;
    reply = co_await core_.propose_for<MutationReply>(FillDirectory{directory, file});
  }
  co_return reply ? Result<void>() : reply.error();
}

}  // namespace cairn
