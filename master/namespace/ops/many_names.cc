#include "master/namespace/ops/many_names.h"

#include <algorithm>
#include <vector>

#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/name_places.h"

namespace cairn {

// Masters of 0.5.0 would not refuse the name. A program was already told that a change in a journal has succeeded, and
// a mirror must equal its source.
bool may_escape_quota(const OpContext& op, const InodeRecord& file, InodeId from, InodeId to) {
  if (file.names.size() < kNamePlacesMax || file.attributes.nlink <= kNamePlacesMax) return false;
  if (!op.tx.counters().needs_level_12 || op.in_journal || is_receiver(op.record)) return false;
  const std::vector<InodeId> earlier = from ? trees_above(op.tx, from) : std::vector<InodeId>();
  return std::ranges::any_of(trees_above(op.tx, to), [&](InodeId tree) {
    return !std::ranges::binary_search(earlier, tree) && has_acting_limits(op.tx, {AccountKind::kTree, tree.value});
  });
}

Result<void> check_further_name(const OpContext& op, const InodeRecord& file, InodeId to) {
  if (!may_escape_quota(op, file, {}, to)) return {};
  return Error(ErrorCode::kTooManyLinks, "in a tree with a quota, a file can have at most 1,024 names");
}

}  // namespace cairn
