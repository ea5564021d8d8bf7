// VerifiedBlocks remembers the blocks of one value log that the scrubber has found intact in this pass, so that it
// reads a shared block only once. Damaged blocks are not added: each chunk that has one is reported. The log never
// reuses a place while the store is open, so an entry cannot refer to newer data.
//
// Pure. Not thread-safe; owned by the Scrubber.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "chunkserver/store/extent_map.h"

namespace cairn {

class VerifiedBlocks {
 public:
  static constexpr size_t kRangesMax = 1 << 19;  // 32 MiB; blocks that do not fit are read again

  void add(LogRange range);
  // True if the block was added. It then counts as skipped.
  bool skip(LogPlace place);
  // The bytes that were skipped since the last call.
  uint32_t take_skipped_bytes() { return std::exchange(skipped_bytes_, 0); }

 private:
  std::map<LogPlace, LogPlace> ranges_;  // first block -> end; neighbors are merged
  uint32_t skipped_bytes_ = 0;
};

}  // namespace cairn
