// CodedChunks makes writes wait until the masters have decoded the chunks that they change. A write waits here before
// it has a lease, a lock or a place in the ChangeGate, so recalls and snapshots do not wait with it.
//
// This does not protect data: a chunk that is still coded when its data is sent is decoded when it is opened.
//
// Event-loop thread only.
#pragma once

#include <cstdint>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/inode.h"
#include "fs/client/write/unsent_writes.h"
#include "fs/client/write/writer_shared.h"
#include "fs/client/write/written_chunks.h"

namespace cairn {

class CodedChunks {
 public:
  CodedChunks(WriterShared& shared, const Inode& inode, const UnsentWrites& unsent, const WrittenChunks& chunks,
              TaskGroup& tasks)
      : shared_(shared),
        inode_(inode),
        unsent_(unsent),
        chunks_(chunks),
        tasks_(tasks),
        turn_(shared.world.executor()) {}

  // Whether a write to [offset, offset + size) must call decode(). It must not overtake writes that wait there: the
  // parts of a large append keep their order.
  bool must_decode(uint64_t offset, uint64_t size) const;
  // Decodes one chunk at a time, in FIFO order, and waits as long as that advances. The range touches at most two
  // chunks. kNoSpace; or a temporary error if masters or chunkservers are missing for too long.
  Task<Result<void>> decode(uint64_t offset, uint64_t size, RequestId request = 0);

 private:
  bool may_be_coded(uint64_t index) const;
  Task<Result<void>> decode_chunk(uint64_t index, TimePoint began, RequestId call);

  WriterShared& shared_;
  const Inode& inode_;
  const UnsentWrites& unsent_;
  const WrittenChunks& chunks_;
  TaskGroup& tasks_;
  Mutex turn_;
  TimePoint advanced_at_{};  // when a master last reported that a decoding runs or has ended
};

}  // namespace cairn
