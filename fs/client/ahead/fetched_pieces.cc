#include "fs/client/ahead/fetched_pieces.h"

#include <iterator>
#include <utility>

namespace cairn {

FetchedPieces::PiecePtr FetchedPieces::add(uint64_t offset, uint32_t size, Semaphore::Permit memory) {
  const auto next = pieces_.lower_bound(offset + size);
  if (next != pieces_.begin() && std::prev(next)->second->end() > offset) return nullptr;
  bytes_ += size;
  auto piece = std::make_shared<Piece>(Piece{.offset = offset, .size = size, .memory = std::move(memory)});
  return pieces_.emplace_hint(next, offset, std::move(piece))->second;
}

FetchedPieces::PiecePtr FetchedPieces::find(uint64_t offset) const {
  const auto next = pieces_.upper_bound(offset);
  if (next == pieces_.begin() || std::prev(next)->second->end() <= offset) return nullptr;
  return std::prev(next)->second;
}

void FetchedPieces::note_read(Piece& piece, uint32_t bytes) {
  piece.read_bytes += bytes;
  if (piece.read_bytes >= piece.size && find(piece.offset).get() == &piece) drop(piece.offset, piece.end());
}

void FetchedPieces::drop(uint64_t begin, uint64_t end) {
  for (auto it = pieces_.lower_bound(begin); it != pieces_.end() && it->first < end; it = pieces_.erase(it))
    bytes_ -= it->second->size;
}

}  // namespace cairn
