// Encoder replaces the copies of a cold chunk by parts (docs/internals/protocol.md, "Coded chunks"). The order is
// always the same: the log names the servers; they build all parts from one copy, and put them on disk; a server
// checks them against that copy; the log makes them count. Whatever fails before that, the copies stay.
//
// Event-loop thread only. Must outlive its calls.
#pragma once

#include "master/chunks/cold/part_orders.h"

namespace cairn {

class Encoder {
 public:
  explicit Encoder(ChunkRoom& room) : room_(room) {}

  // The chunk must be in ChunkRoom::running. False: it was postponed. kConflict: it is not ready.
  Task<Result<bool>> encode(ChunkId id);

 private:
  struct Measured {
    uint32_t length = 0;
    bool pays = false;  // deleting the copies would free more than the parts take
  };
  Task<Result<Measured>> measure(ChunkEntry entry);
  Task<Result<bool>> is_only_in_trash(ChunkRecord chunk);
  Task<Result<void>> postpone(ChunkEntry entry);
  Task<Result<PartSet>> begin(ChunkEntry entry, ServerId source, uint32_t length);
  Task<Result<void>> build(ChunkEntry entry, ServerId source, PartSet parts);
  Task<Result<void>> finish(ChunkEntry entry, PartSet parts);

  ChunkRoom& room_;
};

}  // namespace cairn
