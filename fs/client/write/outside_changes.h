// OutsideChanges applies changes of a file that its writer did not make: by other mounts, and by the masters for this
// mount (truncate, copies). It drops open chunks and data that are no longer part of the file.
//
// Event-loop thread only.
#pragma once

#include <cstdint>

#include "fs/client/inode.h"
#include "fs/client/write/pending_attributes.h"
#include "fs/client/write/unsent_writes.h"
#include "fs/client/write/writer_shared.h"
#include "fs/client/write/written_chunks.h"

namespace cairn {

class OutsideChanges {
 public:
  OutsideChanges(WriterShared& shared, const Inode& inode, UnsentWrites& unsent, WrittenChunks& chunks,
                 PendingAttributes& pending);

  // ---- other mounts
  // Processes attributes that came with a lease, and asks the masters which chunks this mount still has open.
  Task<void> heard(Attributes attributes, Lease lease);
  // Retires all chunks if the newest attributes show that another mount has changed the content: a replica that has
  // missed the version bump would answer with outdated data. Has no effect while the file is dirty.
  void moved_elsewhere();
  // Drops committed chunks if this mount has had no lease for kWriterKeepsChunksMs, because the master may seal them.
  // Call before using the chunks, and before taking the lease again.
  void let_go_of_idle();
  // Restarts the timer of let_go_of_idle(). Call when the chunks are written, and when the lease ends.
  void lease_seen() { leased_at_ = shared_.world.clock().now(); }

  // ---- the masters
  // They have set the size: drops unsent data past the new end. Only chunks that lie entirely below it stay open.
  // Earlier writes must have been committed.
  void truncated(const Attributes& attributes);
  // They have replaced the chunks in [first, end).
  void replaced(const Attributes& attributes, uint64_t first, uint64_t end);
  // Takes the masters' size if it is larger (PendingAttributes::end_unknown).
  Task<Result<void>> ask_end(Deadline until);
  // A change of the size got no answer (PendingAttributes::size_in_doubt): finds out whether it was made.
  Task<Result<void>> ask_size(Deadline until);

 private:
  Task<void> check_chunks();

  WriterShared& shared_;
  const Inode& inode_;
  UnsentWrites& unsent_;
  WrittenChunks& chunks_;
  PendingAttributes& pending_;
  TimePoint leased_at_;  // when the exclusive lease was last seen to be held
};

}  // namespace cairn
