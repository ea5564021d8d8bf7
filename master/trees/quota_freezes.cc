#include "master/trees/quota_freezes.h"

#include <variant>

#include "master/namespace/ops/ops.h"

namespace cairn {

void decide_quota_freeze(const RecordReader& records, MetaOp& op) {
  if (auto* set = std::get_if<SetQuotaOp>(&op)) set->relaxes = relaxes_limits(records, *set);
  if (auto* create = std::get_if<CreateTreeOp>(&op))
    create->first_limits = create->user.admin && create->limits.any() && !records.counters().trees.rules().tree_limits;
}

}  // namespace cairn
