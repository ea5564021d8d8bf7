// StoreNumbers holds a store's counters (StoreRecord). The next batch saves them if they have changed.
//
// Pure. Owned by the store, on the event loop.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "chunkserver/store/key_layout.h"
#include "common/base/part_id.h"

namespace cairn {

class StoreNumbers {
 public:
  explicit StoreNumbers(StoreRecord record) : record_(std::move(record)) {}

  // Returns the body of a new copy of this chunk.
  BodyId new_body(ChunkId chunk) {
    changed_ = true;
    if (!is_part(chunk)) record_.highest_chunk = std::max(record_.highest_chunk, chunk.value);
    return BodyId(record_.next_body++);
  }
  // Call these in the batch that adds or erases the chunk's record.
  void chunk_added() {
    changed_ = true;
    ++record_.chunks;
  }
  void chunk_removed() {
    changed_ = true;
    --record_.chunks;
  }

  uint64_t chunks() const { return record_.chunks; }
  uint64_t highest_chunk() const { return record_.highest_chunk; }
  // All bodies so far are below it.
  BodyId next_body() const { return BodyId(record_.next_body); }
  // How many restarts of the machine (not of the process) the store has seen.
  uint32_t boot() const { return record_.boot; }

  // The record for a batch, if it has changed since the previous one.
  std::optional<std::string> take_changed() {
    if (!std::exchange(changed_, false)) return std::nullopt;
    return record_.encode();
  }

 private:
  StoreRecord record_;
  bool changed_ = false;
};

}  // namespace cairn
