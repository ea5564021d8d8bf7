#include "fs/mirror/resync/part_reader.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "common/base/sha256.h"
#include "fs/mirror/listing.h"
#include "fs/mirror/lost_chunks.h"

namespace cairn::mirror {
namespace {

constexpr Duration kReadingCredit = 250ms;  // a reader that was late may catch up for so long
constexpr Duration kReadingPauseMax = 1s;   // so that a signal ends the wait

std::string hash_of_range(const Buffer& bytes) {
  const Sha256 hash = sha256({bytes.view()});
  return {hash.begin(), hash.end()};
}

// The pieces of `span` that lie outside all ranges.
std::vector<Hole> gaps_between(std::span<const HashedRange> ranges, Hole span) {
  std::vector<Hole> gaps;
  uint64_t at = span.offset;
  const uint64_t end = span.offset + span.length;
  for (const HashedRange& range : ranges) {
    if (range.offset >= end) break;
    if (at < range.offset) gaps.push_back({.offset = at, .length = range.offset - at});
    at = range.offset + range.length;
  }
  if (at < end) gaps.push_back({.offset = at, .length = end - at});
  return gaps;
}

bool has_data_in(const FileSystem::ChunkRanges& data, Hole gap) {
  const uint64_t begin = gap.offset % kChunkSizeBytes;
  const auto next = std::ranges::partition_point(
      data, [begin](const ChunkMapReply::Range& range) { return range.offset + range.length <= begin; });
  return next != data.end() && next->offset < begin + gap.length;
}

}  // namespace

Task<Result<Buffer>> PartReader::read(HandleId handle, uint64_t offset, uint32_t length) {
  Clock& clock = tasks_.clock();
  const TimePoint turn = std::max(next_read_, clock.now() - kReadingCredit);
  if (bytes_per_second_ != 0) next_read_ = turn + Duration(uint64_t{length} * 1'000'000'000 / bytes_per_second_);
  for (;;) {
    if (tasks_.stop_requested() || !site_.check_not_stopped())
      co_return Error(ErrorCode::kCancelled, "it was interrupted");
    if (clock.now() >= turn) break;
    (void)co_await tasks_.sleep_until(std::min(turn, clock.now() + kReadingPauseMax));
  }
  const Result<Payload> bytes = co_await fs_.read(handle, offset, length);
  if (!bytes) co_return bytes.error();
  if (payload_size(*bytes) != length) co_return Error(ErrorCode::kIo, "the file is shorter than its size");
  co_return flatten(*bytes);
}

// ---------------------------------------------------------------- the source

Task<Result<Record>> PartReader::hash(Attributes file, uint64_t offset, uint64_t end) {
  const Result<FileSystem::Opened> opened = co_await fs_.open(file.inode, {.read = true, .no_atime = true});
  if (!opened) co_return opened.error();
  Hashes part{.offset = offset, .end = end};
  Result<Record> hashes = co_await hash_open(opened->handle, file, std::move(part));
  co_await fs_.release(opened->handle);
  fs_.forget(file.inode);
  co_return hashes;
}

Task<Result<Record>> PartReader::hash_open(HandleId handle, Attributes file, Hashes part) {
  Result<FileSystem::ChunkRanges> data = FileSystem::ChunkRanges{{.offset = 0, .length = kHashedRangeBytesMax}};
  const bool is_small_and_dense = file.size <= kHashedRangeBytesMax && file.allocated_bytes >= file.size;
  if (!is_small_and_dense) data = co_await fs_.data_ranges(handle, part.offset / kChunkSizeBytes);
  if (!data) co_return data.error();
  uint64_t at = part.offset;
  for (const ChunkMapReply::Range& run : *data) {
    const uint64_t end = std::min(part.offset + run.offset + run.length, part.end);
    for (at = std::max(at, part.offset + run.offset); at < end; at += part.ranges.back().length) {
      const auto length = static_cast<uint32_t>(std::min(kHashedRangeBytesMax - at % kHashedRangeBytesMax, end - at));
      const Result<Buffer> bytes = co_await read(handle, at, length);
      if (!bytes) co_return bytes.error();
      part.ranges.push_back({.offset = at, .length = length, .hash = hash_of_range(*bytes)});
    }
  }
  co_return Record(std::move(part));
}

Task<Result<Record>> PartReader::fetch(InodeId file, uint64_t offset, uint32_t length) {
  const Result<FileSystem::Opened> opened = co_await fs_.open(file, {.read = true, .no_atime = true});
  if (!opened) co_return opened.error();
  Result<Buffer> bytes = co_await read(opened->handle, offset, length);
  co_await fs_.release(opened->handle);
  fs_.forget(file);
  if (!bytes) co_return bytes.error();
  co_return Record(Data{.offset = offset, .bytes = std::move(*bytes)});
}

// ---------------------------------------------------------------- the mirror

Task<Result<PartDifference>> PartReader::compare(InodeId file, uint64_t size, Hashes source) {
  if (size <= source.offset) co_return PartDifference{.wanted = std::vector<bool>(source.ranges.size(), true)};
  const Result<FileSystem::Opened> opened = co_await fs_.open(file, {.read = true, .no_atime = true});
  if (!opened) co_return opened.error();
  Result<PartDifference> difference = co_await compare_open(opened->handle, file, std::min(size, source.end), &source);
  co_await fs_.release(opened->handle);
  co_return difference;
}

// A read of a lost chunk would take long to fail. An open one may still change when it is recovered.
Task<Result<PartDifference>> PartReader::compare_open(HandleId handle, InodeId file, uint64_t end,
                                                      const Hashes* source) {
  PartDifference difference{.wanted = std::vector<bool>(source->ranges.size(), true)};
  for (ChunkListing chunks(fs_, file, source->offset, end);;) {
    const Result<std::optional<ChunkLocation>> chunk = co_await chunks.next();
    if (!chunk) co_return chunk.error();
    if (!*chunk) co_return difference;
    const uint64_t begin = (*chunk)->index * kChunkSizeBytes;
    const Hole span{.offset = begin, .length = std::min(kChunkSizeBytes, end - begin)};
    Result<void> compared = ErrorCode::kIo;
    if (!is_lost(**chunk) && !(*chunk)->open) compared = co_await compare_chunk(handle, span, source, &difference);
    if (compared) continue;
    if (!compared.failed_with(ErrorCode::kIo)) co_return compared.error();
    difference.unreadable.push_back((*chunk)->index);
  }
}

Task<Result<void>> PartReader::compare_chunk(HandleId handle, Hole span, const Hashes* source,
                                             PartDifference* difference) {
  std::span<const HashedRange> ranges;
  if (span.offset == source->offset) ranges = source->ranges;
  std::vector<Hole> holes = gaps_between(ranges, span);
  if (!holes.empty()) {
    const Result<FileSystem::ChunkRanges> data = co_await fs_.data_ranges(handle, span.offset / kChunkSizeBytes);
    if (!data) co_return data.error();
    std::erase_if(holes, [&data](Hole gap) { return !has_data_in(*data, gap); });
  }
  std::vector<bool> wanted = difference->wanted;
  for (size_t i = 0; i < ranges.size() && ranges[i].offset + ranges[i].length <= span.offset + span.length; ++i) {
    const Result<Buffer> bytes = co_await read(handle, ranges[i].offset, ranges[i].length);
    if (!bytes) co_return bytes.error();
    wanted[i] = hash_of_range(*bytes) != ranges[i].hash;
  }
  difference->wanted = std::move(wanted);
  difference->holes.insert(difference->holes.end(), holes.begin(), holes.end());
  co_return Result<void>();
}

}  // namespace cairn::mirror
