// Plans where the parts of coded chunks belong. Pure: the same view, parts and seed give the same answer.
//
// Each placement has a cost: the sum of the objections to its parts, as they are added in any order. Unless its server
// is drained, a part moves only if that lowers the cost, so moves end. Domains and machines form a tree, and each
// further part costs more in each of its nodes. So single moves reach the lowest cost, and so does placing each part on
// the best server. A machine whose servers are in different domains breaks the tree; the result may then be worse.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "common/coding/code.h"
#include "master/placement/cluster_view.h"
#include "master/placement/repair_chunk.h"

namespace cairn {

// Reasons against a server for one part, given the others. The first one weighs most. A machine or domain is crowded if
// it already has as many parts as the code can lose.
struct PartObjection {
  uint32_t crowded_machine = 0;  // such a server never gets the part
  uint32_t crowded_domains = 0;  // among PartAim::levels; 1 if the server may be in any domain
  uint32_t lacks_label = 0;
  uint32_t on_machine = 0, on_server = 0;  // other parts
  uint32_t on_only_disk = 0;               // other parts on the server, if it has a single disk
  uint32_t shared_places = 0;              // levels of the failure domain, summed over the other parts

  auto operator<=>(const PartObjection&) const = default;
};

// The best placement that the layout allows. It includes servers that are full, down or in maintenance, so that parts
// do not move back and forth with these states.
struct PartAim {
  // The levels (0: the first name in the path) at which parts can survive the loss of any domain. Parts that survive it
  // at one level also do at the narrower ones.
  struct Levels {
    uint32_t begin = 0, end = 0;
  } levels;
  PartObjection least;  // the cost of that placement
};
PartAim aim_for_parts(const ClusterView& view, const Code& code, uint8_t label);

// The number of machines that accept parts, without the server `leaving`.
size_t machines_for_parts(const ClusterView& view, ServerId leaving = {});
// Whether coding and moves may put a part on the server now.
bool takes_new_part(const ServerView& server);

// The servers for all parts of a chunk, by number; empty if too few machines have free space. Among equals the choice
// is random, weighted by free space.
std::vector<ServerId> plan_parts(const ClusterView& view, const Code& code, uint8_t label, uint64_t seed);
// A server that is down or in maintenance, and without which new parts would crowd a domain. Null if there is none.
const ServerView* awaited_for_parts(const ClusterView& view, const Code& code);

// The objection to `server` for one part of a coded chunk.
PartObjection objection_to_part(const ClusterView& view, const PartAim& aim, const RepairChunk& chunk, uint8_t number,
                                const ServerView& server);
// Whether rebalancing may move the part to `server`: its place must be as good.
bool may_move_part(const ClusterView& view, const PartAim& aim, const RepairChunk& chunk, uint8_t number,
                   const ServerView& server);
// Whether the layout allows a better placement, even if no part can move now.
bool are_parts_misplaced(const ClusterView& view, const PartAim& aim, const RepairChunk& chunk);

struct PartStep {
  RepairNeed need = RepairNeed::kMove;
  uint8_t number = 0;
  const ServerView* holder = nullptr;      // the part moves from there; null: it must be rebuilt
  std::vector<const ServerView*> targets;  // all equally good; never empty
};

// The most urgent step for a coded chunk: a lost part is rebuilt, or a part leaves a server that is being drained, or
// moves to a better place. Nullopt if the chunk is in order, or if nothing can be done now.
std::optional<PartStep> next_part_step(const ClusterView& view, const PartAim& aim, const RepairChunk& chunk);

// One of the servers, weighted by free space.
const ServerView* draw_by_room(std::span<const ServerView* const> servers, uint64_t seed);

}  // namespace cairn
