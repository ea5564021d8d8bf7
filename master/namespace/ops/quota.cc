// Creates accounts and sets their limits, and gives mounts escrow (accounts.h).
#include <algorithm>
#include <vector>

#include "common/namespace/quota_errors.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

// A session gets an eighth of what is left, so that many mounts can work, and little must be reclaimed near the limit.
constexpr uint64_t kEscrowShare = 8;
constexpr Amount kEscrowMax{.bytes = 256 << 20, .files = 4096};

Result<void> check_quota(const Transaction& tx, const SetQuotaOp& set, AccountId id) {
  if (!set.user.admin) return Error(ErrorCode::kPermission, "only root may do this");
  const Limits limits = set.limits.value_or(Limits());
  for (uint64_t Amount::* part : kAmountParts) {
    if (limits.hard.*part != 0 && limits.soft.*part > limits.hard.*part)
      return Error(ErrorCode::kInvalid, "a soft limit must not be above the hard limit");
    if (std::max(limits.hard.*part, limits.soft.*part) >= kNoLimit.*part / 2 || limits.grace_ms > kTreeTimeMaxMs)
      return Error(ErrorCode::kInvalid, "the limit or the grace time is too large");
  }
  if (set.remove && !tx.accounts.find(id)) return Error(ErrorCode::kNotFound, "it has no quota and no accounting");
  if (!tx.accounts.find(id) && tx.accounts.size() >= kTreesMax)
    return Error(ErrorCode::kNoSpace, "the cluster has 100,000 accounts, the maximum");
  if (Result<void> ready = check_name_index(tx); !ready) return ready;
  return check_frozen(tx, set.sessions_below);
}

void open_account(Transaction& tx, AccountId id, const InodeRecord& directory) {
  AccountRecord& account = tx.accounts.edit(id);
  account.created_index = tx.context().index;
  if (id.kind == AccountKind::kTree && directory.attributes.size == 0) {
    account.usage = usage_of(directory);
    account.counted_below = kAllCounted;
  } else {
    ++tx.counters().trees.counting;
  }
  if (tx.counters().trees.upgraded) account.held_below = account.counted_below;
  tx.known_trees.clear();
}

// Session 0: that of all sessions.
void drop_escrow(Transaction& tx, SessionId session) {
  auto is_dropped = [session](const AccountRecord::Escrow& escrow) { return !session || escrow.session == session; };
  std::vector<AccountId> accounts;
  tx.accounts.each([&](AccountId id, const AccountRecord& account) {
    if (std::ranges::any_of(account.escrow, is_dropped)) accounts.push_back(id);
  });
  for (AccountId id : accounts)
    std::erase_if(tx.accounts.edit(id).escrow, is_dropped);
}

}  // namespace

// All mounts are frozen, and have reported what they had taken from their escrow. They drop the rest when they learn of
// the new rules.
Result<MutationReply> apply_op(OpContext& op, const SetQuotaOp& set) {
  Transaction& tx = op.tx;
  Result<InodeRecord> directory = find_directory(tx, set.directory);
  if (!directory) return directory.error();
  const bool tree = set.account.kind == AccountKind::kTree;
  const AccountId id = tree ? AccountId{AccountKind::kTree, set.directory.value} : set.account;
  if (Result<void> allowed = check_quota(tx, set, id); !allowed) return allowed.error();
  TreeCounters& counters = tx.counters().trees;
  ++counters.rules_version;
  drop_escrow(tx, {});
  if (set.remove) {
    erase_account(tx, id);
    return MutationReply{};
  }
  if (!tx.accounts.find(id)) open_account(tx, id, *directory);
  AccountRecord& account = tx.accounts.edit(id);
  uint64_t& limited = tree ? counters.limited_trees : counters.limited_owners;
  limited -= account.limits.any() ? 1 : 0;
  account.limits = set.limits.value_or(account.limits);
  limited += account.limits.any() ? 1 : 0;
  watch_soft_limits(tx, account);
  return MutationReply{};
}

// Beyond a soft limit a session gets only what it needs, so that it cannot write on after the grace time.
Result<MutationReply> apply_op(OpContext& op, const EscrowOp& escrow) {
  Transaction& tx = op.tx;
  MutationReply reply;
  if (escrow.give_back) {
    drop_escrow(tx, op.session);
    return reply;
  }
  reply.escrow = kNoLimit;
  if (const AccountRecord* found = tx.accounts.find(escrow.account); !found || !found->limits.any()) return reply;
  if (escrow.amount.bytes > kNoLimit.bytes || escrow.amount.files > kNoLimit.files) return ErrorCode::kInvalid;
  if (Result<void> fits = check_limits(tx, escrow.account, escrow.amount, true); !fits) return fits.error();
  AccountRecord& account = tx.accounts.edit(escrow.account);
  std::erase_if(account.escrow, [&](const AccountRecord::Escrow& one) { return !tx.is_alive(one.session); });
  const Amount used = taken_of(account), promised = escrow_of(tx, account);
  auto own = std::ranges::find(account.escrow, op.session, &AccountRecord::Escrow::session);
  if (own == account.escrow.end()) own = account.escrow.insert(own, {op.session, {}});
  for (uint64_t Amount::* part : kAmountParts) {
    const uint64_t limit = account.limits.soft.*part != 0 ? account.limits.soft.*part : account.limits.hard.*part;
    if (limit == 0) continue;
    const uint64_t left = limit - std::min(limit, used.*part + promised.*part);
    const uint64_t share =
        escrow.exact || escrow.amount.*part == 0 ? 0 : std::min(left / kEscrowShare, kEscrowMax.*part);
    reply.escrow.*part = std::max(escrow.amount.*part, share);
    own->amount.*part += reply.escrow.*part;
  }
  if (own->amount == Amount{}) account.escrow.erase(own);
  return reply;
}

}  // namespace cairn
