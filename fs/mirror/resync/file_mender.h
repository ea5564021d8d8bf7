// FileMender makes the data and attributes of files equal to those that a resync describes. It compares many of them
// concurrently, which results in a list of changes. It makes these in order, as the source's data arrives.
//
// Event-loop thread only. Errors name the path. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "common/runtime/sync.h"
#include "fs/mirror/receive/file_receiver.h"
#include "fs/mirror/receive/work_directory.h"
#include "fs/mirror/resync/part_reader.h"

namespace cairn::mirror {

class FileMender {
 public:
  FileMender(Site& site, WorkDirectory& work, uint64_t read_bytes_per_second);

  // ---- the description, of one file after the other
  Task<Result<void>> open(FileReceiver file, std::string path);
  Task<void> compare(Hashes hashes);
  Task<Result<void>> close(Close close);
  Task<Result<Wants>> end_batch();

  // ---- the data of the oldest batch. kCorrupt unless it is exactly the wanted data.
  Task<Result<void>> write(Data data);
  // Afterwards, all changes of the batch are made, but not yet durable.
  Task<Result<void>> complete_batch();

  Task<void> stop();

 private:
  struct File {
    FileReceiver receiver;
    std::string path;
    uint64_t size = 0;  // before any change
  };
  struct Comparison {
    std::vector<HashedRange> ranges;
    Future<PartDifference> difference;
  };
  struct Drop {
    uint64_t chunk_index = 0;
  };
  // Of the first of `files_`. A range waits for its data, and Ask ends a batch.
  using Change = std::variant<Drop, Hole, HashedRange, Close, Ask>;

  Task<void> compare_part(File file, Hashes hashes, Promise<PartDifference> done, Semaphore::Permit turn);
  // Up to the next range, or the end of the batch.
  Task<Result<void>> make_changes();
  Task<Result<void>> drop_chunk(File* file, uint64_t index);
  Task<void> close_file(File file, FileAttributes attributes, Semaphore::Permit turn);

  FileSystem& fs_;
  WorkDirectory& work_;
  std::deque<File> files_;  // the last one is being described
  std::vector<std::variant<Comparison, Close>> described_;
  std::deque<Change> changes_;
  std::optional<Error> failure_;  // of a file that was closed in the background
  PartReader reader_;
  Semaphore comparing_;  // in bytes
  Semaphore closing_;
  TaskGroup tasks_;
};

}  // namespace cairn::mirror
