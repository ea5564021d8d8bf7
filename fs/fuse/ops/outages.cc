// The waits that precede an operation while the masters of a hard mount are away (docs/decisions/067-hard-mounts.md).
#include <linux/fuse.h>
#include <optional>
#include <utility>

#include "common/namespace/actor.h"
#include "fs/fuse/callers/own_users.h"
#include "fs/fuse/ops/ops.h"

namespace cairn::fuse_ops {

namespace {

// An operation that has not begun can be dropped when its caller is killed.
Task<void> when_masters_return(Mount* mount, RequestId request, Task<void> operation) {
  const bool is_back = co_await mount->file_system.wait_for_masters(request);
  if (is_back) co_await std::move(operation);
}

// False if unknown.
Task<bool> may_search_root(Mount* mount, int thread) {
  const std::optional<CallerInfo::Identity> who = mount->callers.identity(thread);
  const Result<AttributesView> root = co_await mount->file_system.get_attributes(mount->inodes.root().id());
  if (!who || !root) co_return false;
  const Caller caller{.uid = own_users().outside(who->uid),
                      .gid = own_groups().outside(who->gid),
                      .pid = static_cast<uint32_t>(thread)};
  const Result<void> allowed = co_await mount->privileges.may_open(root->attributes, kMayExecute, caller);
  co_return allowed.has_value();
}

// `reply` belongs to the operation, and stays in its place until that begins.
Task<void> when_permitted(Mount* mount, Reply* reply, Task<void> operation) {
  const Result<void> confirmed = co_await mount->root.confirm(reply->number());
  bool is_permitted = confirmed.has_value();
  // mkdir(2) and similar calls pass an ESTALE of their last LOOKUP on. They check the right to write afterwards.
  if (confirmed.failed_with(ErrorCode::kStale) && reply->call().opcode == FUSE_LOOKUP)
    is_permitted = co_await may_search_root(mount, reply->caller());
  if (is_permitted) {
    co_await std::move(operation);
  } else {
    reply->error(confirmed.error());
  }
}

}  // namespace

// Without a valid session, the kernel caches nothing, so each path begins with a LOOKUP or GETATTR.
Task<void> after_outage(Mount& mount, Reply& reply, Task<void> operation) {
  const fuse_in_header& head = mount.channel.header();
  const uint32_t opcode = head.opcode;
  if (mount.root.covers(InodeId(head.nodeid))) {
    if (opcode == FUSE_GETATTR || opcode == FUSE_GETXATTR || opcode == FUSE_STATFS) return operation;
    // The kernel has checked no permissions for these.
    const bool is_checked = opcode != FUSE_IOCTL && opcode != FUSE_FSYNCDIR;
    // After an error, the kernel looks up a name that it knew once more, without a new check.
    const bool is_repeated = opcode == FUSE_LOOKUP && mount.root.has_just_changed() && reply.tries_again();
    if (is_repeated || (is_checked && mount.root.needs_confirmation()))
      return when_permitted(&mount, &reply, std::move(operation));
  }
  if (opcode != FUSE_LOOKUP && opcode != FUSE_GETATTR) return operation;
  return with_masters(mount, head.unique, std::move(operation));
}

Task<void> with_masters(Mount& mount, RequestId request, Task<void> operation) {
  return mount.file_system.is_cut_off() ? when_masters_return(&mount, request, std::move(operation))
                                        : std::move(operation);
}

}  // namespace cairn::fuse_ops
