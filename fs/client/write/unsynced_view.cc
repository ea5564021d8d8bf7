#include "fs/client/write/unsynced_view.h"

#include <algorithm>

namespace cairn {

UnsyncedView::UnsyncedView(const WrittenChunks& chunks, const UnsentWrites& unsent, uint64_t offset, uint64_t size)
    : begin_(offset), end_(offset + size) {
  for (uint64_t index = chunk_index(begin_); index * kChunkSizeBytes < end_; ++index) {
    const WrittenChunk* chunk = chunks.find(index);
    if (!chunk) continue;
    for (const auto& [sequence, write] : chunk->writer->unsynced_writes()) {
      uint64_t at = index * kChunkSizeBytes + write.offset;
      if (write.kind == WriteKind::kTruncate) add_zeros(at, (index + 1) * kChunkSizeBytes);
      if (write.kind == WriteKind::kZero) add_zeros(at, at + write.length);
      for (const Buffer& piece : write.data)
        add(std::exchange(at, at + piece.size()), piece);
    }
  }
  unsent.for_each([this](uint64_t at, const Buffer& piece) { add(at, piece); });
}

void UnsyncedView::add(uint64_t offset, const Buffer& data) {
  const uint64_t begin = std::max(offset, begin_);
  const uint64_t end = std::min(offset + data.size(), end_);
  if (begin < end) writes_.emplace_back(begin - begin_, data.slice(begin - offset, end - begin));
}

void UnsyncedView::add_zeros(uint64_t begin, uint64_t end) {
  begin = std::max(begin, begin_);
  end = std::min(end, end_);
  if (begin < end) add(begin, Buffer::zeros(end - begin));
}

Buffer UnsyncedView::over(const Payload& stored) const {
  Buffer content = Buffer::copy_of(flatten(stored).view());
  for (const auto& [offset, data] : writes_)
    std::ranges::copy(data.span(), content.mutable_span().subspan(offset).begin());
  return content;
}

}  // namespace cairn
