#include "chunkserver/coding/coded_reads.h"

#include <algorithm>
#include <array>

#include "chunkserver/coding/part_gathering.h"
#include "common/base/crc32c.h"
#include "common/base/log.h"

namespace cairn {

namespace {

constexpr uint64_t kDecodingBytes = 96 * kMiB;  // of the parts that are being gathered: 16 reads of 1 MiB

}  // namespace

CodedReads::CodedReads(World& world, StoredReads& reads)
    : reads_(reads),
      decoded_bytes_(world.metrics().counter("cairn_chunkserver_decoded_bytes_total",
                                             "Bytes of data parts that were computed from other parts")),
      memory_(world.executor(), kDecodingBytes),
      tasks_(world.executor(), world.clock()) {}

bool CodedReads::is_doubtful(const Source& source, uint8_t number) const {
  return source.doubts(number) || reads_.avoids(source.where.parts.servers[number].server);
}

Task<Result<Blocks>> CodedReads::decode(SourcePtr source, PartLayout::Piece lost, uint16_t unused,
                                        FailedParts* failed) {
  const Code& code = source->layout.code();
  const Semaphore::Permit memory = co_await memory_.acquire(uint64_t{lost.length} * code.parts());
  for (bool mismatch = false;; mismatch = true) {
    const auto gathering = std::make_shared<PartGathering>(reads_, tasks_, source, lost);
    Result<PartGathering::Gathered> gathered = co_await gathering->gather(unused);
    if (failed != nullptr) {
      failed->damaged |= gathering->failed().damaged;
      failed->absent |= gathering->failed().absent;
    }
    if (!gathered && mismatch)
      co_return Error(ErrorCode::kCorrupt, "the parts of chunk " + to_string(source->where.chunk) + " do not match");
    if (!gathered) co_return gathered.error();
    Buffer bytes = compute_part(code, gathered->parts, lost.number);
    if (block_checksums(bytes.span()) == gathered->checksums) {
      decoded_bytes_.add(lost.length);
      co_return Blocks{std::move(bytes), std::move(gathered->checksums)};
    }
    log_error("coding.mismatch", "chunk={} version={} part={} offset={} parity={}", source->where.chunk,
              source->where.version, lost.number, lost.offset, gathered->parity);
    unused |= static_cast<uint16_t>(1 << gathered->parity);  // another parity part may be right
  }
}

Task<Result<Blocks>> CodedReads::read_stored(SourcePtr source, PartLayout::Piece piece, FailedParts* failed) {
  if ((failed->absent >> piece.number & 1) != 0) co_return ErrorCode::kUnavailable;
  Result<Blocks> stored = co_await reads_.read(source->part(piece.number), piece.offset, piece.length);
  if (!stored) failed->note(piece.number, stored.error());
  co_return stored;
}

// A doubtful part is still the last resort: most blocks of a damaged one are intact.
Task<Result<Blocks>> CodedReads::read_or_decode(SourcePtr source, PartLayout::Piece piece, FailedParts* failed) {
  const bool doubtful = is_doubtful(*source, piece.number);
  if (!doubtful) {
    Result<Blocks> stored = co_await read_stored(source, piece, failed);
    if (stored) co_return stored;
  }
  Result<Blocks> decoded = co_await decode(source, piece, failed->absent, failed);
  if (decoded) co_return decoded;
  if (doubtful) {
    Result<Blocks> stored = co_await read_stored(source, piece, failed);
    if (stored) co_return stored;
  }
  // Never kCorrupt or kTimeout: the caller would blame this server.
  co_return Error(ErrorCode::kIo, decoded.error().context);
}

// One damaged block fails the read of a part's whole range. Halving the range separates the damage of different parts.
Task<Result<Blocks>> CodedReads::read_piece(SourcePtr source, PartLayout::Piece piece, uint16_t absent) {
  FailedParts failed{.absent = absent};
  Result<Blocks> whole = co_await read_or_decode(source, piece, &failed);
  if (whole || failed.damaged == 0 || piece.length <= kBlockSizeBytes) co_return whole;
  const uint32_t first_bytes = padded(piece.length / 2);
  const std::array<PartLayout::Piece, 2> halves = {
      {{piece.number, piece.offset, first_bytes},
       {piece.number, piece.offset + first_bytes, piece.length - first_bytes}}};
  std::vector<Blocks> both;
  for (const PartLayout::Piece& half : halves) {
    Result<Blocks> blocks = co_await read_piece(source, half, failed.absent);
    if (!blocks) co_return whole;  // its error also names the absent parts
    both.push_back(std::move(*blocks));
  }
  co_return join_blocks(both);
}

Task<Result<Blocks>> CodedReads::read(SourcePtr source, uint32_t offset, uint32_t size) {
  if (source->is_copy()) {
    Result<Blocks> copied = co_await reads_.read(source->copy(), offset, size);
    co_return copied;
  }
  std::vector<Blocks> all;
  for (PartLayout::Piece piece : source->layout.pieces(offset, size)) {
    piece.length = padded(piece.length);
    Result<Blocks> blocks = co_await read_piece(source, piece, 0);
    if (!blocks) co_return blocks;
    all.push_back(std::move(*blocks));
  }
  Blocks joined = join_blocks(all);
  co_return pad_blocks(std::move(joined.bytes), std::move(joined.checksums), size);
}

Task<Result<BlockBits>> CodedReads::read_bitmap(SourcePtr source, uint8_t parity) {
  const PartLayout& layout = source->layout;
  const auto skipped = static_cast<uint32_t>(layout.bitmap_offset() % kBlockSizeBytes);
  const Result<Blocks> blocks = co_await reads_.read(source->part(parity), layout.bitmap_offset() - skipped,
                                                     padded(skipped + layout.bitmap_bytes()));
  if (!blocks) co_return blocks.error();
  const std::span<const std::byte> bitmap = blocks->bytes.span().subspan(skipped);
  BlockBits bits(layout.chunk_blocks());
  for (size_t block = 0; block < bits.size(); ++block)
    bits[block] = (std::to_integer<int>(bitmap[block / 8]) >> block % 8 & 1) != 0;
  co_return bits;
}

Task<Result<BlockBits>> CodedReads::map_data(SourcePtr source) {
  const PartLayout& layout = source->layout;
  BlockBits bits(layout.chunk_blocks());
  for (uint8_t number = 0; number < (source->is_copy() ? 1 : layout.code().data); ++number) {
    const Result<Ranges> ranges = co_await reads_.map(source->is_copy() ? source->copy() : source->part(number));
    if (!ranges) co_return Error(ErrorCode::kIo, ranges.error().message());
    set_bits(bits, *ranges, number * layout.stride());
  }
  co_return bits;
}

// The map comes from one parity part's trailer, or from all data parts together. Doubtful parity parts come last.
Task<Result<BlockBits>> CodedReads::map(SourcePtr source) {
  const Code& code = source->layout.code();
  std::vector<uint8_t> doubtful;
  for (uint8_t parity = code.data; parity < code.parts() && !source->is_copy(); ++parity) {
    if (is_doubtful(*source, parity)) {
      doubtful.push_back(parity);
      continue;
    }
    Result<BlockBits> bits = co_await read_bitmap(source, parity);
    if (bits) co_return bits;
  }
  Result<BlockBits> of_data = co_await map_data(source);
  for (size_t i = 0; !of_data && i < doubtful.size(); ++i) {
    Result<BlockBits> bits = co_await read_bitmap(source, doubtful[i]);
    if (bits) co_return bits;
  }
  co_return of_data;
}

}  // namespace cairn
