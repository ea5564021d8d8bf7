// WritePath stores writes and forwards them down the chain of the chunk's replicas (docs/internals/design.md, 3.6).
// Each replica forwards a write immediately, stores it at the same time, and answers with its own acknowledgement
// followed by those of the replicas after it. If the next replica does not answer, the one before it adds an
// acknowledgement with the error, so that the writer knows which replica failed. Syncs are not forwarded: the writer
// asks every replica itself.
//
// Event-loop thread only. The constructor's arguments must outlive it. stop() ends the waiting; all calls must have
// returned before it is destroyed.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "chunkserver/replication/chunk_access.h"
#include "chunkserver/replication/chunk_peers.h"
#include "chunkserver/replication/open_chunks.h"
#include "chunkserver/store/chunk_store.h"
#include "common/proto/messages.h"
#include "common/runtime/task_group.h"

namespace cairn {

// How long a write waits for earlier ones, or for its version: they may arrive over another connection.
inline constexpr Duration kPredecessorWait = std::chrono::milliseconds(500);
// The next replica's part of the remaining time. This one needs the rest to answer in time.
inline constexpr int kForwardPercent = 75;
// The local store's part. It may wait for memory, and the sender must learn of a timeout in time.
inline constexpr int kStorePercent = 90;

// Identifies this replica in acknowledgements.
struct ReplicaIdentity {
  ServerId server;
  uint64_t incarnation = 0;
};

class WritePath {
 public:
  WritePath(World& world, ChunkStore& store, OpenChunks& chunks, ChunkAccess& access, ChunkPeers& peers,
            ReplicaIdentity self);

  // Returns acknowledgements, this replica's first. Fails only if the request itself is invalid: kInvalid,
  // kUnauthorized, kOverload (starting). `verified`: as in ChunkWrite.
  Task<Result<ChunkWriteReply>> write(ChunkWriteRequest request, Buffer payload, TimePoint deadline, uint64_t trace_id,
                                      bool verified = false);
  // Several writes to one chunk, in order. If one is refused, those before it are still accepted.
  Task<Result<ChunkWriteReply>> write_many(ChunkWriteManyRequest request, Buffer payload, TimePoint deadline,
                                           uint64_t trace_id);
  // Writes to several chunks, each handled like a request of its own: its acknowledgement contains its error. Those
  // with `sync` share one group commit.
  Task<Result<WriteFilesReply>> write_files(WriteFilesRequest request, Buffer payload, TimePoint deadline);
  // Makes all chunks durable with one group commit of the store.
  Task<Result<ChunkSyncReply>> sync(ChunkSyncRequest request, TimePoint deadline);

  Task<void> stop() { return tasks_.stop(); }

 private:
  using Acks = std::vector<ReplicaAck>;
  static Result<void> check(const ChunkWriteRequest& request, size_t payload_bytes);
  static Result<void> check_many(const ChunkWriteManyRequest& request, const Buffer& payload);
  static Result<void> check_files(const WriteFilesRequest& request, const Buffer& payload);
  // For a checked request. Without ranges, it is a single write, described by `common`.
  Task<ChunkWriteReply> pass_on_and_store(ChunkWriteManyRequest request, Buffer payload, TimePoint deadline,
                                          uint64_t trace_id, bool verified = false);
  Task<void> forward(ChunkWriteManyRequest request, Buffer payload, TimePoint deadline, uint64_t trace_id,
                     Promise<Acks> done);
  static std::vector<ChunkWrite> writes_of(ChunkWriteManyRequest request, Buffer payload);
  Task<ReplicaAck> store(std::vector<ChunkWrite> writes, bool sync, TimePoint deadline);
  Task<void> store_file(std::vector<ChunkWrite> write, TimePoint deadline, Promise<ReplicaAck> done);
  struct Taken {
    OpenChunks::EntryPtr entry;
    std::optional<ReplicaAck> refused;
  };
  // Passes one write to the store when it is the next in order. The writes up to `last` follow immediately.
  Task<Taken> take(ChunkWrite write, uint64_t last, TimePoint deadline);
  // How to handle a write, after waiting for earlier ones.
  struct Admission {
    WriteVerdict verdict = WriteVerdict::kWait;
    OpenChunks::EntryPtr entry;
  };
  Task<Result<Admission>> admit(ChunkId chunk, uint64_t version, uint64_t sequence, TimePoint deadline);
  // The same for a sync: succeeds if the store can do it.
  Task<Result<void>> admit_sync(ChunkSyncRequest::Item item, TimePoint deadline);
  Task<ReplicaAck> answer_sync(ChunkSyncRequest::Item item, Result<WriteResult> result);
  // Builds the acknowledgement for an error of the store, with the current state of the chunk.
  Task<ReplicaAck> refuse(ChunkId chunk, Error error);

  World& world_;
  ChunkStore& store_;
  OpenChunks& chunks_;
  ChunkAccess& access_;
  ChunkPeers& peers_;
  ReplicaIdentity self_;
  Counter& written_bytes_;
  Counter& forwarded_bytes_;
  Counter& refused_writes_;
  Counter& forward_failures_;
  TaskGroup tasks_;
};

}  // namespace cairn
