// PlayedServer acts as one chunkserver of a LargeCluster towards real masters. It registers, sends heartbeats, and
// lists its chunks. It confirms all orders and writes, and stores nothing. It seeks the leader as ServerAgent does.
//
// Event-loop thread only. It runs until the process ends.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "bench/scale/large_cluster.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"

namespace cairn {

class PlayedServer {
 public:
  // `copying` is called with each order to copy a chunk.
  PlayedServer(World& world, const LargeCluster& cluster, ServerId id, const std::vector<Address>& masters,
               std::function<void(ChunkId)> copying);
  // Fails if the port is in use.
  Result<void> start();
  bool registered() const { return leader_ != nullptr; }
  // Sends a heartbeat that names the chunk as damaged. The server must be registered.
  Task<void> lose(ChunkId chunk) { return beat(leader_, {chunk}); }

 private:
  Task<void> serve(RpcClient* master);
  Task<void> register_once(RpcClient* master);
  Task<void> beat(RpcClient* master, std::vector<ChunkId> bad);
  void forget(const RpcClient* master);  // no effect unless it is the leader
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
  uint64_t proof_ = 0;
  std::deque<RpcClient> masters_;
  RpcClient* leader_ = nullptr;  // the master that has accepted this server
  Condition leader_lost_;
  TaskGroup tasks_;
  RpcServer server_;
};

}  // namespace cairn
