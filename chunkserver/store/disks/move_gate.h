// MoveGate keeps requests away from a chunk while it switches to another data directory. Requests enter the gate, and
// DiskLeveller closes it for one chunk at a time. So no request changes the original after its last check, or the copy
// while the original exists.
//
// Event-loop thread only. Must outlive its tickets.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>

#include "common/base/ids.h"
#include "common/runtime/sync.h"
#include "common/runtime/world.h"

namespace cairn {

class MoveGate {
  struct Leave {
    ChunkId chunk;
    void operator()(MoveGate* gate) const { gate->leave(chunk); }
  };

 public:
  using Ticket = std::unique_ptr<MoveGate, Leave>;

  explicit MoveGate(World& world) : clock_(world.clock()), changed_(world.executor()) {}

  // Waits while the gate is closed for the chunk. The request counts as running until the ticket is destroyed.
  Task<Ticket> enter(ChunkId chunk);
  // Holds back new requests for the chunk, and waits for the running ones. Returns false after 100 ms. Call open()
  // afterwards in both cases.
  Task<bool> close(ChunkId chunk);
  void open();

 private:
  void leave(ChunkId chunk);

  Clock& clock_;
  std::unordered_map<ChunkId, uint32_t> running_;
  std::optional<ChunkId> closed_;
  Condition changed_;
};

}  // namespace cairn
