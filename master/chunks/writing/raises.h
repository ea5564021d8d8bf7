// Raises bumps the version of a chunk, for a writer, or to recover what a dead writer or a power failure has left
// (docs/internals/protocol.md, "Versions" 5). The code calls a version bump a raise. Its order is always the same: the
// log names the replicas; they record the new version, and refuse older ones from then on; the log names those that
// did. Only then may a session write under the new version.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"
#include "master/chunks/writing/raise_pace.h"

namespace cairn {

class Raises {
 public:
  explicit Raises(ChunkRoom& room) : room_(room), tasks_(room.make_tasks()) {}

  struct Answer {
    ServerId server;
    uint64_t incarnation = 0;
    ReplicaStatus status;
    bool found = true;  // false: the server has nothing of the chunk, because nothing was written

    ReplicaSpec spec() const { return {.server = server, .state = ReplicaState::kCurrent, .incarnation = incarnation}; }
  };
  struct Raised {
    uint64_t version = 0;
    uint64_t sequence = 0;  // every replica has all writes up to this one
    uint32_t length = 0;
    std::vector<ServerId> replicas;
  };
  // Bumps the chunk's version. With a session, this session can then write. Without one, the chunk is recovered and
  // sealed. The caller holds the chunk's lock. `without`: servers to leave out. `full`: a live writer has met servers
  // without free space (found_full()); kNoSpace if too few others have some. kConflict for a coded chunk, which needs
  // a Decoder. `synced`: replicas without the writes up to this one are outdated, whatever the record says.
  Task<Result<Raised>> raise(ChunkId chunk, SessionId session, std::vector<ServerId> without = {}, bool full = false,
                             std::vector<ServerId> joiners = {}, uint64_t synced = 0);
  // Gives up the pending version bump of a coded chunk, if it has one. The parts have not recorded the version.
  Task<Result<void>> abandon_decoding(ChunkId chunk, ChunkRecord record);
  // The server had no space for what was written to the chunk under this version.
  void found_full(ChunkId chunk, ServerId server, uint64_t version) {
    room_.full.refused(chunk, server, version, room_.now());
  }
  // Whether a snapshot shows the chunk. It may still be open then, but its writer gets no further version, so only a
  // recovery can change its replicas. False if the records cannot be read.
  Task<bool> is_in_snapshot(ChunkEntry entry);
  // kStale if the cluster has had locks, and a snapshot shows the chunk. Await it after signing a capability for
  // writing, and before passing that on: WriteFence voids only those from before a lock.
  Task<Result<void>> check_not_locked(ChunkId chunk);
  // Recovers and seals the chunk. `left_only`: unless a live session has it open.
  Task<Result<void>> recover(ChunkId chunk, bool left_only = false);
  // Likewise, for a caller that holds the chunk's lock.
  Task<Result<void>> recover_locked(ChunkId chunk, bool left_only = false);
  // The writer is alive, and gives up its writes after `synced`. The caller holds the chunk's lock.
  Task<Result<void>> recover_given_up(ChunkId chunk, uint64_t synced);
  Task<Result<OpenChunkReply>> open_reply(ChunkId chunk, SessionId session, Raised raised);
  // Makes each of `targets` equal to the source at that version, and returns those that succeeded. The source must have
  // the writes up to `sequence`. `pace`: bytes per second; 0: no limit.
  // `patient`: wait for as long as a copy advances. Not in a version bump, for which clients wait. The caller
  // must not hold the chunk's lock then.
  Task<std::vector<Answer>> order_copies(ChunkId chunk, uint64_t version, uint64_t sequence, ServerId source,
                                         std::vector<ServerId> targets, bool seal, uint64_t pace = 0,
                                         bool patient = false);
  // When writers may ask for another version bump.
  RaisePace& pace() { return pace_; }
  void forget_old();

 private:
  // Writers then need version bumps without any failure. These may use the log's reserve, or unsynced data would be
  // lost.
  bool has_fences() const { return room_.core.machine().counters().trees.last_lock_ms != 0; }
  struct Round;  // orders to several servers in parallel, and their answers
  // The servers that get new copies for a writer; none if those `staying` are enough. `full_ones`: replicas that leave
  // for lack of space. `without` and `full` as for raise().
  Result<std::vector<ServerId>> choose_joiners(ChunkId chunk, const ChunkRecord& record,
                                               const std::vector<ServerId>& staying,
                                               const std::vector<ServerId>& without,
                                               const std::vector<ServerId>& full_ones, bool full);
  // `enough`: this many answers suffice if the other servers hang; 0: wait for all.
  Task<std::vector<Answer>> order_raise(ChunkId chunk, uint64_t from, uint64_t to, std::vector<ServerId> servers,
                                        size_t enough);
  Task<void> order_raise_one(ChunkId chunk, uint64_t from, uint64_t to, ServerId server, std::shared_ptr<Round> round);
  // A repair's target may have refused the copy because of a replica that a recovery of the metadata has missed.
  Task<void> overtake(ChunkId chunk, uint64_t version, ServerId target);
  // Data from this server did not match its checksums: the next copy uses another source. If enough other copies exist,
  // this one is marked bad.
  Task<void> doubt_source(ChunkId chunk, ServerId source);
  Task<void> mark_doubted(ChunkId chunk, uint64_t version, const ChunkRecord& record, std::vector<Answer> members);
  Task<void> order_copy_one(CopyChunkRequest request, ServerId target, std::shared_ptr<Round> round);
  // The server refused writes to this chunk for lack of space, and would probably do so again.
  bool is_full(ChunkId chunk, ServerId server) const;
  // For both finish functions, `record.sequence` is what a replica must have to count.
  // `survivors_leave`: they only serve as sources for the joiners.
  Task<Result<Raised>> finish_for_writer(ChunkId chunk, uint64_t version, ChunkRecord record,
                                         std::vector<Answer> answers, std::vector<ServerId> joiners,
                                         bool survivors_leave);
  static bool same_bytes(const Answer& a, const Answer& b);
  Task<Result<Raised>> finish_recovery(ChunkId chunk, uint64_t version, ChunkRecord record, std::vector<Answer> answers,
                                       bool full);

  ChunkRoom& room_;
  RaisePace pace_;
  std::set<std::pair<ChunkId, ServerId>> doubted_;
  TaskGroup tasks_;
};

}  // namespace cairn
