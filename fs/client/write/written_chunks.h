// WrittenChunks: the chunks of one file that this mount has open for writing, what the masters know about each, and
// chunks that were retired since. A retired chunk is no longer open here. It is also
//   released   if all its writes are committed: the next writer may continue it without a version bump
//   unused     if it never became part of the file: it goes back to the GrantPool
//
// Event-loop thread only. Await stop() before destroying it. Call stop_retired() regularly.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "fs/client/data/chunk_writer.h"

namespace cairn {

inline constexpr size_t kLetGoMax = 1024;  // retired chunks that are remembered for readers

inline uint64_t chunk_index(uint64_t offset) {
  return offset / kChunkSizeBytes;
}

struct WrittenChunk {
  std::shared_ptr<ChunkWriter> writer;  // shared with the tasks that wait for it
  uint64_t committed_version = 0;       // the version that the masters have in the file; 0: none
  uint32_t committed_length = 0;
  uint32_t committed_allocated = UINT32_MAX;  // as the masters know it; UINT32_MAX: not reported yet
  bool committed_trim = false;

  // The masters have the chunk in the file, with the current version.
  bool attached() const;
  // Likewise, and this mount has reported its allocated bytes (not if it was only opened).
  bool counted() const { return attached() && committed_allocated != UINT32_MAX; }
  // The masters know everything about the chunk, if it ends at `length`.
  bool known(uint32_t length) const;
  // All written data is durable, and the masters have the chunk's current version and length.
  bool committed() const;
  // Likewise, and there is nothing left to report.
  bool complete() const;
};

class WrittenChunks {
 public:
  bool empty() const { return chunks_.empty(); }
  size_t size() const { return chunks_.size(); }
  bool contains(uint64_t index) const { return chunks_.contains(index); }
  const WrittenChunk* find(uint64_t index) const;
  const std::map<uint64_t, WrittenChunk>& all() const { return chunks_; }
  // The index of the first chunk from `index` on.
  std::optional<uint64_t> next(uint64_t index) const;
  void add(uint64_t index, WrittenChunk chunk);
  // The masters have accepted a commit with this chunk. Retires it if the commit has sealed it.
  void committed(const CommitOp::Chunk& item);

  // Indexes of chunks with something to sync or commit, and possibly others.
  const std::set<uint64_t>& changed() const { return news_.changed; }
  void forget_complete();  // removes complete() chunks from changed()
  // The sequence numbers of chunks that were written since the last forget_overwritten(), except for those in `items`,
  // which are in ascending order. They never need a commit of their own: the one for the file's time includes them.
  std::vector<CommitOp::Overwritten> overwritten(const std::vector<CommitOp::Chunk>& items) const;
  void forget_overwritten() { overwritten_.clear(); }
  uint64_t unsynced_bytes() const;
  // The error of a broken chunk, if there is one.
  std::optional<Error> broken();

  // ---- retiring chunks: nothing more is written to them with this version
  void retire(uint64_t index);
  void retire_within(uint64_t first, uint64_t end);
  void retire_all() { retire_within(0, UINT64_MAX); }
  void retire_broken();
  bool retire_if_committed(uint64_t index);  // true: it was retired (WrittenChunk::committed)
  bool retire_committed();                   // true: there were some
  // Stops the retired chunks' tasks, and frees their memory.
  Task<void> stop_retired();
  Task<void> stop();
  // Whether there are retired chunks that no commit has made part of the file.
  bool has_unused() const {
    return !unused_.empty() || std::ranges::any_of(retired_, [](const Retired& one) { return !one.committed; });
  }
  // Returns the unused chunks that are stopped. Call while no commit is in flight.
  std::vector<ChunkId> take_unused() { return std::exchange(unused_, {}); }

  // ---- after retiring
  // Indexes of chunks that were retired since the last call: cached layouts of them are outdated. No value: too many.
  std::optional<std::vector<uint64_t>> let_go() { return std::exchange(let_go_, std::vector<uint64_t>()); }
  // Released chunks for the next writer: this mount (by index), or another one after a recall (all of them).
  std::optional<ReleasedChunk> take_released(uint64_t index);
  std::vector<ReleasedChunk> take_released();
  void forget_released() { released_.clear(); }

 private:
  struct Retired {
    std::shared_ptr<ChunkWriter> writer;
    bool committed = false;  // a commit has made it part of the file
  };

  ChunkNews news_;
  std::map<uint64_t, WrittenChunk> chunks_;  // by their index in the file
  std::set<uint64_t> overwritten_;           // have left changed() since the last commit
  std::map<uint64_t, ReleasedChunk> released_;
  std::optional<std::vector<uint64_t>> let_go_ = std::vector<uint64_t>();
  std::vector<Retired> retired_;  // not stopped yet
  std::vector<ChunkId> unused_;
  bool stopping_ = false;
};

}  // namespace cairn
