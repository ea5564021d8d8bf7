#include "master/placement/repair_queue.h"

namespace cairn {

bool RepairQueue::add(Entry entry) {
  auto [known, is_new] = queued_.try_emplace(entry.chunk, entry.need);
  if (!is_new && known->second <= entry.need) return true;
  if (counts_[index(entry.need)] >= max_) {
    if (is_new) queued_.erase(known);
    return false;
  }
  if (!is_new) --counts_[index(known->second)];
  known->second = entry.need;
  ++counts_[index(entry.need)];
  order_[index(entry.need)].push_back(entry.chunk);
  return true;
}

std::vector<RepairQueue::Entry> RepairQueue::take(size_t max) {
  std::vector<Entry> taken;
  for (size_t need = 0; need < kRepairNeeds; ++need) {
    std::deque<ChunkId>& order = order_[need];
    while (!order.empty() && taken.size() < max) {
      const Entry next{.chunk = order.front(), .need = static_cast<RepairNeed>(need)};
      order.pop_front();
      auto found = queued_.find(next.chunk);
      if (found == queued_.end() || found->second != next.need) continue;
      queued_.erase(found);
      --counts_[need];
      taken.push_back(next);
    }
  }
  return taken;
}

}  // namespace cairn
