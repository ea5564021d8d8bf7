// CodingService implements the RPC methods about coded chunks (common/proto/cold.capnp). Reading one part, copying it
// and deleting it need none of them: a part is a sealed chunk of its server.
//
// Event-loop thread only. The constructor's arguments must outlive it, but destroy the copier first. Await the
// RpcServer's stop() and the copier's, then stop().
#pragma once

#include "chunkserver/coding/coded_reads.h"
#include "chunkserver/replication/chunk_access.h"
#include "chunkserver/replication/chunk_copier.h"
#include "chunkserver/replication/write_path.h"
#include "common/rpc/rpc_typed.h"

namespace cairn {

class CodingService {
 public:
  CodingService(World& world, ChunkStore& store, ChunkAccess& access, ChunkPeers& peers, ChunkCopier& copier,
                ReplicaIdentity self);

  // Call it before server.listen().
  void add_to(RpcServer& server);
  Task<void> stop() { return coded_.stop(); }

 private:
  Task<Result<SourcePtr>> admit_reader(ChunkSource where, TimePoint deadline);
  Task<Result<Answer<ChunkReadReply>>> read(CodedReadRequest request, RpcRequest raw);
  Task<Result<ChunkMapReply>> map(CodedMapRequest request, RpcRequest raw);
  Task<Result<RaiseVersionReply>> build(BuildChunkRequest request, RpcRequest raw);
  Task<Result<EmptyReply>> check(CheckPartsRequest request, RpcRequest raw);
  Task<Result<MeasureChunkReply>> measure(MeasureChunkRequest request, RpcRequest raw);

  ChunkStore& store_;
  ChunkAccess& access_;
  ChunkCopier& copier_;
  ReplicaIdentity self_;
  StoredReads stored_;
  CodedReads coded_;
};

}  // namespace cairn
