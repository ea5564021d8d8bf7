#include "fs/mirror/send/file_sender.h"

#include <algorithm>
#include <utility>

namespace cairn::mirror {
namespace {

constexpr size_t kPiecesAheadMax = 32;
constexpr uint64_t kBytesAheadMax = 4 * kMiB;  // the client also reads ahead of long runs
constexpr size_t kLargeChunkBlocks = kMiB / kBlockSizeBytes;

// The bytes of the chunk that the file shows; the rest of the chunk reads as zeros.
uint64_t visible_bytes(const Attributes& file, const std::optional<ChunkLocation>& chunk) {
  if (!chunk || chunk->index * kChunkSizeBytes >= file.size) return 0;
  return std::min({uint64_t{chunk->limit}, file.size - chunk->index * kChunkSizeBytes, kChunkSizeBytes});
}

// Sets the blocks that lie completely within the ranges, and before `end`.
template <class Blocks>
Blocks blocks_in(const FileSystem::ChunkRanges& ranges, uint64_t end) {
  Blocks blocks;
  for (const ChunkMapReply::Range& range : ranges) {
    const uint64_t last = std::min({uint64_t{range.offset} + range.length, end, kChunkSizeBytes}) / kBlockSizeBytes;
    for (uint64_t block = (uint64_t{range.offset} + kBlockSizeBytes - 1) / kBlockSizeBytes; block < last; ++block)
      blocks.set(block);
  }
  return blocks;
}

// The runs of blocks that differ. `older` may be shorter, and then ends with zeros.
std::vector<Record> differences(uint64_t offset, const Buffer& newer, std::string_view older) {
  std::vector<Record> records;
  size_t run = 0;
  for (size_t at = 0; at < newer.size() || run < newer.size(); at += kBlockSizeBytes) {
    const std::string_view block = newer.view().substr(std::min(at, newer.size()), kBlockSizeBytes);
    const std::string_view before = older.substr(std::min(at, older.size()), block.size());
    if (!block.starts_with(before) || block.find_first_not_of('\0', before.size()) != std::string_view::npos) continue;
    const size_t end = std::min(at, newer.size());
    if (run < end) records.emplace_back(Data{.offset = offset + run, .bytes = newer.slice(run, end - run)});
    run = at + kBlockSizeBytes;
  }
  return records;
}

}  // namespace

FileSender::FileSender(Site& site, RoundOutput& output, std::optional<Attributes> older, Attributes newer)
    : fs_(site.fs()),
      output_(output),
      older_{.attributes = older.value_or(Attributes()), .listed_to = output.first_offset() / kChunkSizeBytes},
      newer_{.attributes = newer, .listed_to = older_.listed_to},
      reads_(site.world().executor(), site.world().clock()) {}

Task<Result<void>> FileSender::open(Version* version) {
  if (version->attributes.size == 0) co_return Result<void>();
  const Result<FileSystem::Opened> opened =
      co_await fs_.open(version->attributes.inode, {.read = true, .no_atime = true});
  if (!opened) co_return opened.error();
  version->handle = opened->handle;
  co_return Result<void>();
}

Task<Result<void>> FileSender::run() {
  const Attributes& file = newer_.attributes;
  if (file.size <= output_.first_offset()) co_return Result<void>();
  Result<void> done = co_await open(&newer_);
  if (done) done = co_await open(&older_);
  const bool is_small_and_new = older_.handle == 0 && file.size <= kDataBytesMax && file.allocated_bytes >= file.size;
  if (done && is_small_and_new) done = co_await add_piece(Action::kSend, 0, file.size);
  if (done && !is_small_and_new) done = co_await send_chunks();
  while (done && !pieces_.empty())
    done = co_await send_oldest_piece();
  co_await reads_.stop();
  for (const Version* version : {&older_, &newer_}) {
    if (version->handle == 0) continue;
    co_await fs_.release(version->handle);
    fs_.forget(version->attributes.inode);
  }
  co_return done;
}

Task<Result<uint64_t>> FileSender::next_index(Version* version) {
  const uint64_t end =
      (std::min(version->attributes.size, newer_.attributes.size) + kChunkSizeBytes - 1) / kChunkSizeBytes;
  while (version->chunks.empty() && version->listed_to < end) {
    const auto count = static_cast<uint32_t>(std::min<uint64_t>(end - version->listed_to, UINT32_MAX));
    const Result<std::vector<ChunkLocation>> page =
        co_await fs_.layout(version->attributes.inode, version->listed_to, count);
    if (!page) co_return page.error();
    version->listed_to = page->size() >= kLayoutChunksMax ? page->back().index + 1 : version->listed_to + count;
    version->chunks.assign(page->begin(), page->end());
  }
  co_return version->chunks.empty() ? UINT64_MAX : version->chunks.front().index;
}

Task<Result<void>> FileSender::send_chunks() {
  const auto take = [](Version& version, uint64_t index) {
    std::optional<ChunkLocation> chunk;
    if (version.chunks.empty() || version.chunks.front().index != index) return chunk;
    chunk = std::move(version.chunks.front());
    version.chunks.pop_front();
    return chunk;
  };
  for (;;) {
    const Result<uint64_t> in_older = co_await next_index(&older_);
    if (!in_older) co_return in_older.error();
    const Result<uint64_t> in_newer = co_await next_index(&newer_);
    if (!in_newer) co_return in_newer.error();
    const uint64_t index = std::min(*in_older, *in_newer);
    if (index == UINT64_MAX) co_return Result<void>();
    const Result<void> sent = co_await send_chunk(index, take(older_, index), take(newer_, index));
    if (!sent) co_return sent;
  }
}

Task<Result<FileSender::Blocks>> FileSender::blocks_with_data(const Version* version, uint64_t index) {
  const Result<FileSystem::ChunkRanges> ranges = co_await fs_.data_ranges(version->handle, index);
  if (!ranges) co_return ranges.error();
  co_return blocks_in<Blocks>(*ranges, version->attributes.size - index * kChunkSizeBytes + kBlockSizeBytes - 1);
}

// A base that cannot be read must not stop the mirror: all of the chunk is sent then.
Task<Result<void>> FileSender::send_chunk(uint64_t index, std::optional<ChunkLocation> older,
                                          std::optional<ChunkLocation> newer) {
  const uint64_t older_bytes = visible_bytes(older_.attributes, older);
  const uint64_t newer_bytes = visible_bytes(newer_.attributes, newer);
  const bool same_chunk = older && newer && older->chunk == newer->chunk;
  if (same_chunk && older_bytes == newer_bytes) co_return Result<void>();
  Result<Blocks> in_older = Blocks();
  Result<Blocks> in_newer = Blocks();
  if (newer) in_newer = co_await blocks_with_data(&newer_, index);
  if (!in_newer) co_return in_newer.error();
  if (older) in_older = co_await blocks_with_data(&older_, index);
  older_is_readable_ = in_older.has_value();
  if (!in_older) in_older = Blocks().set();
  FileSystem::ChunkRanges shared;
  if (same_chunk) shared.push_back({.offset = 0, .length = static_cast<uint32_t>(kChunkSizeBytes)});
  if (older && newer && !same_chunk) shared = co_await fs_.shared_ranges(*newer, *older);
  const auto equal = blocks_in<Blocks>(shared, std::min(older_bytes, newer_bytes));
  if (!same_chunk && equal.any() && in_newer->count() >= kLargeChunkBlocks) ++rewritten_chunks_;

  const uint64_t begin = index * kChunkSizeBytes;
  const uint64_t end = std::min(begin + kChunkSizeBytes, newer_.attributes.size);
  const auto action_at = [&](uint64_t offset) {
    const size_t block = (offset - begin) / kBlockSizeBytes;
    if (equal[block]) return Action::kNothing;
    if ((*in_newer)[block]) return (*in_older)[block] ? Action::kCompare : Action::kSend;
    return (*in_older)[block] ? Action::kPunch : Action::kNothing;
  };
  for (uint64_t offset = std::max(begin, output_.first_offset()); offset < end;) {
    const Action action = action_at(offset);
    const bool reads = action == Action::kSend || action == Action::kCompare;
    const uint64_t first = offset;
    do {
      offset += kBlockSizeBytes - offset % kBlockSizeBytes;
    } while (offset < end && action_at(offset) == action && !(reads && offset % kDataBytesMax == 0));
    if (action == Action::kNothing) continue;
    // A hole includes the rest of the last block, which would otherwise keep its space.
    const Result<void> added = co_await add_piece(action, first, reads ? std::min(offset, end) : offset);
    if (!added) co_return added;
  }
  co_return Result<void>();
}

Task<Result<void>> FileSender::add_piece(Action action, uint64_t offset, uint64_t end) {
  while (pieces_.size() >= kPiecesAheadMax || piece_bytes_ >= kBytesAheadMax) {
    const Result<void> sent = co_await send_oldest_piece();
    if (!sent) co_return sent;
  }
  Promise<std::vector<Record>> done(reads_.executor());
  pieces_.push_back({.bytes = action == Action::kPunch ? 0 : end - offset, .end = end, .records = done.future()});
  piece_bytes_ += pieces_.back().bytes;
  if (action == Action::kPunch) {
    done.set(std::vector<Record>{Hole{.offset = offset, .length = end - offset}});
  } else {
    reads_.spawn(read_piece(action, offset, static_cast<uint32_t>(end - offset), std::move(done)));
  }
  co_return Result<void>();
}

Task<void> FileSender::read_piece(Action action, uint64_t offset, uint32_t size, Promise<std::vector<Record>> done) {
  Result<Payload> newer = co_await fs_.read(newer_.handle, offset, size);
  if (newer && payload_size(*newer) != size) newer = Error(ErrorCode::kIo, "the file is shorter than its size");
  if (!newer) co_return done.set(newer.error());
  if (action == Action::kCompare && older_is_readable_) {
    const Result<Payload> older = co_await fs_.read(older_.handle, offset, size);
    if (older) co_return done.set(differences(offset, flatten(*newer), flatten(*older).view()));
    older_is_readable_ = false;
  }
  done.set(std::vector<Record>{Data{.offset = offset, .bytes = flatten(*newer)}});
}

Task<Result<void>> FileSender::send_oldest_piece() {
  Piece piece = std::move(pieces_.front());
  pieces_.pop_front();
  piece_bytes_ -= piece.bytes;
  Result<std::vector<Record>> records = co_await std::move(piece.records);
  if (!records) co_return records.error();
  for (Record& record : *records) {
    const Result<void> sent = co_await output_.put(std::move(record));
    if (!sent) co_return sent;
  }
  Result<void> reached = co_await output_.reached(piece.end);
  co_return reached;
}

}  // namespace cairn::mirror
