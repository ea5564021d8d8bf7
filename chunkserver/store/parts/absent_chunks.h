// AbsentChunks knows chunk ids that this store has never had. New chunks often arrive out of order, and for each of
// them the key-value store would otherwise be asked on another thread.
//
// It knows all ids above the highest one, and remembers which ones were skipped: at most kGapsMax ranges, and none from
// before a restart. It knows nothing about parts, whose high ids would hide those of new chunks.
//
// Pure. Owned by the store, on the event loop.
#pragma once

#include <cstdint>
#include <map>

#include "common/base/ids.h"
#include "common/base/part_id.h"

namespace cairn {

class AbsentChunks {
 public:
  static constexpr size_t kGapsMax = 4096;

  // `highest`: no chunk with a higher id was ever here.
  explicit AbsentChunks(uint64_t highest = 0) : highest_(highest) {}

  bool contains(ChunkId chunk) const {
    if (is_part(chunk)) return false;
    if (chunk.value > highest_) return true;
    auto gap = gaps_.upper_bound(chunk.value);
    return gap != gaps_.begin() && chunk.value < std::prev(gap)->second;
  }
  // Call it when a chunk is created.
  void created(ChunkId chunk) {
    if (is_part(chunk)) return;
    const uint64_t id = chunk.value;
    if (id > highest_) {
      add(highest_ + 1, id);
      highest_ = id;
      return;
    }
    auto gap = gaps_.upper_bound(id);
    if (gap == gaps_.begin()) return;
    --gap;
    const auto [first, end] = *gap;
    if (id >= end) return;
    gaps_.erase(gap);
    add(first, id);
    add(id + 1, end);
  }
  uint64_t highest() const { return highest_; }

 private:
  void add(uint64_t first, uint64_t end) {
    if (first == end) return;
    gaps_[first] = end;
    if (gaps_.size() > kGapsMax) gaps_.erase(gaps_.begin());  // the oldest: new ids are higher
  }

  uint64_t highest_;
  std::map<uint64_t, uint64_t> gaps_;  // first id -> end
};

}  // namespace cairn
