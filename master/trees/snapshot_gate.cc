#include "master/trees/snapshot_gate.h"

#include <algorithm>
#include <utility>

#include "master/namespace/trees/snapshot_view.h"

namespace cairn {

namespace {
// The `.snapshots` of each directory. Before its first snapshot the directory itself, whose attributes then forbid
// mounts to remove it without asking.
std::vector<Touched> touched_by_snapshots(const RecordReader& records, const std::vector<InodeId>& directories) {
  std::vector<Touched> touched;
  for (InodeId directory : directories) {
    const TreeRecord* tree = records.trees.find(directory);
    if (!tree || tree->named == 0) touched.push_back({.inode = directory, .kind = RecallKind::kAttributes, .name = {}});
    if (const InodeId list = inode_in_slot(records, 0, directory))
      touched.push_back({.inode = list, .kind = RecallKind::kContent, .name = {}});
  }
  return touched;
}
}  // namespace

SnapshotGate::Pass::~Pass() {
  if (!gate_) return;
  for (InodeId directory : locked_)
    gate_->locked_.erase(directory);
  gate_->unlocked_.notify_all();
}

// The directories are locked, because the recalls depend on whether they have snapshots. Without a freeze, lapsed
// sessions need not report first: they will drop all that they have cached.
Task<Result<void>> SnapshotGate::enter(Pass& pass, std::vector<InodeId> directories, std::optional<TreeScope> freeze,
                                       Urgency urgency, TimePoint deadline) {
  while (std::ranges::any_of(directories, [this](InodeId directory) { return locked_.contains(directory); })) {
    const Result<void> unlocked = co_await unlocked_.wait_until(core_.world().clock(), deadline);
    if (!unlocked) co_return Error(ErrorCode::kOverload, "other snapshots of the directory are still being made");
  }
  locked_.insert(directories.begin(), directories.end());
  pass.gate_ = this;
  pass.locked_ = directories;
  Task<Result<void>> reports =
      freeze ? kept_.unreported.wait_empty(deadline, urgency) : kept_.unreported.wait_only_lapsed(deadline);
  Result<void> done = co_await std::move(reports);
  if (!done) co_return done;
  auto find = [&](const RecordReader& records) -> Result<std::vector<Touched>> {
    return touched_by_snapshots(records, directories);
  };
  std::vector<Touched> touched = *core_.machine().read(ReadMode::kMemoryOnly, find);
  // First, because a recall would end a silent holder whatever the urgency.
  for (const Touched& object : touched) {
    done = kept_.lapses.need_for_snapshot(kept_.leases.exclusive_holder(object.inode).value_or(SessionId()), urgency);
    if (!done) co_return done;
  }
  pass.change_ = kept_.recalls.begin({}, std::move(touched));
  done = co_await kept_.recalls.ask_all(pass.change_.id(), deadline);
  if (!done) co_return done;
  if (freeze) {
    done = co_await freezer_.freeze(pass.turn_, *freeze, urgency, deadline);
  } else {
    done = co_await freezer_.take(pass.turn_, deadline);
  }
  co_return done;
}

Task<void> SnapshotGate::announce_rules(TreeScope scope) {
  const uint64_t version = core_.machine().counters().trees.rules_version;
  if (std::exchange(announced_, version) != version) co_await freezer_.announce(std::move(scope));
}

}  // namespace cairn
