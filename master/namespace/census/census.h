// The census counts the chunks of files by their Spread. Every change of a chunk's record updates it, so a new leader
// knows at once which losses the data survives (docs/internals/protocol.md, "What the data survives").
//
// The census has its own list of places. It stays true for that list when a chunkserver moves; the leader then has it
// taken again, in steps (TakeCensus). Functions on a Transaction.
#pragma once

#include <optional>
#include <vector>

#include "master/namespace/records.h"
#include "master/namespace/transaction.h"
#include "master/redundancy/spread.h"

namespace cairn {

// False for unused grants, and for the backups of the metadata.
bool is_in_census(const ChunkRecord& chunk);
// The goal in the chunk's Spread.
Goal census_goal(const ChunkRecord& chunk);

// `place_of(ServerId)` returns null for a server whose copies and parts do not count.
Spread spread_of(const ChunkRecord& chunk, const auto& place_of) {
  std::vector<const ServerPlace*> pieces;
  pieces.reserve(chunk.pieces().size());
  for (const ReplicaRecord& piece : chunk.pieces()) {
    const ServerPlace* place = piece.state == ReplicaState::kCurrent ? place_of(piece.server) : nullptr;
    if (place != nullptr) pieces.push_back(place);
  }
  return spread_of(census_goal(chunk), pieces);
}

// Call this for each change of a chunk's record. `before` is null for a new chunk, `after` for a removed one.
void follow_in_census(Transaction& tx, ChunkId id, const ChunkRecord* before, const ChunkRecord* after);
// Call this when a server has registered, and when no record names a removed server any more.
void add_to_census(Transaction& tx, ServerId server, const ServerRecord& record);
void remove_from_census(Transaction& tx, ServerId server);
// The census may be wrong, so the leader must take it again.
void void_census(Transaction& tx);

}  // namespace cairn
