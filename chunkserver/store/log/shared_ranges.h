// SharedRanges counts the references to blocks of one segment of the value log that have more than one. All other
// blocks have one or none, so a store without clones needs no entries.
//
// Pure. Not thread-safe; owned by the store, on the event loop. Collects the changed records for the next batch.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "chunkserver/store/key_layout.h"

namespace cairn {

class SharedRanges {
 public:
  struct Blocks {
    uint32_t first = 0;
    uint32_t blocks = 0;
    bool operator==(const Blocks&) const = default;
  };
  // Records to write, or to erase (without a count).
  using Changes = std::map<uint32_t, std::optional<SharedRecord>>;

  void load(uint32_t first, SharedRecord count) { ranges_[first] = count; }
  // Adds a reference to each block. The blocks must already have at least one.
  void add(Blocks blocks);
  // Removes a reference from each block. Returns the blocks without any left.
  std::vector<Blocks> release(Blocks blocks);
  bool shared(uint32_t block) const;
  bool empty() const { return ranges_.empty(); }
  size_t size() const { return ranges_.size(); }
  const std::map<uint32_t, SharedRecord>& ranges() const { return ranges_; }
  Changes take_changes() { return std::exchange(changes_, {}); }

 private:
  void split_at(uint32_t block);
  void put(uint32_t first, SharedRecord count);
  void erase(uint32_t first);
  void merge(uint32_t first, uint32_t end);

  std::map<uint32_t, SharedRecord> ranges_;  // do not overlap
  Changes changes_;
};

}  // namespace cairn
