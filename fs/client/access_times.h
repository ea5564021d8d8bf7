// AccessTimes records which files were read through this mount, and reports their access times to the masters in the
// background, many in one message. Reads never wait for this. AccessTimeRule determines which reads update atime.
//
// Event-loop thread only. The constructor's arguments must outlive it, and none of its tasks may be running when it is
// destroyed.
#pragma once

#include <map>

#include "common/runtime/sync.h"
#include "fs/client/inodes.h"
#include "fs/client/master/master_link.h"

namespace cairn {

inline constexpr Duration kAccessTimePeriod = std::chrono::seconds(10);  // between two calls of tell()

// Whether a read at `now` updates the atime of an inode with the attributes `seen`.
bool read_moves_atime(AccessTimeRule rule, const Attributes& seen, FileTime now);

class AccessTimes {
 public:
  AccessTimes(World& world, MasterLink& master, Inodes& inodes, const ClientOptions& options);

  // Records a read of an inode under a lease, so that no other session can set its atime meanwhile. `seen`: the inode's
  // attributes after overlay(). Returns whether the read updates atime.
  bool read(const Attributes& seen);
  // Adds access times that have not been reported to the masters.
  void overlay(Attributes& attributes) const;
  // Call before changing the inode. Drops its recorded access time, and waits until no report of it is in flight: a
  // late one could overwrite an atime that a program has set.
  Task<void> forget(InodeId inode);
  // Call before a lease of the inode ends, or another mount changes it. Like forget(), but first tries to report the
  // time. With `rewritten`, the other mount changes the content: a time is then dropped unless the stored one is a day
  // older, so that a reader which follows a growing file does not slow its writer down.
  Task<void> hand_over(InodeId inode, bool rewritten);
  // So many times are recorded that they should be reported before the period has ended.
  bool many() const;
  // For the end of the session: other mounts may have changed any inode.
  void forget_all() { noted_.clear(); }
  // Reports the recorded times. Those that cannot be reported are kept for the next call.
  Task<void> tell(Deadline deadline);

 private:
  // Reports the time of `first`, and others up to the size of a message. No other report may be in flight.
  Task<bool> tell_some(InodeId first, Deadline deadline);

  Clock& clock_;
  MasterLink& master_;
  Inodes& inodes_;
  const AccessTimeRule rule_;
  const bool directories_;
  std::map<InodeId, FileTime> noted_;
  std::map<InodeId, FileTime> telling_;
  Condition told_;
};

}  // namespace cairn
