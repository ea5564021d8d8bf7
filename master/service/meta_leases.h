// MetaLeases: the leases that let a session cache an inode or write to it (docs/decisions/007-recalls.md). Grants them
// with the masters' answers. Before that, it makes other sessions report what they have changed under exclusive ones.
//
// Loop thread only.
#pragma once

#include "master/chunks/chunks.h"
#include "master/claims/claim_guard.h"
#include "master/core/core.h"
#include "master/service/object_locks.h"
#include "master/sessions/sessions.h"
#include "master/trees/clone_filler.h"

namespace cairn {

class MetaLeases {
 public:
  MetaLeases(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, CloneFiller& clones,
             ObjectLocks& objects, ClaimGuard& claims);

  // ---- requests of clients
  Task<Result<WriteLeaseReply>> write_lease(WriteLeaseRequest request, TimePoint deadline);
  LeaseNumberReply release_write_lease(const ReleaseWriteLeaseRequest& request);

  // ---- leases that come with an answer
  Lease share(SessionId session, const Attributes& attributes, LeaseTable::Mark mark, bool may_hold);
  // Replaces the session's new lease by an exclusive one, if no other session uses the inode.
  Lease take_exclusive(SessionId session, InodeId inode, Lease lease);
  // The file's last writer was ahead of its commits, and has lost its lease. Its data must be recovered before these
  // attributes can be relied on.
  bool is_behind(const Attributes& attributes) const;
  // Waits until the file has all synced data of its earlier writers. Call this before any change of its content.
  Task<Result<void>> wait_recovered(InodeId inode, TimePoint deadline);
  // Call this before answering a commit that the exports refuse, so that snapshots get the session's synced data, too.
  // If it fails, the next reader or writer recovers that data.
  Task<void> keep_synced_data(SessionId session, InodeId inode);

  // ---- changes that other sessions have made without asking
  // False if another session may have changed the inode (names or extended attributes), and has not yet reported this.
  bool is_told(SessionId session, InodeId inode) const;
  // Also waits until the directory of a clone has its entries.
  Task<Result<void>> wait_told(SessionId session, InodeId inode, TimePoint deadline);
  // Where several sessions change names, waits for this session's turn. It then holds the directory exclusively for a
  // while.
  Task<Result<void>> take_turn(SessionId session, InodeId directory, TimePoint deadline);
  // Attributes that include what another session has written under its exclusive lease. `mark` was taken before they
  // were read.
  struct Seen {
    Attributes attributes;
    LeaseTable::Mark mark;
  };
  // `needs_end`: waits for the recovery of a dead writer's chunks, even if their chunkservers are down.
  Task<Result<Seen>> written_attributes(SessionId session, InodeId inode, TimePoint deadline, bool needs_end = false);
  Lease share(SessionId session, const Seen& seen) {
    return share(session, seen.attributes, seen.mark, sessions_.may_hold(session));
  }
  // As the masters know them.
  Task<Result<Attributes>> attributes_of(InodeId inode);

 private:
  Task<Result<Attributes>> applied_attributes(InodeId inode);  // call it after a read barrier
  // If another session may have created the inode without asking, makes it report its changes.
  Task<Result<void>> wait_for_creator(SessionId session, InodeId inode, TimePoint deadline);
  Task<Result<void>> recover_left_end(InodeId inode);
  // Like wait_recovered(), for a reader. False if this is not possible now: all chunkservers that have the data may be
  // down.
  Task<Result<bool>> recover(InodeId inode, TimePoint deadline);
  // kIo if the file ends in a chunk that is lost since a dump, and that can return with more synced data. No session
  // may get a lease then: it would keep the old size, and its next append would overwrite that data.
  Task<Result<void>> check_end_known(InodeId inode, TimePoint deadline);
  // The leader must know all holders of the inode.
  // `turn`: for a turn in a directory.
  Task<Result<Lease>> acquire(SessionId session, InodeId inode, TimePoint deadline, bool turn = false);

  MasterCore& core_;
  LeaseTable& leases_;
  OpenFiles& open_files_;
  Footprints& footprints_;
  Unreported& unreported_;
  UnheldFiles& unheld_;
  DirectoryOffers& offers_;
  NameTurns& turns_;
  Recalls& recalls_;
  LockRequests& locks_;
  Writers& writers_;
  Sessions& sessions_;
  Chunks& chunks_;
  CloneFiller& clones_;
  ObjectLocks& objects_;
  ClaimGuard& claims_;
};

}  // namespace cairn
