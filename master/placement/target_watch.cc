#include "master/placement/target_watch.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "master/placement/repair_plan.h"

namespace cairn {

// With so many targets, each copy or part of a chunk can have its own.
static_assert(kPartsMax <= kMaxGoal);

std::vector<TargetWatch::Offer> TargetWatch::offers_of(const ServerView& server) {
  std::vector<Offer> offers;
  if (takes_moved_copy(server) && !server.slow) offers.push_back(Offer::kCopy);
  if (takes_new_part(server)) offers.push_back(Offer::kPart);
  if (takes_new_part(server) && server.several_disks) offers.push_back(Offer::kPartOnAnotherDisk);
  return offers;
}

bool TargetWatch::has_new_target(const ClusterView& view) {
  const auto before = std::exchange(targets_, {});
  for (const ServerView& server : view.servers()) {
    std::vector<uint64_t> places = {server.server.value, view.machine_of(server)};
    places.insert(places.end(), server.domain.places().begin(), server.domain.places().end());
    for (const Offer offer : offers_of(server)) {
      for (uint32_t labels = server.labels | 1; labels != 0; labels &= labels - 1) {
        for (size_t level = 0; level < places.size(); ++level) {
          std::set<uint64_t>& targets = targets_[{offer, static_cast<uint8_t>(std::countr_zero(labels)), level}];
          if (targets.size() < kMaxGoal) targets.insert(places[level]);
        }
      }
    }
  }
  return std::ranges::any_of(targets_, [&before](const auto& now) {
    const auto known = before.find(now.first);
    if (known == before.end()) return true;
    return known->second.size() < kMaxGoal && !std::ranges::includes(known->second, now.second);
  });
}

}  // namespace cairn
