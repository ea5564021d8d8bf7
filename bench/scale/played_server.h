// PlayedServer acts as one chunkserver of a LargeCluster towards a real master. It registers, sends heartbeats, and
// lists its chunks. It confirms all orders and writes, and stores nothing.
//
// Event-loop thread only. It runs until the process ends.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "bench/scale/large_cluster.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"

namespace cairn {

class PlayedServer {
 public:
  // `copying` is called with each order to copy a chunk.
  PlayedServer(World& world, const LargeCluster& cluster, ServerId id, const Address& master,
               std::function<void(ChunkId)> copying);
  // Fails if the port is in use.
  Result<void> start();
  bool registered() const { return registered_; }
  // Sends a heartbeat that names the chunk as damaged.
  Task<void> lose(ChunkId chunk) { return beat({chunk}); }

 private:
  Task<void> live();
  Task<void> register_once();
  Task<void> report();
  Task<void> beat(std::vector<ChunkId> bad);
  SpaceReport space() const;
  std::vector<ReplicaStatus> page_after(ChunkId after) const;
  static ReplicaStatus status_of(ChunkId chunk);
  RpcClient::CallOptions soon() const;

  Task<Result<ListChunksReply>> list(ListChunksRequest request, RpcRequest raw);
  Task<Result<StatChunksReply>> stat(StatChunksRequest request, RpcRequest raw);
  Task<Result<RaiseVersionReply>> copy(CopyChunkRequest request, RpcRequest raw);
  Task<Result<EmptyReply>> remove(DeleteChunksRequest request, RpcRequest raw);
  Task<Result<ChunkWriteReply>> write(ChunkWriteRequest request, RpcRequest raw);

  World& world_;
  const LargeCluster cluster_;
  const ServerId id_;
  const uint64_t incarnation_;
  const std::function<void(ChunkId)> copying_;
  bool registered_ = false;
  uint64_t proof_ = 0;
  RpcClient master_;
  TaskGroup tasks_;
  RpcServer server_;
};

}  // namespace cairn
