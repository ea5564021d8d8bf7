// Committer makes a file's written data durable on all replicas, and then reports size, time and chunks to the masters
// (a commit). One sync runs at a time, and others wait for it.
//
// A sealed chunk is identical and on disk on all replicas. It must be opened again before the next write. A sync
// seals nothing if the file was written while it ran, and still succeeds.
//
// Writes wait while a sync holds the Sender's lock: to send the collected data, and during a commit that seals chunks.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/inode.h"
#include "fs/client/write/outcome.h"
#include "fs/client/write/pending_attributes.h"
#include "fs/client/write/sender.h"
#include "fs/client/write/writer_shared.h"
#include "fs/client/write/written_chunks.h"

namespace cairn {

// Chunks per commit, of 40 bytes each: a command of the masters' log is limited to 256 KiB. More chunks need several
// commits.
inline constexpr size_t kCommitChunksMax = 1024;

class Committer {
 public:
  enum class Kind : uint8_t {
    kFsync,      // by a program: omits the commit, times included, if is_unreported()
    kFdatasync,  // likewise, and also if the masters already know the file's size and chunks
    kAll,
    kBackground,  // no caller waits. Also seals the chunks if no handle can write any more
    kSeal,        // like kAll, and seals all chunks
  };
  // `open`: whether a handle of this mount can still write to the file.
  Committer(WriterShared& shared, const Inode& inode, WrittenChunks& chunks, PendingAttributes& pending, Sender& sender,
            WriteErrors& errors, TaskGroup& tasks, std::function<bool()> open);

  // Makes everything that was written so far durable, and reports it to the masters. All waits together have
  // one deadline, except for requests to chunkservers that are in flight then. Abandoning the `request` ends only the
  // wait for an earlier sync.
  // The handles get errors too, unless the data is kept (Outcome) and no program has asked for this sync, or the wait
  // for an earlier sync times out. Lost data of a removed file that no handle can write is not an error.
  Task<Result<void>> sync(Kind kind, RequestId request = 0);
  bool syncing() const { return syncing_; }
  // While the permit exists, no commit is in flight, and none begins.
  Task<Semaphore::Permit> pause() { return mutex_.lock(); }
  // Frees the memory of chunks that were retired. Gives those that never became part of the file back to the
  // GrantPool; otherwise their data would take space on the chunkservers until the session ends.
  Task<void> clean_up();

 private:
  using Versions = std::map<uint64_t, uint64_t>;  // of chunks, by index
  // What a sync makes durable: the state when it began. Later writes may not be on disk yet when it commits.
  struct Written {
    struct Chunk {
      std::weak_ptr<ChunkWriter> writer;  // after a truncation, the same index may get another one
      uint32_t length = 0;
    };
    PendingAttributes::State attributes;
    std::map<uint64_t, Chunk> chunks;  // those that had changed, by index
    WriteErrors::Moment began;
  };
  struct Round;

  Written written_so_far(WriteErrors::Moment began) const;
  bool seals(Kind kind) const;
  bool must_commit(Kind kind) const;
  bool must_commit_data() const;
  // Whether data on disk survives this mount without a commit. Needs the lease and PendingAttributes::ahead(). False
  // after a new chunk or version, a reservation, an mtime that a program has set, or an extension without data.
  bool is_unreported() const;
  bool stays_ahead(Kind kind) const;
  int64_t newly_allocated() const;  // since the last commit, if everything is on disk
  bool has_lease() const { return shared_.leases.writes(inode_); }
  void give_back_unused();
  // Reports the outcome of a sync to the file's handles, and drops data that is lost. Returns what the caller gets.
  Task<Outcome> conclude(Kind kind, Result<void> done, WriteErrors::Moment began, Deadline until);
  Task<Result<void>> make_durable(Kind kind, Written written, Deadline until);
  Task<Result<void>> sync_chunks(Deadline until);
  Task<void> sync_next_chunks(std::shared_ptr<Round> round, Deadline until, Promise<void> done);
  // `refused`: gets the versions in the message that has failed.
  Task<Result<void>> commit(Kind kind, Written written, bool seal, Deadline until, Versions* refused);
  Task<Result<MutationReply>> send(Kind kind, CommitOp op, Deadline until);
  std::vector<CommitOp::Chunk> chunks_to_commit(const Written& written, bool seal) const;
  void committed(const CommitOp& op, const MutationReply& reply);
  // Waits for the answer to a truncation in flight. False: none came in time.
  Task<bool> cut_answered(Deadline until);
  // True if the master has bumped a version in `refused`, so that the commit can be repeated.
  Task<bool> ask_versions(Versions refused, WriteErrors::Moment began, Deadline until);
  // The result of a sync whose session has ended: an error only if the handles got one since it began.
  Result<void> what_was_lost(const Written& written) const;
  // Whether the file has no name any more. If it is not open either, its unwritten data does not matter.
  Task<bool> is_removed(Deadline until);

  WriterShared& shared_;
  const Inode& inode_;
  WrittenChunks& chunks_;
  PendingAttributes& pending_;
  Sender& sender_;
  WriteErrors& errors_;
  TaskGroup& tasks_;
  std::function<bool()> open_;
  Mutex mutex_;  // held during a sync
  bool syncing_ = false;
  bool committed_ = false;  // since the current sync began
  bool late_ = false;       // the last background sync got no answer, and this was logged
};

}  // namespace cairn
