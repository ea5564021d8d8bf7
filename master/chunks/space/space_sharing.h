// SpaceSharing answers AskSpaceRequest: it divides the chunkservers' free space among the sessions that write, and
// promises no byte twice (docs/decisions/073-shares.md).
//
// Event-loop thread only. Destroy it only when no call is waiting.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "common/proto/messages.h"
#include "common/runtime/task.h"
#include "master/chunks/chunk_room.h"
#include "master/chunks/overview.h"
#include "master/chunks/space/new_chunks.h"
#include "master/chunks/space/promised_space.h"

namespace cairn {

class SpaceSharing {
 public:
  SpaceSharing(ChunkRoom& room, NewChunks& new_chunks, const Overview& overview)
      : room_(room), new_chunks_(new_chunks), overview_(overview) {}

  // Call this once, when the term begins.
  void start();
  // `trash_bytes`: what purging would free. A reservation can count on that.
  Task<Result<AskSpaceReply>> ask(AskSpaceRequest request, uint64_t trash_bytes);

 private:
  // The data with one goal that fits on the chunkservers, by their last reports.
  struct Fitting {
    Goal goal;
    uint8_t min_copies = 1;
    uint64_t bytes = 0;               // above the margins
    uint64_t bytes_with_margin = 0;   // above half of them
    uint64_t bytes_after_return = 0;  // like `bytes`, with the servers that are away; UINT64_MAX: unknown
    bool is_outage = false;           // too few servers accept chunks, so the others count as well
  };
  struct Cost {
    uint64_t bytes = 0;
    bool has_own_space = false;  // the range is reserved, or its old data becomes free
  };

  void refresh();
  Fitting fitting(Goal goal, uint8_t min_copies);
  Task<Cost> cost_of(SpaceNeed need);
  Result<void> grant(SessionId session, const SpaceNeed& need, Cost cost, uint64_t trash_bytes);
  // For a need that would not fit even if nothing were promised.
  Error refuse(SessionId session, const SpaceNeed& need, const Fitting& fits, uint64_t bytes);
  uint64_t resize(SessionId session, const SpaceShare& share);

  ChunkRoom& room_;
  NewChunks& new_chunks_;
  const Overview& overview_;
  PromisedSpace promised_;
  std::map<std::pair<uint8_t, uint8_t>, Fitting> fittings_;  // since the last refresh(), by copies and min_copies
  TimePoint tend_at_{};
  TimePoint no_shares_until_{};  // a call waits for space that was promised to others
};

}  // namespace cairn
