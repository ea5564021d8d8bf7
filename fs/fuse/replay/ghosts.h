// A ghost is an inode that exists only in the kernel, for a replayed call. Its name never has a timeout, so each other
// program looks the name up again. FORGET and RELEASE name no process, so ghosts and the replayer's handles have
// numbers of their own, which the mount's next process knows, too.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/base/units.h"

namespace cairn {

inline constexpr uint64_t kFirstGhost = uint64_t{0xffff} << 48;
inline constexpr uint64_t kReplayHandle = UINT64_MAX;

// The lowest bit tells directories from files.
constexpr InodeId ghost_of(uint64_t number, bool is_directory) {
  return InodeId(kFirstGhost | ((number + 1) << 1) | (is_directory ? 1 : 0));
}
constexpr bool is_ghost(InodeId inode) {
  return inode.value >= kFirstGhost;
}
constexpr bool is_ghost_directory(InodeId inode) {
  return is_ghost(inode) && inode.value % 2 == 1;
}

// A directory in the mount's root that only the replayer finds, so no program watches it. It stands for the other end
// of a move, and gives files another name.
inline constexpr InodeId kGhostHome(kFirstGhost | 1);
// No file's name is that long.
inline std::string ghost_home_name() {
  std::string name = ".cairn.replay";
  name.resize(kMaxNameBytes + 1, '.');
  return name;
}

// A live directory has this name for the moment of a call, in its own parent. Only the replayer finds it there.
inline constexpr std::string_view kAsidePrefix = ".cairn.aside.";
inline std::string aside_name(InodeId directory) {
  std::string name = std::string(kAsidePrefix) + std::to_string(directory.value);
  name.resize(kMaxNameBytes + 1, '.');
  return name;
}
constexpr bool is_aside_name(std::string_view name) {
  return name.size() > kMaxNameBytes && name.starts_with(kAsidePrefix);
}

}  // namespace cairn
