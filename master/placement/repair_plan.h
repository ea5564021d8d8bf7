// Plans repairs: what to do so that each chunk has its copies, in the right places. Pure: records and a view of the
// servers go in, steps come out. The leader carries them out, and commits each by compare-and-swap in the log, so an
// outdated step does no harm.
//
// Not included: pending version bumps and chunks of dead writers, which come before any repair, and replicas that are
// unverified after a power failure.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/base/part_id.h"
#include "common/base/units.h"
#include "common/proto/messages.h"
#include "master/placement/choose.h"
#include "master/placement/cluster_view.h"
#include "master/placement/parts_plan.h"
#include "master/redundancy/redundancy.h"

namespace cairn {

// The percentage of its space that a server keeps free from copies that only improve the placement.
inline constexpr uint32_t kFreeForMoves = 5;

// Whether the server accepts a copy that only improves the placement.
bool takes_moved_copy(const ServerView& server);

// A copy, and a better server for it. Both are judged beside the other copies.
struct CopyMove {
  Choice from, to;
};

// Judges chunks by one view of the servers. Not thread-safe.
class RepairRules {
 public:
  explicit RepairRules(ClusterView view);
  const ClusterView& view() const { return view_; }
  // Nullopt if the chunk is in order, or cannot be repaired now.
  std::optional<RepairNeed> need(const RepairChunk& chunk) const;
  // Whether the layout allows a better placement, even if nothing can move now: the chunk is open, or servers are down
  // or full.
  bool is_misplaced(const RepairChunk& chunk) const;
  // The worst placed of these copies for which a better server is available now.
  std::optional<CopyMove> better_place(const std::vector<const ServerView*>& copies, uint8_t label) const;
  // next_part_step() for a coded chunk.
  std::optional<PartStep> part_step(const RepairChunk& chunk) const;
  const PartAim& part_aim(const RepairChunk& chunk) const;

 private:
  using Cost = std::array<uint32_t, 3>;  // the objections to all copies, summed as the copies are added
  static Cost cost_of(std::span<const ServerView* const> copies, uint8_t label);
  enum class Among : uint8_t { kLayout, kTakers };  // all servers of the layout, or those that take moved copies now
  // The cost of the best placement on these servers.
  Cost least_cost(size_t copies, uint8_t label, Among among) const;

  ClusterView view_;
  size_t takers_ = 0;  // servers that accept chunks, whatever their free space
  mutable std::map<std::tuple<size_t, uint8_t, Among>, Cost> least_costs_;  // by copies and label
  mutable std::map<std::pair<uint8_t, uint8_t>, PartAim> part_aims_;        // by code and label
};

struct RepairStep {
  enum class Kind : uint8_t {
    kCopy,  // sealed: copy from source to target, which then replaces `replaced` (if set)
    kJoin,  // open: bump the version with `target` joining (if set), and without `replaced` (if set)
    kDrop,  // sealed: remove `replaced` from the record; its data becomes garbage
    kPart,  // coded: the target gets `part`, copied from the source, or rebuilt if there is none
  };
  Kind kind = Kind::kCopy;
  ChunkId chunk;
  uint64_t version = 0;  // of the chunk, when the step was planned
  ServerId source, target;
  std::optional<ServerId> replaced;
  RepairNeed need = RepairNeed::kMove;
  uint32_t copies = 0;  // before the step
  uint32_t bytes = 0;
  uint8_t part = 0;

  // The id under which servers store what the step copies.
  ChunkId stored() const { return kind == Kind::kPart ? part_id(chunk, part) : chunk; }
};

struct RepairLimits {
  size_t steps_max = 64;
  // Running and planned copies, as source or target. Chunks with a single copy left may use twice as much.
  uint32_t copies_per_server_max = 64;
  uint64_t bytes_per_server_max = 256 * kMiB;
};

struct RepairPlan {
  std::vector<RepairStep> steps;
  std::vector<ChunkId> waiting;  // their servers are busy, or the plan is full
};

// Plans at most one step per chunk. The most urgent chunks come first, and among them those with the fewest copies.
// - Redundancy::copies_to_add() decides whether a chunk has too few copies, or waits for servers that are down.
// - Too few copies: a bad or missing replica is copied again on its server, unless that is full or takes no chunks.
//   Otherwise another server gets a copy.
// - Enough copies: replicas on dead servers, and bad ones, are removed; then those above the goal, first on a server
//   that is being drained, then where copies are too close to each other, then where the least space is free.
// - Then copies move to a better place: from a server that is being drained, from one that is too close to the others,
//   or from one without the file's label.
// - The source is a live server with a current replica: the one that takes part in the fewest copies.
// - Coded chunks follow parts_plan.h.
RepairPlan plan_repair(const RepairRules& rules, std::span<const RepairChunk> chunks, const RepairLimits& limits,
                       uint64_t seed);

}  // namespace cairn
