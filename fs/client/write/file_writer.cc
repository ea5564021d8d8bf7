#include "fs/client/write/file_writer.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/units.h"
#include "fs/client/data/temporary_errors.h"

namespace cairn {

namespace {
constexpr Duration kLowerAfter = std::chrono::seconds(5);  // after the last write
constexpr Duration kTellAgain = std::chrono::milliseconds(100);
constexpr Duration kForgetAfter = std::chrono::seconds(1);  // after the last write, if the file is closed
constexpr uint64_t kKeptBytesMin = 256;                     // the memory of a write's record
constexpr uint64_t kAllAdmitted = UINT32_MAX;               // a write takes one unit, a truncation all
constexpr Duration kRecallWaitMax = std::chrono::minutes(5);     // for space; the masters end the session after ten
constexpr Duration kNextRecall = std::chrono::seconds(3);        // of the same program
constexpr Duration kTrimWait = std::chrono::seconds(3);          // writes, recalls and snapshots wait for a trim

uint64_t block_below(uint64_t offset) {
  return offset / kBlockSizeBytes * kBlockSizeBytes;
}
uint64_t block_above(uint64_t offset) {
  return block_below(offset + kBlockSizeBytes - 1);
}
}  // namespace

FileWriter::FileWriter(WriterShared& shared, Inode& inode)
    : shared_(shared),
      inode_(inode),
      pending_(inode.attributes),
      kept_(shared.master.memory(), shared.keeps_writes, inode, pending_),
      admitted_(shared.world.executor(), kAllAdmitted),
      turn_(shared.world.executor()),
      written_at_(shared.world.clock().now()),
      coded_(shared, inode, unsent_, chunks_, tasks_),
      opener_(shared, inode, chunks_, errors_, tasks_),
      changes_(shared, inode, unsent_, chunks_, pending_),
      sender_(shared, inode, unsent_, chunks_, pending_, opener_, errors_),
      committer_(shared, inode, chunks_, pending_, sender_, errors_, tasks_, [this] { return open(); }),
      space_(shared, inode, pending_, coded_, sender_, committer_, tasks_),
      lease_(shared, inode, pending_, changes_, errors_, tasks_),
      replay_(shared, inode, pending_, kept_, sender_, lease_, tasks_),
      write_back_(pending_, shared.write_back_due, tasks_,
                  [this] { return committer_.sync(Committer::Kind::kBackground); }),
      tasks_(shared.world.executor(), shared.world.clock()) {
  pending_.on_change([this] {
    kept_.follow();
    space_.follow();
  });
}

// The file's attributes identify the cached pages from now on, because the next writer counts generations from 1 again.
FileWriter::~FileWriter() {
  if (generation() == 0) return;
  if (uncommitted()) {
    shared_.ranges.forget(inode_.id());
  } else {
    shared_.ranges.relabel(inode_.id(), {.generation = generation()}, {.data_change = pending_.content()});
  }
}

// ---------------------------------------------------------------- coded chunks

uint64_t FileWriter::write_offset(std::optional<uint64_t> offset) const {
  return offset.value_or(dirty() ? pending_.size() : inode_.attributes.size);
}

bool FileWriter::must_decode(std::optional<uint64_t> offset, uint64_t size) {
  if (!shared_.master.has_cold_data()) return false;
  changes_.let_go_of_idle();  // the masters may have sealed and coded these chunks
  return coded_.must_decode(write_offset(offset), size);
}

Task<Result<void>> FileWriter::decode(std::optional<uint64_t> offset, uint64_t size, RequestId request) {
  return coded_.decode(write_offset(offset), size, request);
}

Task<Result<void>> FileWriter::decode_for_pages(uint64_t offset, uint64_t size, RequestId request) {
  const WriteErrors::Moment began = errors_.now();
  ++writing_pages_;
  Result<void> decoded = co_await coded_.decode(offset, size, request);
  if (errors_.session_ended_since(began)) decoded = errors_.last();
  pages_ended(offset, decoded);
  co_return decoded;
}

// ---------------------------------------------------------------- writing

Task<Result<Semaphore::Permit>> FileWriter::admit(Change change, RequestId request) {
  const uint64_t units = change == Change::kWrite ? 1 : kAllAdmitted;
  if (Semaphore::Permit permit; admitted_.try_acquire(units, permit)) co_return permit;
  Result<Semaphore::Permit> permit = co_await shared_.patience.acquire(admitted_, units, shared_.deadline(request));
  if (!permit) co_return Error(ErrorCode::kIo, "an earlier write or truncation of the file did not finish in time");
  co_return permit;
}

Task<Result<Semaphore::Permit>> FileWriter::lock_to_write(Deadline until) {
  const ExclusiveLease::Waiting waiting(lease_);
  for (;;) {
    Result<void> leased = co_await lease_.take(until);
    if (!leased) co_return leased.error();
    Result<Semaphore::Permit> lock = co_await sender_.lock(until);
    // Otherwise the lease was recalled meanwhile, or data was lost.
    if (!lock || (lease_.may_write() && !pending_.end_unknown())) co_return lock;
  }
}

Task<PieceChecksums> FileWriter::take_turn(std::optional<uint64_t> offset, Buffer data,
                                           std::optional<TimePoint> admitted) {
  const Semaphore::Permit turn = co_await turn_.lock();
  if (admitted) co_await shared_.brake.wait(*admitted);
  if (data.size() < WriteThreads::kLargeBytes) co_return PieceChecksums();
  shared_.threads.map_ahead(shared_.master.memory());
  if (!offset) co_return PieceChecksums();
  const ExclusiveLease::Writing writing(lease_);  // so that a batch goes on
  PieceChecksums checksums = co_await shared_.threads.checksums(inode_.id(), *offset, std::move(data));
  co_return checksums;
}

// A recall must write back the file's data within the session's time, so take no more than the link can soon send.
// Files with little dirty data do not wait, but no write overtakes another.
Task<void> FileWriter::wait_for_link(uint64_t bytes) {
  TransferWindow& window = shared_.servers.writes();
  if (waiting_for_link_ == 0 && (!window.crowded() || unsynced_bytes() + bytes <= kSmallTransferBytes)) co_return;
  ++waiting_for_link_;
  co_await window.wait_uncrowded(shared_.patience.ordinary_deadline());
  --waiting_for_link_;
}

Task<Result<FileWriter::Room>> FileWriter::wait_for_room(uint64_t bytes, Deadline until) {
  const Clock& clock = shared_.world.clock();
  Result<Semaphore::Permit> durable = Semaphore::Permit(), committed = Semaphore::Permit();
  Causes& causes = shared_.world.executor().causes();
  if (!shared_.memory.try_acquire(bytes, *durable)) {
    const NamedWait wait(causes, clock);
    durable = co_await shared_.patience.acquire(shared_.memory, bytes, until);
    wait.end(WaitKind::kMemory);
  }
  if (durable && shared_.keeps_writes) {
    bytes = std::max(bytes, kKeptBytesMin);
    if (shared_.kept_memory.free() < shared_.kept_bytes_max / 2 + bytes && uncommitted()) write_back_.hurry();
    if (!shared_.kept_memory.try_acquire(bytes, *committed)) {
      const NamedWait wait(causes, clock);
      committed = co_await shared_.patience.acquire(shared_.kept_memory, bytes, until);
      wait.end(WaitKind::kMemory);
    }
  }
  if (durable.failed_with(ErrorCode::kNoSpace)) co_return durable.error();
  if (committed.failed_with(ErrorCode::kNoSpace)) co_return committed.error();
  if (!durable || !committed) co_return Error(ErrorCode::kIo, "earlier writes were not on disk in time");
  co_return Room{.until_durable = std::move(*durable), .until_committed = std::move(*committed)};
}

Task<Result<uint64_t>> FileWriter::write(std::optional<uint64_t> offset, Buffer data, const StillWanted& wanted,
                                         RequestId request) {
  if (offset.value_or(0) + data.size() > kMaxFileSizeBytes) co_return Error(ErrorCode::kFileTooBig);
  const WriteErrors::Moment began = errors_.now();
  PieceChecksums checksums;
  std::optional<TimePoint> admitted;
  if (shared_.brake.is_applied()) admitted = shared_.brake.admit(data.size(), unsynced_bytes());  // a sum over chunks
  if (admitted || data.size() >= WriteThreads::kLargeBytes || turn_.free() == 0)
    checksums = co_await take_turn(offset, data, admitted);
  co_await wait_for_link(data.size());
  Deadline until = shared_.deadline(request);
  // Wait for memory first. So a writer with the lease and the lock waits only for servers, and a recall never waits for
  // the data of other files.
  Result<Room> room = co_await wait_for_room(data.size(), until);
  if (!room) co_return room.error();
  Result<Semaphore::Permit> lock = co_await lock_to_write(until);
  if (!lock) co_return lock.error();
  if (wanted && !wanted()) co_return Error(ErrorCode::kInterrupted);
  if (errors_.any_since(began)) co_return errors_.last();  // after a loss, `offset` may be past the new end
  ExclusiveLease::Writing writing(lease_);
  uint64_t at = offset.value_or(pending_.size());
  if (at + data.size() > kMaxFileSizeBytes) co_return Error(ErrorCode::kFileTooBig);
  Result<void> written =
      co_await write_locked(at, std::move(data), std::move(*room), request, until, std::move(checksums));
  if (!written) co_return written.error();
  co_return at;
}

Task<Result<void>> FileWriter::write_locked(uint64_t offset, Buffer data, Room room, RequestId request, Deadline until,
                                            PieceChecksums known) {
  written_at_ = shared_.world.clock().now();
  changes_.lease_seen();
  const Sender::Collected keep = [this, &room, request](uint64_t at, const Buffer& piece,
                                                        const PieceChecksums& checksums) {
    shared_.effects.wrote(request, inode_.id(), at, piece.size());
    kept_.add_data(at, piece, checksums, std::exchange(room.until_committed, {}));
  };
  Result<void> written =
      co_await sender_.write(offset, std::move(data), std::move(room.until_durable), until, keep, std::move(known));
  write_back_.plan();  // also after an error: earlier data must become durable soon
  co_return written;
}

// ---------------------------------------------------------------- dirty pages of mappings

Task<Result<void>> FileWriter::write_pages(uint64_t offset, Buffer data, RequestId request) {
  if (offset + data.size() > kMaxFileSizeBytes) co_return Error(ErrorCode::kFileTooBig);
  ++writing_pages_;
  if (turn_.free() == 0) (void)co_await take_turn(std::nullopt, {});
  Result<void> written = co_await write_pages_until(offset, std::move(data), shared_.deadline(request));
  pages_ended(offset, written);
  co_return written;
}

void FileWriter::pages_ended(uint64_t offset, const Result<void>& result) {
  --writing_pages_;
  shared_.leases.tell_news();
  if (result) return;
  // The kernel reports this only to a program that syncs, and only as EIO.
  shared_.lost(inode_.id(), WriterShared::Lost::kPages);
  log_warning("client.pages_not_written", "inode={} offset={} error={}", inode_.id(), offset,
              quoted(result.error().message()));
}

Task<Result<Semaphore::Permit>> FileWriter::lock_to_write_pages(Deadline until) {
  const WriteErrors::Moment began = errors_.now();
  const ExclusiveLease::Waiting waiting(lease_);
  for (;;) {
    Result<void> leased = co_await lease_.take_for_pages(until, began);
    if (!leased) co_return leased.error();
    Result<Semaphore::Permit> lock = co_await sender_.lock(until);
    if (lock && errors_.session_ended_since(began)) co_return errors_.last();
    if (!lock || lease_.may_write_pages()) co_return lock;
  }
}

Task<Result<void>> FileWriter::write_pages_until(uint64_t offset, Buffer data, Deadline until) {
  const Result<Semaphore::Permit> lock = co_await lock_to_write_pages(until);
  if (!lock) co_return lock.error();
  pages_unseen_ = pages_unseen_ || !lease_.held();
  // The kernel writes pages up to the end of the file that it knows. Another mount may have truncated the file since.
  if (offset >= pending_.size()) co_return Result<void>();
  data = data.slice(0, std::min<uint64_t>(data.size(), pending_.size() - offset));
  ExclusiveLease::Writing writing(lease_);
  // Do not wait for memory: a recall may be waiting for these pages, and the kernel keeps them in memory until this
  // returns.
  Room room;
  (void)space_.try_take(offset, data.size());  // the program's stores cannot be refused any more
  (void)shared_.memory.try_acquire(data.size(), room.until_durable);
  if (shared_.keeps_writes && !shared_.kept_memory.try_acquire(data.size(), room.until_committed)) write_back_.hurry();
  Result<void> written = co_await write_locked(offset, std::move(data), std::move(room), 0, until);
  co_return written;
}

Task<Result<void>> FileWriter::show_pages() {
  if (!pages_unseen_) co_return Result<void>();
  Result<void> leased = co_await lease_.take(shared_.deadline());  // this recalls the leases of all others
  if (leased) pages_unseen_ = false;
  co_return leased;
}

// ---------------------------------------------------------------- ranges (fallocate)

Task<Result<void>> FileWriter::allocate(uint64_t offset, uint64_t length, bool keep_size, const StillWanted& wanted) {
  Deadline until = shared_.deadline();
  Result<Semaphore::Permit> lock = co_await lock_to_write(until);
  if (!lock) co_return lock.error();
  if (wanted && !wanted()) co_return Error(ErrorCode::kInterrupted);
  if (!keep_size) pending_.grow_to(offset + length);
  range_changed(offset);
  reserve({.begin = block_below(offset), .end = block_above(offset + length)});
  if (!keep_size) kept_.add_range(KeptContent::kGrown, 0, offset + length);
  co_return Result<void>();
}

// Never waits for the lease: a recall may need dirty pages, which the kernel holds back until this call returns.
Task<Result<bool>> FileWriter::extend(uint64_t size, Author by, const StillWanted& wanted) {
  Result<Semaphore::Permit> lock = co_await sender_.lock(shared_.deadline());
  if (!lock) co_return lock.error();
  changes_.let_go_of_idle();
  if (!lease_.may_write() || pending_.size_in_doubt() || pending_.end_unknown()) co_return false;
  // Setting the size that a file already has frees what fallocate reserved past its end, and st_blocks shows that.
  const bool stays = size == pending_.size();
  const bool reserved = inode_.attributes.allocated_bytes > block_above(size) ||
                        !std::ranges::all_of(pending_.reservations(), &CommitOp::Reservation::released);
  if (size < pending_.size() || (stays && reserved) || !wanted()) co_return false;
  will_change(by);
  pending_.grow_to(size);
  range_changed(size);
  if (stays) reserve({.begin = block_above(size), .end = block_below(kMaxFileSizeBytes), .released = true});
  kept_.add_range(KeptContent::kGrown, 0, size);
  co_return true;
}

// The writer of a chunk begins by cutting it at its limit, so opening it is enough.
Task<Result<void>> FileWriter::trim(uint64_t index) {
  const TimePoint until = shared_.world.clock().now() + kTrimWait;
  Result<Semaphore::Permit> lock = co_await sender_.lock(until);
  if (!lock) co_return lock.error();
  if (!lease_.may_write() || pending_.size_in_doubt() || pending_.end_unknown())
    co_return Error(ErrorCode::kBusy, "the file is being changed");
  ExclusiveLease::Writing writing(lease_);
  changes_.lease_seen();
  pending_.chunk_trimmed();  // before any co_await, so that a recall waits for the commit
  Result<std::shared_ptr<ChunkWriter>> opened = co_await opener_.open(index, until, false);
  write_back_.plan();
  write_back_.hurry();
  co_return opened ? Result<void>() : opened.error();
}

// Works chunk by chunk, and unlocks in between, so that others can read the file or take the lease. They can also do
// so while a chunk is decoded.
Task<Result<void>> FileWriter::zero(uint64_t offset, uint64_t length, const StillWanted& wanted) {
  uint64_t at = offset;
  for (Deadline until = shared_.deadline(); at < offset + length;) {
    if (at < inode_.attributes.size && must_decode(at, 1)) {
      const WriteErrors::Moment began = errors_.now();
      const Result<void> decoded = co_await decode(at, 1);
      if (!decoded) co_return decoded;
      if (errors_.session_ended_since(began)) co_return session_ended(ErrorCode::kIo);
      until = shared_.deadline();
    }
    Result<Semaphore::Permit> lock = co_await lock_to_write(until);
    if (!lock) co_return lock.error();
    if (wanted && !wanted()) co_return Error(ErrorCode::kInterrupted);
    ExclusiveLease::Writing writing(lease_);
    uint64_t end = std::min(offset + length, pending_.size());
    range_changed(at);  // before any co_await, so that a recall waits for this change
    if (at == offset) reserve({.begin = block_above(offset), .end = block_below(offset + length), .released = true});
    if (at >= end) break;
    kept_.add_range(KeptContent::kZeros, at, end);
    Result<uint64_t> next = co_await sender_.zero_next(at, end, until);
    if (!next) co_return next.error();
    at = *next;
    until = shared_.deadline();
  }
  co_return Result<void>();
}

void FileWriter::reserve(CommitOp::Reservation range) {
  pending_.reserve(range);
  kept_.add_range(range.released ? KeptContent::kReleased : KeptContent::kReserved, range.begin, range.end);
}

void FileWriter::range_changed(uint64_t offset) {
  written_at_ = shared_.world.clock().now();
  changes_.lease_seen();
  pending_.range_changed(offset, shared_.master.now());
  write_back_.plan();
}

// ---------------------------------------------------------------- changes of the previous process

void FileWriter::resume(InheritedWrites inherited, std::span<const Author> authors) {
  for (const Author& by : authors)
    kept_.add_author(by, inherited.changes.size());
  replay_.start(std::move(inherited));
  pages_unseen_ = dirty() && !lease_.held();
  write_back_.plan();
}

// ---------------------------------------------------------------- durability

Task<Result<void>> FileWriter::fsync(bool data_only, RequestId request) {
  // Only under the lease may anything be left for later. Without it, others may write, and times would go back.
  Committer::Kind kind = data_only ? Committer::Kind::kFdatasync : Committer::Kind::kFsync;
  Result<void> synced = co_await committer_.sync(pages_unseen_ ? Committer::Kind::kAll : kind, request);
  if (uncommitted()) write_back_.plan();  // to report the rest to the masters
  co_return synced;
}

// Most small files are closed once, and sealing them now saves a second commit. But the kernel also reports the close
// of each duplicate of a descriptor, and a write after a seal costs a version bump. So only the first close seals.
Task<Result<void>> FileWriter::sync_for_close(RequestId request) {
  const bool seals = handles_ == 1 && chunks_.size() <= 1 && !std::exchange(has_sealed_for_close_, true);
  return committer_.sync(seals ? Committer::Kind::kSeal : Committer::Kind::kAll, request);
}

Task<Result<FileWriter::HeldTime>> FileWriter::hold_time() {
  Semaphore::Permit no_commits = co_await committer_.pause();
  if (!pending_.mtime()) co_return HeldTime();
  if (lease_.held()) co_return HeldTime{.no_commits = std::move(no_commits), .time = pending_.mtime()};
  no_commits = {};
  const Result<void> synced = co_await sync();
  if (!synced && pending_.mtime()) co_return synced.error();  // the handles report lost data
  co_return HeldTime();
}

void FileWriter::replace_time(const HeldTime& held, FileTime time) {
  if (!held.time || held.time != pending_.mtime()) return;
  if (!dirty() && !lease_.held()) {  // the mount was suspended, so others may have written since
    (void)pending_.take_time();
    return kept_.follow();
  }
  pending_.set_time(time);
  write_back_.plan();
}

void FileWriter::last_close() {
  changes_.let_go_of_idle();
  if (uncommitted() || !chunks_.empty() || chunks_.has_unused()) write_back_.last_close();
}

void FileWriter::overlay(Attributes& attributes) const {
  if (uncommitted()) pending_.overlay(attributes, shared_.master.now());
}

// ---------------------------------------------------------------- for readers

std::shared_ptr<ChunkWriter> FileWriter::chunk(uint64_t index) {
  changes_.let_go_of_idle();
  const WrittenChunk* chunk = chunks_.find(index);
  return chunk ? chunk->writer : nullptr;
}

std::optional<Payload> FileWriter::read_back(uint64_t offset, uint32_t size) const {
  const bool current = lease_.held() || (!uncommitted() && !pending_.outdated());
  if (!current || replay_.is_running() || generation() == 0) return std::nullopt;
  if (!unsent_.empty()) {
    std::optional<Payload> data = unsent_.read(offset, size);
    if (data) return data;
  }
  std::optional<Buffer> page = shared_.ranges.find(inode_.id(), {.generation = generation()}, {offset, size});
  return page ? std::optional(Payload{std::move(*page)}) : std::nullopt;
}

// ---------------------------------------------------------------- recalling and lowering the lease

Task<void> FileWriter::give_up_lease(bool forget) {
  const LeaseKeeper::Handover handover = shared_.leases.begin_handover(inode_.id());
  const TimePoint began = shared_.world.clock().now();
  // Do not wait for a commit that has nothing left to make durable, or only changes times: at the master, it may be
  // waiting for the operation that waits for this recall.
  Result<void> synced;
  bool time_left = pending_.mtime() && lease_.held();  // without the lease, its commit would also wait in the queue
  // Seal the chunks with the same commit. Otherwise, the next writer would have to wait until the master has recovered
  // them.
  bool seal = !chunks_.empty() && (forget || !open());
  const Committer::Kind all = seal ? Committer::Kind::kSeal : Committer::Kind::kAll;
  if (dirty() || time_left || pending_.ahead()) synced = co_await committer_.sync(all);
  // Other mounts must see what programs here know to be on disk, and must not find replicas that differ. They wait for
  // this, if necessary until this mount's session has ended. They also wait for data whose chunk is still being opened.
  while (!synced && (pending_.has_unreported() || chunks_.unsynced_bytes() > 0 || (lacks_space() && sender_.keeps()) ||
                     (dirty() && is_temporary(synced.code())))) {
    if (lacks_space()) limit_wait_for_space(began);
    Result<void> slept = co_await tasks_.sleep_for(kTellAgain);
    if (!slept) break;
    synced = co_await committer_.sync(all);
  }
  if (!sender_.keeps()) sender_.keep_without_space(true);
  if (!synced && dirty()) {
    if (!lacks_space()) shared_.withhold(inode_.id());
    discard();  // other mounts write from now on
    sender_.failed(synced.error());
  }
  // No master has received the time, and other mounts may write from now on.
  const bool time_lost = !synced && time_left && !dirty();
  if (time_lost) (void)pending_.take_time();
  kept_.follow();
  // A commit that sealed the chunks without a time would not tell caches that the content has changed.
  if (forget || time_lost) retire_clean();
  changes_.lease_seen();
}

void FileWriter::limit_wait_for_space(TimePoint began) {
  const TimePoint now = shared_.world.clock().now();
  if (now >= shared_.recalls_give_up_until && now < began + std::min(shared_.patience.timeout(), kRecallWaitMax))
    return;
  shared_.recalls_give_up_until = now + kNextRecall;
  sender_.keep_without_space(false);
}

std::vector<ReleasedChunk> FileWriter::release_chunks() {
  retire_clean();
  return chunks_.take_released();
}

bool FileWriter::may_lower() const {
  bool quiet = written_at_ + kLowerAfter < shared_.world.clock().now();
  // Changes in the journal that are not reported yet depend on the exclusive lease.
  return quiet && !lease_.in_use() && !uncommitted() && !committer_.syncing() && lease_.held() && !inode_.in_journal;
}

void FileWriter::lower_lease() {
  changes_.lease_seen();
  shared_.leases.lower(inode_);
}

// ---------------------------------------------------------------- changes of the file by the masters

void FileWriter::retire_clean() {
  if (!dirty()) chunks_.retire_all();
}

Task<Result<bool>> FileWriter::drop_for_truncation(uint64_t size) {
  Semaphore::Permit no_commits = co_await committer_.pause();
  if (!uncommitted()) co_return false;
  if (pending_.first_changed() < size) co_return Error(ErrorCode::kNoSpace, "data before the new end lacks space");
  discard();
  pending_.follow();
  if (size < pending_.size()) co_return true;
  // Replicas may have some of the data. The masters hide it for good only if the truncation makes the file shorter.
  pending_.grow_to(size + 1);
  range_changed(size);
  no_commits = {};
  const Result<void> synced = co_await sync();
  if (!synced) truncation_failed();
  co_return synced ? Result<bool>(true) : synced.error();
}

void FileWriter::truncation_failed() {
  sender_.failed({ErrorCode::kNoSpace, "data without space was dropped for a truncation, which has failed"});
}

void FileWriter::truncated(const Attributes& attributes) {
  kept_.drop(attributes.size, UINT64_MAX);
  space_.truncated(attributes.size);
  changes_.truncated(attributes);
  if (chunks_.has_unused()) tasks_.spawn(committer_.clean_up());
}

void FileWriter::replaced(const Attributes& attributes, uint64_t first, uint64_t end) {
  opener_.forget_holes();
  kept_.drop(first * kChunkSizeBytes, end * kChunkSizeBytes);
  changes_.replaced(attributes, first, end);
  if (chunks_.has_unused()) tasks_.spawn(committer_.clean_up());
}

// ---------------------------------------------------------------- losses and shutdown

void FileWriter::lose(Error error) {
  const bool loses_data = (dirty() && !pending_.all_synced()) || writing_pages();
  const bool loses_time = pending_.mtime() && !pending_.all_synced();  // after an fdatasync, which fences no job
  errors_.session_ended();
  if (loses_data) shared_.withhold(inode_.id());
  discard();
  if (loses_data) {
    sender_.failed(std::move(error));
  } else if (loses_time) {
    sender_.delayed(std::move(error));
  }
}

void FileWriter::discard() {
  sender_.discard();
  tasks_.spawn(committer_.clean_up());
}

bool FileWriter::idle() const {
  // Keep the writer for a while after the last write: it remembers released chunks, which the next writer can continue.
  bool quiet = written_at_ + kForgetAfter < shared_.world.clock().now();
  bool needed = lease_.held() && (!quiet || !chunks_.empty() || pending_.size_in_doubt());
  return !open() && !needed && !uncommitted() && !committer_.syncing() && !write_back_.planned() && !lease_.in_use() &&
         !chunks_.has_unused();
}

Task<void> FileWriter::stop() {
  co_await tasks_.stop();
  co_await chunks_.stop();
}

}  // namespace cairn
