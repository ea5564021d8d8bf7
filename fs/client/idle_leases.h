// IdleLeases turns exclusive leases that this mount does not need into shared ones, so that other mounts can read
// without a recall.
//
// Event-loop thread only.
#pragma once

#include <utility>

#include "common/runtime/world.h"
#include "fs/client/file_locks.h"
#include "fs/client/inodes.h"
#include "fs/client/local_files.h"
#include "fs/client/master/journal.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/names.h"

namespace cairn {

class IdleLeases {
 public:
  IdleLeases(World& world, LeaseKeeper& leases, FileLocks& locks, Journal& journal, Inodes& inodes, Names& names,
             LocalFiles& files)
      : world_(world),
        leases_(leases),
        locks_(locks),
        journal_(journal),
        inodes_(inodes),
        names_(names),
        files_(files) {}

  // Whether changes, locks or operations in progress need the inode's exclusive lease.
  bool is_busy(const Inode& inode) const;
  // Lowers the leases that have not been used for writing for a while. Call it periodically.
  void lower_quiet();
  // Another mount has begun to read this inode. Lowers the leases of those that it will probably read next.
  void lower_near(InodeId inode);

 private:
  bool lower_unused(Inode& inode);
  void lower_below(InodeId directory);
  void lower_beside(const Inode& file);

  World& world_;
  LeaseKeeper& leases_;
  FileLocks& locks_;
  Journal& journal_;
  Inodes& inodes_;
  Names& names_;
  LocalFiles& files_;
  std::pair<InodeId, TimePoint> last_lowered_;  // the last directory whose files were lowered together, and when
};

}  // namespace cairn
