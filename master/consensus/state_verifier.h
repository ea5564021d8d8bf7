// StateVerifier reads the tables of the checkpoint that a master has started from after a reboot. The master runs
// meanwhile, because LevelDB verifies each block that it reads. Until the end, no checkpoint or log is removed, and the
// state is marked as incomplete. So if the master starts again before that, for whatever reason, it verifies all tables
// first, and can still use the older checkpoint.
//
// Loop thread only. Await stop() before destroying it.
#pragma once

#include <functional>
#include <memory>

#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "master/consensus/checkpoint_maker.h"
#include "master/consensus/master_folder.h"
#include "master/consensus/snapshot_store.h"

namespace cairn {

class StateVerifier {
 public:
  // `damaged` must make the master start again.
  StateVerifier(World& world, const SnapshotStore& snapshots, MasterFolder& folder, CheckpointMaker& checkpoints,
                std::function<void(const Error&)> damaged)
      : world_(world),
        snapshots_(snapshots),
        folder_(folder),
        checkpoints_(checkpoints),
        damaged_(std::move(damaged)),
        tasks_(world.executor(), world.clock()) {}

  // Call it before CheckpointMaker::start().
  void start(Checkpoint checkpoint);
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<void> run(Checkpoint checkpoint);
  Task<Result<void>> verify(Checkpoint checkpoint);

  World& world_;
  const SnapshotStore& snapshots_;
  MasterFolder& folder_;
  CheckpointMaker& checkpoints_;
  const std::function<void(const Error&)> damaged_;
  std::unique_ptr<BlockingPool> pool_;
  TaskGroup tasks_;
};

}  // namespace cairn
