// ReplicaReader reads from the replicas of chunks. It verifies each answer, reports wrong checksums and outdated
// replicas to the masters, and records in the ServerPool how each server has responded. A read gives up on a slow
// replica early if there are others.
//
// Event-loop thread only. Must outlive all calls, as must their `out` arguments.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/buffer.h"
#include "common/proto/messages.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/task.h"
#include "common/runtime/world.h"
#include "fs/client/data/chunk_master.h"
#include "fs/client/data/replica_round.h"
#include "fs/client/data/server_pool.h"

namespace cairn {

// The ranges of a chunk that contain data, in order.
using DataRanges = std::vector<ChunkMapReply::Range>;

enum class ReadKind : uint8_t {
  kAwaited,  // by a program
  kAhead,    // waits for room on the link even if it is small, because many more may follow
};

class ReplicaReader {
 public:
  ReplicaReader(World& world, ChunkMaster& master, ServerPool& servers, bool prefers_near);

  // Chooses the replicas for the calls below. For the arguments, see ReplicaRound.
  ReplicaRound begin_round(const ChunkPlace& place, uint64_t reader, bool first) {
    return {servers_, place, reader, first, prefers_near_ ? &near_ : nullptr, world_.clock().now()};
  }

  // Reads [offset, offset + size) of the chunk from one replica. Bytes past the end of its data are zeros. kCorrupt: a
  // checksum is wrong. After an error, `out` is unchanged.
  Task<Result<void>> read(ReplicaAddress replica, ChunkPlace place, uint32_t offset, uint32_t size, Payload* out,
                          ReadKind kind = ReadKind::kAwaited);
  // Likewise for a coded chunk: `decoder` gets the range from the other servers.
  Task<Result<void>> read_decoded(ReplicaAddress decoder, ChunkPlace place, uint32_t offset, uint32_t size,
                                  Payload* out, ReadKind kind);
  // The server has recently failed or been slow.
  bool avoids(const ReplicaAddress& server) const { return servers_.avoid(server.address); }
  // ChunkParts::doubtful, and the parts on such servers.
  uint16_t avoided_parts(const ChunkParts& parts) const;
  // Asks one replica which ranges contain data. They end at multiples of 4 KiB.
  Task<Result<void>> read_map(ReplicaAddress replica, ChunkPlace place, DataRanges* out);
  // Asks the servers that have both chunks which blocks these share. None if no server knows of any.
  Task<DataRanges> read_shared(ChunkLocation one, ChunkLocation other);
  // Asks the masters to check a replica that has failed with `error`.
  Task<void> report_bad(ChunkId chunk, uint64_t version, ServerId server, ErrorCode error = ErrorCode::kCorrupt);

 private:
  // Verifies the answer, and cuts the range out of it.
  static Result<Payload> take_answer(Answer<ChunkReadReply>& answer, uint32_t offset, uint32_t size, uint32_t limit);
  Task<Result<Answer<ChunkMapReply>>> ask_map(const ReplicaAddress& replica, const ChunkPlace& place,
                                              RpcClient::CallOptions options);
  void count_read(const ReplicaAddress& server, uint64_t bytes);

  World& world_;
  ChunkMaster& master_;
  ServerPool& servers_;
  const bool prefers_near_;
  NearReads near_;
  uint64_t in_flight_bytes_ = 0;
  Counter& from_machine_;
  Counter& from_domain_;
  Counter& from_elsewhere_;
};

}  // namespace cairn
