#include "chunkserver/store/log/compressed_file.h"

#include <algorithm>
#include <cstring>
#include <fmt/format.h>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

// Reads whole blocks, so it also works with O_DIRECT. The result is shorter at the end of the file.
Result<Buffer> read_stored(File& file, uint64_t begin, uint64_t end) {
  const uint64_t from = round_down_to_block(begin);
  if (begin == end) return Buffer();
  Buffer whole = Buffer::allocate(round_up_to_block(end) - from);
  const Result<size_t> got = file.read(from, whole.mutable_span());
  if (!got) return got.error();
  if (from + *got <= begin) return Buffer();
  return whole.slice(begin - from, std::min(end, from + *got) - begin);
}

enum class TableCopy : uint8_t { kFirst, kSecond };

// kCorrupt if it is damaged.
Result<UnitTable> read_table(File& file, uint64_t file_bytes, TableCopy copy) {
  if (file_bytes < kBlockSizeBytes) return ErrorCode::kCorrupt;
  const uint64_t count_at = copy == TableCopy::kFirst ? 0 : file_bytes - sizeof(uint32_t);
  const Result<Buffer> count = read_stored(file, count_at, count_at + sizeof(uint32_t));
  if (!count) return count.error();
  const uint32_t blocks = ByteReader(count->view()).u32();
  const uint64_t table_bytes = UnitTable::bytes_for(blocks);
  if (blocks > kCompressedSegmentBytesMax / kBlockSizeBytes || table_bytes > file_bytes) return ErrorCode::kCorrupt;
  const uint64_t begin = copy == TableCopy::kFirst ? 0 : file_bytes - table_bytes;
  const Result<Buffer> bytes = read_stored(file, begin, begin + table_bytes);
  if (!bytes) return bytes.error();
  std::optional<UnitTable> table = UnitTable::decode(bytes->view());
  if (!table) return ErrorCode::kCorrupt;
  return std::move(*table);
}

}  // namespace

Result<std::unique_ptr<File>> CompressedFile::open(Disk& disk, const std::string& path, OpenFlags flags) {
  Result<std::unique_ptr<File>> stored = disk.open(path, flags);
  if (!stored) return stored;
  const Result<uint64_t> file_bytes = (*stored)->size();
  if (!file_bytes) return file_bytes.error();
  Result<UnitTable> table = read_table(**stored, *file_bytes, TableCopy::kFirst);
  if (!table && !is_shortage(table)) {
    table = read_table(**stored, *file_bytes, TableCopy::kSecond);
    log_warning("store.table_damaged", "path={} second_table={}", quoted(path), table ? "intact" : "damaged");
  }
  if (!table && !table.failed_with(ErrorCode::kCorrupt)) return table.error();
  return std::unique_ptr<File>(std::make_unique<CompressedFile>(
      std::move(*stored), path, table ? std::optional(std::move(*table)) : std::nullopt));
}

Result<bool> CompressedFile::is_whole(Disk& disk, const std::string& path) {
  const Result<std::unique_ptr<File>> file = disk.open(path, {.read_only = true});
  const Result<uint64_t> file_bytes = file ? (*file)->size() : file.error();
  if (!file_bytes) return file_bytes.error();
  for (const TableCopy copy : {TableCopy::kFirst, TableCopy::kSecond}) {
    const Result<UnitTable> table = read_table(**file, *file_bytes, copy);
    if (is_shortage(table)) return table.error();
    if (!table) continue;
    return *file_bytes == round_up_to_block(table->offset_of(units_for(table->blocks))) + table->offset_of(0);
  }
  return false;
}

uint32_t CompressedFile::unit_at(uint64_t offset) const {
  return static_cast<uint32_t>(std::min<uint64_t>(offset / kUnitBytes, table_->ends.size()));
}

Result<size_t> CompressedFile::read(uint64_t offset, std::span<std::byte> out) {
  if (!table_) return Error(ErrorCode::kCorrupt, path_ + ": both of its tables are damaged");
  const uint64_t end = std::min(offset + out.size(), uint64_t{table_->blocks} * kBlockSizeBytes);
  if (offset >= end) return size_t{0};
  const uint32_t first = unit_at(offset);
  const uint32_t end_unit = unit_at(end - 1) + 1;
  const uint64_t base = table_->offset_of(first);
  const Result<Buffer> stored = read_stored(*stored_, base, table_->offset_of(end_unit));
  if (!stored) return stored.error();
  Buffer edge;  // for units that the range covers only in part
  for (uint32_t unit = first; unit < end_unit; ++unit) {
    const uint64_t from = std::max(offset, unit * kUnitBytes);
    const uint64_t to = std::min(end, (unit + 1) * kUnitBytes);
    const uint64_t stored_from = table_->offset_of(unit) - base;
    const uint64_t stored_to = table_->offset_of(unit + 1) - base;
    if (stored_to > stored->size()) return size_t{from - offset};  // the file was truncated
    const std::span<std::byte> part = out.subspan(from - offset, to - from);
    const bool is_whole = part.size() == kUnitBytes;
    if (!is_whole && edge.empty()) edge = Buffer::allocate(kUnitBytes);
    if (!expand_unit(stored->span().subspan(stored_from, stored_to - stored_from),
                     is_whole ? part : edge.mutable_span()))
      return Error(ErrorCode::kCorrupt, fmt::format("{}: unit {} is damaged", path_, unit));
    if (!is_whole) std::memcpy(part.data(), edge.data() + from % kUnitBytes, part.size());
  }
  return size_t{end - offset};
}

void CompressedFile::fetch(uint64_t offset, uint64_t size) {
  if (!table_) return;
  const uint64_t begin = table_->offset_of(unit_at(offset));
  const uint64_t end = table_->offset_of(unit_at(offset + size + kUnitBytes - 1));
  if (begin < end) stored_->fetch(begin, end - begin);
}

Result<void> CompressedFile::punch_hole(uint64_t offset, uint64_t size) {
  if (!table_) return {};
  const uint64_t begin = round_up_to_block(table_->offset_of(unit_at(offset + kUnitBytes - 1)));
  const uint64_t end = round_down_to_block(table_->offset_of(unit_at(offset + size)));
  return begin < end ? stored_->punch_hole(begin, end - begin) : Result<void>();
}

Result<uint64_t> CompressedFile::size() {
  const Result<uint64_t> file_bytes = stored_->size();
  if (!file_bytes) return file_bytes;
  if (!table_ || *file_bytes < table_->offset_of(0)) return uint64_t{0};
  const auto whole = std::ranges::upper_bound(table_->ends, *file_bytes - table_->offset_of(0)) - table_->ends.begin();
  return std::min(static_cast<uint64_t>(whole) * kUnitBytes, uint64_t{table_->blocks} * kBlockSizeBytes);
}

}  // namespace cairn
