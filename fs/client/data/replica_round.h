// ReplicaRound is one pass of a read over the replicas of a chunk. It chooses the replica to ask, and the next one
// after a failure. The caller sends the requests:
//   while (const ReplicaAddress* replica = round.next()) { ask it; return on success; round.failed(error); }
//
// Event-loop thread only. The ServerPool must outlive it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/proto/messages.h"
#include "fs/client/data/near_reads.h"
#include "fs/client/data/server_pool.h"

namespace cairn {

struct ChunkPlace {  // where one chunk is, for one read
  ChunkId chunk;
  uint64_t version = 0;
  uint32_t limit = UINT32_MAX;  // the chunk reads as zeros from here on
  uint64_t sequence = 0;        // a replica must have the writes up to this one
  std::vector<ReplicaAddress> replicas;
  std::string capability;
  uint64_t lineage = 0;  // as in ChunkLocation, but 0 unless it is unique
  // Of a coded chunk. `replicas` are then the servers of the parts: each can decode any range.
  std::optional<ChunkParts> parts;
  bool renewed = false;  // the masters were asked again after this read had failed
  bool own = false;      // this mount is writing the chunk, and sends missing writes again
};

// Whether the replica has another version than the ChunkPlace, or no longer has the chunk.
bool chunk_has_moved(ErrorCode code);

class ReplicaRound {
 public:
  // `reader`: a number that differs between mounts. `first`: the read has not failed before. Such a round ends early,
  // because a new ChunkPlace is more likely to help.
  // `near`: null if nearness does not count.
  ReplicaRound(const ServerPool& servers, const ChunkPlace& place, uint64_t reader, bool first,
               NearReads* near = nullptr, TimePoint now = {});

  // Null: the round is over. The result is valid as long as this object.
  const ReplicaAddress* next();
  void failed(const Error& error);
  // Why the round has failed. No value: no replica was asked.
  const std::optional<Error>& error() const { return error_; }

 private:
  void put_nearest_first(NearReads& near, uint64_t turn, TimePoint now);

  const ServerPool& servers_;
  const bool first_;
  const bool coded_;
  std::vector<ReplicaAddress> order_;
  size_t next_ = 0;
  std::optional<Error> error_;
};

}  // namespace cairn
