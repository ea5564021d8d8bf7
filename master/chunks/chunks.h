// Chunks: how the leader manages chunks. It tracks the chunkservers, places chunks, opens them for writing (bumping
// their versions), recovers from lost replicas, lost writers and power failures, repairs chunks to their goal, and
// deletes those that are no longer needed.
//
// The rules are in docs/internals/protocol.md, "Versions". The state machine has the records and checks each command.
// The leader decides, sends orders to chunkservers, and logs their answers. Everything else that it knows (which
// servers are up, their free space and their reports) is collected after it becomes the leader.
//
// Event-loop thread only. Lives for one term, like all classes below it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "common/proto/messages.h"
#include "master/chunks/chunk_room.h"
#include "master/chunks/overview.h"
#include "master/leases/unheld_files.h"

namespace cairn {

class NewestOpen;
class Chunks {
 public:
  // `unheld` knows since when each file has had no exclusive lease. It and `nearness` must outlive this object.
  Chunks(MasterCore& core, ServerConnections& connections, UnheldFiles& unheld, Nearness& nearness,
         ChunkOptions options);
  ~Chunks();
  // Call this once, when the term begins. Starts repair, recovery, deletion, sealing of idle chunks and key rotation.
  void start();
  // Call this after this process was stopped for a while: chunkservers that it could not hear do not count as dead.
  void excuse_silence();

  // ---- for clients (MetaService has checked the session)
  // Waits until the chunkservers in the records have registered with this new leader, but at most 1 s after its
  // election. Call it before deciding anything without them.
  Task<void> wait_for_servers();
  // Overview::space() for `df`. That counts only live servers, and programs give up if it shows too little. So if
  // fewer than `min_copies` of them have space, this waits for the silent ones, for as long as a restart may take.
  Task<std::pair<uint64_t, uint64_t>> space(Goal goal, uint8_t min_copies);
  // See SpaceSharing.
  Task<Result<AskSpaceReply>> ask_space(AskSpaceRequest request, uint64_t trash_bytes);
  // Chooses servers for up to `op.placements.size()` chunks, and fills in goal and min_copies if they are 0. If the
  // servers are full and space is being freed, waits up to 3 s, and then fails with room_is_being_freed()
  // (room_hint.h). kNoSpace if no space is being freed; kTooFewReplicas if fewer than min_copies servers are alive.
  Task<Result<void>> place(SessionId session, GrantChunksOp& op);
  // Whether the session's writes wait for copies of a chunk, for free space, or for chunkservers (WriterWaits).
  bool keeps_waiting(SessionId session) const;
  // Whether they wait for chunkservers that this leader misses, too, or too few are up for any writer.
  bool lacks_servers_for(SessionId session) const;
  // See Decodings.
  Task<Result<DecodeChunkReply>> decode(DecodeChunkRequest request);
  // Adds addresses and a capability to a chunk that the state machine has granted to this session or opened for it, and
  // orders its chain.
  void complete(ChunkGrant& grant, SessionId session);
  // Opens the chunk at (inode, index) for this session to write. kNotFound if there is none.
  Task<Result<OpenChunkReply>> open_for_writing(OpenChunkRequest request);
  // The session has released these chunks together with the file's lease: the next writer can continue where it ended.
  void released(SessionId session, const std::vector<ReleasedChunk>& chunks);
  // Seals the open chunks of the file in [first, first + count), except those of `writer`. The caller makes sure that
  // no other session writes them meanwhile.
  Task<Result<void>> recover_range(SessionId writer, InodeId inode, uint64_t first, uint32_t count, TimePoint deadline);
  // Seals the chunk with the file's last byte, if a live session has it open. kBusy unless `is_left` still holds once
  // that chunk is locked. kIo if it is lost.
  Task<Result<void>> recover_end(Attributes file, std::function<bool()> is_left);
  // Rule 5: replicas of the writer have failed. If none is named, a write was refused as outdated, and the writer asks
  // for the current state. kStale if the chunk no longer belongs to this session. If the replicas are full, the errors
  // are those of place().
  Task<Result<OpenChunkReply>> replica_failed(ReplicaFailedRequest request);
  // For the grants of a repeated reply: removes the capabilities for chunks that a snapshot shows by now.
  Task<Result<void>> void_locked(std::vector<ChunkGrant>& grants);
  Task<Result<ChunkGrant>> renew_grant(SessionId session, ChunkId chunk);
  void report_bad(ReportBadReplicaRequest request);
  // The location of a chunk for readers: live and verified replicas come first. Waits up to 10 s for a chunk that is
  // being recovered.
  Task<Result<ChunkLocation>> location(FileChunk chunk, SessionId session);
  // Likewise, without waiting. No value: the chunk is open, or the metadata is being recovered.
  std::optional<ChunkLocation> sealed_location(const FileChunk& chunk, SessionId session);
  // Makes the lineages in later locations unique. Ignores errors: the next request tries again.
  Task<void> mark_seals();
  // Waits until no chunk of the inode must be recovered from a dead writer (rule 7). No other session may get the
  // exclusive lease before that.
  Task<Result<void>> wait_recovered(InodeId inode, TimePoint deadline);
  // True if the recovery of such a chunk has failed because the available servers do not have enough data.
  bool cannot_recover(InodeId inode) const;

  // When a writer has last found too little free space.
  TimePoint space_lacked_at() const;

  // ---- for chunkservers
  Task<Result<RegisterServerReply>> register_server(RegisterServerRequest request);
  Task<Result<HeartbeatReply>> heartbeat(HeartbeatRequest request);

  // ---- after a recovery of the metadata
  Task<Result<RestoreStatusReply>> restore_status(RestoreStatusRequest request);
  Task<Result<EmptyReply>> accept_restore();

  // ---- for `cairn fsck`
  Task<Result<CheckServerReply>> check_server(CheckServerRequest request);

  // ---- for administrators
  Task<Result<RemoveServerReply>> remove_server(RemoveServerRequest request);
  Task<Result<CareForServerReply>> care_for_server(CareForServerRequest request);
  Task<Result<CheckStopReply>> check_stop(CheckStopRequest request);
  Task<Result<EmptyReply>> set_balancing(SetBalancingRequest request);
  // Replaces the names of labels by their numbers, which become part of the goals.
  Task<Result<void>> prepare_goals(SetGoalOp& op);
  const Overview& overview() const;
  // See StatusReply::backup_trouble.
  std::string backup_trouble() const;

 private:
  Task<Result<OpenChunkReply>> try_open(OpenChunkRequest request, const NewestOpen* open);
  ChunkLocation location_now(const FileChunk& chunk, SessionId session);

  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace cairn
