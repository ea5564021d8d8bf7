// piece_checksums(): the checksums that travel with written data.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "common/base/buffer.h"

namespace cairn {

using PieceChecksums = std::vector<uint32_t>;

// Cuts `data`, which begins at `offset` in the chunk or the file, at multiples of 4 KiB. Returns the CRC32C of each
// piece.
PieceChecksums piece_checksums(uint64_t offset, std::span<const Buffer> data);

}  // namespace cairn
