// Decides whether a change of quotas must freeze the mounts (docs/decisions/021-quotas.md). Pure.
#pragma once

#include "common/proto/messages.h"
#include "master/namespace/record_reader.h"

namespace cairn {

// Sets SetQuotaOp::relaxes and CreateTreeOp::first_limits; other operations stay as they are. The records may be
// outdated, because the state machine refuses an operation that lacks a necessary freeze.
void decide_quota_freeze(const RecordReader& records, MetaOp& op);

}  // namespace cairn
