#include "master/consensus/checkpoint_maker.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kDueInterval = 1s;
constexpr Duration kPauseAfterDamage = std::chrono::minutes(10);  // all further attempts fail, too
// For a master that is behind, the log is kept while it is much cheaper to send than the state. The limits bound the
// leader's memory, and its next start.
constexpr uint64_t kBehindStatePart = 4;
constexpr uint64_t kBehindBytesMax = 2 * kGiB;
constexpr uint64_t kBehindEntriesMax = 2'000'000;
}  // namespace

CheckpointMaker::CheckpointMaker(World& world, const ReplicatedLogOptions& options, StateMachine& machine,
                                 const Applier& applier, SnapshotStore& snapshots, LogStore& log, BlockingPool& files,
                                 RaftSteps& steps, std::function<LogIndex()> pinned, std::function<LogIndex()> slowest)
    : clock_(world.clock()),
      boot_id_(world.boot_id()),
      options_(options),
      machine_(machine),
      applier_(applier),
      snapshots_(snapshots),
      log_(log),
      files_(files),
      steps_(steps),
      pinned_(std::move(pinned)),
      slowest_(std::move(slowest)),
      mutex_(world.executor()),
      pool_(world.make_pool("checkpoint", 1)),
      tasks_(world.executor(), world.clock()) {
  std::optional<Checkpoint> newest = snapshots_.newest();
  if (newest) newest_ = newest->meta.index;
}

void CheckpointMaker::on_applied(LogIndex index, bool changed) {
  applied_ = index;
  if (changed && !first_change_) first_change_ = clock_.now();
}

bool CheckpointMaker::is_due() const {
  if (applied_ <= newest_) return false;
  if (log_.appended_bytes() - logged_bytes_ >= options_.checkpoint_log_bytes) return true;
  return first_change_ && clock_.now() - *first_change_ >= options_.checkpoint_interval;
}

Task<void> CheckpointMaker::run() {
  while (!tasks_.stop_requested() && !steps_.stopped()) {
    Duration pause = kDueInterval;
    if (is_due()) {
      Result<LogIndex> made = co_await make();
      if (!made && !made.failed_with(ErrorCode::kCancelled))
        log_error("checkpoint.failed", "error={}", quoted(made.error().message()));
      if (made.failed_with(ErrorCode::kCorrupt)) pause = kPauseAfterDamage;
    }
    [[maybe_unused]] Result<void> slept = co_await tasks_.sleep_for(pause);
  }
}

Task<Result<LogIndex>> CheckpointMaker::make() {
  Semaphore::Permit permit = co_await mutex_.lock();
  if (steps_.stopped()) co_return ErrorCode::kCancelled;
  const TimePoint started = clock_.now();
  const uint64_t bytes = log_.appended_bytes();
  const std::optional<TimePoint> first_change = std::exchange(first_change_, std::nullopt);
  // A master that fetches a checkpoint also needs the log after it.
  const LogIndex pinned = pinned_();
  Result<Checkpoint> made = co_await pool_->run([&machine = machine_, &snapshots = snapshots_, &applier = applier_,
                                                 boot_id = boot_id_, pinned]() -> Result<Checkpoint> {
    Result<Checkpoint> checkpoint = snapshots.make(
        [&machine](const std::string& target, const std::function<void(uint64_t)>& freeze) {
          return machine.checkpoint(target, freeze);
        },
        [&applier](uint64_t state) { return applier.position_at(state); }, boot_id);
    if (checkpoint.failed_with(ErrorCode::kCorrupt)) machine.found_damage(checkpoint.error());
    if (!checkpoint) return checkpoint;
    Result<void> removed = snapshots.remove_old(pinned);
    if (!removed) return removed.error();
    return checkpoint;
  });
  if (steps_.stopped()) co_return ErrorCode::kCancelled;
  if (!made) {
    if (first_change) first_change_ = first_change;
    co_return made.error();
  }
  logged_bytes_ = bytes;
  Result<void> purged = co_await purge_log(*made, pinned);
  if (!purged) co_return purged.error();
  log_info("checkpoint.made", "index={} files={} ms={} log_first={}", made->meta.index, made->files.size(),
           (clock_.now() - started) / 1ms, log_.first_index());
  co_return made->meta.index;
}

Task<Result<void>> CheckpointMaker::purge_log(Checkpoint checkpoint, LogIndex pinned) {
  const CheckpointMeta& meta = checkpoint.meta;
  LogIndex upto = std::min(snapshots_.log_not_needed_upto(),
                           log_.trailing_index(meta.index, options_.trailing_entries, options_.trailing_bytes));
  if (const LogIndex slowest = slowest_(); slowest <= upto) {
    const uint64_t bytes = std::min(checkpoint.bytes() / kBehindStatePart, kBehindBytesMax);
    const LogIndex needed = std::max<LogIndex>(slowest, 1) - 1;  // the leader sends the term of the last common entry
    upto = std::min(upto, std::max(needed, log_.trailing_index(meta.index, kBehindEntriesMax, bytes)));
  }
  if (pinned != 0) upto = std::min(upto, pinned);
  if (meta.index > newest_) {
    newest_ = meta.index;
    steps_.snapshot_taken(meta, meta.index - upto);
    if (steps_.stopped()) co_return ErrorCode::kCancelled;
  }
  // Keep all entries that the core expects in the log. It has not heard of this checkpoint if the last one was at the
  // same index.
  upto = std::min(upto, steps_.first_index() - 1);
  Result<void> purged = co_await files_.run([&log = log_, upto]() -> Result<void> { return log.purge(upto); });
  co_return purged;
}

}  // namespace cairn
