// Inode numbers in snapshots (docs/internals/formats.md, "Inodes in snapshots"). All mounts see the same numbers, and
// they differ from those of live files, so that tools do not take a file and its old version for one file. Pure.
//
// Bit 62 is set. The next 16 bits are the snapshot's slot; slot 0 is for the directories named `.snapshots`. The lowest
// 46 bits identify the live inode (master/namespace/snapshot_view.h).
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/ids.h"

namespace cairn {

inline constexpr std::string_view kSnapshotsName = ".snapshots";
inline constexpr int kSnapshotFileBits = 46;
inline constexpr uint64_t kSnapshotSlots = 65'536;

constexpr bool in_snapshot(InodeId inode) {
  return inode.value >> 62 == 1;
}
constexpr uint64_t snapshot_slot(InodeId inode) {
  return (inode.value >> kSnapshotFileBits) % kSnapshotSlots;
}
// Equal for all versions of a file.
constexpr uint64_t snapshot_file(InodeId inode) {
  return inode.value & ((uint64_t{1} << kSnapshotFileBits) - 1);
}
constexpr InodeId snapshot_inode(uint64_t slot, uint64_t file) {
  return InodeId{uint64_t{1} << 62 | slot << kSnapshotFileBits | file};
}

}  // namespace cairn
