// BatchSender is the source's end of the dialogue in a resync. It makes the records of a description concurrently,
// sends them in order and in batches, and then sends the ranges that the mirror wants of each batch.
//
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "common/runtime/future.h"
#include "fs/mirror/resync/part_reader.h"
#include "fs/mirror/stream/stream_writer.h"

namespace cairn::mirror {

class BatchSender {
 public:
  // `pipe`: the writer's, from which it reads the mirror's replies.
  BatchSender(Site& site, StreamWriter& writer, Pipe& pipe, uint64_t read_bytes_per_second);

  // The resync can resume before the next record, at this position. Batches end only there.
  void mark(std::string position) { mark_ = std::move(position); }
  // An error may be that of an earlier record, and names its path.
  Task<Result<void>> add(Record record);
  Task<Result<void>> add_hashes(Attributes file, uint64_t offset, uint64_t end, std::string path);
  Task<Result<void>> add_close(Attributes inode, std::string path);
  // Completes all batches. The last one ends at `position`.
  Task<Result<void>> finish(std::string position);
  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Part {
    InodeId file;
    std::string path;
    std::vector<HashedRange> ranges;
  };
  struct Batch {
    std::vector<Part> parts;
    uint64_t weight = 0;
    std::string end;  // a position
  };
  struct Queued {
    Future<Record> record;
    uint64_t bytes = 0;  // that it may read
    Part part;
    std::string mark;
  };

  Future<Record> start(Task<Result<Record>> task, std::string path);
  Task<Result<void>> enqueue(Queued queued);
  Task<Result<void>> send_oldest();
  Task<Result<void>> end_batch(std::string position);
  Task<Result<Wants>> read_wants();
  Task<Result<void>> complete_oldest_batch();
  Task<Result<void>> send_fetched(size_t left);

  Site& site_;
  StreamWriter& writer_;
  Pipe& pipe_;
  std::string mark_;
  std::deque<Queued> queue_;
  uint64_t queued_bytes_ = 0;
  Batch batch_;
  TimePoint batch_began_;
  std::deque<Batch> asked_;
  std::deque<Future<Record>> fetched_;
  PartReader reader_;
  TaskGroup tasks_;
};

}  // namespace cairn::mirror
