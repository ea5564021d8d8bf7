#include "master/leases/deferred_recalls.h"

#include <algorithm>

namespace cairn {

void DeferredRecalls::add(InodeId inode, RecallKind kind, bool owner_changes) {
  const Missed attributes = owner_changes ? Missed::kOwner : Missed::kAttributes;
  Missed& noted = unsent_[inode];
  noted = std::max(noted, ends_lease(kind) ? Missed::kEverything : attributes);
}

std::optional<Recall> DeferredRecalls::send_next(size_t sent_max) {
  if (unsent_.empty() || sent_ >= sent_max) return std::nullopt;
  const auto [inode, missed] = *unsent_.begin();
  unsent_.erase(unsent_.begin());
  ++sent_;
  Recall recall{.kind = missed == Missed::kEverything ? RecallKind::kContent : RecallKind::kAttributes, .inode = inode};
  recall.owner_changes = missed == Missed::kOwner;
  return recall;
}

}  // namespace cairn
