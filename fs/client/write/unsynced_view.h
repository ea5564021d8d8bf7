// UnsyncedView: this mount's writes to one range of a file that are not durable, as they were at one moment. Reads
// usually get such data from the chunkservers. This serves them while the chunkservers have no space for it.
//
// Plain value; no thread or lifetime rules.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "common/base/buffer.h"
#include "fs/client/write/unsent_writes.h"
#include "fs/client/write/written_chunks.h"

namespace cairn {

class UnsyncedView {
 public:
  UnsyncedView(const WrittenChunks& chunks, const UnsentWrites& unsent, uint64_t offset, uint64_t size);

  // The content of the range. `stored`: the range as a replica had it at that moment or later.
  Buffer over(const Payload& stored) const;

 private:
  void add(uint64_t offset, const Buffer& data);
  void add_zeros(uint64_t begin, uint64_t end);

  uint64_t begin_;
  uint64_t end_;
  std::vector<std::pair<uint64_t, Buffer>> writes_;  // with their offsets in the range, the oldest first
};

}  // namespace cairn
