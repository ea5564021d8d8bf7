// Plans where the parts of coded chunks belong. Pure: the same view, parts and seed give the same answer.
//
// No machine gets more parts of a chunk than the code can lose. Within this limit, parts prefer servers with the cold
// goal's label, then machines and servers without another part, then distant failure domains.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "common/coding/code.h"
#include "master/placement/cluster_view.h"
#include "master/placement/repair_chunk.h"

namespace cairn {

// Reasons against a server for one part, given the others. The first one weighs most.
struct PartObjection {
  bool crowded = false;  // its machine already has as many parts as the code can lose
  bool lacks_label = false;
  uint32_t on_machine = 0, on_server = 0;  // other parts
  uint32_t shared_places = 0;              // levels of the failure domain, summed over the other parts
  auto operator<=>(const PartObjection&) const = default;
};

// The number of machines that accept parts, without the server `leaving`.
size_t machines_for_parts(const ClusterView& view, ServerId leaving = {});

// The servers for all parts of a chunk, by number; empty if too few machines have free space. Among equals the choice
// is random, weighted by free space.
std::vector<ServerId> plan_parts(const ClusterView& view, const Code& code, uint8_t label, uint64_t seed);

// The objection to `server` for one part of a coded chunk.
PartObjection objection_to_part(const ClusterView& view, const RepairChunk& chunk, uint8_t number,
                                const ServerView& server);
// The worst objection among the parts of a chunk that is placed as well as possible.
PartObjection unavoidable_for_parts(const ClusterView& view, const Code& code, uint8_t label);

struct PartStep {
  RepairNeed need = RepairNeed::kMove;
  uint8_t number = 0;
  const ServerView* holder = nullptr;      // the part moves from there; null: it must be rebuilt
  std::vector<const ServerView*> targets;  // all equally good; never empty
};

// The most urgent step for a coded chunk: a lost part is rebuilt, or a part leaves a server that is being drained, or
// moves to a better place. Nullopt if the chunk is in order, or if nothing can be done now.
std::optional<PartStep> next_part_step(const ClusterView& view, const RepairChunk& chunk,
                                       const PartObjection& unavoidable);

// One of the servers, weighted by free space.
const ServerView* draw_by_room(std::span<const ServerView* const> servers, uint64_t seed);

}  // namespace cairn
