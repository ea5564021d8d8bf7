#include "chunkserver/store/compression/compressed_copy.h"

#include <algorithm>
#include <cstring>
#include <fmt/format.h>
#include <utility>

#include "chunkserver/store/log/compressed_file.h"
#include "chunkserver/store/log/segment_names.h"
#include "common/base/check.h"

namespace cairn {
namespace {

constexpr uint32_t kUnitsPerStep = 64;  // 4 MiB: a hard disk then spends most of its time on transfers
constexpr uint32_t kUnitsSampled = 64;  // 1.6 % of a full segment

bool is_damage(const Result<void>& read) {
  return read.failed_with(ErrorCode::kCorrupt) || read.failed_with(ErrorCode::kIo);
}

// Bypasses the page cache if the disk supports that.
Result<std::unique_ptr<File>> open_past_cache(OpenFlags flags, const auto& open) {
  flags.direct = true;
  Result<std::unique_ptr<File>> file = open(flags);
  if (!file.failed_with(ErrorCode::kInvalid) && !file.failed_with(ErrorCode::kNotSupported)) return file;
  flags.direct = false;
  return open(flags);
}

}  // namespace

CompressedCopy::CompressedCopy(Disk& disk, std::shared_ptr<SegmentFile> source, std::vector<bool> live,
                               std::string path)
    : disk_(disk),
      source_(std::move(source)),
      path_(std::move(path)),
      live_(std::move(live)),
      live_blocks_(static_cast<uint32_t>(std::ranges::count(live_, true))) {
  CHECK(live_blocks_ > 0);
  while (!live_.back())
    live_.pop_back();
  table_.blocks = static_cast<uint32_t>(live_.size());
  written_bytes_ = UnitTable::bytes_for(table_.blocks);
}

uint32_t CompressedCopy::live_in(uint32_t unit) const {
  const uint32_t end = std::min((unit + 1) * kUnitBlocks, table_.blocks);
  return static_cast<uint32_t>(std::count(live_.begin() + ptrdiff_t{unit} * kUnitBlocks, live_.begin() + end, true));
}

// Never reads a unit without live blocks: in a compressed source, it may be a hole that looks like damage.
Result<Buffer> CompressedCopy::read_source(uint32_t first, uint32_t end) {
  Buffer plain = Buffer::allocate((end - first) * kUnitBytes);
  const auto blocks_from = [&](uint32_t block, uint32_t blocks) {
    return plain.mutable_span().subspan(size_t{block - first * kUnitBlocks} * kBlockSizeBytes,
                                        size_t{blocks} * kBlockSizeBytes);
  };
  for (uint32_t unit = first; unit < end; ++unit) {
    const uint32_t from = unit * kUnitBlocks;
    while (unit < end && live_in(unit) > 0)
      ++unit;
    const uint32_t to = std::min(unit * kUnitBlocks, table_.blocks);
    if (from >= to) continue;
    Result<void> read = source_->read(from, blocks_from(from, to - from), /*past_cache=*/true);
    if (is_damage(read)) read = read_singly(from, blocks_from(from, to - from));
    if (!read) return read.error();
  }
  for (uint32_t block = first * kUnitBlocks; block < end * kUnitBlocks; ++block) {
    if (block >= table_.blocks || !live_[block]) std::memset(blocks_from(block, 1).data(), 0, kBlockSizeBytes);
  }
  return plain;
}

// The damage may be in a dead block. A bad sector can block the disk for seconds at each read, so a compressed unit,
// which fails as a whole, is read only once.
Result<void> CompressedCopy::read_singly(uint32_t from, std::span<std::byte> out) {
  const uint32_t step = segment_form(source_->path()) == SegmentForm::kCompressed ? kUnitBlocks : 1;
  const uint32_t end = from + static_cast<uint32_t>(out.size() / kBlockSizeBytes);
  Result<void> result;
  for (uint32_t first = from; first < end; first += step) {
    if (step == 1 && !live_[first]) continue;
    const uint32_t blocks = std::min(step, end - first);
    const Result<void> read =
        source_->read(first, out.subspan(size_t{first - from} * kBlockSizeBytes, size_t{blocks} * kBlockSizeBytes),
                      /*past_cache=*/true);
    if (read) continue;
    if (!is_damage(read)) return read;
    result = read;
    for (uint32_t block = first; block < first + blocks; ++block) {
      if (live_[block]) unreadable_.insert(block);
    }
  }
  return result;
}

std::vector<std::pair<uint32_t, uint32_t>> CompressedCopy::find_unreadable() {
  if (unreadable_.empty()) return {};
  for (uint32_t unit = 0; unit < units_for(table_.blocks); ++unit) {
    const auto next = unreadable_.lower_bound(unit * kUnitBlocks);
    const bool is_known = next != unreadable_.end() && *next / kUnitBlocks == unit;
    if (!is_known) (void)read_source(unit, unit + 1);
  }
  std::vector<std::pair<uint32_t, uint32_t>> ranges;
  for (const uint32_t block : unreadable_) {
    if (ranges.empty() || ranges.back().second != block) ranges.emplace_back(block, block);
    ++ranges.back().second;
  }
  return ranges;
}

Result<uint64_t> CompressedCopy::estimate_bytes() {
  std::vector<uint32_t> units;
  for (uint32_t unit = 0; unit < units_for(table_.blocks); ++unit) {
    if (live_in(unit) > 0) units.push_back(unit);
  }
  const size_t samples = std::min<size_t>(units.size(), kUnitsSampled);
  Buffer out = Buffer::allocate(kUnitBytes);
  uint64_t stored_bytes = 0;
  uint64_t blocks = 0;
  for (size_t i = 0; i < samples; ++i) {
    // The place in each part of the segment varies, because several writers may alternate at a fixed distance.
    const size_t unit = units[i * units.size() / samples + i * 37 % (units.size() / samples)];
    const Result<Buffer> plain = read_source(static_cast<uint32_t>(unit), static_cast<uint32_t>(unit + 1));
    if (!plain) return plain.error();
    stored_bytes += compress_unit(plain->span(), out.mutable_span());
    blocks += live_in(static_cast<uint32_t>(unit));
  }
  return stored_bytes * live_blocks_ / blocks + 2 * UnitTable::bytes_for(table_.blocks);
}

Result<void> CompressedCopy::write_units(uint32_t end, uint64_t bytes_max) {
  if (!file_) {
    Result<std::unique_ptr<File>> opened = open_past_cache(
        {.create = true, .truncate = true}, [this](OpenFlags flags) { return disk_.open(path_, flags); });
    if (!opened) return opened.error();
    file_ = std::move(*opened);
  }
  const Result<Buffer> plain = read_source(next_unit_, end);
  if (!plain) return plain.error();
  Buffer out = Buffer::allocate(kBlockSizeBytes + plain->size());
  std::ranges::copy(rest_.span(), out.mutable_span().begin());
  size_t used = rest_.size();
  for (size_t at = 0; at < plain->size(); at += kUnitBytes) {
    used += compress_unit(plain->span().subspan(at, kUnitBytes), out.mutable_span().subspan(used, kUnitBytes));
    table_.ends.push_back(static_cast<uint32_t>(written_bytes_ + used - table_.offset_of(0)));
  }
  const size_t whole = round_down_to_block(used);
  if (written_bytes_ + whole > bytes_max) return Error(ErrorCode::kNoSpace, path_);
  rest_ = Buffer::copy_of(out.span().subspan(whole, used - whole));
  if (whole == 0) return {};
  return file_->write(std::exchange(written_bytes_, written_bytes_ + whole), out.span().first(whole));
}

// Then opens the file as a reader would after a restart.
Result<void> CompressedCopy::write_tables() {
  const std::string table = table_.encode();
  std::string last(rest_.view());
  last.resize(round_up_to_block(last.size()));
  last += table;
  Result<void> done = file_->write(written_bytes_, Buffer::copy_of(last).span());
  written_bytes_ += last.size();
  if (done) done = file_->write(0, Buffer::copy_of(table).span());
  if (done) done = file_->sync();
  if (!done) return done;
  Result<std::unique_ptr<File>> opened = open_past_cache(
      {.read_only = true}, [this](OpenFlags flags) { return CompressedFile::open(disk_, path_, flags); });
  if (!opened) return opened.error();
  file_ = std::move(*opened);
  return {};
}

Result<void> CompressedCopy::compare_units(uint32_t end) {
  const Result<Buffer> original = read_source(next_unit_, end);
  if (!original) return original.error();
  const uint64_t offset = next_unit_ * kUnitBytes;
  Buffer copy = Buffer::allocate(std::min(original->size(), uint64_t{table_.blocks} * kBlockSizeBytes - offset));
  const Result<size_t> got = file_->read(offset, copy.mutable_span());
  if (!got) return got.error();
  if (*got == copy.size() && std::memcmp(copy.data(), original->data(), copy.size()) == 0) return {};
  return Error(ErrorCode::kCorrupt, fmt::format("the compressed copy of {} differs from it after byte {}: check the "
                                                "disk and the memory of this machine",
                                                source_->path(), offset));
}

Result<bool> CompressedCopy::step(uint64_t bytes_max) {
  const uint32_t units = units_for(table_.blocks);
  const uint32_t end = std::min(next_unit_ + kUnitsPerStep, units);
  if (Result<void> done = stage_ == Stage::kWrite ? write_units(end, bytes_max) : compare_units(end); !done)
    return done.error();
  next_unit_ = end;
  if (end < units) return true;
  if (stage_ == Stage::kCompare) return false;
  if (Result<void> written = write_tables(); !written) return written.error();
  stage_ = Stage::kCompare;
  next_unit_ = 0;
  return true;
}

}  // namespace cairn
