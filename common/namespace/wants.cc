#include "common/namespace/wants.h"

#include <algorithm>

#include "common/namespace/operations.h"
#include "common/namespace/snapshot_inodes.h"

namespace cairn {

bool changes(Need need) {
  return need >= Need::kWrite;
}

bool changes_snapshot(const std::vector<Want>& wants) {
  return std::ranges::any_of(wants, [](const Want& want) { return changes(want.need) && in_snapshot(want.inode); });
}

std::vector<Want> wants_of(const MetaOp& op) {
  return describe(op).rights;
}

std::vector<Want> wants_of(const GetXattrRequest& request) {
  const Need need = request.name.starts_with("user.")      ? Need::kRead
                    : request.name.starts_with("trusted.") ? Need::kRootSees
                                                           : Need::kSee;
  return {{.inode = request.inode, .need = need}};
}

}  // namespace cairn
