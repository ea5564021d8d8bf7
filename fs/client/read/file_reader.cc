#include "fs/client/read/file_reader.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "common/base/units.h"
#include "fs/client/data/part_reads.h"
#include "fs/client/inode.h"
#include "fs/client/write/file_writer.h"

namespace cairn {

namespace {

// Pieces end at multiples of their size. A small window has small ones, but none is smaller than the stream's reads.
constexpr uint64_t kPieceBytesMin = 128 * kKiB;
constexpr uint64_t kPieceBytesMax = kMiB;
constexpr Duration kKeptUnread = std::chrono::seconds(10);
constexpr Duration kCheckSealEvery = std::chrono::seconds(5);
constexpr uint64_t kSkippedBytes = 8 * kMiB;  // pieces this far behind their stream are not needed
// A slow link must not be busy for long with data that may never be read.
constexpr uint64_t kWindowsOfLink = 8;

// Hides an error from ChunkFinder::ask_replicas(), which would ask other replicas.
Task<Result<void>> without_retry(Task<Result<void>> read, bool* failed) {
  const Result<void> done = co_await std::move(read);
  *failed = !done;
  co_return Result<void>();
}

Task<Result<void>> nothing() {
  co_return Result<void>();
}

}  // namespace

std::optional<FileReader::Stamp> FileReader::stamp() const {
  if (!shared_.leases.usable(inode_)) return std::nullopt;  // other mounts may write
  if (inode_.changing > 0) return std::nullopt;             // the masters may have truncated the file for this mount
  const FileWriter* writer = inode_.writer();
  if (writer && writer->uncommitted()) return std::nullopt;  // the replicas may not have all writes yet
  const Content content{.data_change = inode_.attributes.data_change, .generation = writer ? writer->generation() : 0};
  return Stamp{.content = content, .drops = drops_};
}

bool FileReader::is_steady() {
  const std::optional<Stamp> now = stamp();
  if (now != fetched_stamp_) {
    pieces_.clear();
    streams_.clear();
  }
  if (now) fetched_stamp_ = *now;
  return now.has_value();
}

// ---------------------------------------------------------------- reading

Task<Result<Payload>> FileReader::read(uint64_t offset, uint32_t size, uint64_t file_bytes, RequestId request) {
  const RangeCache::Range wanted{.offset = offset, .size = size};
  if (std::optional<Payload> found = find_in_memory(wanted)) co_return std::move(*found);
  if (offset == 0 && !inode_.writer()) shared_.read_begins(inode_);
  Result<void> sent;
  if (inode_.writer() && inode_.writer()->unsent(offset, size)) sent = co_await inode_.writer()->flush(request);
  const std::optional<Stamp> before = stamp();
  RangeCache::Range range = wanted;
  if (before)
    range = shared_.ranges.widen(inode_.id(), before->content, wanted, file_bytes, shared_.world.clock().now());
  Result<Payload> data = sent ? Result<Payload>(Payload()) : sent.error();
  if (sent) data = co_await read_range(range, request, OwnWrites::kAll);
  if (data.failed_with(ErrorCode::kNoSpace) && inode_.writer()) {
    const UnsyncedView unsynced = inode_.writer()->unsynced(offset, size);
    data = co_await read_range(wanted, request, OwnWrites::kDurable);
    co_return data ? Result<Payload>(Payload{unsynced.over(*data)}) : data.error();
  }
  if (!data || !before || range == wanted) co_return data;
  const Buffer window = flatten(*data);
  if (stamp() == before) shared_.ranges.put_window(inode_.id(), before->content, range.offset, window);
  co_return Payload{window.slice(offset - range.offset, size)};
}

// A writer knows its own data also before the commit, when there is no stamp.
std::optional<Payload> FileReader::find_in_memory(RangeCache::Range wanted) const {
  if (inode_.writer() && shared_.leases.usable(inode_)) {
    if (std::optional<Payload> own = inode_.writer()->read_back(wanted.offset, wanted.size)) return own;
  }
  const std::optional<Stamp> now = stamp();
  std::optional<Buffer> cached = now ? shared_.ranges.find(inode_.id(), now->content, wanted) : std::nullopt;
  return cached ? std::optional(Payload{std::move(*cached)}) : std::nullopt;
}

Task<Result<Payload>> FileReader::read_range(RangeCache::Range range, RequestId request, OwnWrites own) {
  if (is_steady()) read_ahead(range.offset, range.size);
  const uint64_t unit = shared_.cache.enabled() ? kCacheBlockBytes : kChunkSizeBytes;
  Payload out;
  for (uint64_t offset = range.offset, end = offset + range.size; offset < end;) {
    const auto rest = static_cast<uint32_t>(std::min(end - offset, unit - offset % unit));
    Buffer fetched;
    if (FetchedPieces::PiecePtr piece = pieces_.find(offset)) fetched = co_await take_fetched(piece, offset, rest);
    Result<Payload> slice = Payload{fetched};
    if (fetched.empty()) slice = co_await read_slice(offset, rest, nullptr, request, own);
    if (!slice) co_return slice;
    offset += payload_size(*slice);
    std::ranges::move(*slice, std::back_inserter(out));
  }
  co_return out;
}

Task<Buffer> FileReader::take_fetched(FetchedPieces::PiecePtr piece, uint64_t offset, uint32_t size) {
  const Stamp fetched_for = fetched_stamp_;
  while (!piece->arrived && stamp() == fetched_for)
    co_await shared_.fetched.wait();
  size = static_cast<uint32_t>(std::min<uint64_t>(size, piece->end() - offset));
  pieces_.note_read(*piece, size);
  if (piece->data.empty() || stamp() != fetched_for) co_return Buffer();
  if (const std::optional<CacheMiss> miss = std::exchange(piece->miss, std::nullopt)) shared_.cache.note_miss(*miss);
  co_return piece->data.slice(offset - piece->offset, size);
}

// The range must lie within one chunk, and with a disk cache within one of its blocks.
Task<Result<Payload>> FileReader::read_slice(uint64_t offset, uint32_t size, FetchedPieces::Piece* ahead,
                                             RequestId request, OwnWrites own) {
  const auto in_chunk = static_cast<uint32_t>(offset % kChunkSizeBytes);
  Payload data;
  bool failed = false;
  const std::optional<Stamp> before = stamp();
  auto ask = [&](ReplicaAddress replica, ChunkPlace place) {
    if (stamp() != before) place.lineage = 0;  // it may belong to other attributes
    Task<Result<void>> read = read_from(std::move(replica), std::move(place), offset, size, ahead, &data);
    return ahead ? without_retry(std::move(read), &failed) : std::move(read);
  };
  Result<void> asked = co_await chunks_.ask_replicas(offset / kChunkSizeBytes, in_chunk, std::move(ask), request, own);
  if (!asked) co_return asked.error();
  if (failed) co_return Error(ErrorCode::kAgain);
  if (data.empty()) data.push_back(Buffer::zeros(size));
  co_return data;
}

Task<Result<void>> FileReader::read_from(ReplicaAddress replica, ChunkPlace place, uint64_t offset, uint32_t size,
                                         FetchedPieces::Piece* ahead, Payload* out) {
  const ReadKind kind = ahead ? ReadKind::kAhead : ReadKind::kAwaited;
  std::optional<DiskCache::Block> block = cached_block(replica, place, offset, kind);
  const auto in_block = static_cast<uint32_t>(offset % kCacheBlockBytes);
  // No recall announces that a chunk was sealed, and can be cached from now on.
  if (shared_.cache.enabled() && place.lineage == 0 && !inode_.writer() &&
      shared_.world.clock().now() >= check_seal_at_) {
    check_seal_at_ = shared_.world.clock().now() + kCheckSealEvery;
    chunks_.forget();
  }
  if (block && in_block + size <= block->size)
    return shared_.cache.read(std::move(*block), in_block, size, out, ahead ? &ahead->miss : nullptr);
  const auto in_chunk = static_cast<uint32_t>(offset % kChunkSizeBytes);
  return read_chunk(std::move(replica), std::move(place), in_chunk, size, out, kind);
}

Task<Result<void>> FileReader::read_chunk(ReplicaAddress replica, ChunkPlace place, uint32_t offset, uint32_t size,
                                          Payload* out, ReadKind kind) {
  if (shared_.master.has_rate_limits()) (kind == ReadKind::kAhead ? ahead_bytes_ : awaited_bytes_) += size;
  if (!place.parts) return shared_.replicas.read(std::move(replica), std::move(place), offset, size, out, kind);
  return read_parts(shared_.world, shared_.replicas, std::move(replica), std::move(place), offset, size, out, kind);
}

uint64_t FileReader::take_fetched_bytes(uint64_t bytes_max) {
  const uint64_t awaited = std::exchange(awaited_bytes_, 0);
  const uint64_t ahead = std::min(ahead_bytes_, bytes_max - std::min(bytes_max, awaited));
  ahead_bytes_ -= ahead;
  return awaited + ahead;
}

// The kernel may never have heard of a file that was fetched in vain, so this charges its directory.
void FileReader::charge_unread(uint64_t kept_bytes) {
  if (ahead_bytes_ <= kept_bytes) return;
  const uint64_t unread = std::exchange(ahead_bytes_, kept_bytes) - kept_bytes;
  if (const std::shared_ptr<RateListener> limits = shared_.master.rate_listener())
    limits->charge_bytes(inode_.parent ? inode_.parent : inode_.id(), unread);
}

// ---------------------------------------------------------------- the disk cache

std::optional<DiskCache::Block> FileReader::cached_block(const ReplicaAddress& replica, const ChunkPlace& place,
                                                         uint64_t offset, ReadKind kind) {
  if (!shared_.cache.enabled()) return std::nullopt;
  const std::optional<Stamp> now = stamp();
  const Attributes& file = inode_.attributes;
  if (!now || inode_.edition == 0 || file.writer_ahead || place.lineage == 0 || offset >= file.size)
    return std::nullopt;
  const uint64_t begin = offset - offset % kCacheBlockBytes;
  const auto in_chunk = static_cast<uint32_t>(begin % kChunkSizeBytes);
  auto fetch = [this, replica, place, in_chunk, kind](uint32_t from, uint32_t size, Payload* out) {
    return read_chunk(replica, place, in_chunk + from, size, out, kind);
  };
  return DiskCache::Block{.key = {.cluster = shared_.master.cluster().value,
                                  .lineage = place.lineage,
                                  .inode = file.inode.value,
                                  .created = file.btime,
                                  .data_change = file.data_change,
                                  .chunk = place.chunk.value,
                                  .version = place.version,
                                  .limit = place.limit,
                                  .block = in_chunk / kCacheBlockBytes},
                          .size = static_cast<uint32_t>(std::min<uint64_t>(kCacheBlockBytes, file.size - begin)),
                          .fetch = std::move(fetch),
                          .unchanged = [this, now] { return stamp() == now; }};
}

Task<Result<Warmed>> FileReader::warm(uint64_t offset, WallTime began) {
  const std::optional<Stamp> before = stamp();
  if (!before) co_return Warmed::kChanging;
  Warmed warmed = Warmed::kPresent;
  auto ask = [&](ReplicaAddress replica, ChunkPlace place) {
    warmed = Warmed::kChanging;
    std::optional<DiskCache::Block> block = cached_block(replica, place, offset, ReadKind::kAhead);
    return block && stamp() == before ? shared_.cache.warm(std::move(*block), began, &warmed) : nothing();
  };
  const auto in_chunk = static_cast<uint32_t>(offset % kChunkSizeBytes / kCacheBlockBytes * kCacheBlockBytes);
  const Result<void> asked = co_await chunks_.ask_replicas(offset / kChunkSizeBytes, in_chunk, std::move(ask));
  if (!asked) co_return asked.error();
  if (warmed == Warmed::kChanging) chunks_.forget();  // the chunk may be sealed by now
  co_return warmed;
}

// ---------------------------------------------------------------- reading ahead

void FileReader::read_ahead(uint64_t offset, uint32_t size) {
  used_at_ = shared_.world.clock().now();
  SequentialReads::Stream& stream = streams_.note(offset, size);
  const uint64_t end = inode_.attributes.size;
  stream.share_credit(shared_.ahead_credit_bytes, end);
  const uint64_t window = std::min(stream.window_bytes(), kWindowsOfLink * shared_.link.limit_bytes());
  if (window == 0) return;
  if (offset > kSkippedBytes) pieces_.drop(stream.begin, offset - kSkippedBytes);
  const uint64_t wanted_bytes = std::max<uint64_t>(window / 2, stream.largest_bytes);
  const uint64_t piece_bytes = std::clamp(std::bit_floor(wanted_bytes), kPieceBytesMin, kPieceBytesMax);
  while (stream.fetched < end) {
    const uint64_t begin = stream.fetched;
    const auto bytes = static_cast<uint32_t>(std::min(piece_bytes - begin % piece_bytes, end - begin));
    if (begin + bytes > stream.next + window) return;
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
  const Stamp before = fetched_stamp_;
  const Result<Payload> data = co_await read_slice(piece->offset, piece->size, piece.get());
  if (data && stamp() == before) piece->data = flatten(*data);
  piece->arrived = true;
  shared_.fetched.notify_all();
}

void FileReader::drop_fetched() {
  charge_unread(0);
  if (!pieces_.empty()) shared_.fetched.notify_all();
  pieces_.clear();
  streams_.clear();
  ++drops_;
}

void FileReader::expire() {
  if (!pieces_.empty() && shared_.world.clock().now() > used_at_ + kKeptUnread) drop_fetched();
  // Streams skip pieces. The disk cache fetches whole blocks, so it may have more than the pieces.
  charge_unread(pieces_.bytes() + kCacheBlockBytes);
}

}  // namespace cairn
