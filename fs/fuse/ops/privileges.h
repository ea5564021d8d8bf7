// Privileges implements permission checks that the kernel leaves to the mount.
//
// A change of a file's content removes privileges, by the rules of Linux (file_remove_privs): the set-user-id bit; the
// set-group-id bit if the group may execute the file or the caller is not in the group; and security.capability. The
// bits stay for callers with CAP_FSETID. The kernel leaves this to the mount (FUSE_HANDLE_KILLPRIV_V2), except for
// capabilities that it knows about.
//
// Some changes are reserved for the owner. The kernel checks them against the owner that it knows, which may be
// outdated. But only the kernel can check callers of an idmapped mount, because it does not send their ids
// (FUSE_ALLOW_IDMAP). So its decision counts whenever it knows the current owner.
//
// Event-loop thread only.
#pragma once

#include <optional>

#include "fs/client/file_system.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/caches/notifier.h"
#include "fs/fuse/callers/caller_state.h"
#include "fs/fuse/kernel_channel.h"

namespace cairn {

class Privileges {
 public:
  Privileges(FileSystem& file_system, const KernelChannel& channel, KernelInodes& inodes, Notifier& notifier,
             const CallerInfo& callers)
      : file_system_(file_system), channel_(channel), inodes_(inodes), notifier_(notifier), callers_(callers) {}

  // Before a write through that handle. `clear_set_id` is none if it is unknown whether the caller has CAP_FSETID.
  Task<Result<void>> drop_before_write(InodeRef inode, uint64_t handle, Caller caller, std::optional<bool> clear_set_id,
                                       FileSystem::StillWanted wanted);
  // Before an open that truncates, by a caller without CAP_FSETID.
  Task<Result<void>> drop_before_cut(InodeRef inode, Caller caller);

  // Returns those changes that this caller may make, or kPermission. `refused`: the masters have refused the previous
  // attempt, because the file has another owner (kConflict).
  Task<Result<FileSystem::Changes>> allowed(InodeId inode, FileSystem::Changes changes, Caller caller, bool refused);
  // For a change of an ACL. `owned_by`: the owner for whom it is allowed; none: any.
  struct AclChange {
    std::optional<Ownership> owned_by;
    bool clear_set_gid = false;
  };
  Task<Result<AclChange>> allowed_acl_change(InodeId inode, Caller caller, bool refused);
  // For a change that the kernel has not checked at all: kPermission unless the caller owns the file or has CAP_FOWNER.
  Task<Result<void>> require_owner(InodeId inode, Caller caller);

  // Whether the caller of a CREATE may open the existing file for `wanted` (kMayRead, kMayWrite). Returns kAccess if
  // not, and kExists if only the kernel can tell.
  Task<Result<void>> may_open(Attributes file, uint32_t wanted, Caller caller);

 private:
  using Identity = CallerInfo::Identity;
  // The caller's ids, numbered as in files. None if /proc does not show them.
  std::optional<Identity> identity(const Caller& caller) const;
  Task<Result<void>> drop(InodeRef inode, Attributes now, Caller caller, bool clear_set_id);
  Task<Result<bool>> loses_set_gid(InodeId inode, Caller caller);
  bool may_set_gid(const Attributes& now, const Caller& caller) const;
  // The owner against which the kernel has checked the caller, if that is certain.
  std::optional<Ownership> checked_by_kernel(InodeId inode) const;
  bool permits(const Identity& who, const Caller& caller, const FileSystem::Changes& changes, const Attributes& now,
               Ownership owner) const;
  struct Decision {
    Attributes now;          // by which the caller may make the changes
    bool by_kernel = false;  // the kernel has also checked the set-group-id bit against the current group
  };
  Task<Result<Decision>> check_owner(InodeId inode, FileSystem::Changes changes, Caller caller);

  FileSystem& file_system_;
  const KernelChannel& channel_;
  KernelInodes& inodes_;
  Notifier& notifier_;
  const CallerInfo& callers_;
};

}  // namespace cairn
