// PartReader does all the reading of file data in a resync, at either site, and keeps it below a rate. A *part* of a
// file is a run of chunks of which only the first has data at the source.
//
// Event-loop thread only. Calls may run concurrently, as tasks of the group.
#pragma once

#include <cstdint>
#include <vector>

#include "fs/mirror/site.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

// What the mirror must do to make a part equal.
struct PartDifference {
  std::vector<uint64_t> unreadable;  // the indexes of chunks to drop
  std::vector<Hole> holes;           // to punch
  std::vector<bool> wanted;          // for each of Hashes::ranges
};

class PartReader {
 public:
  // `bytes_per_second` 0: no limit. Calls end early when `tasks` stops.
  PartReader(Site& site, TaskGroup& tasks, uint64_t bytes_per_second)
      : site_(site), fs_(site.fs()), tasks_(tasks), bytes_per_second_(bytes_per_second) {}

  // At the source. These return Hashes and Data.
  Task<Result<Record>> hash(Attributes file, uint64_t offset, uint64_t end);
  Task<Result<Record>> fetch(InodeId file, uint64_t offset, uint32_t length);
  // At the mirror, whose file has this size.
  Task<Result<PartDifference>> compare(InodeId file, uint64_t size, Hashes source);

 private:
  using HandleId = FileSystem::HandleId;

  Task<Result<Buffer>> read(HandleId handle, uint64_t offset, uint32_t length);
  Task<Result<Record>> hash_open(HandleId handle, Attributes file, Hashes part);
  Task<Result<PartDifference>> compare_open(HandleId handle, InodeId file, uint64_t end, const Hashes* source);
  // Changes `difference` only if it succeeds.
  Task<Result<void>> compare_chunk(HandleId handle, Hole span, const Hashes* source, PartDifference* difference);

  Site& site_;
  FileSystem& fs_;
  TaskGroup& tasks_;
  const uint64_t bytes_per_second_;
  TimePoint next_read_{};
};

}  // namespace cairn::mirror
