// ErasedBodies counts how much small data was erased in each range of kTogether consecutive bodies, so that
// TableMerger can choose the range to merge.
//
// Pure. Owned by the store, on the event loop.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "chunkserver/store/key_layout.h"

namespace cairn {

class ErasedBodies {
 public:
  static constexpr uint64_t kTogether = 4096;

  struct Range {
    BodyId first, end;
    uint64_t erased_bytes = 0;  // 0: unknown
  };
  void add(BodyId body, uint64_t bytes) {
    if (bytes == 0) return;
    by_range_[body.value / kTogether] += bytes;
    bytes_ += bytes;
  }
  uint64_t bytes() const { return bytes_; }
  // Returns the range with the most erased data, and forgets it. There must be one.
  Range take_most() {
    auto most = std::ranges::max_element(by_range_, {}, [](const auto& entry) { return entry.second; });
    const Range range = range_of(most->first, most->second);
    bytes_ -= most->second;
    by_range_.erase(most);
    return range;
  }

  // Data that was erased before the store was opened is not counted. Instead, all ranges up to `end` are merged once,
  // when space is short.
  void opened(BodyId end) { unknown_end_ = end.value; }
  bool has_unknown() const { return unknown_ * kTogether < unknown_end_; }
  Range take_unknown() { return range_of(unknown_++, 0); }

  // Adds a range again after its merge has failed.
  void put_back(const Range& range) {
    if (range.erased_bytes == 0) {
      unknown_ = range.first.value / kTogether;
    } else {
      add(range.first, range.erased_bytes);
    }
  }

 private:
  static Range range_of(uint64_t number, uint64_t bytes) {
    return {BodyId{number * kTogether}, BodyId{(number + 1) * kTogether}, bytes};
  }

  std::map<uint64_t, uint64_t> by_range_;  // bytes
  uint64_t bytes_ = 0;
  uint64_t unknown_ = 0, unknown_end_ = 0;
};

}  // namespace cairn
