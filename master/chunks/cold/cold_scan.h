// ColdScan finds the chunks that have become cold, and has them coded or decoded. It reads all chunks, but only while
// the counters show work: soon for chunks that wait, and rarely for those that may become cold. Chunks that lack copies
// come first. Copies for a cold goal are a matter for repair.
//
// Event-loop thread only.
#pragma once

#include <map>
#include <vector>

#include "master/chunks/cold/decoder.h"
#include "master/chunks/cold/encoder.h"
#include "master/chunks/cold/policy.h"
#include "master/chunks/repair/repair.h"

namespace cairn {

class ColdScan {
 public:
  ColdScan(ChunkRoom& room, Decoder& decoder, Repair& repair)
      : room_(room), encoder_(room), decoder_(decoder), repair_(repair), tasks_(room.make_tasks()) {}

  // Call this once, when the term begins.
  void start() { tasks_.spawn(run()); }

 private:
  struct Work {
    ChunkId chunk;
    uint32_t bytes = 0;
    bool decode = false;
  };
  struct Page {
    std::map<ColdStage, std::vector<MarkCold::Item>> marks;
    std::vector<ChunkId> to_repair;
    std::vector<AbandonParts> unfinished;
    std::vector<Work> work;
    ChunkId last;  // 0: the list has ended

    void add(const ChunkEntry& entry, const ColdVerdict& verdict);
  };

  Task<void> run();
  // The number of chunks for which a pass can do something now.
  uint64_t waiting() const;
  // Reads all chunks once, beginning anywhere. Returns the time that the reading took.
  Task<Duration> pass();
  Task<Result<Page>> read_page(ChunkId after);
  Task<void> handle(Page page);
  Task<void> convert(Work work);
  size_t running_max() const;

  ChunkRoom& room_;
  Encoder encoder_;
  Decoder& decoder_;
  Repair& repair_;
  size_t running_ = 0;
  uint64_t converted_ = 0;
  TaskGroup tasks_;
};

}  // namespace cairn
