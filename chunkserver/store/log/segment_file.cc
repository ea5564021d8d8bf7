#include "chunkserver/store/log/segment_file.h"

#include <cstring>
#include <utility>

#include "chunkserver/store/log/compressed_file.h"
#include "chunkserver/store/log/segment_names.h"
#include "common/base/log.h"

namespace cairn {
namespace {

constexpr size_t kGatherMax = 64;  // pieces per write; if there are more, they are copied into one buffer
constexpr size_t kCopyPieceBytes = 16 * kBlockSizeBytes;

bool aligned(const void* memory) {
  return reinterpret_cast<uintptr_t>(memory) % kBlockSizeBytes == 0;
}

// Combines blocks that are adjacent in memory.
std::vector<std::span<const std::byte>> spans_of(const std::vector<BlockBytes>& blocks) {
  std::vector<std::span<const std::byte>> spans;
  for (const BlockBytes& block : blocks) {
    std::span<const std::byte> bytes = block.span();
    if (!spans.empty() && spans.back().data() + spans.back().size() == bytes.data()) {
      spans.back() = {spans.back().data(), spans.back().size() + bytes.size()};
    } else {
      spans.push_back(bytes);
    }
  }
  return spans;
}

// Pieces that contain only zeros become holes.
Result<void> copy_segment(Disk& disk, File& from, uint64_t size, const std::string& path) {
  const Result<std::unique_ptr<File>> to = disk.open(path, {.create = true, .truncate = true});
  if (!to) return to.error();
  Buffer piece = Buffer::allocate(kCopyPieceBytes);
  for (uint64_t offset = 0; offset < size; offset += kCopyPieceBytes) {
    const Result<size_t> got = from.read(offset, piece.mutable_span());
    if (!got) return got.error();
    const std::span<const std::byte> bytes = piece.span().first(*got);
    if (bytes.empty() || (bytes[0] == std::byte{0} && std::memcmp(bytes.data(), bytes.data() + 1, *got - 1) == 0))
      continue;
    if (Result<void> written = (*to)->write(offset, bytes); !written) return written;
  }
  if (Result<void> sized = (*to)->truncate(size); !sized) return sized;
  return (*to)->sync();
}

Result<void> replace_segment(Disk& disk, File& from, uint64_t size, const std::string& path) {
  const std::string copy = path + ".new";
  Result<void> done = copy_segment(disk, from, size, copy);
  if (done) {
    (void)disk.link(path, path + ".replaced");  // it may be an administrator's only backup
    done = disk.rename(copy, path);
  }
  if (!done) (void)disk.remove(copy);
  return done;
}

}  // namespace

Result<std::unique_ptr<File>> open_segment(Disk& disk, const std::string& path, OpenFlags flags) {
  const bool compressed = segment_form(path) == SegmentForm::kCompressed;
  return compressed ? CompressedFile::open(disk, path, flags) : disk.open(path, flags);
}

Result<SegmentFile::FilePtr> SegmentFile::writer() {
  std::unique_lock lock(mutex_);
  if (!no_direct_ && !direct_) {
    Result<std::unique_ptr<File>> opened = open_segment(disk_, path_, {.direct = true});
    if (buffered_ && buffered_->has_lost_name()) return buffered_;  // never use two different files
    no_direct_ = opened.failed_with(ErrorCode::kInvalid) || opened.failed_with(ErrorCode::kNotSupported);
    if (!opened && !no_direct_) return opened.error();
    if (opened) direct_ = std::move(*opened);
  }
  if (direct_) return direct_;
  lock.unlock();
  return reader();
}

Result<SegmentFile::FilePtr> SegmentFile::reader() {
  std::scoped_lock lock(mutex_);
  if (!buffered_) {
    Result<std::unique_ptr<File>> opened = open_segment(disk_, path_, {});
    if (!opened) return opened.error();
    buffered_ = std::move(*opened);
  }
  return buffered_;
}

Result<void> SegmentFile::create() {
  Result<std::unique_ptr<File>> opened = disk_.open(path_, {.create = true, .truncate = true});
  if (!opened) return opened.error();
  std::scoped_lock lock(mutex_);
  buffered_ = std::move(*opened);
  created_ = true;
  return {};
}

Result<void> SegmentFile::write(uint32_t block, const std::vector<BlockBytes>& blocks) {
  const std::shared_lock changing(content_mutex_);
  Result<FilePtr> file = writer();
  if (!file) return file.error();
  uint64_t offset = block * kBlockSizeBytes;
  std::vector<std::span<const std::byte>> spans = spans_of(blocks);
  bool as_they_are = spans.size() <= kGatherMax;
  for (const auto& span : spans)
    as_they_are = as_they_are && aligned(span.data());
  if (as_they_are) return (*file)->write_gather(offset, spans);
  Buffer together = Buffer::allocate(blocks.size() * kBlockSizeBytes);
  std::byte* out = together.mutable_span().data();
  for (const auto& span : spans) {
    std::memcpy(out, span.data(), span.size());
    out += span.size();
  }
  return (*file)->write(offset, together.span());
}

Result<void> SegmentFile::read(uint32_t block, std::span<std::byte> out, bool past_cache) {
  Result<FilePtr> file = past_cache ? writer() : reader();
  if (file.failed_with(ErrorCode::kNotFound)) return Error(ErrorCode::kIo, path_ + " is missing");
  if (!file) return file.error();
  Result<size_t> got = (*file)->read(block * kBlockSizeBytes, out);
  if (got.failed_with(ErrorCode::kCorrupt)) damaged_ = true;
  if (!got) return got.error();
  if (*got != out.size()) return Error(ErrorCode::kIo, path_ + " is truncated: it ends before its last extent");
  return {};
}

bool SegmentFile::try_read(uint32_t block, std::span<std::byte> out) {
  FilePtr file;
  // Opening a compressed file reads from the disk, so the event loop must not wait for the mutex.
  if (const std::unique_lock lock(mutex_, std::try_to_lock); lock) file = buffered_;
  if (!file) return false;
  Result<size_t> got = file->read_cached(block * kBlockSizeBytes, out);
  return got && *got == out.size();
}

Result<void> SegmentFile::fetch(uint32_t block, uint32_t blocks) {
  const Result<FilePtr> file = reader();
  if (!file) return file.error();
  (*file)->fetch(block * kBlockSizeBytes, blocks * kBlockSizeBytes);
  return {};
}

Result<void> SegmentFile::sync() {
  Result<FilePtr> file = writer();
  if (!file) return file.error();
  return (*file)->sync();
}

Result<void> SegmentFile::reserve(uint32_t from_block, uint32_t to_block) {
  const std::shared_lock changing(content_mutex_);
  Result<FilePtr> file = reader();
  if (!file) return file.error();
  Result<void> done = (*file)->allocate(from_block * kBlockSizeBytes, (to_block - from_block) * kBlockSizeBytes);
  if (done.failed_with(ErrorCode::kNotSupported)) return {};
  return done;
}

Result<void> SegmentFile::punch(uint32_t block, uint32_t blocks) {
  const std::shared_lock changing(content_mutex_);
  Result<FilePtr> file = reader();
  if (!file) return file.error();
  Result<void> done = (*file)->punch_hole(block * kBlockSizeBytes, blocks * kBlockSizeBytes);
  if (done.failed_with(ErrorCode::kNotSupported)) return {};  // the cleaner frees the space later
  return done;
}

Result<void> SegmentFile::rewrite(uint32_t block, uint32_t blocks) {
  Result<FilePtr> file = writer();
  if (!file) return file.error();
  Buffer data = Buffer::allocate(blocks * kBlockSizeBytes);
  if (!read(block, data.mutable_span(), true)) return {};
  return (*file)->write(block * kBlockSizeBytes, data.span());
}

Result<void> SegmentFile::truncate(uint32_t blocks) {
  Result<FilePtr> file = reader();
  if (!file) return file.error();
  const Result<uint64_t> size = (*file)->size();
  if (!size) return size.error();
  if (*size <= blocks * kBlockSizeBytes) return {};
  return (*file)->truncate(blocks * kBlockSizeBytes);
}

SegmentFile::FilePtr SegmentFile::held() {
  const std::scoped_lock lock(mutex_);
  return direct_ ? direct_ : buffered_;
}

bool SegmentFile::has_lost_name() {
  const FilePtr file = held();
  return file && file->has_lost_name();
}

Result<void> SegmentFile::put_back() {
  const std::scoped_lock unchanged(content_mutex_);
  if (!has_lost_name()) return {};  // another thread was faster
  const FilePtr open = held();
  File& file = segment_form(path_) == SegmentForm::kCompressed ? static_cast<CompressedFile&>(*open).stored() : *open;
  const Result<uint64_t> size = file.size();
  if (!size) return size.error();
  const Result<uint64_t> other_size = disk_.file_size(path_);
  const bool copies = created_ || !other_size || *other_size < *size;
  Result<void> done = copies ? replace_segment(disk_, file, *size, path_) : Result<void>();
  if (done) done = disk_.sync_folder(parent_folder(path_));
  Result<std::unique_ptr<File>> opened = done ? open_segment(disk_, path_, {}) : done.error();
  if (!opened) return opened.error().in(path_ + " was removed or replaced, and cannot be put back");
  log_warning("store.segment_put_back", "path={} copied={}", path_, copies);
  const std::scoped_lock lock(mutex_);
  buffered_ = std::move(*opened);
  direct_.reset();
  return {};
}

}  // namespace cairn
