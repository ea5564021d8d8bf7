#include "fs/client/write/unsent_writes.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "common/base/check.h"
#include "common/base/units.h"

namespace cairn {

namespace {
constexpr size_t kStagingBytes = 128 * kKiB;
constexpr size_t kSmallPieceBytes = 16 * kKiB;  // smaller pieces are copied in order to join them

void add(WriteMemory& to, WriteMemory from) {
  to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
}

// `next` is for the data from `offset` on. A block with data of both needs a new checksum.
void join(PieceChecksums& to, uint64_t offset, const PieceChecksums& next) {
  if (to.empty() || next.empty() || offset % kBlockSizeBytes != 0) return to.clear();
  to.insert(to.end(), next.begin(), next.end());
}
}  // namespace

void UnsentWrites::put(uint64_t offset, Buffer data, Semaphore::Permit memory, PieceChecksums checksums) {
  CHECK(!data.empty() && offset % kChunkSizeBytes + data.size() <= kChunkSizeBytes);
  drop(offset, offset + data.size());
  bytes_ += data.size();
  WriteMemory held;
  if (memory.units() > 0) held.push_back(std::make_shared<Semaphore::Permit>(std::move(memory)));
  auto next = pieces_.lower_bound(offset);
  if (next != pieces_.begin() && data.size() < kSmallPieceBytes && offset % kChunkSizeBytes != 0) {
    auto& [before_offset, before] = *std::prev(next);
    if (before_offset + before.data.size() == offset) {
      if (append_to(before, data)) {
        add(before.memory, std::move(held));
        join(before.checksums, offset, checksums);
        return;
      }
      data = stage(data);
    }
  }
  pieces_.emplace_hint(next, offset, Piece{std::move(data), std::move(held), std::move(checksums)});
}

// Appends `data` to `before` if that is the last piece in the staging buffer, and the buffer has space after it.
// Returns whether it did.
bool UnsentWrites::append_to(Piece& before, const Buffer& data) {
  size_t size = before.data.size();
  bool last = staging_used_ >= size && before.data.data() == staging_.data() + staging_used_ - size;
  if (!last || staging_.size() - staging_used_ < data.size()) return false;
  (void)stage(data);
  before.data = staging_.slice(staging_used_ - data.size() - size, size + data.size());
  return true;
}

Buffer UnsentWrites::stage(const Buffer& data) {
  if (staging_.size() - staging_used_ < data.size()) {
    staging_ = Buffer::allocate(kStagingBytes);
    staging_used_ = 0;
  }
  std::memcpy(staging_.mutable_span().data() + staging_used_, data.data(), data.size());
  staging_used_ += data.size();
  return staging_.slice(staging_used_ - data.size(), data.size());
}

// Splits the piece that contains `at`, if there is one.
void UnsentWrites::split(uint64_t at) {
  auto next = pieces_.lower_bound(at);
  if (next == pieces_.begin()) return;
  auto& [offset, piece] = *std::prev(next);
  if (offset + piece.data.size() <= at) return;
  auto size = static_cast<size_t>(at - offset);
  pieces_.emplace_hint(next, at, Piece{piece.data.slice(size, piece.data.size() - size), piece.memory, {}});
  piece.data = piece.data.slice(0, size);
  piece.checksums.clear();
}

std::optional<Payload> UnsentWrites::read(uint64_t offset, uint64_t size) const {
  Payload data;
  auto it = pieces_.upper_bound(offset);
  if (it != pieces_.begin()) --it;
  for (const uint64_t end = offset + size; offset < end; ++it) {
    if (it == pieces_.end() || it->first > offset || it->first + it->second.data.size() <= offset) return std::nullopt;
    const uint64_t from = offset - it->first;
    const uint64_t part = std::min(it->second.data.size() - from, end - offset);
    data.push_back(it->second.data.slice(static_cast<size_t>(from), static_cast<size_t>(part)));
    offset += part;
  }
  return data;
}

void UnsentWrites::drop(uint64_t begin, uint64_t end) {
  if (!overlaps(begin, end)) return;
  split(begin);
  split(end);
  for (auto it = pieces_.lower_bound(begin); it != pieces_.end() && it->first < end; it = pieces_.erase(it))
    bytes_ -= it->second.data.size();
}

std::vector<WriteRange> UnsentWrites::take_chunk(uint64_t index) {
  std::vector<WriteRange> ranges;
  auto it = pieces_.lower_bound(index * kChunkSizeBytes);
  for (; it != pieces_.end() && it->first / kChunkSizeBytes == index; it = pieces_.erase(it)) {
    auto& [offset, piece] = *it;
    bool follows = !ranges.empty() && ranges.back().offset + ranges.back().size == offset;
    if (follows) {
      join(ranges.back().checksums, offset, piece.checksums);
    } else {
      ranges.push_back({.offset = offset, .data = {}, .memory = {}, .checksums = std::move(piece.checksums)});
    }
    WriteRange& range = ranges.back();
    range.size += piece.data.size();
    bytes_ -= piece.data.size();
    range.data.push_back(std::move(piece.data));
    add(range.memory, std::move(piece.memory));
  }
  if (pieces_.empty()) clear();
  return ranges;
}

void UnsentWrites::clear() {
  pieces_.clear();
  bytes_ = 0;
  staging_ = Buffer();  // slices that were handed out keep its memory
  staging_used_ = 0;
}

std::vector<uint64_t> UnsentWrites::chunks() const {
  std::vector<uint64_t> indexes;
  for (auto it = pieces_.begin(); it != pieces_.end();) {
    indexes.push_back(it->first / kChunkSizeBytes);
    it = pieces_.lower_bound((indexes.back() + 1) * kChunkSizeBytes);
  }
  return indexes;
}

bool UnsentWrites::overlaps(uint64_t begin, uint64_t end) const {
  auto next = pieces_.lower_bound(end);
  if (begin >= end || next == pieces_.begin()) return false;
  const auto& [offset, piece] = *std::prev(next);
  return offset + piece.data.size() > begin;
}

}  // namespace cairn
