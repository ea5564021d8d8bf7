// StripeFetcher reads ahead on a hard disk (docs/decisions/045-hard-disks.md). A stream reads a stripe of 16 MiB from
// one replica. When it begins, the whole stripe goes into the page cache, in the order of the disk, and one stripe at a
// time. Otherwise, the disk would move between the streams after each request.
//
// It only fills the cache: reads are correct without it, and report the errors. Event-loop thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "chunkserver/store/disk_meter.h"
#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

class StripeFetcher {
 public:
  // Does nothing unless `hard_disk` is set.
  StripeFetcher(bool hard_disk, ChunkTable& chunks, ValueLog& log, KvReader& reader, DiskMeter& meter,
                TaskGroup& tasks);

  // Notes a read. Returns whether it must await wait_for() first.
  bool begins_or_runs(const ChunkPtr& chunk, uint32_t offset, uint32_t length);
  Task<void> wait_for(ChunkPtr chunk, uint32_t offset);

 private:
  using Key = std::pair<BodyId, uint32_t>;  // and the number of the stripe
  struct Stripe {
    enum class Stage : uint8_t { kWatched, kFetching, kFetched };
    Stage stage = Stage::kWatched;
    bool start_was_read = false;
    uint32_t head_bytes = 0;  // requested near its start
  };

  void forget_old();
  Task<void> fetch(ChunkPtr chunk, uint32_t stripe);

  const bool hard_disk_;
  ChunkTable& chunks_;
  ValueLog& log_;
  KvReader& reader_;
  DiskMeter& meter_;
  TaskGroup& tasks_;
  std::map<Key, Stripe> stripes_;
  std::deque<std::pair<TimePoint, Key>> by_age_;
  Mutex turn_;
  Condition fetched_;
};

// The places as sorted ranges of up to kMaxLogRunBlocks. They include short gaps, which a disk passes faster than it
// seeks.
std::vector<LogRange> ranges_to_fetch(std::vector<LogPlace> places);

}  // namespace cairn
