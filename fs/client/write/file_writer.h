// FileWriter handles everything that this mount writes to one file. Its parts share these objects, in the order in
// which written data passes through them:
//   UnsentWrites        data that was collected and not sent
//   WrittenChunks       open chunks: data that was sent and is not on disk, and what the masters know about each chunk
//   PendingAttributes   size, time and blocks that no commit has reported
//   KeptWrites          the same changes, for the mount's next process
//   WriteErrors         what the file's handles must still return
//
// Sender moves data from the first to the second. A sync (Committer) makes it durable: on disk on all replicas. A
// commit then reports size, time and chunks to the masters.
//
// The Sender's lock permits one change at a time. A write waits for memory, then for the lease, then for this lock. A
// sync takes the Committer's mutex, then this lock. Keep these orders: a recall needs a sync, so never wait for memory
// or the lease while holding the lock.
//
// Event-loop thread only. All parts run their tasks in one TaskGroup. Await stop() before destroying the writer.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "common/runtime/task_group.h"
#include "fs/client/write/chunk_opener.h"
#include "fs/client/write/coded_chunks.h"
#include "fs/client/write/committer.h"
#include "fs/client/write/exclusive_lease.h"
#include "fs/client/write/kept_writes.h"
#include "fs/client/write/outcome.h"
#include "fs/client/write/outside_changes.h"
#include "fs/client/write/pending_attributes.h"
#include "fs/client/write/sender.h"
#include "fs/client/write/unsent_writes.h"
#include "fs/client/write/unsynced_view.h"
#include "fs/client/write/write_back.h"
#include "fs/client/write/write_replay.h"
#include "fs/client/write/write_space.h"
#include "fs/client/write/written_chunks.h"

namespace cairn {

class FileWriter {
 public:
  using StillWanted = std::function<bool()>;  // as in FileSystem

  FileWriter(WriterShared& shared, Inode& inode);
  ~FileWriter();

  // ---- the order of writes and truncations. The kernel lets programs write during an open with O_TRUNC.
  // Hold a permit during each write, fallocate or extension by a program, and during a truncation, which waits for all
  // others. Take it before entering the ChangeGate. Dirty pages of mappings need none. kIo at the deadline.
  enum class Change : uint8_t { kWrite, kTruncation };
  Task<Result<Semaphore::Permit>> admit(Change change, RequestId request = 0);

  // ---- free space and coded chunks (CodedChunks). Call these before admit(), and outside the ChangeGate.
  WriteSpace& space() { return space_; }
  // Where write() would put the data. Without the lease, the place of an append is only a guess.
  uint64_t write_offset(std::optional<uint64_t> offset) const;
  // Whether write() or write_pages() must be preceded by decode(). The arguments are as for write().
  bool must_decode(std::optional<uint64_t> offset, uint64_t size);
  Task<Result<void>> decode(std::optional<uint64_t> offset, uint64_t size, RequestId request = 0);
  // Like decode(), but counts as writing_pages(), and fails if the session ends.
  Task<Result<void>> decode_for_pages(uint64_t offset, uint64_t size, RequestId request = 0);

  // ---- changes of the content, one at a time
  // Names the author of the next change. Call it from `wanted`.
  void will_change(Author by) { kept_.add_author(by); }
  // Without an offset, appends to the file (O_APPEND). Returns the offset of the data. After an error, some
  // or all of the data may still be written, and count in the size. The waits share one deadline, but
  // ExclusiveLease::take() can exceed it.
  Task<Result<uint64_t>> write(std::optional<uint64_t> offset, Buffer data, const StillWanted& wanted,
                               RequestId request = 0);
  // Writes dirty pages of a mapping. While the lease is being recalled, this needs no new one: the data is older than
  // the change that the recall is for. Ignores data past the end of the file, and does not wait for memory.
  Task<Result<void>> write_pages(uint64_t offset, Buffer data, RequestId request = 0);
  // Makes pages that were written without the lease visible on all mounts. It takes the lease, which recalls those of
  // the other mounts. It does not commit.
  Task<Result<void>> show_pages();
  bool writing_pages() const { return writing_pages_ > 0; }
  // Makes [offset, offset + length) read as zeros, up to the end of the file, and frees its space, also what is
  // reserved. After an error, a part of the range is done.
  Task<Result<void>> zero(uint64_t offset, uint64_t length, const StillWanted& wanted);
  // The masters reserve space for [offset, offset + length) with the next commit. Unless `keep_size`, the file then
  // extends at least to the end of the range. Always updates the file's times.
  Task<Result<void>> allocate(uint64_t offset, uint64_t length, bool keep_size, const StillWanted& wanted);
  // Extends the file to `size` bytes with the next commit. False: the file would shrink, or keep its size and lose
  // reserved space, or the lease permits no write now. Nothing has changed then, and the masters must set the size.
  Task<Result<bool>> extend(uint64_t size, Author by, const StillWanted& wanted);
  // Frees the data that a truncation has cut off in the chunk at `index`, and begins the commit. Changes neither
  // content nor times. Waits only a few seconds, and not for the lease: kBusy without it.
  Task<Result<void>> trim(uint64_t index);

  // Takes over the changes of the previous process, and sends them again in the background. Call it before any other
  // change, when the inode has the masters' attributes. New changes and syncs wait for the replay, and can time out.
  void resume(InheritedWrites inherited, std::span<const Author> authors = {});

  // ---- durability
  // Waits until all replicas have accepted everything that was written.
  Task<Result<void>> flush(RequestId request = 0) { return sender_.flush(shared_.deadline(request)); }
  // For a program's fsync: what was written survives this mount. The commit may follow later (Committer::Kind).
  // `data_only`: fdatasync.
  Task<Result<void>> fsync(bool data_only, RequestId request = 0);
  // For a durable close: like sync(). It leaves no commit for later, so the file's times are final.
  Task<Result<void>> sync_for_close(RequestId request);
  // Makes everything durable, and reports it to the masters. Succeeds after an earlier loss.
  Task<Result<void>> sync() { return committer_.sync(Committer::Kind::kAll); }
  // Like sync(), and seals all chunks (Committer). Succeeds without sealing if the file is written meanwhile.
  Task<Result<void>> seal() { return committer_.sync(Committer::Kind::kSeal); }
  bool dirty() const { return pending_.dirty(); }
  // Whether a commit will change the masters' attributes of the file. Can still be true after an fsync or fdatasync.
  bool uncommitted() const { return pending_.uncommitted(); }
  uint64_t unsynced_bytes() const { return sender_.unsynced_bytes(); }
  bool lacks_space() const { return sender_.lacks_space(); }
  // Increases with each change made through this writer, but not with truncated() or replaced().
  uint64_t generation() const { return pending_.generation(); }
  // Adds uncommitted changes to size and times.
  void overlay(Attributes& attributes) const;

  // ---- handles open for writing
  void opened() { ++handles_; }
  bool closed() { return --handles_ == 0; }  // true: it was the last one
  bool open() const { return handles_ > 0; }
  // Call when the last handle that can write was closed. Begins to make everything durable, and to seal the chunks.
  void last_close();
  // Each handle returns the latest new write error once. The count increases with each new error.
  uint64_t error_count() const { return errors_.count(); }
  const Error& last_error() const { return errors_.last(); }

  // ---- the lease
  // Takes the lease like a write does, for other decisions that need it.
  Task<Result<void>> take_lease() { return lease_.take(shared_.deadline()); }
  // See ExclusiveLease for these.
  const ExclusiveLease& lease() const { return lease_; }
  ExclusiveLease& lease() { return lease_; }
  Task<void> finish_batch() { return lease_.finish_batch(); }
  void handed_over() { lease_.handed_over(); }
  // Call before answering a recall. Commits all written data, or drops it with an error for the handles. Does not
  // change the lease itself. Data that a program has synced, or that some replicas may have, is not dropped after a
  // timeout: the sync is repeated, if necessary until the session ends. Data that lacks space is dropped after a
  // timeout. Mapped pages that are written meanwhile need another call.
  // `forget`: another session will write, so retire the chunks. They are sealed only if there is something to commit.
  Task<void> give_up_lease(bool forget);
  // The lease has ended, and another session may write. Returns the chunks that its writer can continue.
  std::vector<ReleasedChunk> release_chunks();
  // Whether everything is committed, and nothing has been written for a while. If the lease is then lowered, other
  // mounts can read the file, and the master can seal its open chunks.
  bool may_lower() const;
  void lower_lease();
  // Whether this mount has no lease, but uncommitted pages of a mapping, or the page slot.
  bool writes_in_page_slot() const { return !lease_.held() && (uncommitted() || lease_.has_page_slot()); }

  // ---- changes of the file by other mounts or the masters (OutsideChanges)
  void moved_elsewhere() { changes_.moved_elsewhere(); }
  // Before a truncation of a file that lacks_space(). Drops the uncommitted changes if the truncation removes them all,
  // and returns whether there were any. kNoSpace if some lie before `size`.
  Task<Result<bool>> drop_for_truncation(uint64_t size);
  void truncation_failed();  // after such a drop, which is now a loss
  void set_truncating(bool is_in_flight) { pending_.set_truncating(is_in_flight); }
  void truncated(const Attributes& attributes);
  void replaced(const Attributes& attributes, uint64_t first, uint64_t end);
  // A change of the size got no answer, and may have been made or not. The next ExclusiveLease::take() asks the
  // masters, unless the file is dirty().
  void size_in_doubt() {
    pending_.doubt_size(true);
    opener_.forget_holes();  // a clone may have filled them
    shared_.ranges.forget(inode_.id());
  }

  // ---- pauses of commits. A recall needs commits, so protocol.md ("What a recall waits for") limits these.
  // For a program that sets mtime: no commit may bring back the time of an earlier write afterwards. Under the
  // exclusive lease, such a time is held back. A recall waits for it, so the lease stays until the object is destroyed.
  // Without the lease, the time is committed first, and nothing is held.
  struct HeldTime {
    Semaphore::Permit no_commits;
    std::optional<FileTime> time;
  };
  Task<Result<HeldTime>> hold_time();
  // The program's time has been set. The next commit includes it, unless the file was written meanwhile. Without any
  // time, that commit would not tell the masters that the content has changed.
  void replace_time(const HeldTime& held, FileTime time);
  // Only for an operation with Description::blocks_write_back.
  Task<Semaphore::Permit> pause_commits() { return committer_.pause(); }

  // ---- for readers
  // The writer of a chunk that is open here, for reading own writes; null: it is not open.
  std::shared_ptr<ChunkWriter> chunk(uint64_t index);
  // The first index from `index` on whose chunk is open here.
  std::optional<uint64_t> next_chunk(uint64_t index) const { return chunks_.next(index); }
  // Indexes of chunks that were retired since the last call: cached layouts of them are outdated. No value: too many.
  std::optional<std::vector<uint64_t>> let_go() { return chunks_.let_go(); }
  // [offset, offset + size), if this writer has written all of it, and UnsentWrites or RangeCache still has it. The
  // caller holds a lease.
  std::optional<Payload> read_back(uint64_t offset, uint32_t size) const;
  UnsyncedView unsynced(uint64_t offset, uint32_t size) const { return {chunks_, unsent_, offset, size}; }
  // Whether some of [offset, offset + size) has been written, but not sent yet. Always true during a replay.
  bool unsent(uint64_t offset, uint64_t size) const {
    return replay_.is_running() || unsent_.overlaps(offset, offset + size);
  }
  // The replicas have a newer version of this chunk, or none. Retires it if all its writes are committed, and returns
  // whether it did.
  bool superseded(uint64_t index) { return chunks_.retire_if_committed(index); }

  // ---- losses and shutdown
  std::vector<Author> take_authors() { return kept_.take_authors(); }
  std::vector<ContentChange> take_content() { return kept_.take_content(); }
  // The session has ended: drops all uncommitted data, even if it is on disk. The masters still recover data that was
  // synced without a commit (PendingAttributes::ahead). The handles get `error` only if other changes are lost.
  void lose(Error error);
  // Drops all uncommitted data without an error, for example of a deleted file that is not open.
  void discard();
  // Whether the writer has no handles and no work left, and may be stopped.
  bool idle() const;
  // Does not sync: uncommitted data is dropped.
  Task<void> stop();

 private:
  // Waits for the lease and for the Sender's lock, which every change of the content needs.
  Task<Result<Semaphore::Permit>> lock_to_write(Deadline until);
  Task<Result<Semaphore::Permit>> lock_to_write_pages(Deadline until);  // the page slot is enough
  struct Room {  // for the memory of written data
    Semaphore::Permit until_durable;
    Semaphore::Permit until_committed;  // empty unless WriterShared::keeps_writes
  };
  // Waits until the WriteBrake has `admitted` the write. Returns the checksums of a large write if a thread has
  // computed them. Later writes and dirty pages wait for their turn meanwhile.
  Task<PieceChecksums> take_turn(std::optional<uint64_t> offset, Buffer data, std::optional<TimePoint> admitted = {});
  Task<void> wait_for_link(uint64_t bytes);
  Task<Result<Room>> wait_for_room(uint64_t bytes, Deadline until);
  Task<Result<void>> write_locked(uint64_t offset, Buffer data, Room room, RequestId request, Deadline until,
                                  PieceChecksums known = {});
  void reserve(CommitOp::Reservation range);
  Task<Result<void>> write_pages_until(uint64_t offset, Buffer data, Deadline until);
  // Ends what incremented `writing_pages_`.
  void pages_ended(uint64_t offset, const Result<void>& result);
  void range_changed(uint64_t offset);
  // For a recall that has waited since `began`: gives up the data that lacks space if that was long enough.
  void limit_wait_for_space(TimePoint began);
  // Retires all chunks, unless the file is dirty().
  void retire_clean();

  WriterShared& shared_;
  Inode& inode_;
  UnsentWrites unsent_;
  WrittenChunks chunks_;
  PendingAttributes pending_;
  KeptWrites kept_;
  Semaphore admitted_;
  Mutex turn_;
  WriteErrors errors_;
  uint32_t handles_ = 0;        // open for writing
  uint32_t writing_pages_ = 0;  // calls of write_pages() and decode_for_pages() in progress
  bool pages_unseen_ = false;   // some were written without the lease: other mounts may still have old ones
  bool has_sealed_for_close_ = false;
  uint32_t waiting_for_link_ = 0;
  TimePoint written_at_;        // time of the last change

  CodedChunks coded_;
  ChunkOpener opener_;
  OutsideChanges changes_;
  Sender sender_;
  Committer committer_;
  WriteSpace space_;
  ExclusiveLease lease_;
  WriteReplay replay_;
  WriteBack write_back_;
  TaskGroup tasks_;
};

}  // namespace cairn
