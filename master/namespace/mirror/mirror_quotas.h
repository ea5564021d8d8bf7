// How quotas and other settings act in a mirror (docs/decisions/058-settings-in-mirrors.md). Whether a setting *rests*
// follows from its place in the tree, and is not stored. None of this applies before CounterRecord::needs_level_12.
#pragma once

#include "master/namespace/transaction.h"

namespace cairn {

struct MirrorChangeContext;

// Whether the directory is a mirror, or lies in one. Its trash time and its schedule then rest.
bool settings_rest(const RecordReader& records, InodeId directory);
// Whether the account is that of a directory below a mirror's top. It is kept up to date, but limits nothing.
bool quota_rests(const RecordReader& records, AccountId id);
// Whether the quotas of users and groups do not limit this session.
bool ignores_owner_quotas(const RecordReader& records, const SessionRecord& session);
// By how much the account may exceed its limits until the end of a round. Zero except at a mirror's top.
Amount overdraft_of(const RecordReader& records, AccountId id);

// Call this after each change, before its tree is stored. kQuota if it ends a round whose result does not fit.
Result<void> settle_quotas(MirrorChangeContext& change);

}  // namespace cairn
