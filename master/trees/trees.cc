#include "master/trees/trees.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/namespace/quota_errors.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/tree_reads.h"
#include "master/trees/clone_limits.h"
#include "master/trees/quota_freezes.h"
#include "master/trees/tree_warnings.h"

namespace cairn {

namespace {
constexpr Duration kTreesIdle = std::chrono::seconds(1);
// Between two steps of background work, which take a few milliseconds each. Other work comes first.
constexpr Duration kStepPause = std::chrono::milliseconds(5);
constexpr Duration kThinningPause = std::chrono::seconds(5);
constexpr Duration kStepLimit = std::chrono::seconds(20);
constexpr Duration kAnswerMargin = std::chrono::milliseconds(500);  // so that the client learns the reason of a failure
constexpr Duration kReclaimPause = std::chrono::milliseconds(10);
// For so long after a reclaim, sessions get only what they need. Otherwise they would take the rest again before the
// refused operation is repeated.
constexpr Duration kTightTime = std::chrono::milliseconds(200);
constexpr uint64_t kNearlyFullPart = 10;

// The usage of such an account is still too low. A share of what seems to be left would outlast the count.
bool is_being_counted(const Machine& machine, AccountId id) {
  const auto ask = [id](const RecordReader& records) -> Result<bool> {
    const AccountRecord* account = records.accounts.find(id);
    return account != nullptr && account->is_counting();
  };
  return machine.read(ReadMode::kMemoryOnly, ask).value_or(true);
}

using EscrowHolders = std::set<std::pair<SessionId, AccountId>>;

// The mounts that still have escrow for a soft limit whose grace time has ended. Such limits do not stop a mirror.
EscrowHolders holders_past_grace(const Machine& machine, uint64_t log_time_ms) {
  EscrowHolders holders;
  const auto add_holders = [&](AccountId id, const AccountRecord& account) {
    for (uint64_t Amount::* part : kAmountParts) {
      const uint64_t over_ms = account.over_soft_ms.*part;
      if (over_ms == 0 || over_ms + account.limits.grace_ms > log_time_ms) continue;
      for (const AccountRecord::Escrow& escrow : account.escrow) {
        if (escrow.amount.*part > 0) holders.emplace(escrow.session, id);
      }
    }
  };
  (void)machine.read(ReadMode::kMemoryOnly, [&](const RecordReader& records) {
    records.accounts.each(add_holders);
    return Result<void>();
  });
  std::erase_if(holders, [&](const auto& holder) {
    const Result<SessionRecord> session = machine.session(holder.first);
    return !session || session->ended || is_receiver(*session);
  });
  return holders;
}

// Files count a shared chunk once each, and the census only once.
uint64_t bytes_saved_by_sharing(const CounterRecord& counters, const Census& census) {
  if (census.next != kCensusComplete) return 0;  // unknown
  uint64_t distinct = counters.reserved_bytes;
  for (const auto& [spread, amount] : census.amounts)
    distinct += amount.bytes;
  return counters.allocated_bytes - std::min(counters.allocated_bytes, distinct);
}
}  // namespace

Trees::Trees(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Duration lock_max,
             Tending::RecordEvent record_event)
    : core_(core),
      lapses_(kept.lapses),
      chunks_(chunks),
      orders_(core),
      freezer_(core, kept, sessions, chunks, orders_),
      gate_(core, kept, freezer_),
      locks_(core, lock_max),
      schedules_(core, gate_, readers_, locks_),
      clones_(core, sessions, kept.recalls),
      tending_(core, kept, sessions, chunks, std::move(record_event)),
      work_(core.world().executor()),
      tasks_(core.world().executor(), core.world().clock()) {}

void Trees::start() {
  first_rules_version_ = core_.machine().counters().trees.rules_version;
  tasks_.spawn(tend());
  tasks_.spawn(fill_clones());
  tasks_.spawn(keep_schedules());
  tasks_.spawn(thin_mirrors());
  tasks_.spawn(end_grace_periods());
}

// ---------------------------------------------------------------- operations of sessions

// Of many first volumes that arrive together, only one freezes the mounts. The mount repeats the other requests, which
// then need no freeze. They do not wait here, where they would delay everything that waits for earlier requests.
Result<Semaphore::Permit> Trees::admit(MetaOp& op) {
  Semaphore::Permit permit;
  const auto* create = std::get_if<CreateTreeOp>(&op);
  if (!create && !std::holds_alternative<SetQuotaOp>(op)) return permit;
  const auto decide = [&op](const RecordReader& records) {
    decide_quota_freeze(records, op);
    return Result<void>();
  };
  const Result<void> decided = core_.machine().read(ReadMode::kMemoryOnly, decide);
  if (!decided) return decided.error();
  if (create && create->first_limits && !first_limits_.try_acquire(1, permit))
    return Error(ErrorCode::kOverload, "the mounts are still learning of the cluster's first quota");
  return permit;
}

// The state machine checks this, too. But users without the right must not be able to freeze all mounts.
Task<Result<void>> Trees::check_user(const MetaOp& op) {
  const auto* snapshot = std::get_if<SnapshotOp>(&op);
  const auto* clone = std::get_if<CloneTreeOp>(&op);
  if (!snapshot && !clone) {
    const auto* quota = std::get_if<SetQuotaOp>(&op);
    const auto* create = std::get_if<CreateTreeOp>(&op);
    const bool admin = (quota && quota->user.admin) || (create && create->user.admin);
    co_return admin ? Result<void>() : Error(ErrorCode::kPermission, "only root may do this");
  }
  auto ask = [user = snapshot ? snapshot->user : clone->user, id = snapshot ? snapshot->directory : clone->source](
                 Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) -> Result<void> {
      Result<InodeRecord> directory = find_directory(records, id);
      return directory ? may_snapshot(records, user, *directory) : directory.error();
    });
  };
  Result<void> allowed = co_await core_.read(std::move(ask));
  co_return allowed;
}

Task<Result<void>> Trees::prepare(MetaOp& op, SnapshotGate::Pass& pass, TimePoint deadline) {
  const TreeNeeds needs = tree_needs(op);
  Result<void> done = locks_.limit(op);
  if (!done) co_return done;
  if (auto* mirror = std::get_if<MirrorOp>(&op)) {
    done = co_await prepare_mirror(*mirror, needs, pass, deadline - kAnswerMargin);
    co_return done;
  }
  if (auto* escrow = std::get_if<EscrowOp>(&op)) {
    auto reclaimed = reclaimed_.find(escrow->account);
    escrow->exact = is_being_counted(core_.machine(), escrow->account) ||
                    (reclaimed != reclaimed_.end() && core_.world().clock().now() < reclaimed->second + kTightTime);
  }
  if (needs.gate == TreeNeeds::Gate::kSkip) co_return done;
  const CounterRecord counters = core_.machine().counters();
  if (counters.trees.name_index != NameIndex::kComplete) co_return name_index_incomplete(counters);
  done = co_await check_user(op);
  if (!done) co_return done;
  const auto* clone = std::get_if<CloneTreeOp>(&op);
  if (clone) {
    Result<bool> possible = co_await clone_needs_count(core_, *clone);  // do not freeze the mounts in vain
    if (!possible) co_return possible.error();
  }
  done = co_await enter_gate(needs, pass, Urgency::kNow, deadline - kAnswerMargin);
  if (done && clone) done = co_await check_clone_limits(core_, *clone, deadline - kAnswerMargin);
  auto set_sessions = [&pass](auto& one) {
    if constexpr (requires { one.sessions_below; }) one.sessions_below = pass.sessions_below();
  };
  std::visit(set_sessions, op);
  co_return done;
}

Task<Result<void>> Trees::prepare_mirror(MirrorOp& op, TreeNeeds needs, SnapshotGate::Pass& pass, TimePoint deadline) {
  const CounterRecord counters = core_.machine().counters();
  if (Result<void> sound = MirrorExpiry::check_rules(op); !sound) co_return sound;
  if (needs.gate == TreeNeeds::Gate::kSkip) co_return Result<void>();
  if (counters.trees.name_index != NameIndex::kComplete) co_return name_index_incomplete(counters);
  const Result<void> done = co_await enter_gate(needs, pass, Urgency::kCanWait, deadline);
  op.sessions_below = pass.sessions_below();
  expiry_.find_expired(op);
  co_return done;
}

Task<Result<void>> Trees::enter_gate(TreeNeeds needs, SnapshotGate::Pass& pass, Urgency urgency, TimePoint deadline) {
  using enum TreeNeeds::Gate;
  std::vector<InodeId> directories;
  if (needs.changes_snapshots) directories.push_back(needs.tree);
  std::optional<TreeScope> freeze;
  if (needs.gate != kEnter)
    freeze = needs.gate == kFreezeAll ? TreeScope::everything(needs.tree) : TreeScope::below({needs.tree});
  Result<void> done = co_await gate_.enter(pass, std::move(directories), freeze, urgency, deadline);
  if (done && needs.gate == kFreezeRecovered) done = co_await freezer_.check_all_recovered(freeze.value());
  co_return done;
}

// An announcement waits for the writers of the operation's directory, also for stopped ones. Rules from an earlier term
// need none, unless this is the request that made them: each mount gets them with its first order.
Task<void> Trees::applied(InodeId directory, bool repeated) {
  work_.notify_all();
  if (!repeated && core_.machine().counters().trees.rules_version == first_rules_version_) co_return;
  TreeScope scope = TreeScope::below({directory});
  co_await gate_.announce_rules(std::move(scope));
}

void Trees::refused(const Error& error) {
  const std::optional<AccountId> id = account_in_the_way(error);
  if (!id) return;
  const TimePoint now = core_.world().clock().now();
  std::erase_if(reclaimed_, [now](const auto& entry) { return now > entry.second + kTightTime; });
  auto [reclaimed, is_new] = reclaimed_.try_emplace(*id, now);
  if (!is_new && now < reclaimed->second + kReclaimPause) return;
  reclaimed->second = now;
  auto holders = [&](const RecordReader& records) -> Result<std::vector<AccountRecord::Escrow>> {
    const AccountRecord* account = records.accounts.find(*id);
    return account ? account->escrow : std::vector<AccountRecord::Escrow>();
  };
  const std::vector<AccountRecord::Escrow> all = *core_.machine().read(ReadMode::kMemoryOnly, holders);
  for (const AccountRecord::Escrow& escrow : all) {
    orders_.reclaim_escrow(escrow.session);
    if (escrow.amount != Amount{}) lapses_.need(escrow.session, "it had a share of a quota that ran short");
  }
}

// ---------------------------------------------------------------- reports

uint64_t Trees::purgeable_bytes(Goal goal) const {
  const CounterRecord counters = core_.machine().counters();
  const TreeCounters& trees = counters.trees;
  // The trash counts all its files with their copies, but coded ones take half of that.
  const auto saved = static_cast<uint64_t>(std::max<int64_t>(static_cast<int64_t>(counters.cold.saved_bytes), 0));
  // Purging frees nothing that a snapshot has, and the masters do not know which part of the trash that is.
  const auto find_freed = [&trees](const RecordReader& records) -> Result<uint64_t> {
    return records.snapshots.empty() ? trees.trash_stored_bytes : 0;
  };
  uint64_t stored = core_.machine().read(ReadMode::kMemoryOnly, find_freed).value_or(0);
  // Likewise, all data that copies share may be in the trash.
  if (stored > 0) {
    const Goal usual = core_.machine().cluster().default_goal.at_least(goal);
    stored -= std::min(stored, usual.stored_bytes(bytes_saved_by_sharing(counters, core_.machine().census())));
  }
  return goal.data_bytes(stored - std::min(saved, stored / 2));
}

Task<Result<StatFsReply>> Trees::adjust_space(StatFsRequest request, Goal goal, StatFsReply space) {
  const uint64_t trash_bytes = purgeable_bytes(goal);
  if (trash_bytes > 0) space.free_bytes = std::min(space.total_bytes, space.free_bytes + trash_bytes);
  if (core_.machine().counters().trees.limited_trees == 0) co_return space;
  auto ask = [request, space](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) { return limit_space(records, request, space); });
  };
  Result<StatFsReply> limited = co_await core_.read(ask);
  co_return limited;
}

Task<std::vector<Warning>> Trees::warnings() {
  const TreeCounters trees = core_.machine().counters().trees;
  if (trees.last_epoch == 0 && trees.rules_version == 0 && schedules_.failures().empty())
    co_return std::vector<Warning>();
  // Deleting snapshots would not help servers that are down or take no chunks.
  const auto [total, free] = chunks_.overview().space_of_all();
  TreeSituation situation{.now = core_.world().clock().wall().ns,
                          .nearly_full = free < total / kNearlyFullPart,
                          .free_bytes = free,
                          .trash_bytes = core_.machine().cluster().default_goal.data_bytes(trees.trash_stored_bytes),
                          .trash_purged_early = tending_.has_purged_early(),
                          .failures = {},
                          .log_time_ms = core_.log_time_ms(),
                          .lock_max_ms = locks_.max_ms()};
  for (const auto& [directory, failure] : schedules_.failures())
    situation.failures[directory] = failure.reason;
  auto ask = [situation](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) -> Result<std::vector<Warning>> {
      return tree_warnings(records, situation);
    });
  };
  Result<std::vector<Warning>> found = co_await core_.read(std::move(ask));
  co_return found.value_or(std::vector<Warning>());
}

// ---------------------------------------------------------------- in the background

Task<void> Trees::rest(Duration time) {
  Clock& clock = core_.world().clock();
  (void)co_await work_.wait_until(clock, clock.now() + time);
}

Task<void> Trees::tend() {
  for (bool busy = false;;) {
    co_await rest(busy ? kStepPause : kTreesIdle);
    busy = co_await tending_.step();
  }
}

Task<void> Trees::fill_clones() {
  for (bool busy = false;;) {
    co_await rest(busy ? kStepPause : kTreesIdle);
    Result<void> filled(ErrorCode::kNotFound);
    if (clones_.has_work()) filled = co_await clones_.step({}, core_.world().clock().now() + kStepLimit);
    busy = filled.has_value();
  }
}

Task<void> Trees::thin_mirrors() {
  for (;;) {
    (void)co_await tasks_.sleep_for(kThinningPause);
    co_await expiry_.delete_expired();
  }
}

// A mount pauses all changes until it has written its data back, which may keep failing. So it gets only one order.
Task<void> Trees::end_grace_periods() {
  for (EscrowHolders ordered;;) {
    (void)co_await tasks_.sleep_for(kTreesIdle);
    EscrowHolders holders = holders_past_grace(core_.machine(), core_.log_time_ms());
    for (const auto& holder : holders) {
      if (!ordered.contains(holder)) orders_.reclaim_escrow(holder.first);
    }
    ordered = std::move(holders);
  }
}

// Wakes just after each full second.
Task<void> Trees::keep_schedules() {
  for (;;) {
    const std::chrono::nanoseconds wall(core_.world().clock().wall().ns);
    (void)co_await tasks_.sleep_for(kTreesIdle - wall % kTreesIdle + kStepPause);
    readers_.forget_idle(core_.world().clock().now());
    schedules_.start_due();
    co_await mirrors_.update_metrics();
  }
}

}  // namespace cairn
