// MovedName follows one name through a rename by this mount. The kernel moves the name with its timeout, so a recall
// must precede the next change of the new name. One of three things ensures that:
// - The lease of the new directory, if no other mount changes names there.
// - Otherwise the lease of the inode. Each change of a name also recalls the inode that has the name. Other mounts can
//   then take the directory's lease without waiting for this timeout.
// - Without either lease, the answer to the rename waits until the timeout has expired.
//
// Event-loop thread only. Create it before the rename is sent: a recall of the new name may overtake the masters'
// answer. The arguments must outlive it.
#pragma once

#include <optional>
#include <string_view>

#include "fs/client/file_system.h"
#include "fs/fuse/caches/kernel_inodes.h"

namespace cairn {

// Call this before the mount removes or replaces a name. Another mount may then create the name again, which recalls
// only the directory. So the directory's lease must cover the name from now on. Without that lease, this returns until
// when the change must wait.
TimePoint end_cover_by_inode(const Clock& clock, const FileSystem& file_system, KernelInode& directory,
                             std::string_view name);

class MovedName {
 public:
  struct Place {
    KernelInode& directory;
    std::string_view name;
  };
  MovedName(const Clock& clock, const FileSystem& file_system, KernelInodes& inodes, Place from, Place to);

  // Call this after a successful rename. Returns until when its answer must wait.
  TimePoint uncovered_until() const;
  // Call this just before the answer: the kernel moves the name when it processes the answer.
  void may_move() const;

 private:
  const Clock& clock_;
  const FileSystem& file_system_;
  Place from_, to_;
  bool had_directory_;  // its lease, at the beginning
  std::optional<InodeRef> covering_;
};

}  // namespace cairn
