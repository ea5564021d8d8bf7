// PartGathering reads the same range from as many parts as the code needs to compute a lost data part. It asks the most
// promising ones in parallel, another one for each that fails, and all others when one is late.
//
// Event-loop thread only. Shared by its caller and its reads, which run in `tasks` and may end later.
#pragma once

#include <memory>
#include <vector>

#include "chunkserver/coding/source.h"
#include "common/coding/compute_part.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

class PartGathering : public std::enable_shared_from_this<PartGathering> {
 public:
  // `lost`: whole blocks of the data part.
  PartGathering(StoredReads& reads, TaskGroup& tasks, SourcePtr source, PartLayout::Piece lost)
      : reads_(reads), tasks_(tasks), source_(std::move(source)), lost_(lost), changed_(tasks.executor()) {}

  struct Gathered {
    std::vector<KnownPart> parts;
    std::vector<uint32_t> checksums;  // of the lost blocks, as their writer computed them
    uint8_t parity = 0;               // the part that had the checksums
  };
  // `unused`: bits of further parts that must not be used. kIo if too few can be read. Call it once.
  Task<Result<Gathered>> gather(uint16_t unused);
  const FailedParts& failed() const { return failed_; }

 private:
  std::vector<uint8_t> candidates(uint16_t unused) const;
  Task<void> fetch(std::shared_ptr<PartGathering> self, uint8_t number);
  // Sets the checksums in gathered_, unless this part's trailer cannot be read.
  Task<void> fetch_checksums(uint8_t parity);
  void note_error(uint8_t number, const Error& error);

  StoredReads& reads_;
  TaskGroup& tasks_;
  SourcePtr source_;
  PartLayout::Piece lost_;
  Gathered gathered_;
  size_t running_ = 0;
  FailedParts failed_;
  std::string errors_;
  Condition changed_;
};

}  // namespace cairn
