// Which calls a user may see, and under which names. Event-loop thread only.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "fs/fuse/caches/kernel_inodes.h"

namespace cairn {

// Where a call has worked.
struct CallPlace {
  // From the root of the mount, like "/a/b"; empty for the root. It has the names that the kernel has looked up last.
  // If these are unknown, it begins with "inode 12".
  std::string path;
  InodeId shared;  // the inode, if `path` may be another hard link than the one that the caller has used
};
// Whether its last name may be in a directory that its caller has not used.
bool has_names_elsewhere(const KernelInode& inode);
// `name`: an entry of the directory `inode`; may be empty.
CallPlace place_of_call(KernelInodes& inodes, InodeId inode, std::string_view name = {});

struct Viewer {
  std::optional<uint32_t> uid;  // sees only the calls of this user; none: an administrator
  std::string directory;        // sees only the calls in and below this CallPlace::path
  std::string shown_as;         // replaces `directory` in paths

  auto operator<=>(const Viewer&) const = default;
  bool sees_user(uint32_t caller) const { return !uid || (*uid == caller && caller != kUnknownUser); }
  bool sees_path(std::string_view path) const;
  // At most kLoadNameBytesMax bytes.
  std::string shown(const CallPlace& place) const;
};

}  // namespace cairn
