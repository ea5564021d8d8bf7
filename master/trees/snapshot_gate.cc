#include "master/trees/snapshot_gate.h"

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

Task<Result<void>> SnapshotGate::enter(Pass& pass, std::vector<InodeId> directories, std::optional<Freezer::For> freeze,
                                       TimePoint deadline) {
  Result<Semaphore::Permit> lock = co_await mutex_.acquire_until(1, core_.world().clock(), deadline);
  if (!lock) co_return Error(ErrorCode::kOverload, "other snapshots are still being made");
  pass.lock_ = std::move(*lock);
  Result<void> done = co_await sessions_.wait_reclaimed(deadline);
  if (!done) co_return done;
  auto find = [&](const RecordReader& records) -> Result<std::vector<Touched>> {
    return touched_by_snapshots(records, directories);
  };
  pass.change_ = recalls_.begin({}, *core_.machine().read(ReadMode::kMemoryOnly, find));
  done = co_await recalls_.ask_all(pass.change_.id(), deadline);
  if (!done) co_return done;
  if (freeze) {
    Result<uint64_t> frozen = co_await freezer_.freeze(*freeze, deadline);
    if (!frozen) co_return frozen.error();
    pass.frozen_ = &freezer_;
    pass.sessions_below_ = *frozen;
  }
  co_return Result<void>();
}

Task<void> SnapshotGate::announce_rules() {
  if (core_.machine().counters().trees.rules_version == announced_) co_return;
  Semaphore::Permit lock = co_await mutex_.lock();
  announced_ = core_.machine().counters().trees.rules_version;
  co_await freezer_.announce();
}

}  // namespace cairn
