// ChunkOpener opens the chunks of one file when they are written: new ones were granted in advance (GrantPool),
// existing ones are requested from the masters.
//
// Event-loop thread only. Needs the file's exclusive lease, or the page slot (ExclusiveLease).
#pragma once

#include <cstdint>
#include <memory>

#include "common/runtime/task_group.h"
#include "fs/client/inode.h"
#include "fs/client/write/known_holes.h"
#include "fs/client/write/outcome.h"
#include "fs/client/write/writer_shared.h"
#include "fs/client/write/written_chunks.h"

namespace cairn {

class ChunkOpener {
 public:
  // Adds the chunks that it opens to `chunks`. `errors` tells it when the session ends.
  ChunkOpener(WriterShared& shared, const Inode& inode, WrittenChunks& chunks, const WriteErrors& errors,
              TaskGroup& tasks)
      : shared_(shared), inode_(inode), chunks_(chunks), errors_(errors), tasks_(tasks) {}

  // The writer of the chunk at `index`. If the file has none there: a new chunk, or null without `make`.
  // Fails while any chunk of the file is broken and has lost data, until Sender::failed() has reported the loss.
  Task<Result<std::shared_ptr<ChunkWriter>>> open(uint64_t index, Deadline until, bool make = true);
  // The first index from `index` to `last` for which the masters have a chunk; `last` + 1: none. Asks them for the
  // layout, unless the whole range is a known hole.
  Task<Result<uint64_t>> next_committed(uint64_t index, uint64_t last, Deadline until);
  // The masters have replaced some of the file's chunks.
  void forget_holes() { holes_.clear(); }

 private:
  ChunkWriter::Owner owner_of(uint64_t index) const;
  // Whether the masters may have a chunk at `index`. Asks them only if their last answer had no chunk.
  Task<Result<bool>> may_be_there(uint64_t index, Deadline until);
  // Opens a chunk that the masters have. Its writer is null if there is none.
  Task<Result<WrittenChunk>> open_committed(uint64_t index, Deadline deadline, SessionId session);
  Task<Result<WrittenChunk>> make_new(uint64_t index, Deadline deadline);

  WriterShared& shared_;
  const Inode& inode_;
  WrittenChunks& chunks_;
  const WriteErrors& errors_;
  TaskGroup& tasks_;
  KnownHoles holes_;
};

}  // namespace cairn
