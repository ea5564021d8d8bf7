// LastKnownRoot lets `df` work on a hard mount while the masters are away. `df` stats and opens the mount's root, and
// asks for its free space. These requests then get the last known values, without a timeout.
//
// The kernel also checks permissions with them. So requests in the root must then pass confirm().
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"
#include "fs/fuse/caches/kernel_inodes.h"

namespace cairn {

inline constexpr char kAccessAclXattr[] = "system.posix_acl_access";

class LastKnownRoot {
 public:
  LastKnownRoot(FileSystem& file_system, KernelInodes& inodes, TaskGroup& tasks)
      : file_system_(file_system), inodes_(inodes), tasks_(tasks) {}
  LastKnownRoot(const LastKnownRoot&) = delete;
  LastKnownRoot& operator=(const LastKnownRoot&) = delete;

  // On a hard mount, begins to fetch the values before any program asks for them.
  void start();
  // Whether this class answers for the inode.
  bool covers(InodeId inode) const { return inode == root() && file_system_.is_hard(); }

  // Every path begins with these two. So without a known value they wait, like other calls.
  Task<Result<AttributesView>> attributes(RequestId request);
  Task<Result<std::string>> acl(RequestId request);
  // kIo without a known value.
  Task<Result<StatFsReply>> space(RequestId request);

  // Whether the kernel may have permitted a call with old values.
  bool needs_confirmation() const { return guess_.has_value(); }
  // Whether confirm() has found other permissions a moment ago. It then fails again.
  bool has_just_changed() const;
  // Waits for the masters. kStale if the permissions have changed: the kernel then checks them again.
  Task<Result<void>> confirm(RequestId request);

 private:
  struct Permissions {
    uint32_t mode = 0, uid = 0, gid = 0;
    std::optional<std::string> acl = {};  // empty: it has none. No value: the kernel has not asked
  };
  InodeId root() const { return inodes_.root().id(); }
  const Attributes* known_attributes() const;
  // Asks the file system. While the masters are away, returns `last_known` instead, if that has a value.
  template <class T>
  Task<Result<T>> ask(RequestId request, std::function<Task<Result<T>>()> question,
                      std::function<std::optional<Result<T>>()> last_known);
  Task<Result<AttributesView>> fetch_attributes();
  Task<Result<std::string>> fetch_acl();
  Task<Result<StatFsReply>> fetch_space();
  void note_guess(const Attributes& attributes, std::optional<std::string> acl);
  Task<void> refresh();

  FileSystem& file_system_;
  KernelInodes& inodes_;
  TaskGroup& tasks_;
  std::optional<Attributes> attributes_;
  std::optional<std::string> acl_;  // empty: it has none
  std::optional<StatFsReply> space_;
  std::optional<Permissions> guess_;
  TimePoint just_changed_until_{};
};

}  // namespace cairn
