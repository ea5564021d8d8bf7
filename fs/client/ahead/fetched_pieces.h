// FetchedPieces: the parts of one file that were requested before a program asked for them. A piece is dropped when all
// of it has been read, because the kernel has it then. The owner knows how long the data is valid, and clears it.
//
// Pure; event-loop thread only. The semaphore of the permits must outlive all pieces.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "common/base/buffer.h"
#include "common/runtime/sync.h"
#include "fs/client/cache/block_key.h"

namespace cairn {

class FetchedPieces {
 public:
  struct Piece {
    uint64_t offset = 0;
    uint32_t size = 0;
    Semaphore::Permit memory;
    bool arrived = false;
    Buffer data = {};  // empty after an error
    uint32_t read_bytes = 0;
    std::optional<CacheMiss> miss = std::nullopt;  // of the disk cache; it counts when a program reads the piece

    uint64_t end() const { return offset + size; }
  };
  using PiecePtr = std::shared_ptr<Piece>;  // shared with the task that fetches it, and with reads that wait

  // Null if the range overlaps another piece.
  PiecePtr add(uint64_t offset, uint32_t size, Semaphore::Permit memory);
  // The piece that contains `offset`; null if there is none.
  PiecePtr find(uint64_t offset) const;
  void note_read(Piece& piece, uint32_t bytes);
  // Drops the pieces that begin in [begin, end).
  void drop(uint64_t begin, uint64_t end);
  void clear() { drop(0, UINT64_MAX); }

  bool empty() const { return pieces_.empty(); }
  uint64_t bytes() const { return bytes_; }

 private:
  std::map<uint64_t, PiecePtr> pieces_;  // by offset
  uint64_t bytes_ = 0;
};

}  // namespace cairn
