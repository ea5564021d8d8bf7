// Creates accounts, also with a new directory, sets their limits, and gives mounts escrow (accounts.h).
#include <algorithm>
#include <vector>

#include "common/namespace/quota_errors.h"
#include "master/namespace/mirror/mirror_quotas.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

// A session gets an eighth of what is left, so that many mounts can work, and little must be reclaimed near the limit.
constexpr uint64_t kEscrowShare = 8;
constexpr Amount kEscrowMax{.bytes = 256 << 20, .files = 4096};

AccountId account_named_by(const SetQuotaOp& set) {
  return set.account.kind == AccountKind::kTree ? AccountId{AccountKind::kTree, set.directory.value} : set.account;
}

Result<void> check_quota(const Transaction& tx, const SetQuotaOp& set, AccountId id) {
  if (!set.user.admin) return Error(ErrorCode::kPermission, "only root may do this");
  if (Result<void> valid = check_valid(set.limits.value_or(Limits())); !valid) return valid;
  if (set.remove && !tx.accounts.find(id)) return Error(ErrorCode::kNotFound, "it has no quota and no accounting");
  if (!tx.accounts.find(id) && tx.accounts.size() >= kTreesMax)
    return Error(ErrorCode::kNoSpace, "the cluster has 100,000 accounts, the maximum");
  if (Result<void> ready = check_name_index(tx); !ready) return ready;
  return check_frozen(tx, set.sessions_below);
}

// Session 0: that of all sessions, except the lapsed ones. These may not have reported what they have taken.
void drop_escrow(Transaction& tx, SessionId session) {
  auto is_dropped = [&tx, session](const AccountRecord::Escrow& escrow) {
    if (session) return escrow.session == session;
    const std::optional<SessionRecord> holder = tx.session(escrow.session);
    return !holder || holder->ended || !holder->lapsed;
  };
  std::vector<AccountId> accounts;
  tx.accounts.each([&](AccountId id, const AccountRecord& account) {
    if (std::ranges::any_of(account.escrow, is_dropped)) accounts.push_back(id);
  });
  for (AccountId id : accounts)
    std::erase_if(tx.accounts.edit(id).escrow, is_dropped);
}

}  // namespace

Result<void> check_valid(const Limits& limits) {
  for (uint64_t Amount::* part : kAmountParts) {
    if (limits.hard.*part != 0 && limits.soft.*part > limits.hard.*part)
      return Error(ErrorCode::kInvalid, "a soft limit must not be above the hard limit");
    if (std::max(limits.hard.*part, limits.soft.*part) >= kNoLimit.*part / 2 || limits.grace_ms > kTreeTimeMaxMs)
      return Error(ErrorCode::kInvalid, "the limit or the grace time is too large");
  }
  return {};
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

void put_limits(Transaction& tx, AccountId id, const Limits& limits) {
  TreeCounters& counters = tx.counters().trees;
  AccountRecord& account = tx.accounts.edit(id);
  uint64_t& limited = id.kind == AccountKind::kTree ? counters.limited_trees : counters.limited_owners;
  limited -= account.limits.any() ? 1 : 0;
  account.limits = limits;
  limited += account.limits.any() ? 1 : 0;
  watch_soft_limits(tx, account);
}

// A limit where there was none is stricter: mounts have unlimited escrow for such a part.
bool relaxes_limits(const RecordReader& records, const SetQuotaOp& set) {
  const AccountRecord* account = records.accounts.find(account_named_by(set));
  if (set.remove || !set.limits || !set.limits->any() || !account) return false;
  const Limits& before = account->limits;
  const Limits& after = *set.limits;
  const auto is_stricter = [](uint64_t from, uint64_t to) { return to != 0 && (from == 0 || to < from); };
  for (uint64_t Amount::* part : kAmountParts) {
    if (is_stricter(before.hard.*part, after.hard.*part) || is_stricter(before.soft.*part, after.soft.*part))
      return false;
  }
  return after.soft == Amount{} || after.grace_ms >= before.grace_ms;
}

// Relaxed limits leave all terms and escrow valid. For other changes all mounts are frozen, and have reported what they
// had taken from their escrow. They drop the rest when they learn of the new rules.
Result<MutationReply> apply_op(OpContext& op, const SetQuotaOp& set) {
  Transaction& tx = op.tx;
  Result<InodeRecord> directory = find_directory(tx, set.directory);
  if (!directory) return directory.error();
  const AccountId id = account_named_by(set);
  if (Result<void> allowed = check_quota(tx, set, id); !allowed) return allowed.error();
  const bool limits_tree = id.kind == AccountKind::kTree && set.limits && set.limits->any();
  if (limits_tree && set.directory != kRootInode && !tx.counters().needs_level_12) {
    const Result<void> outside = check_outside_mirrors(tx, directory->parent, "it can have a quota only at its top");
    if (!outside) return outside.error();
  }
  if (set.relaxes && !relaxes_limits(tx, set)) return Error(ErrorCode::kAgain, "the quota has just been changed");
  if (!set.relaxes) {
    ++tx.counters().trees.rules_version;
    drop_escrow(tx, {});
  }
  if (set.remove) {
    erase_account(tx, id);
    return MutationReply{};
  }
  if (!tx.accounts.find(id)) open_account(tx, id, *directory);
  put_limits(tx, id, set.limits.value_or(tx.accounts.find(id)->limits));
  return MutationReply{};
}

// No mount has terms or escrow for a new directory, so the rules change only if a feature comes into use. Mounts do not
// ask for terms until a tree has limits, so they must be frozen for the first one.
Result<MutationReply> apply_op(OpContext& op, const CreateTreeOp& create) {
  Transaction& tx = op.tx;
  const SetQuotaOp quota{.limits = create.limits, .user = create.user, .sessions_below = create.sessions_below};
  if (Result<void> allowed = check_quota(tx, quota, account_named_by(quota)); !allowed) return allowed.error();
  const TreeRules rules = tx.counters().trees.rules();
  const CreateOp directory{.parent = create.directory,
                           .name = create.name,
                           .type = FileType::kDirectory,
                           .mode = create.mode,
                           .uid = create.user.uid,
                           .gid = create.user.gid};
  Result<MutationReply> reply = apply_op(op, directory);
  if (!reply) return reply;
  if (create.limits.any() && !rules.tree_limits && !create.first_limits)
    return Error(ErrorCode::kAgain, "the last quota of a directory has just been removed");
  const InodeId made = reply->attributes.inode;
  const AccountId id{AccountKind::kTree, made.value};
  open_account(tx, id, InodeRecord{.attributes = reply->attributes});
  put_limits(tx, id, create.limits);
  if (create.trash_ms) {
    const SetTreeOp settings{.directory = made, .trash_ms = create.trash_ms, .user = create.user};
    if (Result<void> stored = store_settings(op, settings); !stored) return stored.error();
  }
  TreeCounters& counters = tx.counters().trees;
  if (counters.rules() != rules) ++counters.rules_version;
  return reply;
}

// Beyond a soft limit, the leader reclaims the escrow when the grace time ends. Masters up to 0.5.0 do not, so with
// them a session gets only what it needs there.
Result<MutationReply> apply_op(OpContext& op, const EscrowOp& escrow) {
  Transaction& tx = op.tx;
  MutationReply reply;
  if (escrow.give_back) {
    drop_escrow(tx, op.session);
    return reply;
  }
  reply.escrow = kNoLimit;
  if (!has_acting_limits(tx, escrow.account)) return reply;
  if (escrow.account.kind != AccountKind::kTree && ignores_owner_quotas(tx, op.record)) return reply;
  if (escrow.amount.bytes > kNoLimit.bytes || escrow.amount.files > kNoLimit.files) return ErrorCode::kInvalid;
  const Result<void> fits = check_limits(tx, escrow.account, escrow.amount, true);
  if (!fits && !is_reverting(tx, op.session, op.record)) return fits.error();
  AccountRecord& account = tx.accounts.edit(escrow.account);
  std::erase_if(account.escrow, [&](const AccountRecord::Escrow& one) { return !keeps_escrow(tx, one.session); });
  const Amount used = taken_of(account), promised = escrow_of(tx, account);
  auto own = std::ranges::find(account.escrow, op.session, &AccountRecord::Escrow::session);
  if (own == account.escrow.end()) own = account.escrow.insert(own, {op.session, {}});
  for (uint64_t Amount::* part : kAmountParts) {
    const uint64_t limit = account.limits.soft.*part != 0 ? account.limits.soft.*part : account.limits.hard.*part;
    if (limit == 0) continue;
    const uint64_t hard = account.limits.hard.*part != 0 ? account.limits.hard.*part : kNoLimit.*part;
    const uint64_t overdraft = overdraft_of(tx, escrow.account).*part;
    const uint64_t most = (tx.counters().needs_level_12 ? hard : limit) + overdraft;
    const uint64_t left = std::min(most - std::min(most, used.*part + promised.*part), limit + overdraft);
    const uint64_t share =
        escrow.exact || escrow.amount.*part == 0 ? 0 : std::min(left / kEscrowShare, kEscrowMax.*part);
    reply.escrow.*part = std::max(escrow.amount.*part, share);
    own->amount.*part += reply.escrow.*part;
  }
  if (own->amount == Amount{}) account.escrow.erase(own);
  return reply;
}

}  // namespace cairn
