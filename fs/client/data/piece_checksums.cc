#include "fs/client/data/piece_checksums.h"

#include <algorithm>
#include <span>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/units.h"

namespace cairn {

PieceChecksums piece_checksums(uint64_t offset, std::span<const Buffer> data) {
  size_t bytes = 0;
  for (const Buffer& buffer : data)
    bytes += buffer.size();
  PieceChecksums sums;
  sums.reserve(bytes / kBlockSizeBytes + 2);
  uint64_t left = kBlockSizeBytes - offset % kBlockSizeBytes;  // of the current piece
  uint32_t sum = 0;
  for (const Buffer& buffer : data) {
    std::span<const std::byte> rest = buffer.span();
    while (!rest.empty()) {
      std::span<const std::byte> part = rest.first(std::min<uint64_t>(left, rest.size()));
      sum = crc32c(part, sum);
      rest = rest.subspan(part.size());
      left -= part.size();
      if (left == 0) {
        sums.push_back(std::exchange(sum, 0));
        left = kBlockSizeBytes;
      }
    }
  }
  if (bytes > 0 && left < kBlockSizeBytes) sums.push_back(sum);  // the data ends within a block
  return sums;
}

}  // namespace cairn
