#include "fs/client/write/committer.h"

#include <algorithm>
#include <utility>

#include "common/base/error_detail.h"
#include "common/base/log.h"
#include "fs/client/data/temporary_errors.h"
#include "fs/client/write/commit_verdict.h"

namespace cairn {

namespace {
constexpr Duration kTimesWait = std::chrono::seconds(3);  // for a master, in a commit for which no caller waits
constexpr Duration kAnswerPause = std::chrono::milliseconds(1);
constexpr size_t kChunksSyncedAtOnce = 64;  // each has a request to each of its replicas in flight
}  // namespace

Committer::Committer(WriterShared& shared, const Inode& inode, WrittenChunks& chunks, PendingAttributes& pending,
                     Sender& sender, WriteErrors& errors, TaskGroup& tasks, std::function<bool()> open)
    : shared_(shared),
      inode_(inode),
      chunks_(chunks),
      pending_(pending),
      sender_(sender),
      errors_(errors),
      tasks_(tasks),
      open_(std::move(open)),
      mutex_(shared.world.executor()) {}

// Writers wait while chunks are being sealed.
bool Committer::seals(Kind kind) const {
  bool asked = kind == Kind::kSeal || (kind == Kind::kBackground && !open_());
  return asked && !chunks_.empty();
}

// Within the file's size, the masters need not know how much of a chunk is written: the commit that reports the time
// includes this. Databases write their logs like this, in files that have their full size from the start.
bool Committer::must_commit_data() const {
  if (pending_.longer()) return true;
  return std::ranges::any_of(chunks_.changed(), [this](uint64_t index) { return !chunks_.all().at(index).attached(); });
}

bool Committer::must_commit(Kind kind) const {
  bool synced = kind == Kind::kFsync || kind == Kind::kFdatasync;
  if (synced && is_unreported()) return false;
  if (must_commit_data()) return true;
  if (kind == Kind::kFdatasync) return false;
  bool longer = std::ranges::any_of(chunks_.changed(), [this](uint64_t index) {
    const WrittenChunk& chunk = chunks_.all().at(index);
    return chunk.committed_length != chunk.writer->length();
  });
  return longer || pending_.mtime() || (pending_.ahead() && !synced);
}

// If this mount dies, the masters ask the replicas how long the file is. So its last byte must be in a chunk that they
// know to be written here. But only the masters count what fallocate has reserved or freed.
bool Committer::is_unreported() const {
  if (!pending_.ahead() || !has_lease() || pending_.mtime_was_set() || !pending_.reservations().empty()) return false;
  const std::map<uint64_t, WrittenChunk>& chunks = chunks_.all();
  if (pending_.longer()) {
    auto last = chunks.find(chunk_index(pending_.size() - 1));
    if (last == chunks.end()) return false;
    if (last->first * kChunkSizeBytes + last->second.writer->length() < pending_.size()) return false;
  }
  return std::ranges::all_of(chunks_.changed(), [&chunks](uint64_t index) { return chunks.at(index).counted(); });
}

int64_t Committer::newly_allocated() const {
  int64_t bytes = 0;
  for (uint64_t index : chunks_.changed()) {
    const WrittenChunk& chunk = chunks_.all().at(index);
    if (chunk.counted()) bytes += int64_t{chunk.writer->allocated_bytes()} - int64_t{chunk.committed_allocated};
  }
  return bytes;
}

// Logs and databases sync repeatedly. Later syncs are reported only after a pause, or when another session asks.
bool Committer::stays_ahead(Kind kind) const {
  bool synced = kind == Kind::kFsync || kind == Kind::kFdatasync;
  return synced && has_lease() && !pending_.mtime_was_set();
}

Task<Result<void>> Committer::sync(Kind kind, RequestId request) {
  Deadline until = shared_.deadline();
  if (syncing_ && kind != Kind::kBackground) shared_.journal.hurry();
  // The previous sync may be waiting for servers.
  Result<Semaphore::Permit> lock = co_await shared_.patience.acquire(mutex_, 1, until.for_request(request));
  if (!lock) co_return Error(ErrorCode::kIo, "an earlier sync of the file did not finish in time");
  if (!pending_.uncommitted() && !seals(kind)) {
    co_await chunks_.stop_retired();
    give_back_unused();
    co_return Result<void>();
  }
  syncing_ = true;
  committed_ = false;
  Result<void> done;
  Written written;
  {
    Result<Semaphore::Permit> write_lock = co_await sender_.lock(until);
    WriteErrors::Moment began = errors_.now();
    if (write_lock) {
      done = co_await sender_.send_all(kind == Kind::kBackground ? Delivery::kWithOthers : Delivery::kSynced, until);
    } else {
      done = write_lock.error();
    }
    written = written_so_far(began);
    pending_.sync_begins();
  }
  if (done) done = co_await make_durable(kind, written, until);
  chunks_.forget_complete();
  const bool nothing_since = written.attributes.generation == pending_.generation();
  if (done && nothing_since && !must_commit_data()) pending_.clean();
  if (done && pending_.ahead() && !committed_) pending_.synced(written.attributes, newly_allocated());
  Outcome outcome = co_await conclude(kind, done, written.began, until);
  syncing_ = false;
  co_await chunks_.stop_retired();
  give_back_unused();
  co_return outcome.result();
}

Task<Outcome> Committer::conclude(Kind kind, Result<void> done, WriteErrors::Moment began, Deadline until) {
  std::optional<Error> broken = chunks_.broken();
  Outcome outcome = errors_.outcome(done, broken, began);
  // Temporary files, and those that are replaced, are often removed before they are completely written back.
  bool removed = false;
  const bool has_failed = broken || outcome.is_loss() || done.failed_with(ErrorCode::kStale);
  const WriteErrors::Moment asked = errors_.now();
  if (has_failed && !open_()) removed = co_await is_removed(until);
  // The masters keep a removed file while its data is unwritten, so such data would keep the file's space in use.
  const bool lacks_space = outcome.kind == Outcome::Kind::kKept && outcome.error.code == ErrorCode::kNoSpace;
  if (lacks_space) removed = inode_.attributes.nlink == 0 && inode_.attributes.ctime != 0 && !inode_.has_handles();
  shared_.syncs_without_space += lacks_space;
  if (lacks_space || !is_temporary(outcome.error.code) || done) sender_.set_lacks_space(lacks_space);
  // No co_await may come between dropping the data and reporting its loss: the file would look complete meanwhile.
  // The end of a session has already dropped the refused data.
  const bool is_refused = !removed && outcome.kind == Outcome::Kind::kRefused && !errors_.session_ended_since(asked);
  if (is_refused) shared_.withhold(inode_.id());
  if (removed || is_refused) sender_.discard();
  if (removed) outcome = {};
  // A sync without an answer is repeated in the background. It is an error for the file's programs only if one of them
  // has asked for it, and not a snapshot, a recall or a command. A lack of space fails only the call, which its program
  // may repeat.
  const bool is_for_others = (kind == Kind::kAll || kind == Kind::kSeal) && is_temporary(outcome.error.code);
  const bool repeated =
      outcome.kind == Outcome::Kind::kKept && (kind == Kind::kBackground || is_for_others || lacks_space);
  if (repeated && !late_) {
    log_warning("client.write_back_failed", "inode={} kept_bytes={} error={}", inode_.id(), sender_.unsynced_bytes(),
                quoted(outcome.error.message()));
  }
  late_ = repeated;
  const bool kept = outcome.kind == Outcome::Kind::kKept && !repeated;
  if (kept && is_temporary(outcome.error.code)) {
    sender_.delayed(outcome.error);
  } else if (kept || outcome.is_loss()) {
    sender_.failed(outcome.error);
  }
  co_return outcome;
}

Task<void> Committer::clean_up() {
  co_await chunks_.stop_retired();
  Semaphore::Permit no_commit = co_await pause();
  give_back_unused();
}

void Committer::give_back_unused() {
  std::vector<ChunkId> unused = chunks_.take_unused();
  if (!unused.empty()) shared_.grants.give_back(unused);
}

// A file that has only left the exports still exists, so the loss of its data must be reported.
Task<bool> Committer::is_removed(Deadline until) {
  GetAttributesRequest request{.inode = inode_.id()};
  auto reply = co_await shared_.master.ask_until(request, until);
  co_return reply.failed_with(ErrorCode::kStale) && !detail_of<NotExported>(reply.error());
}

Committer::Written Committer::written_so_far(WriteErrors::Moment began) const {
  Written written{.attributes = pending_.state(), .chunks = {}, .began = began};
  for (uint64_t index : chunks_.changed()) {
    const std::shared_ptr<ChunkWriter>& writer = chunks_.all().at(index).writer;
    written.chunks[index] = {.writer = writer, .length = writer->length()};
  }
  return written;
}

// Data that was already on disk, and only had to be sealed, is not lost.
Result<void> Committer::what_was_lost(const Written& written) const {
  return errors_.any_since(written.began) ? Result<void>(errors_.last()) : Result<void>();
}

Task<Result<void>> Committer::make_durable(Kind kind, Written written, Deadline until) {
  for (;;) {
    Result<void> done = co_await sync_chunks(until);
    // A program that opens the file for writing while its chunks are being sealed waits until this is done, and then
    // opens them again.
    bool seal = seals(kind);
    Result<Semaphore::Permit> nobody_writes = Semaphore::Permit();
    if (done && seal) nobody_writes = co_await sender_.lock(until);
    // The current state belongs to the next session, so the results so far do not apply to it.
    if (errors_.session_ended_since(written.began)) co_return what_was_lost(written);
    // After a cut, the size in `written` may cover new data that is not on disk.
    if (written.attributes.cuts != pending_.cuts()) co_return what_was_lost(written);
    if (!nobody_writes) co_return nobody_writes.error();
    seal = seal && seals(kind) && written.attributes.generation == pending_.generation();
    size_t open = chunks_.size();
    bool needed = must_commit(kind);
    CommitFacts facts{.had_lease = has_lease(), .only_seals = seal && !needed};
    // No caller waits if only times are left. But an fdatasync that follows would have to wait for this commit, so
    // limit its time.
    bool only_times = kind == Kind::kBackground && !seal && !must_commit_data();
    const Deadline commit_until = only_times ? until.at_most(shared_.world.clock().now() + kTimesWait) : until;
    Versions versions;
    if (done && (seal || needed)) done = co_await commit(kind, written, seal, commit_until, &versions);
    if (!done) facts.error = done.error().code;
    // An open with O_TRUNC may have removed the chunks, and not been answered yet.
    if (facts.error == ErrorCode::kInvalid) facts.is_cut_answered = co_await cut_answered(until);
    facts.has_write_error = errors_.any_since(written.began);
    if (are_chunks_taken(facts)) facts.has_fewer_chunks = chunks_.retire_committed() || chunks_.size() < open;
    switch (judge_commit(facts)) {
      case CommitVerdict::kSucceed:
        co_return Result<void>();
      case CommitVerdict::kFail:
        co_return done;
      case CommitVerdict::kRepeat:
        continue;
      case CommitVerdict::kAskVersions:
        break;
    }
    const bool is_bumped = co_await ask_versions(std::move(versions), written.began, until);
    // This keeps the data, which the new version can still take.
    if (shared_.patience.is_over(until))
      co_return Error(ErrorCode::kIo, "the masters did not name the new version of a chunk in time");
    if (!is_bumped) co_return done;
  }
}

// Programs truncate files while others write them (O_TRUNC). If the master has truncated the file before this commit
// arrived, its answer drops the data past the new end, and the rest can then be committed.
Task<bool> Committer::cut_answered(Deadline until) {
  while (inode_.changing > 0 && !shared_.patience.is_over(until)) {
    Result<void> slept = co_await tasks_.sleep_for(kAnswerPause);
    if (!slept) co_return false;
  }
  co_return inode_.changing == 0;
}

// The master may have bumped the version of a chunk before the commit arrived, for example for a replica that has
// returned. Returns true if so: then the new version is known, writes that a replica may lack are sent again, and the
// commit can be repeated. The same holds if a reader or a recall has retired a committed chunk meanwhile.
Task<bool> Committer::ask_versions(Versions refused, WriteErrors::Moment began, Deadline until) {
  bool moved = false;
  for (const auto& [index, version] : refused) {
    if (const WrittenChunk* chunk = chunks_.find(index)) {
      const std::shared_ptr<ChunkWriter> writer = chunk->writer;
      co_await writer->refused_as_old(version, until);
      moved = moved || (!writer->broken() && writer->version() > version);
    }
    moved = moved || !chunks_.contains(index);
  }
  co_return moved && !errors_.any_since(began);
}

// ---------------------------------------------------------------- data

struct Committer::Round {
  std::vector<std::shared_ptr<ChunkWriter>> left;
  Result<void> result;
};

Task<Result<void>> Committer::sync_chunks(Deadline until) {
  auto round = std::make_shared<Round>();  // shared by the tasks that work on it
  for (uint64_t index : chunks_.changed()) {
    const std::shared_ptr<ChunkWriter>& writer = chunks_.all().at(index).writer;
    if (!writer->durable() || !writer->allocation_known()) round->left.push_back(writer);
  }
  std::ranges::reverse(round->left);
  // ServerPool::sync() combines their requests to the same server.
  Executor& executor = shared_.world.executor();
  std::vector<Future<void>> others;
  for (size_t i = 1; i < std::min(round->left.size(), kChunksSyncedAtOnce); ++i) {
    Promise<void> done(executor);
    others.push_back(done.future());
    tasks_.spawn(sync_next_chunks(round, until, std::move(done)));
  }
  co_await sync_next_chunks(round, until, Promise<void>(executor));
  for (Future<void>& other : others)
    (void)co_await std::move(other);
  co_return round->result;
}

Task<void> Committer::sync_next_chunks(std::shared_ptr<Round> round, Deadline until, Promise<void> done) {
  while (!round->left.empty() && round->result) {
    std::shared_ptr<ChunkWriter> writer = std::move(round->left.back());
    round->left.pop_back();
    Result<void> synced = co_await writer->sync(until);
    // The chunk was truncated meanwhile. If data was lost, that is reported where it happened.
    bool retired = synced.failed_with(ErrorCode::kCancelled);
    if (!synced && !retired && round->result) round->result = synced;
  }
  done.set({});
}

// ---------------------------------------------------------------- commits

std::vector<CommitOp::Chunk> Committer::chunks_to_commit(const Written& written, bool seal) const {
  std::vector<CommitOp::Chunk> items;
  auto add = [&](uint64_t index, const WrittenChunk& chunk, uint32_t length) {
    const ChunkWriter& writer = *chunk.writer;
    bool sealed = seal && writer.durable() && !writer.broken();
    if (chunk.known(length) && !sealed) return;
    items.push_back({.index = index,
                     .chunk = writer.chunk(),
                     .version = writer.version(),
                     .allocated_bytes = writer.allocated_bytes(),
                     .trimmed = writer.trimmed() && !chunk.committed_trim,  // once: a later truncation sets a new limit
                     .length = length,
                     .seal = sealed,
                     .sequence = writer.synced_sequence()});
  };
  const std::map<uint64_t, WrittenChunk>& open = chunks_.all();
  if (seal) {  // nothing has been written since
    for (const auto& [index, chunk] : open)
      add(index, chunk, chunk.writer->length());
    return items;
  }
  for (const auto& [index, synced] : written.chunks) {
    auto found = open.find(index);
    if (found != open.end() && found->second.writer == synced.writer.lock()) add(index, found->second, synced.length);
  }
  return items;
}

// Many chunks need several commits, in the order of the file. If this mount dies between two of them, the file ends
// where the first one did, or has its old content from there on, as if the rest had not been written. Each commit
// includes the time, because a file with some new content must not look unchanged.
Task<Result<void>> Committer::commit(Kind kind, Written written, bool seal, Deadline until, Versions* refused) {
  std::vector<CommitOp::Chunk> items = chunks_to_commit(written, seal);
  std::vector<CommitOp::Overwritten> overwritten = chunks_.overwritten(items);
  size_t next = 0;
  const bool stays = !seal && stays_ahead(kind);
  pending_.commit_begins();
  do {
    CommitOp op;
    op.inode = inode_.id();
    op.mtime = written.attributes.mtime;
    if (next == 0) op.reservations = pending_.reservations();
    size_t end = std::min(items.size(), next + kCommitChunksMax);
    op.chunks.assign(items.begin() + static_cast<ptrdiff_t>(next), items.begin() + static_cast<ptrdiff_t>(end));
    next = end;
    for (; !overwritten.empty() && op.overwritten.size() < kCommitChunksMax; overwritten.pop_back())
      op.overwritten.push_back(overwritten.back());
    const bool more = next < items.size() || !overwritten.empty();
    uint64_t size = pending_.size_to_commit(written.attributes);
    if (next < items.size()) size = std::min(size, items[next].index * kChunkSizeBytes);
    if (size > inode_.attributes.size) op.size_at_least = size;
    op.stays_ahead = stays && next == items.size();
    Result<MutationReply> reply = co_await send(kind, op, until);
    if (!reply) {
      for (const CommitOp::Chunk& item : op.chunks)
        (*refused)[item.index] = item.version;
      co_return reply.error();
    }
    committed(op, *reply);
    // A cut came too late for this commit: its data is part of the file.
    if (written.attributes.cuts != pending_.cuts()) {
      pending_.grow_to(std::min(size, inode_.attributes.size));
      co_return what_was_lost(written);
    }
    if (more && errors_.session_ended_since(written.began)) co_return what_was_lost(written);
  } while (next < items.size() || !overwritten.empty());
  chunks_.forget_overwritten();
  pending_.committed(written.attributes);
  co_return Result<void>();
}

// Under the lease, the commit goes through the journal: in order with this mount's other changes, and with many files
// in one message. The leader ends the lease of a removed file without notice when the file is gone.
Task<Result<MutationReply>> Committer::send(Kind kind, CommitOp op, Deadline until) {
  const bool by_journal = has_lease() && shared_.journal.usable() && (inode_.attributes.nlink > 0 || open_());
  const bool urgent = kind != Kind::kBackground || mutex_.waiting() > 0 || sender_.writer_waits();
  if (by_journal) return shared_.journal.commit(std::move(op), urgent, until);
  return shared_.master.mutate_until(std::move(op), until);
}

void Committer::committed(const CommitOp& op, const MutationReply& reply) {
  for (const CommitOp::Chunk& item : op.chunks) {
    chunks_.committed(item);
    shared_.grants.attached(item.chunk);
  }
  pending_.accepted(op, reply.attributes);
  shared_.learned(reply.attributes, reply.lease, true);
  committed_ = true;
}

}  // namespace cairn
