// The number by which the masters know a file. In snapshots, it differs from st_ino. Blocking; for commands.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <sys/xattr.h>

#include "common/base/quantity.h"
#include "common/namespace/snapshot_inodes.h"

namespace cairn {

enum class Symlink : uint8_t { kItself, kFollow };

// `shown`: the st_ino of the file at `path`.
inline InodeId inode_number(const std::string& path, uint64_t shown, Symlink symlink) {
  if (shown < kFirstShownInSnapshot) return InodeId(shown);
  std::array<char, 20> digits{};
  const auto get = symlink == Symlink::kFollow ? ::getxattr : ::lgetxattr;
  const ssize_t length = get(path.c_str(), kInodeXattr, digits.data(), digits.size());
  if (length <= 0) return InodeId(shown);
  return InodeId(parse_decimal<uint64_t>(std::string_view(digits.data(), static_cast<size_t>(length))).value_or(shown));
}

}  // namespace cairn
