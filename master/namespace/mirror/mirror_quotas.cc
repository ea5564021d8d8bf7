#include "master/namespace/mirror/mirror_quotas.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>
#include <vector>

#include "common/namespace/mirror_phase.h"
#include "common/namespace/quota_errors.h"
#include "master/namespace/mirror/mirror_change.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/claims.h"

namespace cairn {
namespace {

// As everywhere, a tree that exceeds its limit may stay as it is, or shrink.
Result<void> check_result_fits(const AccountRecord& account, Amount before) {
  const Amount used = taken_of(account);
  for (uint64_t Amount::* part : kAmountParts) {
    const uint64_t limit = account.limits.hard.*part;
    if (limit == 0 || used.*part <= std::max(limit, before.*part)) continue;
    return Error(ErrorCode::kQuota, fmt::format("the new state has {} {}, but the mirror's quota is {}", used.*part,
                                                part == &Amount::bytes ? "bytes" : "files", limit));
  }
  return {};
}

// Users could not free any space while the quotas rested.
void restart_grace_times(Transaction& tx, InodeId top) {
  std::vector<AccountId> exceeded;
  tx.accounts.each([&](AccountId id, const AccountRecord& account) {
    if (account.over_soft_ms != Amount{} && id.kind == AccountKind::kTree &&
        mirror_above(tx, InodeId{id.number}) == top)
      exceeded.push_back(id);
  });
  for (const AccountId id : exceeded) {
    AccountRecord& account = tx.accounts.edit(id);
    account.over_soft_ms = {};
    watch_soft_limits(tx, account);
  }
}

}  // namespace

bool settings_rest(const RecordReader& records, InodeId directory) {
  return records.counters().needs_level_12 && mirror_above(records, directory);
}

bool quota_rests(const RecordReader& records, AccountId id) {
  if (id.kind != AccountKind::kTree || !records.counters().needs_level_12) return false;
  const InodeId top = mirror_above(records, InodeId{id.number});
  return top && top.value != id.number;
}

bool ignores_owner_quotas(const RecordReader& records, const SessionRecord& session) {
  return records.counters().needs_level_12 && is_receiver(session);
}

// Beside its result, a round may have all old files, and the copy of one of them that a new file begins as.
Amount overdraft_of(const RecordReader& records, AccountId id) {
  const TreeRecord* tree = id.kind == AccountKind::kTree ? records.trees.find(InodeId{id.number}) : nullptr;
  Amount amount = tree != nullptr && tree->mirror ? tree->mirror->used_before.value_or(Amount()) : Amount();
  for (uint64_t Amount::* part : kAmountParts)
    amount.*part = 2 * std::min(amount.*part, kNoLimit.*part / 4);
  return amount;
}

// The usage is noted only once in a round. Otherwise a source could raise its overdraft by interrupting the round.
Result<void> settle_quotas(MirrorChangeContext& change) {
  Transaction& tx = change.op.tx;
  if (!tx.counters().needs_level_12) return {};
  const InodeId top = change.asked.directory;
  std::optional<MirrorRecord>& mirror = change.tree.mirror;
  const TreeRecord* stored = tx.trees.find(top);
  const bool changes_role = mirror.has_value() != (stored != nullptr && stored->mirror);
  if (changes_role && tx.counters().trees.limited_trees > 0) {
    ++tx.counters().trees.rules_version;  // mounts must forget which quotas contain each directory
    if (!mirror) restart_grace_times(tx, top);
  }
  if (!mirror) return {};
  if (change.asked.change == MirrorChange::kResync) mirror->used_before.reset();  // half of a round is now old, too
  const std::optional<Amount> before = std::exchange(mirror->used_before, std::nullopt);
  const AccountRecord* account = tx.accounts.find({AccountKind::kTree, top.value});
  if (account == nullptr || account->is_counting()) return {};
  if (!mirror->round) {
    if (!before || stored == nullptr) return {};
    // A resync may have begun in the overdraft of another round.
    return check_result_fits(*account, phase_of(stored->mirror) == MirrorPhase::kResyncing ? Amount() : *before);
  }
  if (mirror->round->revert_from == 0) mirror->used_before = before.value_or(taken_of(*account));
  return {};
}

}  // namespace cairn
