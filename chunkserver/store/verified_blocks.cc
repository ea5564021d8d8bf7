#include "chunkserver/store/verified_blocks.h"

#include <algorithm>
#include <iterator>

namespace cairn {

void VerifiedBlocks::add(LogRange range) {
  LogPlace first = range.place;
  LogPlace end = first.plus(range.blocks);
  auto next = ranges_.upper_bound(first);
  if (next != ranges_.begin() && std::prev(next)->second >= first) first = (--next)->first;
  while (next != ranges_.end() && next->first <= end) {
    end = std::max(end, next->second);
    next = ranges_.erase(next);
  }
  if (ranges_.size() < kRangesMax) ranges_.emplace_hint(next, first, end);
}

bool VerifiedBlocks::skip(LogPlace place) {
  auto next = ranges_.upper_bound(place);
  if (next == ranges_.begin() || std::prev(next)->second <= place) return false;
  skipped_bytes_ += kBlockSizeBytes;
  return true;
}

}  // namespace cairn
