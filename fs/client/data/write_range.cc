#include "fs/client/data/write_range.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "common/base/check.h"
#include "common/base/units.h"

namespace cairn {

WriteRange WriteRange::take_front(uint64_t bytes) {
  CHECK(bytes < size && (offset + bytes) % kBlockSizeBytes == 0);
  WriteRange front{.offset = offset, .size = bytes, .data = {}, .memory = memory, .checksums = {}};
  uint64_t missing = bytes;
  for (const Buffer& buffer : std::exchange(data, {})) {
    const size_t taken = std::min<size_t>(missing, buffer.size());
    if (taken > 0) front.data.push_back(buffer.slice(0, taken));
    if (taken < buffer.size()) data.push_back(buffer.slice(taken, buffer.size() - taken));
    missing -= taken;
  }
  if (!checksums.empty()) {
    const auto end = checksums.begin() + static_cast<ptrdiff_t>((bytes + kBlockSizeBytes - 1) / kBlockSizeBytes);
    front.checksums.assign(checksums.begin(), end);
    checksums.erase(checksums.begin(), end);
  }
  offset += bytes;
  size -= bytes;
  return front;
}

}  // namespace cairn
