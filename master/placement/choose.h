// Judges whether a new chunk or another copy can be written, and chooses its servers. Pure: the same view, request and
// seed give the same answer.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "master/placement/cluster_view.h"

namespace cairn {

struct ChooseRequest {
  uint32_t count = 1;                     // servers wanted
  uint32_t count_min = 1;                 // fewer are an error; 1..count
  std::vector<ServerId> members;          // have a copy already: not chosen again, and servers near them are avoided
  std::vector<ServerId> excluded;         // not to be chosen for other reasons
  uint64_t room_bytes = kChunkSizeBytes;  // servers with less free space count as full
  uint32_t free_percent = 0;              // and with a smaller free share (for copies that are not urgent)
  uint8_t label = 0;                      // of the preferred servers; 0: any
  bool on_one_disk = false;               // room_bytes must be free on one disk, not only in sum
};
bool has_room(const ServerView& server, const ChooseRequest& request);

inline constexpr uint64_t kLeastRoomBytes = 4 * kMiB;  // the expected size of a new chunk
// A new chunk tries whole_chunk() first. Most files are smaller, so its last resort is short_chunk().
inline ChooseRequest whole_chunk(uint32_t min_copies) {
  return {.count = std::max(min_copies, 1U), .count_min = std::max(min_copies, 1U)};
}
inline ChooseRequest short_chunk(uint32_t min_copies) {
  return {.count = std::max(min_copies, 1U), .count_min = std::max(min_copies, 1U), .room_bytes = kLeastRoomBytes};
}

// The last free space of each server is never promised, and `df` leaves it out. Accepted data needs it if its chunk
// must move to another server (docs/decisions/073-shares.md).
inline constexpr uint64_t kMarginBytes = kChunkSizeBytes;
inline uint64_t above_margin(uint64_t free_bytes, uint64_t margin_bytes = kMarginBytes) {
  return free_bytes - std::min(free_bytes, margin_bytes);
}
// Writers stop just above the margin. Every promise that new data can be written rests on new_data().
inline constexpr uint64_t kFullBelowBytes = kMarginBytes + kLeastRoomBytes;
inline ChooseRequest new_data(uint32_t min_copies) {
  return {.count = std::max(min_copies, 1U), .count_min = std::max(min_copies, 1U), .room_bytes = kFullBelowBytes};
}

enum class Writable : uint8_t {
  kNow,
  kAfterReturn,  // of servers that are in maintenance, or down but not out
  kNo,
};
struct Writability {
  Writable when = Writable::kNo;
  std::vector<const ServerView*> takers;  // are alive, accept chunks and have the space; in the view's order
  uint32_t accepting = 0;                 // the takers, and those that only lack the space
  uint32_t with_room = 0;                 // the takers, and those that are only drained or in maintenance

  explicit operator bool() const { return when == Writable::kNow; }
};
// The one judge of whether `count_min` servers can take the data (docs/decisions/064-one-judge.md). Promised space,
// which is an estimate, counts as free. `holders` have the data already: they need almost no space, and may be drained.
Writability can_write(const ClusterView& view, const ChooseRequest& request, std::span<const ServerId> holders = {});

// Reasons against a server, given the servers that have the other copies. The first one weighs most.
struct Objection {
  bool same_machine = false;
  bool lacks_label = false;
  uint32_t shared_places = 0;  // levels of the failure domain, with the nearest server

  auto operator<=>(const Objection&) const = default;
};
Objection objection_to(const ServerView& server, std::span<const ServerView* const> others, uint8_t label);

struct Choice {
  const ServerView* server = nullptr;
  Objection objection;  // given the members and the servers chosen before it
  // Shared levels, summed over all other servers: a domain gets a third copy only when all others have two.
  uint32_t shared_with_all = 0;

  std::pair<Objection, uint32_t> against() const { return {objection, shared_with_all}; }
};
Choice beside(const ServerView& server, std::span<const ServerView* const> others, uint8_t label);

// Chooses up to `count` of the takers that can_write() finds. Each is the best one, given those before it;
// among equals the choice is random, weighted by free space. Slow servers come last.
// - kTooFewReplicas: fewer than count_min servers are available, whatever their free space.
// - kNoSpace: enough servers are available, but too few of them have free space.
Result<std::vector<Choice>> choose(const ClusterView& view, const ChooseRequest& request, uint64_t seed);
Result<std::vector<ServerId>> choose_servers(const ClusterView& view, const ChooseRequest& request, uint64_t seed);

}  // namespace cairn
