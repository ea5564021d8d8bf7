#include "master/trees/schedules.h"

#include <utility>

#include "common/base/error_from_text.h"
#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/trees/retention.h"

namespace cairn {

namespace {
constexpr size_t kScheduledAtOnce = 1000;  // directories, or snapshots to delete, of one command
constexpr Duration kScheduleAttempt = std::chrono::seconds(5);
constexpr Duration kScheduleRetry = std::chrono::seconds(3);
}  // namespace

Schedules::Due Schedules::find_due(const RecordReader& records) const {
  Due due;
  const int64_t now = core_.world().clock().wall().ns;
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    if (tree.schedule.every_ms == 0) return;
    auto failure = failures_.find(directory);
    const bool pauses = failure != failures_.end() && core_.world().clock().now() < failure->second.retry_at;
    if (!pauses && now >= next_due(tree.schedule, tree.scheduled) && due.to_snapshot.size() < kScheduledAtOnce)
      due.to_snapshot.push_back(directory);
    std::vector<int64_t> created;
    std::vector<const SnapshotRecord*> scheduled;
    for (uint64_t epoch : tree.epochs) {
      const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
      if (!snapshot || !snapshot->scheduled) continue;
      if (snapshot->by_admin && !tree.schedule.by_admin) continue;  // an owner's rules must not delete it
      created.push_back(snapshot->created);
      scheduled.push_back(snapshot);
    }
    const size_t before = due.expired.size();
    for (size_t i : expired_snapshots(created, tree.schedule.keep, now)) {
      if (scheduled[i]->unfilled == 0 && due.expired.size() < kScheduledAtOnce)
        due.expired.push_back(scheduled[i]->epoch);
    }
    if (due.expired.size() > before) due.to_thin.push_back(directory);
  });
  return due;
}

Task<Result<MutationReply>> Schedules::make(std::vector<InodeId> directories) {
  Clock& clock = core_.world().clock();
  SnapshotGate::Pass pass;
  Result<void> entered =
      co_await gate_.enter(pass, directories, Freezer::For::kSnapshot, clock.now() + kScheduleAttempt);
  if (!entered) co_return entered.error();
  MakeSnapshots command{std::move(directories), scheduled_name(clock.wall().ns), pass.sessions_below()};
  Result<MutationReply> reply = co_await core_.propose_for<MutationReply>(std::move(command));
  co_return reply;
}

void Schedules::failed(InodeId directory, const Error& error) {
  Failure& failure = failures_[directory];
  const std::string reason = reason_of(error);
  if (failure.reason != reason) log_warning("master.snapshot_failed", "inode={} error={}", directory, quoted(reason));
  failure = {reason, core_.world().clock().now() + kScheduleRetry};
}

Task<void> Schedules::run() {
  auto find = [this](const RecordReader& records) -> Result<Due> {
    std::erase_if(failures_, [&](const auto& failure) { return !records.trees.find(failure.first); });
    return find_due(records);
  };
  Due due = *core_.machine().read(ReadMode::kMemoryOnly, find);
  if (!due.to_snapshot.empty()) {
    Result<MutationReply> reply = co_await make(due.to_snapshot);
    std::map<size_t, Error> refused;
    for (const MutationReply::Refusal& refusal : reply.value_or(MutationReply()).refusals)
      refused.emplace(refusal.entry, error_from_text(refusal.error, refusal.context));
    for (size_t i = 0; i < due.to_snapshot.size(); ++i) {
      if (reply && !refused.contains(i)) {
        failures_.erase(due.to_snapshot[i]);
      } else {
        failed(due.to_snapshot[i], reply ? refused.at(i) : reply.error());
      }
    }
  }
  if (due.expired.empty()) co_return;
  SnapshotGate::Pass pass;
  Result<void> entered =
      co_await gate_.enter(pass, std::move(due.to_thin), std::nullopt, core_.world().clock().now() + kScheduleAttempt);
  if (entered) (void)co_await core_.propose(DeleteSnapshots{std::move(due.expired)}, true);  // or with the next call
}

}  // namespace cairn
