// Inode numbers in snapshots (docs/internals/formats.md, "Inodes in snapshots"). All mounts see the same numbers, and
// they differ from those of live files, so that tools do not take a file and its old version for one file. Pure.
//
// Bit 62 is set. The next 16 bits are the snapshot's slot; slot 0 is for the directories named `.snapshots`. The lowest
// 46 bits identify the live inode (master/namespace/trees/snapshot_view.h). Programs see shorter numbers:
// shown_number().
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/ids.h"

namespace cairn {

inline constexpr std::string_view kSnapshotsName = ".snapshots";
inline constexpr int kSnapshotFileBits = 46;
inline constexpr int kLiveInodeBits = 36;  // the lowest of these are those of the live inode's number
inline constexpr uint64_t kSnapshotSlots = 65'536;
inline constexpr uint64_t kSnapshotReadMs = 600'000;  // a snapshot counts as being read for so long after its last use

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

// JavaScript rounds integers above 2^53, and would take different files for one.
inline constexpr uint64_t kFirstShownInSnapshot = uint64_t{1} << 52;
// A mount answers getxattr(2) for this name with the real number of an inode, in decimal. Listings do not have it.
inline constexpr char kInodeXattr[] = "system.cairn.inode";

// The st_ino and d_ino of an inode: below 2^53, and unique within a snapshot. The slot and the upper bits of the file
// must share 16 bits. These upper bits are 0 until the metadata is recovered or 2^36 inodes were created. After that,
// two files in different snapshots can have the same number.
//
// `shown_slot` (Attributes::shown_slot) replaces the slot unless it is 0. It is the same for a snapshot that is taken
// again under the same name, so that backup programs recognize its files.
constexpr uint64_t shown_number(InodeId inode, uint16_t shown_slot) {
  if (!in_snapshot(inode)) return inode.value;
  constexpr uint64_t kSpread = 40'503;  // odd, so upper bits stay distinct; large, so that neighboring slots differ
  const uint64_t slot = shown_slot != 0 ? shown_slot : snapshot_slot(inode);
  const uint64_t window = (slot + (snapshot_file(inode) >> kLiveInodeBits) * kSpread) % kSnapshotSlots;
  return kFirstShownInSnapshot | window << kLiveInodeBits | inode.value % (uint64_t{1} << kLiveInodeBits);
}

}  // namespace cairn
