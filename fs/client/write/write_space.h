// WriteSpace gets free space for the writes and reservations of one file (SpaceShares). A call waits here before it has
// a lease, a lock or a place in the ChangeGate. So it has changed nothing if it gets ENOSPC, and recalls and snapshots
// do not wait with it.
//
// Event-loop thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/inode.h"
#include "fs/client/write/coded_chunks.h"
#include "fs/client/write/committer.h"
#include "fs/client/write/pending_attributes.h"
#include "fs/client/write/sender.h"
#include "fs/client/write/writer_shared.h"

namespace cairn {

class WriteSpace {
 public:
  using Taken = SpaceShares::Taken;

  WriteSpace(WriterShared& shared, const Inode& inode, const PendingAttributes& pending, const CodedChunks& coded,
             const Sender& sender, Committer& committer, TaskGroup& tasks);

  // For a write to [offset, offset + size). No value: call take(). A write must not overtake those that wait there.
  std::optional<Taken> try_take(uint64_t offset, uint64_t size);
  // Waits in FIFO order while space is being freed. kNoSpace, also while earlier data of the file lacks space; or a
  // temporary error if masters or chunkservers are missing for too long.
  Task<Result<Taken>> take(uint64_t offset, uint64_t size, RequestId request);
  // Likewise for a reservation of this range, of which `bytes` may be new.
  Task<Result<Taken>> take_for_reservation(uint64_t offset, uint64_t length, uint64_t bytes);
  // Keeps this space until the masters count the file's reservations. `end`: of the new one; 0 if there is none.
  void keep_until_committed(Taken space, uint64_t end);
  void truncated(uint64_t size) { reserved_end_ = std::min(reserved_end_, size); }
  // Call it after each change of `pending`.
  void follow();

 private:
  SpaceNeed need_of_write(uint64_t offset, uint64_t size) const;
  void note_write(uint64_t offset, uint64_t size);
  Task<Result<Taken>> wait_for(SpaceNeed need, RequestId request);

  WriterShared& shared_;
  const Inode& inode_;
  const PendingAttributes& pending_;
  const CodedChunks& coded_;
  const Sender& sender_;
  Committer& committer_;
  TaskGroup& tasks_;
  Mutex turn_;
  std::optional<uint64_t> last_end_;  // of the last write
  uint64_t reserved_end_ = 0;         // of this writer's reservations
  uint64_t unreserved_bytes_ = 0;     // written past that end, since the last reservation
  Taken reserved_;
};

}  // namespace cairn
