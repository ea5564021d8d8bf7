#include "master/trees/schedules.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/error_from_text.h"
#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/namespace/keep_rules.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/trees/tree_settings.h"
#include "master/trees/retention.h"

namespace cairn {

namespace {
constexpr size_t kScheduledAtOnce = 1000;  // directories, or snapshots to delete, of one command
constexpr Duration kScheduleAttempt = std::chrono::seconds(5);
constexpr Duration kSharedAttempt = std::chrono::seconds(2);  // then the group is split
constexpr size_t kScheduleGroupsMax = 16;                     // each has its own freeze
constexpr Duration kScheduleRetry = std::chrono::seconds(3);

std::optional<int64_t> mirror_since(const RecordReader& records, InodeId top) {
  const TreeRecord* tree = records.trees.find(top);
  return tree != nullptr && tree->mirror ? std::optional(tree->mirror->since) : std::nullopt;
}
}  // namespace

std::vector<Schedules::Due> Schedules::find_due(const RecordReader& records) const {
  std::vector<Due> all;
  size_t snapshots = 0, expired = 0;
  const int64_t now = core_.world().clock().wall().ns;
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    if (tree.schedule.every_ms == 0 || tree.mirror || running_.contains(directory) || resting_.contains(directory))
      return;
    auto failure = failures_.find(directory);
    const bool pauses = failure != failures_.end() && core_.world().clock().now() < failure->second.retry_at;
    Due due{.directory = directory};
    due.snapshot = !pauses && is_snapshot_due(tree.schedule, tree.scheduled, now) && snapshots++ < kScheduledAtOnce;
    for (const uint64_t epoch : expired_in(records, tree)) {
      if (expired++ < kScheduledAtOnce) due.expired.push_back(epoch);
    }
    if (due.snapshot || !due.expired.empty()) all.push_back(std::move(due));
  });
  return all;
}

// Ascending. While no snapshot is taken, the others age by at most one period.
std::vector<uint64_t> Schedules::expired_in(const RecordReader& records, const TreeRecord& tree) const {
  std::vector<int64_t> created;
  std::vector<const SnapshotRecord*> scheduled;
  for (const uint64_t epoch : tree.epochs) {
    const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
    if (!snapshot || !snapshot->scheduled) continue;
    if (snapshot->by_admin && !tree.schedule.by_admin) continue;  // an owner's rules must not delete it
    created.push_back(snapshot->created);
    scheduled.push_back(snapshot);
  }
  if (created.empty()) return {};
  Clock& clock = core_.world().clock();
  const auto age_ms = static_cast<uint64_t>(std::max<int64_t>(clock.wall().ns - created.back(), 0) / 1'000'000);
  std::vector<uint64_t> expired;
  for (const size_t i : expired_snapshots(created, tree.schedule.keep, std::min(age_ms, tree.schedule.every_ms))) {
    const SnapshotRecord& snapshot = *scheduled[i];
    if (snapshot.lock.left_ms(core_.log_time_ms()) > 0) continue;
    if (snapshot.unfilled == 0 && check_not_pinned(tree, snapshot.epoch)) expired.push_back(snapshot.epoch);
  }
  readers_.spare(expired, tree.schedule.keep, clock.now());
  return expired;
}

Task<Result<MutationReply>> Schedules::make(std::vector<InodeId> directories, Duration limit) {
  Clock& clock = core_.world().clock();
  SnapshotGate::Pass pass;
  Result<void> entered =
      co_await gate_.enter(pass, directories, TreeScope::below(directories), Urgency::kCanWait, clock.now() + limit);
  if (!entered) co_return entered.error();
  MakeSnapshots command{std::move(directories), scheduled_name(clock.wall().ns), pass.sessions_below(),
                        locks_.max_ms()};
  Result<MutationReply> reply = co_await core_.propose_for<MutationReply>(std::move(command));
  co_return reply;
}

// What is not deleted now is due again with the next call of start_due().
Task<Result<void>> Schedules::thin(std::vector<Due> group, Duration limit) {
  std::vector<InodeId> directories;
  for (const Due& due : group) {
    if (!due.expired.empty()) directories.push_back(due.directory);
  }
  if (directories.empty()) co_return Result<void>();
  SnapshotGate::Pass pass;
  const Result<void> entered = co_await gate_.enter(pass, std::move(directories), std::nullopt, Urgency::kCanWait,
                                                    core_.world().clock().now() + limit);
  if (!entered) co_return entered;
  // Only now has a new leader heard of all readers.
  const auto find_again = [&](const RecordReader& records) -> Result<DeleteSnapshots> {
    DeleteSnapshots still;
    for (const Due& due : group) {
      const std::vector<uint64_t> expired = expired_in(records, tree_of(records, due.directory));
      std::ranges::set_intersection(due.expired, expired, std::back_inserter(still.epochs));
    }
    return still;
  };
  DeleteSnapshots command = core_.machine().read(ReadMode::kMemoryOnly, find_again).value_or(DeleteSnapshots());
  if (!command.epochs.empty()) (void)co_await core_.propose(std::move(command), true);
  co_return entered;
}

void Schedules::failed(InodeId directory, const Error& error) {
  Failure& failure = failures_[directory];
  const std::string reason = reason_of(error);
  if (failure.reason != reason) log_warning("master.snapshot_failed", "inode={} error={}", directory, quoted(reason));
  failure = {reason, core_.world().clock().now() + kScheduleRetry};
}

void Schedules::note_outcome(const std::vector<InodeId>& directories, const Result<MutationReply>& reply) {
  std::map<size_t, Error> refused;
  if (reply) {
    for (const MutationReply::Refusal& refusal : reply->refusals)
      refused.emplace(refusal.entry, error_from_text(refusal.error, refusal.context));
  }
  for (size_t i = 0; i < directories.size(); ++i) {
    if (reply && !refused.contains(i)) {
      failures_.erase(directories[i]);
    } else {
      failed(directories[i], reply ? refused.at(i) : reply.error());
    }
  }
}

Task<void> Schedules::note_if_resting(InodeId directory) {
  if (!core_.machine().counters().trees.had_claims) co_return;
  auto ask = [directory](Machine& machine, ReadMode mode) {
    return machine.read(mode, [directory](const RecordReader& records) -> Result<Mirror> {
      const InodeId top = mirror_above(records, directory);
      return Mirror{.top = top, .since = mirror_since(records, top)};
    });
  };
  const Result<Mirror> mirror = co_await core_.read(std::move(ask));
  if (!mirror || !mirror->top) co_return;
  resting_[directory] = *mirror;
  failures_.erase(directory);
}

Task<void> Schedules::work_on(std::vector<Due> group) {
  const bool may_split = group.size() > 1;
  const Duration limit = may_split ? kSharedAttempt : kScheduleAttempt;
  std::vector<InodeId> directories;
  for (Due& due : group) {
    co_await note_if_resting(due.directory);
    if (resting_.contains(due.directory)) due = {.directory = due.directory};
    if (due.snapshot) directories.push_back(due.directory);
  }
  Result<MutationReply> made = MutationReply();
  if (!directories.empty()) made = co_await make(directories, limit);
  bool splits = may_split && made.failed_with(ErrorCode::kOverload);
  if (!splits) {
    note_outcome(directories, made);
    for (Due& due : group)
      due.snapshot = false;
    const Result<void> thinned = co_await thin(group, limit);
    splits = may_split && thinned.failed_with(ErrorCode::kOverload);
  }
  for (const Due& due : group)
    running_.erase(due.directory);
  if (!splits) co_return;
  std::vector<std::vector<Due>> smaller(kScheduleGroupsMax);
  for (size_t i = 0; i < group.size(); ++i)
    smaller[i % smaller.size()].push_back(std::move(group[i]));
  for (std::vector<Due>& one : smaller)
    start(std::move(one));
}

void Schedules::start(std::vector<Due> group) {
  if (group.empty()) return;
  for (const Due& due : group)
    running_.insert(due.directory);
  tasks_.spawn(work_on(std::move(group)));
}

// Directories whose last attempt has failed would probably delay the others again.
void Schedules::start_due() {
  auto find = [this](const RecordReader& records) -> Result<std::vector<Due>> {
    std::erase_if(failures_, [&](const auto& failure) { return !records.trees.find(failure.first); });
    std::erase_if(resting_, [&](const auto& one) {
      return !records.trees.find(one.first) || mirror_since(records, one.second.top) != one.second.since;
    });
    return find_due(records);
  };
  std::vector<Due> all = *core_.machine().read(ReadMode::kMemoryOnly, find), fresh, repeated;
  for (Due& due : all)
    (failures_.contains(due.directory) ? repeated : fresh).push_back(std::move(due));
  start(std::move(fresh));
  start(std::move(repeated));
}

}  // namespace cairn
