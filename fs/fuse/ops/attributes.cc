#include <algorithm>
#include <cerrno>
#include <linux/capability.h>
#include <linux/fs.h>
#include <utility>

#include "fs/fuse/ops/ops.h"

namespace cairn::fuse_ops {

namespace {

// getxattr(2), listxattr(2): size 0 asks for the size of the value.
void give_bytes(Reply& reply, std::string_view value, size_t size) {
  if (size == 0) {
    reply.xattr_size(value.size());
  } else if (value.size() > size) {
    reply.error(ERANGE);
  } else {
    reply.bytes(value);
  }
}

// How often to repeat a change because the file's owner has changed meanwhile.
constexpr int kOwnersMax = 10;
// After two waits for late answers, a SETATTR has begun after the GETATTR that waits, so its size is new enough.
constexpr int kLateWaitsMax = 2;
// A program that keeps loading from the last page brings it back after each drop. A GETATTR must still end.
constexpr int kDropsMax = 8;

// For a removed directory: the last attributes that the kernel received. Otherwise returns `error`.
// A removed directory still needs attributes for fstat(2), and for each path walk that starts in it ("cd ..").
// The mount's root keeps them however it was lost: programs look at a mountpoint before they unmount it.
Result<AttributesView> last_ones(Mount& mount, InodeId inode, const Error& error) {
  const KernelInode* known = error.code == ErrorCode::kStale ? mount.inodes.find(inode) : nullptr;
  if (!known || (!known->was_removed(error) && known != &mount.inodes.root())) return error;
  std::optional<Attributes> removed = known->removed_directory();
  if (!removed) return error;
  return AttributesView{.attributes = *removed};
}

Task<Result<AttributesView>> attributes_for(Mount& mount, const Reply& reply, InodeId inode) {
  return mount.root.covers(inode) ? mount.root.attributes(reply.number()) : mount.file_system.get_attributes(inode);
}

// The kernel's rollback of a failed write looks like ftruncate(2). Without /proc, only the failure tells them apart.
Task<bool> may_be_rollback(Mount& mount, InodeRef inode, int thread) {
  const bool has_failed = inode->take_o_direct_failure(mount.clock.now());
  const std::string call = co_await system_call_of(mount, thread);
  co_return is_writing_by(call).value_or(has_failed);
}

}  // namespace

// ---------------------------------------------------------------- attributes

Task<void> get_attributes(Mount& mount, Reply reply, InodeId inode, bool needs_end) {
  const KernelInode* asked = mount.inodes.find(inode);
  if (const std::optional<ErrorCode> error = asked ? asked->lookup_error() : std::nullopt) {
    reply.error(Error(*error));
    co_return;
  }
  if (mount.moves.must_wait(reply.caller())) co_await mount.moves.wait_for_move(reply.caller());
  Result<AttributesView> view = co_await attributes_for(mount, reply, inode);
  uint64_t end = kFileEnd;  // the size that a read needs, or 0 after a notice; later growth does not count
  for (int waits = 0, drops = 0; view;) {
    InodeRef known = mount.inodes.get(inode);
    const KernelSize& kernel = known->size();
    const std::optional<LateAnswer> late = known->late_before(view->attributes.size);
    if (late && !late->directory && waits >= kLateWaitsMax) {
      view->attributes.size = late->size;
      view->valid_for = {};
    }
    const uint64_t size = view->attributes.size;
    const auto may_lack = [&](uint64_t one) {
      return kernel.may_end_before(one) || kernel.is_being_written_to(one, reply.caller());
    };
    const bool needs_notice = end > 0 && may_lack(size) && mount.answers.grows_by_notices(*known, view->attributes);
    end = std::min(end, size);
    const bool extends = needs_notice || (needs_end && end > 0 && may_lack(end));
    known->will_grow_to(size, extends && drops == 0);
    if (kernel.cleared_end() != 0 && drops++ < kDropsMax) {
      co_await drop_cleared_page(mount, known);  // a larger size would reveal its zeros
    } else if (late && size != late->size) {
      co_await mount.notifier.wait_until_applied(known, *late);
      ++waits;
    } else if (extends) {
      const bool extended = co_await mount.notifier.sizes().extend(known, size);
      if (extended && needs_notice && !kernel.may_end_before(size)) {
        // The caller must not see a larger size than the kernel has. Without a timeout, the kernel learns nothing new.
        reply.attributes({.attributes = view->attributes});
        co_return;
      }
      if (extended) end = 0;
    } else {
      break;
    }
    view = co_await attributes_for(mount, reply, inode);
  }
  if (!view) view = last_ones(mount, inode, view.error());
  if (view) {
    mount.answers.attributes(reply, *view);
  } else {
    reply.error(view.error());
  }
}

Task<void> set_attributes(Mount& mount, Reply reply, InodeId id, FileSystem::Changes changes, Caller caller) {
  InodeRef inode = mount.inodes.get(id);
  inode->report(&KernelSize::will_be_replaced);
  if (changes.size && changes.handle != 0 && inode->size().has_o_direct()) {
    // A rollback would cut off what other mounts have written past the kernel's size. The kernel ignores this error.
    const bool refused = co_await may_be_rollback(mount, inode, reply.caller());
    if (refused) {
      inode->report(&KernelSize::may_end_at, *changes.size);  // the kernel has not counted the parts that succeeded
      reply.error(EIO);
      co_await mount.notifier.drop_pages(inode);
      co_return;
    }
  }
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, id);
  // Data that programs have stored in mappings is older than this change. But the kernel would write it back later, and
  // thereby change the file's time again. (If the size changes, too, the kernel sends that data only after the answer,
  // so there is no waiting for it.)
  const bool sets_time = changes.mtime || changes.mtime_now;
  if (sets_time && !changes.size && inode->may_have_dirty_pages()) co_await mount.notifier.drop_pages(inode);
  Result<AttributesView> view = Error(ErrorCode::kConflict);
  for (int attempt = 0; view.failed_with(ErrorCode::kConflict) && attempt < kOwnersMax; ++attempt) {
    Result<FileSystem::Changes> allowed = co_await mount.privileges.allowed(id, changes, caller, attempt > 0);
    if (!allowed) {
      reply.error(allowed.error());
      co_return;
    }
    allowed->request = reply.number();
    view = co_await mount.file_system.set_attributes(id, std::move(*allowed));
  }
  inode->attributes_change();
  if (!view) {
    reply.error(view.error());
    if (changes.size && view.error().as_errno() == EIO) co_await mount.notifier.forget_pages(id);  // it may be done
    co_return;
  }
  // The notice that is under way gives the kernel a newer size, which this answer must not undo.
  while (inode->size().extending()) {
    co_await mount.notifier.sizes().wait(inode);
    Result<AttributesView> newer = view;
    if (!changes.size) newer = co_await mount.file_system.get_attributes(id);
    if (newer) view->attributes.size = newer->attributes.size;
    view->valid_for = {};  // a recall may have passed
  }
  // The kernel truncates no page if it already has this size.
  inode->report(&KernelSize::tail_cleared, changes.size ? kFileEnd : view->attributes.size);
  if (changes.size && reply.wanted()) inode->report(&KernelSize::set, view->attributes.size);
  // A truncation is exempt: a program that stores past the new end before the call returns races with itself.
  if (!changes.size && reply.wanted())
    inode->report(&KernelSize::answered_late, mount.inodes.late_answer(view->attributes.size));
  // Before Linux 6.15, the kernel uses these attributes even if they were invalidated before it received them.
  if (!mount.channel.checks_setattr()) view->valid_for = {};
  if (mount.answers.attributes(reply, *view)) {
    inode->owner_applied();
  } else if (changes.size) {
    co_await mount.notifier.forget_pages(id);  // the call was interrupted, so the kernel has not truncated them
  }
  co_await drop_cleared_page(mount, inode);
}

// ---------------------------------------------------------------- extended attributes

Task<void> get_xattr(Mount& mount, Reply reply, InodeId inode, std::string name, size_t size) {
  const bool is_root_acl = name == kAccessAclXattr && mount.root.covers(inode);
  Task<Result<std::string>> question =
      is_root_acl ? mount.root.acl(reply.number()) : mount.file_system.get_xattr(inode, std::move(name));
  Result<std::string> value = co_await std::move(question);
  // The kernel also asks for ACLs when a path walk passes through a directory.
  if (!value && last_ones(mount, inode, value.error())) value = Error(ErrorCode::kNoData);
  if (value) {
    give_bytes(reply, *value, size);
  } else {
    reply.error(value.error());
  }
}

void get_inode_number(Reply reply, InodeId inode, size_t size) {
  give_bytes(reply, std::to_string(inode.value), size);
}

Task<void> list_xattr(Mount& mount, Reply reply, InodeId inode, size_t size, Caller caller) {
  Result<std::vector<std::string>> names = co_await mount.file_system.list_xattr(inode);
  if (!names) {
    reply.error(names.error());
    co_return;
  }
  // xattr(7): trusted.* is visible only to administrators. For the other calls, the kernel enforces this.
  auto is_trusted = [](const std::string& name) { return name.starts_with("trusted."); };
  if (std::ranges::any_of(*names, is_trusted) &&
      !mount.callers.has_capability(static_cast<int>(caller.pid), CAP_SYS_ADMIN))
    std::erase_if(*names, is_trusted);
  std::string joined;
  for (const std::string& name : *names)
    joined.append(name).push_back('\0');
  give_bytes(reply, joined, size);
}

Task<void> set_xattr(Mount& mount, Reply reply, InodeId id, std::string name, std::string value, bool create_only,
                     bool replace_only) {
  InodeRef inode = mount.inodes.get(id);
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, id);
  Result<void> set = co_await mount.file_system.set_xattr(id, std::move(name), std::move(value), create_only,
                                                          replace_only, reply.number());
  inode->attributes_change();
  reply.result(set);
}

Task<void> set_acl(Mount& mount, Reply reply, InodeId id, AclKind kind, std::string value, bool clear_set_gid,
                   Caller caller) {
  InodeRef inode = mount.inodes.get(id);
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, id);
  Result<void> set = Error(ErrorCode::kConflict);
  for (int attempt = 0; set.failed_with(ErrorCode::kConflict) && attempt < kOwnersMax; ++attempt) {
    Result<Privileges::AclChange> allowed = co_await mount.privileges.allowed_acl_change(id, caller, attempt > 0);
    if (!allowed) {
      reply.error(allowed.error());
      co_return;
    }
    bool clear = clear_set_gid || allowed->clear_set_gid;
    set = co_await mount.file_system.set_acl(id, kind, value, clear, allowed->owned_by, reply.number());
  }
  inode->attributes_change();
  reply.result(set);
}

Task<void> remove_xattr(Mount& mount, Reply reply, InodeId id, std::string name, Caller caller) {
  InodeRef inode = mount.inodes.get(id);
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, id);
  const bool is_acl = name.starts_with("system.");
  Result<void> removed = Error(ErrorCode::kConflict);
  for (int attempt = 0; removed.failed_with(ErrorCode::kConflict) && attempt < kOwnersMax; ++attempt) {
    Result<Privileges::AclChange> allowed = Privileges::AclChange{};
    // The masters compare the owner only if the file has an ACL, so always check it here.
    if (is_acl) allowed = co_await mount.privileges.allowed_acl_change(id, caller, true);
    if (!allowed) {
      reply.error(allowed.error());
      co_return;
    }
    removed = co_await mount.file_system.remove_xattr(id, name, allowed->owned_by, reply.number());
  }
  inode->attributes_change();
  if (is_acl && removed.failed_with(ErrorCode::kNoData)) removed = Result<void>();  // it has no ACL, as requested
  reply.result(removed);
}

// ---------------------------------------------------------------- flags

Task<void> get_flags(Mount& mount, Reply reply, InodeId id, bool extended) {
  Result<std::string> letters = co_await mount.file_system.get_xattr(id, std::string(kSyncedXattr));
  if (!letters && !letters.failed_with(ErrorCode::kNoData)) {
    reply.error(letters.error());
    co_return;
  }
  const bool synced = letters && letters->contains('S');
  const bool names_synced = letters && letters->contains('D');
  const uint32_t flags = (synced ? FS_SYNC_FL : 0) | (names_synced ? FS_DIRSYNC_FL : 0);
  const fsxattr others{.fsx_xflags = synced ? FS_XFLAG_SYNC : 0u};  // flags that Cairn does not store are 0
  if (extended) {
    reply.ioctl(&others, sizeof others);
  } else {
    reply.ioctl(&flags, sizeof flags);
  }
}

Task<void> set_flags(Mount& mount, Reply reply, InodeId id, uint32_t flags, Caller caller) {
  if ((flags & ~static_cast<uint32_t>(FS_SYNC_FL | FS_DIRSYNC_FL)) != 0) {
    reply.error(EOPNOTSUPP);
    co_return;
  }
  std::string letters;
  if ((flags & FS_SYNC_FL) != 0) letters += 'S';
  if ((flags & FS_DIRSYNC_FL) != 0) letters += 'D';
  InodeRef inode = mount.inodes.get(id);
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, id);
  if (!mount.channel.checks_flag_changes()) {
    const Result<void> allowed = co_await mount.privileges.require_owner(id, caller);
    if (!allowed) {
      reply.error(allowed.error());
      co_return;
    }
  }
  std::string name(kSyncedXattr);
  Result<void> set;
  if (letters.empty()) {
    set = co_await mount.file_system.remove_xattr(id, std::move(name), {}, reply.number());
    if (set.failed_with(ErrorCode::kNoData)) set = Result<void>();
  } else {
    set = co_await mount.file_system.set_xattr(id, std::move(name), std::move(letters), false, false, reply.number());
  }
  inode->attributes_change();
  if (set) {
    reply.ioctl(nullptr, 0);
  } else {
    reply.error(set.error());
  }
}

// ---------------------------------------------------------------- free space

Task<void> stat_fs(Mount& mount, Reply reply, InodeId inode) {
  Task<Result<StatFsReply>> question =
      mount.root.covers(inode) ? mount.root.space(reply.number()) : mount.file_system.stat_fs(inode);
  Result<StatFsReply> space = co_await std::move(question);
  if (space.failed_with(ErrorCode::kStale)) space = co_await mount.file_system.stat_fs(mount.inodes.root().id());
  reply.stat_fs(space);
}

}  // namespace cairn::fuse_ops
