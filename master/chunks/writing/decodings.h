// Decodings answers DecodeChunkRequest: it gives coded chunks their copies before a mount writes to them. On a slow
// link that takes much longer than a request may, so the work runs in the background, and the mount asks repeatedly.
//
// The mount needs no lease for this. A chunk is changed only while it is coded, so no other session can be writing it.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <tuple>

#include "master/chunks/space/new_chunks.h"
#include "master/chunks/writing/unsharing.h"

namespace cairn {

class Decodings {
 public:
  Decodings(ChunkRoom& room, Raises& raises, Decoder& decoder, Unsharing& unsharing, NewChunks& new_chunks)
      : room_(room),
        raises_(raises),
        decoder_(decoder),
        unsharing_(unsharing),
        new_chunks_(new_chunks),
        tasks_(room.make_tasks()) {}

  // Answers within 2 s. The errors are those of Decoder::open(), and room_is_being_freed().
  Task<Result<DecodeChunkReply>> decode(DecodeChunkRequest request);

 private:
  using Key = std::tuple<SessionId, InodeId, uint64_t>;  // with the chunk's index
  struct Job {
    explicit Job(Executor& executor) : ended(executor) {}
    std::optional<Result<void>> result;
    Condition ended;
  };

  // `job` is shared with the requests that wait for it.
  Task<void> run(Key key, std::shared_ptr<Job> job);
  Task<Result<void>> make_copies(SessionId session, InodeId inode, uint64_t index);

  ChunkRoom& room_;
  Raises& raises_;
  Decoder& decoder_;
  Unsharing& unsharing_;
  NewChunks& new_chunks_;
  std::map<Key, std::shared_ptr<Job>> jobs_;
  TaskGroup tasks_;
};

}  // namespace cairn
