// NewChunks chooses the chunkservers of new chunks. If too few have free space, it waits while space is being freed.
//
// Event-loop thread only. Destroy it only when no call is waiting.
#pragma once

#include <map>

#include "common/proto/messages.h"
#include "common/runtime/task.h"
#include "master/chunks/chunk_room.h"
#include "master/chunks/garbage.h"
#include "master/chunks/repair/balancer.h"

namespace cairn {

class NewChunks {
 public:
  NewChunks(ChunkRoom& room, const Balancer& balancer, const Garbage& garbage)
      : room_(room), balancer_(balancer), garbage_(garbage) {}

  // See Chunks::place().
  Task<Result<void>> place(GrantChunksOp& op);
  // Call this when a writer finds no space. True if some is being freed, or may return with a chunkserver: the writer
  // should try again after pause(). `min_copies`: the writer's.
  bool room_comes(uint8_t min_copies);
  // Likewise, if the caller has judged when the writer can go on.
  bool room_comes(Writable when);
  // The answer to a writer that could not open or decode this chunk of a file: `error`, room_is_being_freed(), or
  // the error of check_worth_waiting().
  Task<Error> refuse(Error error, SessionId writer, InodeId inode, uint64_t index);
  // Fails if the writer must give up its data, because the file was deleted and this chunk has no copy left.
  Task<Result<void>> check_worth_waiting(InodeId inode, ChunkRecord chunk);
  // A writer has found too few chunkservers for a chunk with this min_copies.
  void note_refusal(uint8_t min_copies) { refused_at_[min_copies] = room_.now(); }
  // Likewise for an existing chunk. The writer then counts in WriterWaits, unless the chunk is lost.
  void note_refusal(SessionId writer, const ChunkRecord& chunk);
  // When a writer last lacked space that the return of a chunkserver would not provide.
  TimePoint lacked_at() const { return lacked_at_; }
  Task<void> pause();
  // The highest min_copies for which a writer was recently refused, and would still be; 0 if there is none.
  uint8_t unmet_min_copies() const;

 private:
  Result<void> place_now(GrantChunksOp& op, ChooseRequest (*need)(uint32_t min_copies));

  ChunkRoom& room_;
  const Balancer& balancer_;
  const Garbage& garbage_;
  TimePoint lacked_at_ = TimePoint::min();
  std::map<uint8_t, TimePoint> refused_at_;  // by min_copies
};

}  // namespace cairn
