#include "master/namespace/trees/accounts.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/namespace/quota_errors.h"
#include "master/namespace/mirror/mirror_quotas.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/tree_walk.h"

namespace cairn {
namespace {

constexpr uint64_t kMovedAtOnce = 8192;  // entries that a rename counts itself, in some milliseconds
// After the end of a session. Chunks whose servers are down must not block a quota until the writers' deadlines.
constexpr uint64_t kEscrowForRecoveryMs = 20'000;

bool counts_alike(const InodeRecord& a, const InodeRecord& b) {
  return usage_of(a) == usage_of(b) && a.attributes.uid == b.attributes.uid && a.attributes.gid == b.attributes.gid &&
         a.parent == b.parent && a.names == b.names && held_bytes_of(a) == held_bytes_of(b) && a.nameless == b.nameless;
}

using AccountChanges = std::map<AccountId, AccountChange>;

// `sign`: 1 or -1. Leaves out the sums whose count has not reached the inode.
void add_inode(const Transaction& tx, AccountChanges& changes, const InodeRecord& inode, int sign) {
  const uint64_t number = inode.attributes.inode.value;
  for (AccountId id : accounts_of(tx, inode)) {
    const AccountRecord& account = *tx.accounts.find(id);
    if (number < account.counted_below) add_usage(changes[id].usage, usage_of(inode), sign);
    if (number < account.held_below.value_or(0))
      changes[id].held_bytes += static_cast<uint64_t>(sign) * held_bytes_of(inode);
  }
}

AccountRecord& change_account(Transaction& tx, AccountId id, const AccountChange& change) {
  AccountRecord& account = tx.accounts.edit(id);
  add_usage(account.usage, change.usage, 1);
  account.held_bytes += change.held_bytes;
  watch_soft_limits(tx, account);
  return account;
}

// Also notes the growth that the operation must pay for.
void change_accounts(Transaction& tx, const AccountChanges& changes) {
  for (const auto& [id, change] : changes) {
    if (change.usage == Usage{} && change.held_bytes == 0) continue;
    change_account(tx, id, change);
    if (!has_acting_limits(tx, id)) continue;
    add_usage(tx.growth[id].usage, change.usage, 1);
    tx.growth[id].held_bytes += change.held_bytes;
  }
}

// A difference modulo 2^64, or 0 if it is negative.
uint64_t increase(uint64_t difference) {
  return static_cast<int64_t>(difference) > 0 ? difference : 0;
}

Amount sum_escrow(const AccountRecord& account, const std::function<bool(SessionId)>& is_alive) {
  Amount sum;
  for (const AccountRecord::Escrow& escrow : account.escrow) {
    if (!is_alive(escrow.session)) continue;
    sum.bytes += escrow.amount.bytes;
    sum.files += escrow.amount.files;
  }
  return sum;
}

// `used` includes `more`.
Result<void> check_used(const RecordReader& records, AccountId id, Amount used, Amount more, Amount escrow) {
  const AccountRecord& account = *records.accounts.find(id);
  const Amount overdraft = overdraft_of(records, id);
  // The grace time of a mirror's top would end at another moment than that of its source.
  const bool soft_limits_rest =
      account.over_soft_ms != Amount{} && id.kind == AccountKind::kTree && settings_rest(records, InodeId{id.number});
  Result<void> result;
  for (uint64_t Amount::* part : kAmountParts) {
    const uint64_t limit = soft_limits_rest ? account.limits.hard.*part : present_limit(records, account, part);
    if (limit == 0 || more.*part == 0) continue;
    const bool of_bytes = part == &Amount::bytes;
    const uint64_t most = limit + overdraft.*part;
    if (of_bytes && used.bytes > most && used.bytes - most <= account.held_bytes) return quota_held(id, limit);
    if (used.*part > most) return quota_reached(id, of_bytes, limit);
    if (escrow.*part > most - used.*part) result = escrow_in_the_way(id);
  }
  return result;
}

// The trees with an account that contain only one of the two directories.
std::vector<InodeId> trees_between(const Transaction& tx, InodeId from, InodeId to) {
  std::vector<InodeId> trees;
  std::ranges::set_symmetric_difference(trees_above(tx, from), trees_above(tx, to), std::back_inserter(trees));
  return trees;
}

void count_again(Transaction& tx, InodeId tree) {
  AccountRecord& account = tx.accounts.edit({AccountKind::kTree, tree.value});
  if (!account.is_counting()) ++tx.counters().trees.counting;
  account.usage = {};
  account.held_below = account.counted_below = account.held_bytes = account.inodes_seen = 0;
}

void take_escrow(Transaction& tx, AccountId id, SessionId session, Amount amount) {
  std::vector<AccountRecord::Escrow>& escrow = tx.accounts.edit(id).escrow;
  auto own = std::ranges::find(escrow, session, &AccountRecord::Escrow::session);
  if (own == escrow.end()) return;
  for (uint64_t Amount::* part : kAmountParts)
    own->amount.*part -= std::min(own->amount.*part, amount.*part);
  if (own->amount == Amount{}) escrow.erase(own);
}

}  // namespace

std::vector<InodeId> trees_above(const RecordReader& records, InodeId directory) {
  std::vector<InodeId> trees;
  if (records.accounts.empty()) return trees;
  if (auto known = records.known_trees.find(directory); known != records.known_trees.end()) return known->second;
  records.each_above(directory, [&](InodeId above) {
    if (records.accounts.find({AccountKind::kTree, above.value})) trees.push_back(above);
    return true;
  });
  std::ranges::sort(trees);
  records.known_trees[directory] = trees;
  return trees;
}

std::vector<AccountId> accounts_of(const RecordReader& records, const InodeRecord& inode) {
  const Attributes& a = inode.attributes;
  if (records.accounts.empty() || (usage_of(inode) == Usage{} && !inode.nameless)) return {};
  std::vector<AccountId> accounts{
      {AccountKind::kTree, a.inode.value}, {AccountKind::kUser, a.uid}, {AccountKind::kGroup, a.gid}};
  std::erase_if(accounts, [&](AccountId id) { return !records.accounts.find(id); });
  for (InodeId directory : parents_of(inode).directories) {
    for (InodeId tree : trees_above(records, directory))
      accounts.push_back({AccountKind::kTree, tree.value});
  }
  for (InodeId tree : inode.nameless ? inode.nameless->trees : std::vector<InodeId>()) {
    const AccountRecord* account = records.accounts.find({AccountKind::kTree, tree.value});
    if (account && inode.nameless->counts_for(*account)) accounts.push_back({AccountKind::kTree, tree.value});
  }
  std::ranges::sort(accounts);
  accounts.erase(std::ranges::unique(accounts).begin(), accounts.end());
  return accounts;
}

Usage usage_of(const InodeRecord& inode) {
  const Attributes& a = inode.attributes;
  if (a.nlink == 0 || is_kept_dump(a.inode)) return {};
  if (a.type == FileType::kDirectory) return {.directories = 1};
  return {.files = 1,
          .bytes = a.type == FileType::kRegular ? a.size : 0,
          .stored_bytes = a.goal.stored_bytes(a.allocated_bytes)};
}

uint64_t reserved_to(const InodeRecord& inode) {
  return inode.reserved.end() > whole_blocks(inode.attributes.size) ? inode.reserved.end() : 0;
}

uint64_t held_bytes_of(const InodeRecord& inode) {
  const Attributes& a = inode.attributes;
  const uint64_t end = std::max(a.size, reserved_to(inode));
  if (a.nlink > 0) return end - a.size;
  return inode.nameless ? end - std::min(end, inode.nameless->start_bytes) : 0;
}

void add_usage(Usage& sum, const Usage& usage, int sign) {
  const auto times = static_cast<uint64_t>(sign);
  sum.files += times * usage.files;
  sum.directories += times * usage.directories;
  sum.bytes += times * usage.bytes;
  sum.stored_bytes += times * usage.stored_bytes;
}

// An account that was created in the same log entry may be the successor of the one that the entry names.
bool has_counted(const AccountRecord& account, const TrashRecord& entry) {
  return account.created_index < entry.removed_index;
}

Amount amount_of(const Usage& usage) {
  return {.bytes = usage.bytes, .files = usage.files + usage.directories};
}

Amount taken_of(const AccountRecord& account) {
  Amount taken = amount_of(account.usage);
  taken.bytes += account.held_bytes;
  return taken;
}

uint64_t present_limit(const RecordReader& records, const AccountRecord& account, uint64_t Amount::* part) {
  const uint64_t over_ms = account.over_soft_ms.*part;
  const bool expired = over_ms != 0 && over_ms + account.limits.grace_ms <= records.counters().log_time_ms;
  return expired ? account.limits.soft.*part : account.limits.hard.*part;
}

bool has_acting_limits(const RecordReader& records, AccountId id) {
  const AccountRecord* account = records.accounts.find(id);
  return account != nullptr && account->limits.any() && !quota_rests(records, id);
}

void count_change(Transaction& tx, const InodeRecord* before, const InodeRecord* after) {
  if (tx.accounts.empty() || (before && after && counts_alike(*before, *after))) return;
  AccountChanges changes;
  if (before) add_inode(tx, changes, *before, -1);
  if (after) add_inode(tx, changes, *after, 1);
  change_accounts(tx, changes);
}

bool may_move_directory(const Transaction& tx, InodeId from, InodeId to) {
  return std::ranges::all_of(trees_between(tx, from, to), [&](InodeId tree) {
    return tx.counters().trees.upgraded && !has_acting_limits(tx, {AccountKind::kTree, tree.value});
  });
}

void put_moved_inode(Transaction& tx, const InodeRecord& inode, InodeId from) {
  if (inode.attributes.type != FileType::kDirectory) return tx.put_inode(inode);
  const std::vector<InodeId> trees = trees_between(tx, from, inode.parent);
  if (trees.empty()) return tx.put_inode(inode);
  AccountChanges changes;
  std::vector<InodeRecord> below;
  TreeWalk walk(inode.attributes.inode);
  walk.run(tx, kMovedAtOnce, [&](const InodeRecord& one) { add_inode(tx, changes, below.emplace_back(one), -1); });
  tx.put_inode(inode);
  tx.known_trees.clear();
  if (!walk.done()) {
    for (InodeId tree : trees)
      count_again(tx, tree);
    return;
  }
  for (const InodeRecord& one : below)
    add_inode(tx, changes, one, 1);
  change_accounts(tx, changes);
}

// The trees are stored, because the file's last directory may be removed, too.
void limit_nameless(const Transaction& tx, InodeRecord& inode) {
  const TreeCounters& counters = tx.counters().trees;
  const bool limits = counters.limited_trees > 0 || counters.limited_owners > 0;
  if (!counters.upgraded || !limits || inode.attributes.type != FileType::kRegular) return;
  inode.nameless = Nameless{.start_bytes = std::max(inode.attributes.size, reserved_to(inode)),
                            .trees = trees_above(tx, inode.parent),
                            .index = tx.context().index};
}

void begin_counting_held(Transaction& tx) {
  std::vector<AccountId> old;
  tx.accounts.each([&](AccountId id, const AccountRecord& account) {
    if (!account.held_below) old.push_back(id);
  });
  for (AccountId id : old) {
    AccountRecord& account = tx.accounts.edit(id);
    if (!account.is_counting()) ++tx.counters().trees.counting;
    account.held_below = 0;
  }
}

// Goes through all inodes by number, for several accounts together. Those whose limits act come first, then the
// most advanced of the others: renames can restart their counts again and again.
void count_accounts(Transaction& tx, uint32_t budget) {
  AccountChanges found;
  uint64_t counting = 0, best_rank = 0;
  tx.accounts.each([&](AccountId id, const AccountRecord& account) {
    if (!account.is_counting()) return;
    ++counting;
    const uint64_t rank =
        has_acting_limits(tx, id) || !tx.counters().trees.upgraded ? kAllCounted : account.count_from();
    if (rank > best_rank) found.clear();
    best_rank = std::max(best_rank, rank);
    if (rank == best_rank) found[id] = {};
  });
  uint64_t from = kAllCounted;
  for (const auto& [id, sums] : found)
    from = std::min(from, tx.accounts.find(id)->count_from());
  uint64_t next = kAllCounted;
  uint32_t seen = 0;
  tx.scan(keys::prefix(keys::Kind::kInode), keys::inode(InodeId{from}),
          [&](std::string_view key, std::string_view value) {
            const InodeId id{keys::first_id(key)};
            if (seen++ == budget) next = id.value;
            std::optional<InodeRecord> inode = next == kAllCounted ? tx.decoded<InodeRecord>(value) : std::nullopt;
            if (!inode) return false;
            inode->attributes.inode = id;
            for (AccountId account : accounts_of(tx, *inode)) {
              const auto sums = found.find(account);
              if (sums == found.end()) continue;
              const AccountRecord& record = *tx.accounts.find(account);
              if (id.value >= record.counted_below) add_usage(sums->second.usage, usage_of(*inode), 1);
              if (id.value >= record.held_below.value_or(kAllCounted)) sums->second.held_bytes += held_bytes_of(*inode);
            }
            return true;
          });
  for (const auto& [id, sums] : found) {
    AccountRecord& account = change_account(tx, id, sums);
    if (account.counted_below < next) account.inodes_seen += seen;
    account.counted_below = std::max(account.counted_below, next);
    if (account.held_below) account.held_below = std::max(*account.held_below, next);
  }
  if (next == kAllCounted) tx.counters().trees.counting = counting - found.size();
}

void count_small_tree(Transaction& tx, const InodeRecord& directory, uint64_t budget) {
  const AccountId id{AccountKind::kTree, directory.attributes.inode.value};
  if (!tx.accounts.find(id)->is_counting()) return;
  AccountChange sums{.usage = usage_of(directory)};
  TreeWalk walk(directory.attributes.inode);
  walk.run(tx, budget, [&](const InodeRecord& inode) {
    if (std::ranges::count(accounts_of(tx, inode), id) == 0) return;  // it has more names than it knows
    add_usage(sums.usage, usage_of(inode), 1);
    sums.held_bytes += held_bytes_of(inode);
  });
  if (!walk.done()) return;
  AccountRecord& account = change_account(tx, id, sums);
  account.held_below = account.counted_below = kAllCounted;
  --tx.counters().trees.counting;
}

void watch_soft_limits(const Transaction& tx, AccountRecord& account) {
  const Amount used = taken_of(account);
  for (uint64_t Amount::* part : kAmountParts) {
    uint64_t& over_ms = account.over_soft_ms.*part;
    if (account.limits.soft.*part == 0 || used.*part <= account.limits.soft.*part) {
      over_ms = 0;
    } else if (over_ms == 0) {
      over_ms = tx.counters().log_time_ms + 1;  // the change that exceeds the limit is always in time
    }
  }
}

void erase_account(Transaction& tx, AccountId id) {
  const AccountRecord* account = tx.accounts.find(id);
  if (!account) return;
  TreeCounters& counters = tx.counters().trees;
  if (account->limits.any()) --(id.kind == AccountKind::kTree ? counters.limited_trees : counters.limited_owners);
  if (account->is_counting()) --counters.counting;
  tx.accounts.erase(id);
  tx.growth.erase(id);
  tx.known_trees.clear();
}

bool keeps_escrow(const Transaction& tx, SessionId session) {
  if (tx.is_alive(session)) return true;
  const CounterRecord& counters = tx.counters();
  const std::optional<SessionRecord> ended = counters.needs_level_12 ? tx.session(session) : std::nullopt;
  const std::optional<ClusterRecord> cluster = tx.cluster();
  if (!ended || !cluster) return false;
  const uint64_t end_ms = std::max(ended->renewed_ms, counters.term_began_ms) + cluster->session_ms;
  return counters.log_time_ms < end_ms + kEscrowForRecoveryMs &&
         tx.has_prefix(keys::prefix(keys::Kind::kOpenChunk, session.value));
}

Amount escrow_of(const Transaction& tx, const AccountRecord& account) {
  return sum_escrow(account, [&](SessionId session) { return keeps_escrow(tx, session); });
}

Result<void> check_limits(const Transaction& tx, AccountId id, Amount more, bool beside_escrow) {
  const AccountRecord& account = *tx.accounts.find(id);
  const Amount used = taken_of(account), escrow = beside_escrow ? escrow_of(tx, account) : Amount{};
  return check_used(tx, id, {used.bytes + more.bytes, used.files + more.files}, more, escrow);
}

Result<void> check_stored_limits(const RecordReader& records, AccountId id, Amount more) {
  const AccountRecord* account = records.accounts.find(id);
  if (!account) return {};
  const Amount used = taken_of(*account);
  const Amount escrow = sum_escrow(*account, [&](SessionId session) {
    const std::optional<SessionRecord> record = records.find<SessionRecord>(keys::session(session));
    return record && !record->ended;
  });
  return check_used(records, id, {used.bytes + more.bytes, used.files + more.files}, more, escrow);
}

Result<void> pay(Transaction& tx, SessionId session, Payment payment) {
  Result<void> result;
  for (const auto& [id, change] : std::exchange(tx.growth, {})) {
    const Amount added = amount_of(change.usage);
    const Amount more{increase(added.bytes + (payment == Payment::kOldMount ? 0 : change.held_bytes)),
                      increase(added.files)};
    if (more == Amount{}) continue;
    if (payment == Payment::kEscrow) {
      take_escrow(tx, id, session, more);
      continue;
    }
    const AccountRecord& account = *tx.accounts.find(id);
    Result<void> fits = payment == Payment::kFree ? check_used(tx, id, taken_of(account), more, escrow_of(tx, account))
                                                  : check_used(tx, id, amount_of(account.usage), more, {});
    if (!fits && !account_in_the_way(fits.error())) return fits;
    if (!fits) result = fits;
  }
  return result;
}

}  // namespace cairn
