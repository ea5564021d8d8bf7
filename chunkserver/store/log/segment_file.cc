#include "chunkserver/store/log/segment_file.h"

#include <cstring>
#include <utility>

namespace cairn {
namespace {

constexpr size_t kGatherMax = 64;  // pieces per write; if there are more, they are copied into one buffer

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

}  // namespace

Result<File*> SegmentFile::writer() {
  std::unique_lock lock(mutex_);
  if (!no_direct_ && !direct_) {
    Result<std::unique_ptr<File>> opened = disk_.open(path_, {.direct = true});
    no_direct_ = opened.failed_with(ErrorCode::kInvalid) || opened.failed_with(ErrorCode::kNotSupported);
    if (!opened && !no_direct_) return opened.error();
    if (opened) direct_ = std::move(*opened);
  }
  if (direct_) return direct_.get();
  lock.unlock();
  return reader();
}

Result<File*> SegmentFile::reader() {
  std::scoped_lock lock(mutex_);
  if (!buffered_) {
    Result<std::unique_ptr<File>> opened = disk_.open(path_, {});
    if (!opened) return opened.error();
    buffered_ = std::move(*opened);
  }
  return buffered_.get();
}

Result<void> SegmentFile::create() {
  Result<std::unique_ptr<File>> opened = disk_.open(path_, {.create = true, .truncate = true});
  if (!opened) return opened.error();
  std::scoped_lock lock(mutex_);
  buffered_ = std::move(*opened);
  return {};
}

Result<void> SegmentFile::write(uint32_t block, const std::vector<BlockBytes>& blocks) {
  Result<File*> file = writer();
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
  Result<File*> file = past_cache ? writer() : reader();
  if (file.failed_with(ErrorCode::kNotFound)) return Error(ErrorCode::kIo, path_ + " is missing");
  if (!file) return file.error();
  Result<size_t> got = (*file)->read(block * kBlockSizeBytes, out);
  if (!got) return got.error();
  if (*got != out.size()) return Error(ErrorCode::kIo, path_ + " is truncated: it ends before its last extent");
  return {};
}

bool SegmentFile::try_read(uint32_t block, std::span<std::byte> out) {
  File* file = nullptr;
  {
    std::scoped_lock lock(mutex_);
    file = buffered_.get();
  }
  if (!file) return false;
  Result<size_t> got = file->read_cached(block * kBlockSizeBytes, out);
  return got && *got == out.size();
}

Result<void> SegmentFile::fetch(uint32_t block, uint32_t blocks) {
  const Result<File*> file = reader();
  if (!file) return file.error();
  (*file)->fetch(block * kBlockSizeBytes, blocks * kBlockSizeBytes);
  return {};
}

Result<void> SegmentFile::sync() {
  Result<File*> file = writer();
  if (!file) return file.error();
  return (*file)->sync();
}

Result<void> SegmentFile::reserve(uint32_t from_block, uint32_t to_block) {
  Result<File*> file = reader();
  if (!file) return file.error();
  Result<void> done = (*file)->allocate(from_block * kBlockSizeBytes, (to_block - from_block) * kBlockSizeBytes);
  if (done.failed_with(ErrorCode::kNotSupported)) return {};
  return done;
}

Result<void> SegmentFile::punch(uint32_t block, uint32_t blocks) {
  Result<File*> file = reader();
  if (!file) return file.error();
  Result<void> done = (*file)->punch_hole(block * kBlockSizeBytes, blocks * kBlockSizeBytes);
  if (done.failed_with(ErrorCode::kNotSupported)) return {};  // the cleaner frees the space later
  return done;
}

Result<void> SegmentFile::rewrite(uint32_t block, uint32_t blocks) {
  Result<File*> file = writer();
  if (!file) return file.error();
  Buffer data = Buffer::allocate(blocks * kBlockSizeBytes);
  if (!read(block, data.mutable_span(), true)) return {};
  return (*file)->write(block * kBlockSizeBytes, data.span());
}

Result<void> SegmentFile::truncate(uint32_t blocks) {
  Result<File*> file = reader();
  if (!file) return file.error();
  const Result<uint64_t> size = (*file)->size();
  if (!size) return size.error();
  if (*size <= blocks * kBlockSizeBytes) return {};
  return (*file)->truncate(blocks * kBlockSizeBytes);
}

}  // namespace cairn
