#include "fs/client/write/sender.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/log.h"
#include "common/base/units.h"
#include "fs/client/data/temporary_errors.h"

namespace cairn {

namespace {
constexpr uint64_t kUnsentBytesMax = kMiB;  // of one file, sent together
constexpr size_t kUnsentPiecesMax = 256;    // likewise; well below kWriteRangesMax
constexpr size_t kUnopenedChunksMax = 8;    // chunks with unsent data
constexpr size_t kTornPagesMax = 16;        // per file; programs that write many small pieces rarely read them back
}  // namespace

Sender::Sender(WriterShared& shared, const Inode& inode, UnsentWrites& unsent, WrittenChunks& chunks,
               PendingAttributes& pending, ChunkOpener& opener, WriteErrors& errors)
    : shared_(shared),
      inode_(inode),
      unsent_(unsent),
      chunks_(chunks),
      pending_(pending),
      opener_(opener),
      errors_(errors),
      mutex_(shared.world.executor()) {}

Task<Result<Semaphore::Permit>> Sender::lock(Deadline until) {
  if (mutex_.free() == 0) shared_.journal.hurry();  // a commit that seals the chunks may hold the lock
  Result<Semaphore::Permit> locked = co_await shared_.patience.acquire(mutex_, 1, until);
  if (!locked) co_return Error(ErrorCode::kIo, "an earlier write to the file did not finish in time");
  co_return locked;
}

// ---------------------------------------------------------------- collecting

// `room` belongs to the first piece. There is a second one only if the data crosses the end of a chunk.
Task<Result<void>> Sender::write(uint64_t offset, Buffer data, Semaphore::Permit room, Deadline until,
                                 const Collected& collected, PieceChecksums known) {
  if (offset % kChunkSizeBytes + data.size() > kChunkSizeBytes) known.clear();
  WriteErrors::Moment began = errors_.now();
  const uint64_t cuts = pending_.cuts();
  const bool has_memory = room.units() > 0;  // which limits the kept data
  while (!data.empty()) {
    uint64_t in_chunk = kChunkSizeBytes - offset % kChunkSizeBytes;
    size_t size = static_cast<size_t>(std::min<uint64_t>(data.size(), in_chunk));
    Buffer piece = data.slice(0, size);
    data = data.slice(size, data.size() - size);
    Result<void> sent;
    if (must_send_before(offset, size))
      sent = co_await (has_memory ? send_or_keep(until) : send_all(Delivery::kAccepted, until));
    if (sent && errors_.session_ended_since(began)) co_return errors_.last();  // the lease has ended, too
    if (sent && pending_.cuts() != cuts) co_return errors_.last();             // `offset` may be past the new end
    if (!sent) co_return sent;
    put(offset, piece, std::exchange(room, {}), collected, std::exchange(known, {}));
    offset += size;
    const uint64_t enough = std::min(kUnsentBytesMax, shared_.servers.writes().limit_bytes());
    // If an fsync follows the first full message, both share their round trips.
    const bool first = unsent_.bytes() == kUnsentBytesMax && enough == kUnsentBytesMax && chunks_.unsynced_bytes() == 0;
    bool send_now = (unsent_.bytes() >= enough && !first) || offset % kChunkSizeBytes == 0;
    if (send_now) sent = co_await send_or_keep(until);
    if (!sent) co_return sent;
  }
  co_return Result<void>();
}

bool Sender::must_send_before(uint64_t offset, uint64_t size) const {
  if (unsent_.empty()) return false;
  return unsent_.bytes() + size > kUnsentBytesMax || unsent_.pieces() >= kUnsentPiecesMax ||
         opens_too_many(chunk_index(offset));
}

Task<Result<void>> Sender::send_or_keep(Deadline until) {
  if (lacks_space()) co_return Result<void>();  // WriteBack tries again
  const WriteErrors::Moment began = errors_.now();
  const Result<void> sent = co_await send_all(Delivery::kAccepted, until);
  co_return sent.failed_with(ErrorCode::kNoSpace) && !errors_.any_since(began) ? Result<void>() : sent;
}

bool Sender::opens_too_many(uint64_t index) const {
  uint64_t begin = index * kChunkSizeBytes;
  if (chunks_.contains(index) || unsent_.overlaps(begin, begin + kChunkSizeBytes)) return false;
  auto to_open = std::ranges::count_if(unsent_.chunks(), [this](uint64_t other) { return !chunks_.contains(other); });
  return std::cmp_greater_equal(to_open, kUnopenedChunksMax);
}

// Computes missing checksums now, while the data is in the processor's cache.
void Sender::put(uint64_t offset, const Buffer& data, Semaphore::Permit room, const Collected& collected,
                 PieceChecksums checksums) {
  uint64_t length = data.size();
  note_edge(offset);
  note_edge(offset + length);
  if (checksums.empty()) checksums = piece_checksums(offset, {&data, 1});
  pending_.written(offset, length, shared_.master.now());
  if (collected) collected(offset, data, checksums);
  unsent_.put(offset, data, std::move(room), std::move(checksums));
}

void Sender::note_edge(uint64_t offset) {
  const uint64_t page = offset / RangeCache::kPageBytes;
  const bool torn = offset % RangeCache::kPageBytes != 0;
  const bool known = !torn_pages_.empty() && torn_pages_.back() == page;
  if (torn && !known && torn_pages_.size() <= kTornPagesMax) torn_pages_.push_back(page);
}

// `data` is the whole file, and is about to be sent.
void Sender::cache_torn_pages(const Payload& data) {
  if (torn_pages_.size() <= kTornPagesMax)
    shared_.ranges.put_pages(inode_.id(), {.generation = pending_.generation()}, data, torn_pages_);
  torn_pages_.clear();
}

// ---------------------------------------------------------------- sending

// After a snapshot, each opening makes a new chunk on all replicas. send_chunk() repeats an opening that fails here.
Task<void> Sender::open_in_parallel(Deadline until) {
  std::vector<uint64_t> indexes;
  for (const uint64_t index : unsent_.chunks()) {
    if (!chunks_.contains(index) && index * kChunkSizeBytes < inode_.attributes.size) indexes.push_back(index);
  }
  if (indexes.size() < 2) co_return;
  TaskGroup openings(shared_.world.executor(), shared_.world.clock());
  for (const uint64_t index : indexes)
    openings.spawn(open_existing(index, until));
  co_await openings.stop();
}

// A commit must not name a chunk past the end of a file that was truncated or deleted meanwhile.
Task<void> Sender::open_existing(uint64_t index, Deadline until) {
  (void)co_await opener_.open(index, until, false);
  const uint64_t begin = index * kChunkSizeBytes;
  if (!unsent_.overlaps(begin, begin + kChunkSizeBytes) && chunks_.contains(index)) chunks_.retire(index);
}

Task<Result<void>> Sender::send_all(Delivery delivery, Deadline until) {
  if (unsent_.pieces() > 1) {
    const WriteErrors::Moment began = errors_.now();
    co_await open_in_parallel(until);
    if (errors_.session_ended_since(began)) co_return errors_.last();
  }
  while (!unsent_.empty()) {
    Result<void> sent = co_await send_chunk(chunk_index(unsent_.first_offset()), delivery, until);
    if (!sent) co_return sent;
  }
  co_return Result<void>();
}

Task<Result<void>> Sender::send_chunk(uint64_t index, Delivery delivery, Deadline until) {
  WriteErrors::Moment began = errors_.now();
  Result<std::shared_ptr<ChunkWriter>> writer = co_await opener_.open(index, until);
  Result<void> room;
  if (!writer) {
    room = writer.error();
  } else {
    room = co_await (*writer)->wait_for_room(until);
  }
  if (errors_.session_ended_since(began)) co_return errors_.last();
  uint64_t begin = index * kChunkSizeBytes;
  // The file may have been truncated or deleted while the chunk was opened. A commit must not name a chunk past the
  // end, nor a new one without data, which exists on no server.
  const bool has_data = unsent_.overlaps(begin, begin + kChunkSizeBytes);
  const bool stays_empty = !has_data && writer && (*writer)->last_sequence() == 0;
  if ((stays_empty || begin >= pending_.size()) && chunks_.contains(index)) chunks_.retire(index);
  if (!has_data) co_return Result<void>();
  const WrittenChunk* chunk = chunks_.find(index);
  bool let_go = writer && (!chunk || chunk->writer != *writer);
  if (let_go) co_return Result<void>();  // retired meanwhile: send_all() opens it again
  const bool is_full = room.failed_with(ErrorCode::kNoSpace);
  const bool may_come_back = writer ? !(*writer)->broken() : is_temporary(writer.code()) || (is_full && keeps_);
  if (!writer && chunks_.broken()) {  // another chunk is broken: this data can still be written
    failed(writer.error());
    co_return writer.error();
  }
  // No master leads, or too few chunkservers are up or have space. The data stays here, and is written later.
  if (is_full && may_come_back) lacks_space_ = true;
  if (!room && may_come_back) co_return room;
  std::vector<WriteRange> ranges = unsent_.take_chunk(index);
  if (!room) {  // final: this data can never be written
    if (!is_full) shared_.withhold(inode_.id());
    end_before_loss(ranges.front().offset, ranges.back().offset + ranges.back().size);
    failed(room.error());
    co_return room;
  }
  const bool whole = ranges.size() == 1 && ranges.front().offset == 0 && ranges.front().size == pending_.size();
  if (whole && unsent_.empty()) cache_torn_pages(ranges.front().data);
  // Replicas may differ in what was sent, so the next process must know all of it (KeptWrites).
  shared_.master.memory().commit();
  (*writer)->write(std::move(ranges), delivery);
  co_return Result<void>();
}

Task<Result<uint64_t>> Sender::zero_next(uint64_t begin, uint64_t end, Deadline until) {
  WriteErrors::Moment began = errors_.now();
  Result<void> sent = co_await send_all(Delivery::kAccepted, until);
  shared_.ranges.forget(inode_.id());  // sending may have cached pages under the generation of this change
  if (!sent) co_return sent.error();
  uint64_t last = chunk_index(end - 1);
  uint64_t index = chunk_index(begin);
  uint64_t ours = chunks_.next(index).value_or(UINT64_MAX);
  if (ours != index) {
    Result<uint64_t> theirs = co_await opener_.next_committed(index, last, until);
    if (!theirs) co_return theirs.error();
    index = std::min(ours, *theirs);
  }
  if (index > last) co_return end;
  if (index > chunk_index(begin) && shared_.master.has_cold_data()) co_return index* kChunkSizeBytes;
  Result<std::shared_ptr<ChunkWriter>> found = co_await opener_.open(index, until, false);
  if (!found) co_return found.error();
  std::shared_ptr<ChunkWriter> writer = *found;
  uint64_t chunk_begin = index * kChunkSizeBytes;
  if (!writer) co_return chunk_begin + kChunkSizeBytes;
  Result<void> room = co_await writer->wait_for_room(until);
  if (errors_.session_ended_since(began)) co_return errors_.last();  // the lease has ended, too
  if (!room) co_return room.error();
  auto from = static_cast<uint32_t>(std::max(begin, chunk_begin) - chunk_begin);
  auto to = static_cast<uint32_t>(std::min<uint64_t>(end - chunk_begin, writer->length()));
  shared_.master.memory().commit();  // as in send_chunk()
  if (from < to) writer->zero(from, to - from);
  co_return chunk_begin + kChunkSizeBytes;
}

Task<Result<void>> Sender::flush(Deadline until) {
  {
    Result<Semaphore::Permit> locked = co_await lock(until);
    if (!locked) co_return locked.error();
    Result<void> sent = co_await send_all(Delivery::kAccepted, until);
    if (!sent) co_return sent;
  }
  std::vector<uint64_t> changed(chunks_.changed().begin(), chunks_.changed().end());
  for (uint64_t index : changed) {
    const WrittenChunk* chunk = chunks_.find(index);
    if (!chunk) continue;
    std::shared_ptr<ChunkWriter> writer = chunk->writer;
    WriteErrors::Moment began = errors_.now();
    Result<void> accepted = co_await writer->wait_accepted(until);
    // A truncation has dropped the chunk meanwhile, which is not a loss.
    const bool truncated = accepted.failed_with(ErrorCode::kCancelled) && !errors_.any_since(began);
    if (accepted || truncated) continue;
    if (shared_.patience.is_abandoned(until)) co_return accepted;  // the other handles go on waiting
    Outcome outcome = errors_.outcome(accepted, std::nullopt, began);
    const bool is_kept = outcome.kind == Outcome::Kind::kKept && !chunks_.broken();
    if (is_kept && outcome.error.code == ErrorCode::kNoSpace) {
      lacks_space_ = true;
    } else if (is_kept && is_temporary(outcome.error.code)) {
      delayed(outcome.error);
    } else if (outcome.kind != Outcome::Kind::kTold) {
      failed(outcome.error);
    }
    co_return outcome.result();
  }
  co_return Result<void>();
}

void Sender::keep_without_space(bool keeps) {
  keeps_ = keeps;
  for (const auto& [index, chunk] : chunks_.all())
    chunk.writer->keep_without_space(keeps);
}

// ---------------------------------------------------------------- losses

// Later data is dropped, too. Otherwise a log would have zeros where the lost lines were.
void Sender::end_before_loss(uint64_t begin, uint64_t end) {
  const uint64_t sure = pending_.sure_size();
  if (end <= sure || pending_.size() <= sure) return;
  const uint64_t lost_from = std::max(begin, sure);
  unsent_.drop(lost_from, UINT64_MAX);
  chunks_.retire_within(chunk_index(lost_from + kChunkSizeBytes - 1), UINT64_MAX);
  uint64_t size = std::max(sure, unsent_.end());
  for (const auto& [index, chunk] : chunks_.all())
    size = std::max(size, index * kChunkSizeBytes + chunk.writer->length());
  pending_.cut(std::min({size, lost_from, pending_.size()}));
}

void Sender::failed(Error error) {
  if (error.code != ErrorCode::kNoSpace) shared_.withhold(inode_.id());
  // All of a broken chunk past the sure size counts as lost, also what is on disk. See
  // PendingAttributes::end_unknown().
  std::vector<std::pair<uint64_t, uint64_t>> lost;
  for (const auto& [index, chunk] : chunks_.all()) {
    if (chunk.writer->broken()) lost.emplace_back(index * kChunkSizeBytes, chunk.writer->length());
  }
  chunks_.retire_broken();
  for (const auto& [begin, length] : lost)
    end_before_loss(begin, begin + length);
  shared_.lost(inode_.id(), WriterShared::Lost::kWrites);
  delayed(std::move(error));
  if (chunks_.empty() && unsent_.empty()) pending_.lost();
}

void Sender::delayed(Error error) {
  shared_.ranges.forget(inode_.id());
  errors_.add(std::move(error));
  log_warning("client.write_failed", "inode={} kept_bytes={} error={}", inode_.id(), unsynced_bytes(),
              quoted(errors_.last().message()));
  shared_.gave_up(inode_.id());
}

void Sender::discard() {
  shared_.ranges.forget(inode_.id());
  lacks_space_ = false;
  unsent_.clear();
  chunks_.retire_all();
  chunks_.forget_released();
  pending_.discard();
}

}  // namespace cairn
