// NewestOpen marks a request to open a chunk for writing, and knows whether a later one has arrived for the same place
// of the file. The sender of the earlier request has then died or stopped waiting. That request must change nothing
// more: it would take the chunk away from the writer that the later one has opened it for.
//
// Event-loop thread only. The table must outlive its requests.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "common/base/ids.h"

namespace cairn {

class NewestOpen {
 public:
  using Place = std::pair<InodeId, uint64_t>;  // with the chunk's index
  using Table = std::map<Place, const NewestOpen*>;

  NewestOpen(Table& table, Place place) : table_(table), place_(std::move(place)) { table_[place_] = this; }
  ~NewestOpen() {
    if (!superseded()) table_.erase(place_);
  }
  NewestOpen(const NewestOpen&) = delete;
  NewestOpen& operator=(const NewestOpen&) = delete;

  bool superseded() const {
    const auto found = table_.find(place_);
    return found == table_.end() || found->second != this;
  }

 private:
  Table& table_;
  const Place place_;
};

}  // namespace cairn
