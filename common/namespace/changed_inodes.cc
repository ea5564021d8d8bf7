#include "common/namespace/changed_inodes.h"

namespace cairn {

std::optional<SnapshotChangesRequest> ChangedInodes::next_request() {
  if (!from_ && unasked_.empty()) return std::nullopt;
  SnapshotChangesRequest request{.one_epoch = one_epoch_, .other_epoch = other_epoch_, .from = from_.value_or("")};
  while (!from_ && !unasked_.empty() && request.parents_of.size() < kParentsAskedMax) {
    request.parents_of.push_back(unasked_.back());
    unasked_.pop_back();
  }
  return request;
}

void ChangedInodes::add(const SnapshotChangesReply& reply) {
  changed_.insert(reply.changed.begin(), reply.changed.end());
  written_.insert(reply.written.begin(), reply.written.end());
  for (const uint64_t parent : reply.parents) {
    if (above_.insert(parent).second) unasked_.push_back(parent);
  }
  parents_unknown_ = parents_unknown_ || reply.parents_unknown;
  from_ = reply.next.empty() ? std::nullopt : std::optional(reply.next);
}

}  // namespace cairn
