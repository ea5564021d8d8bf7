// ChunkService implements the RPC methods of chunkservers. It decodes requests, checks permissions, and passes the work
// to the store, the write path and the copier. Clients send a capability; orders from masters contain cluster and term.
//
// Event-loop thread only. The constructor's arguments must outlive it. Await the RpcServer's stop() before destroying
// it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "chunkserver/replication/chunk_access.h"
#include "chunkserver/replication/chunk_copier.h"
#include "chunkserver/replication/copy_budget.h"
#include "chunkserver/replication/open_chunks.h"
#include "chunkserver/replication/write_path.h"
#include "chunkserver/store/chunk_store.h"
#include "common/proto/methods.h"
#include "common/rpc/rpc_typed.h"

namespace cairn {

inline constexpr size_t kStatChunksMax = 4096;  // per request: about 300 KiB in the answer

class ChunkService {
 public:
  struct Parts {
    ChunkStore& store;
    OpenChunks& chunks;
    ChunkAccess& access;
    WritePath& writes;
    ChunkCopier& copier;
    CopyBudget& budget;
    std::function<bool()> is_doubtful;  // for StatChunksReply::doubtful
  };
  ChunkService(World& world, Parts parts, ReplicaIdentity self);

  // Call it before server.listen().
  void add_to(RpcServer& server);

 private:
  // Runs a client's request that moves `bytes`, and reports its duration to the CopyBudget.
  template <class Reply>
  Task<Reply> timed(Task<Reply> work, uint64_t bytes);
  Task<Result<ChunkWriteReply>> write(ChunkWriteRequest request, RpcRequest raw);
  Task<Result<ChunkWriteReply>> write_many(ChunkWriteManyRequest request, RpcRequest raw);
  Task<Result<WriteFilesReply>> write_files(WriteFilesRequest request, RpcRequest raw);
  Task<Result<ChunkSyncReply>> sync(ChunkSyncRequest request, RpcRequest raw);
  Task<Result<Answer<ChunkReadReply>>> read(ChunkReadRequest request, RpcRequest raw);
  Task<Result<ChunkMapReply>> map(ChunkMapRequest request, RpcRequest raw);
  Task<Result<DiskWorkReply>> disk_work(DiskWorkRequest request, RpcRequest raw);
  Task<Result<ChunkRelativesReply>> relatives(ChunkRelativesRequest request, RpcRequest raw);
  Task<Result<void>> check_reader_of(std::string capability, ChunkId chunk, uint64_t version, uint64_t sequence);
  Task<Result<SharedBlocksReply>> shared_blocks(SharedBlocksRequest request, RpcRequest raw);

  Task<Result<RaiseVersionReply>> raise(RaiseVersionRequest request, RpcRequest raw);
  Task<Result<RaiseVersionReply>> copy(CopyChunkRequest request, RpcRequest raw);
  Task<Result<RaiseVersionReply>> seal(SealChunkRequest request, RpcRequest raw);
  Task<Result<EmptyReply>> remove(DeleteChunksRequest request, RpcRequest raw);
  Task<Result<EmptyReply>> set_disk(SetDiskRequest request, RpcRequest raw);
  struct Removing;
  Task<void> remove_next(std::shared_ptr<Removing> work);
  Task<Result<RaiseVersionReply>> clone(CloneChunkRequest request, RpcRequest raw);
  Task<Result<StatChunksReply>> stat(StatChunksRequest request, RpcRequest raw);
  Task<Result<EmptyReply>> verify(VerifyChunkRequest request, RpcRequest raw);

  Task<Result<ListChunksReply>> list(ListChunksRequest request, RpcRequest raw);
  Task<Result<Answer<ChunkReadReply>>> read_kept_dump(ReadKeptDumpRequest request, RpcRequest raw);

  // For `cairn rescue`: when all masters are lost, no capabilities can be signed. kBusy if one was heard recently.
  Result<void> admit_rescue() const;
  Result<RaiseVersionReply> reply_with(Result<ReplicaStatus> status) const;

  World& world_;
  Parts parts_;
  ReplicaIdentity self_;
  Counter& read_bytes_;
};

}  // namespace cairn
