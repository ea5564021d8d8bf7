// Keeps files with very many hard links from escaping the quotas of trees.
#pragma once

#include "master/namespace/ops/ops.h"

namespace cairn {

// Whether a new name of the file in `to` could enter a tree with limits without being listed (name_places.h). The file
// would not count there, at the latest once its listed names are removed. Call it after the link count has changed.
// `from`: the directory that the name leaves; 0 for a further name.
bool may_escape_quota(const OpContext& op, const InodeRecord& file, InodeId from, InodeId to);
// kTooManyLinks if a further name in `to` could escape.
Result<void> check_further_name(const OpContext& op, const InodeRecord& file, InodeId to);

}  // namespace cairn
