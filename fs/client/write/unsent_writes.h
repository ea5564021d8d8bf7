// UnsentWrites collects what was written to one file until it is sent to the chunkservers. Databases write pages in any
// order, and some of them repeatedly: new bytes replace older ones, and neighbors are sent as one range.
//
// Pure; event-loop thread only. The semaphore that issued the permits must outlive it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "common/base/buffer.h"
#include "common/runtime/sync.h"
#include "fs/client/data/piece_checksums.h"
#include "fs/client/data/write_range.h"

namespace cairn {

class UnsentWrites {
 public:
  // [offset, offset + data.size()) must lie within one chunk. `memory` is released when all of these bytes, and those
  // of small writes that were joined with them, have been overwritten or dropped. take_chunk() moves it to the ranges.
  void put(uint64_t offset, Buffer data, Semaphore::Permit memory, PieceChecksums checksums = {});
  // The data in [offset, offset + size); no value if some of it is not here.
  std::optional<Payload> read(uint64_t offset, uint64_t size) const;
  // Calls `use` with the offset and the data of each piece.
  void for_each(auto use) const {
    for (const auto& [offset, piece] : pieces_)
      use(offset, piece.data);
  }
  void drop(uint64_t begin, uint64_t end);
  // Removes and returns the data for the chunk at `index`: in ascending order, and in as few ranges as possible.
  std::vector<WriteRange> take_chunk(uint64_t index);
  void clear();

  bool empty() const { return pieces_.empty(); }
  uint64_t bytes() const { return bytes_; }
  size_t pieces() const { return pieces_.size(); }  // at least as many as ranges
  uint64_t first_offset() const { return pieces_.begin()->first; }
  uint64_t end() const { return empty() ? 0 : pieces_.rbegin()->first + pieces_.rbegin()->second.data.size(); }
  std::vector<uint64_t> chunks() const;  // the indexes, ascending
  bool overlaps(uint64_t begin, uint64_t end) const;

 private:
  struct Piece {
    Buffer data;
    WriteMemory memory;
    PieceChecksums checksums;  // as in WriteRange
  };
  void split(uint64_t at);
  bool append_to(Piece& before, const Buffer& data);
  Buffer stage(const Buffer& data);

  std::map<uint64_t, Piece> pieces_;  // by offset; they do not overlap
  uint64_t bytes_ = 0;
  Buffer staging_;  // joins small pieces that follow one another
  size_t staging_used_ = 0;
};

}  // namespace cairn
