#include "fs/client/read/file_reader.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/units.h"
#include "fs/client/inode.h"

namespace cairn {

namespace {

constexpr uint64_t kPieceBytes = kMiB;  // pieces end at its multiples
constexpr Duration kKeptUnread = std::chrono::seconds(10);
constexpr uint64_t kSkippedBytes = 8 * kMiB;  // pieces this far behind their stream are not needed
// A slow link must not be busy for long with data that may never be read.
constexpr uint64_t kWindowsOfLink = 8;

// Hides an error from ChunkFinder::ask_replicas(), which would ask other replicas.
Task<Result<void>> without_retry(Task<Result<void>> read, bool* failed) {
  const Result<void> done = co_await std::move(read);
  *failed = !done;
  co_return Result<void>();
}

}  // namespace

std::optional<FileReader::Content> FileReader::content() const {
  if (!shared_.leases.usable(inode_) || inode_.writer() || inode_.changing > 0) return std::nullopt;
  return Content{.data_change = inode_.attributes.data_change, .drops = drops_};
}

bool FileReader::is_steady() {
  const std::optional<Content> now = content();
  if (now != fetched_content_) {
    pieces_.clear();
    streams_.clear();
  }
  if (now) fetched_content_ = *now;
  return now.has_value();
}

// ---------------------------------------------------------------- reading

Task<Result<Payload>> FileReader::read(uint64_t offset, uint32_t size) {
  if (is_steady()) read_ahead(offset, size);
  Payload out;
  for (const uint64_t end = offset + size; offset < end;) {
    const auto rest = static_cast<uint32_t>(std::min(end - offset, kChunkSizeBytes - offset % kChunkSizeBytes));
    Buffer fetched;
    if (FetchedPieces::PiecePtr piece = pieces_.find(offset)) fetched = co_await take_fetched(piece, offset, rest);
    Result<Payload> part = Payload{fetched};
    if (fetched.empty()) part = co_await read_part(offset, rest, ReadKind::kAwaited);
    if (!part) co_return part;
    offset += payload_size(*part);
    std::ranges::move(*part, std::back_inserter(out));
  }
  co_return out;
}

Task<Buffer> FileReader::take_fetched(FetchedPieces::PiecePtr piece, uint64_t offset, uint32_t size) {
  const Content fetched_for = fetched_content_;
  while (!piece->arrived && content() == fetched_for)
    co_await shared_.fetched.wait();
  size = static_cast<uint32_t>(std::min<uint64_t>(size, piece->end() - offset));
  pieces_.note_read(*piece, size);
  if (piece->data.empty() || content() != fetched_for) co_return Buffer();
  co_return piece->data.slice(offset - piece->offset, size);
}

// The range must lie within one chunk.
Task<Result<Payload>> FileReader::read_part(uint64_t offset, uint32_t size, ReadKind kind) {
  const auto in_chunk = static_cast<uint32_t>(offset % kChunkSizeBytes);
  Payload data;
  bool failed = false;
  auto ask = [&](ReplicaAddress replica, ChunkPlace place) {
    Task<Result<void>> read = shared_.replicas.read(std::move(replica), std::move(place), in_chunk, size, &data, kind);
    return kind == ReadKind::kAhead ? without_retry(std::move(read), &failed) : std::move(read);
  };
  Result<void> asked = co_await chunks_.ask_replicas(offset / kChunkSizeBytes, in_chunk, std::move(ask));
  if (!asked) co_return asked.error();
  if (failed) co_return Error(ErrorCode::kAgain);
  if (data.empty()) data.push_back(Buffer::zeros(size));
  co_return data;
}

// ---------------------------------------------------------------- reading ahead

void FileReader::read_ahead(uint64_t offset, uint32_t size) {
  used_at_ = shared_.world.clock().now();
  SequentialReads::Stream& stream = streams_.note(offset, size);
  const uint64_t window = std::min(stream.window_bytes(), kWindowsOfLink * shared_.link.limit_bytes());
  if (window == 0) return;
  if (offset > kSkippedBytes) pieces_.drop(stream.begin, offset - kSkippedBytes);
  const uint64_t end = inode_.attributes.size;
  while (stream.fetched < std::min(stream.next + window, end)) {
    const uint64_t begin = stream.fetched;
    const auto bytes = static_cast<uint32_t>(std::min(kPieceBytes - begin % kPieceBytes, end - begin));
    // No file takes more than it leaves, so that many streams share the memory.
    if (shared_.ahead_memory.free() < pieces_.bytes() + bytes) return;
    stream.fetched += bytes;
    if (FetchedPieces::PiecePtr piece = add_piece(begin, bytes)) shared_.tasks.spawn(fetch_piece(std::move(piece)));
  }
}

FetchedPieces::PiecePtr FileReader::add_piece(uint64_t offset, uint32_t size) {
  Semaphore::Permit memory;
  if (shared_.tasks.stop_requested() || !shared_.ahead_memory.try_acquire(size, memory)) return nullptr;
  used_at_ = shared_.world.clock().now();
  return pieces_.add(offset, size, std::move(memory));
}

Task<void> FileReader::fetch(uint32_t size) {
  if (FetchedPieces::PiecePtr piece = is_steady() ? add_piece(0, size) : nullptr) co_await fetch_piece(piece);
}

// Ignores errors: the program's own read gets them.
Task<void> FileReader::fetch_piece(FetchedPieces::PiecePtr piece) {
  const Using use(inode_);
  const Content before = fetched_content_;
  const Result<Payload> data = co_await read_part(piece->offset, piece->size, ReadKind::kAhead);
  if (data && content() == before) piece->data = flatten(*data);
  piece->arrived = true;
  shared_.fetched.notify_all();
}

void FileReader::drop_fetched() {
  if (!pieces_.empty()) shared_.fetched.notify_all();
  pieces_.clear();
  streams_.clear();
  ++drops_;
}

void FileReader::expire() {
  if (!pieces_.empty() && shared_.world.clock().now() > used_at_ + kKeptUnread) drop_fetched();
}

}  // namespace cairn
