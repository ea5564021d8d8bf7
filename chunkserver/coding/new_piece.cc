#include "chunkserver/coding/new_piece.h"

#include <algorithm>

#include "chunkserver/store/block_checksum.h"
#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/coding/compute_part.h"

namespace cairn {

namespace {

// Not 0: the writer would then begin with write 1, which creates an empty chunk on a server that has lost the copy.
constexpr uint64_t kSequenceOfCopies = 1;

}  // namespace

uint32_t NewPiece::length() const {
  return is_part(target_) ? source_->layout.part_bytes(part_number(target_)) : source_->layout.chunk_bytes();
}

Task<Result<ChunkMap>> NewPiece::map() {
  const PartLayout& layout = source_->layout;
  Result<BlockBits> data = co_await reads_.map(source_);
  if (!data) co_return data.error();
  data_ = std::move(*data);
  const uint32_t end = is_parity() ? layout.stride() : length();
  const size_t first = start() / kBlockSizeBytes;
  BlockBits own(padded(end) / kBlockSizeBytes);
  if (is_parity()) {
    checksums_.assign(data_.size(), zero_block_checksum());
    for (size_t block = 0; block < data_.size(); ++block)
      own[block % own.size()] = own[block % own.size()] || data_[block];
  } else {
    for (size_t block = 0; block < own.size(); ++block)
      own[block] = data_[first + block];
  }
  const uint64_t sequence = is_part(target_) ? layout.as_sequence() : kSequenceOfCopies;
  const ReplicaStatus status{.chunk = target_,
                             .sequence = sequence,
                             .synced_sequence = sequence,
                             .length = length(),
                             .inode = owner_.inode,
                             .index = owner_.index};
  co_return ChunkMap{.status = status, .data = ranges_of_bits(own, end)};
}

Task<Result<Blocks>> NewPiece::read_parity(ChunkMap::Range range) {
  const PartLayout& layout = source_->layout;
  std::vector<KnownPart> known;
  for (uint8_t number = 0; number < layout.code().data; ++number) {
    const uint32_t offset = number * layout.stride() + range.offset;
    Result<Blocks> blocks = co_await reads_.read(source_, offset, range.length);
    if (!blocks) co_return blocks;
    const size_t first = offset / kBlockSizeBytes;
    for (size_t i = 0; i < blocks->checksums.size() && first + i < checksums_.size(); ++i)
      checksums_[first + i] = blocks->checksums[i];
    known.push_back({number, std::move(blocks->bytes)});
  }
  Buffer parity = compute_part(layout.code(), known, part_number(target_));
  std::vector<uint32_t> checksums = block_checksums(parity.span());
  co_return Blocks{std::move(parity), std::move(checksums)};
}

Task<Result<ReadResult>> NewPiece::read(ChunkMap::Range range) {
  Task<Result<Blocks>> reading =
      is_parity() ? read_parity(range) : reads_.read(source_, start() + range.offset, padded(range.length));
  Result<Blocks> blocks = co_await std::move(reading);
  if (!blocks) co_return blocks.error();
  co_return trim_blocks(std::move(*blocks), range.offset, range.offset + range.length);
}

// A data part that is built from parts is a lost one.
uint32_t NewPiece::read_factor() const {
  return is_parity() || (is_part(target_) && !source_->is_copy()) ? source_->layout.code().data : 1;
}

ReadResult NewPiece::trailer() const {
  if (!is_parity()) return {};
  ByteWriter out;
  for (const uint32_t checksum : checksums_)
    out.u32(checksum);
  for (size_t first = 0; first < data_.size(); first += 8) {
    uint8_t byte = 0;
    for (size_t block = first; block < std::min(first + 8, data_.size()); ++block)
      byte |= static_cast<uint8_t>(data_[block] ? 1 << (block - first) : 0);
    out.u8(byte);
  }
  const Buffer bytes = Buffer::copy_of(out.str());
  return {source_->layout.stride(), static_cast<uint32_t>(bytes.size()), {bytes}, block_checksums(bytes.span())};
}

}  // namespace cairn
