// Pieces for tests: whole blocks of one repeated byte, with their checksums.
#pragma once

#include <memory>
#include <string>

#include "chunkserver/store/extent_map.h"
#include "common/base/crc32c.h"

namespace cairn {

inline PiecePtr piece_of(uint32_t blocks, char byte = 'x') {
  auto piece = std::make_shared<Piece>();
  piece->data = Buffer::copy_of(std::string(blocks * kBlockSizeBytes, byte));
  piece->checksums = block_checksums(piece->data.span());
  return piece;
}

}  // namespace cairn
