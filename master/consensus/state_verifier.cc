#include "master/consensus/state_verifier.h"

#include <utility>

#include "common/base/log.h"
#include "common/kv/folder.h"
#include "common/kv/table_sums.h"
#include "common/runtime/shortage.h"

namespace cairn {

void StateVerifier::start(Checkpoint checkpoint) {
  pool_ = world_.make_pool("verify", 1);
  tasks_.spawn(run(std::move(checkpoint)));
}

// Leaves the disk to lookups half of the time.
Task<Result<void>> StateVerifier::verify(Checkpoint checkpoint) {
  for (const CheckpointFile& file : checkpoint.files) {
    if (!is_table(file.name)) continue;
    const TimePoint began = world_.clock().now();
    Result<void> done = co_await pool_->run(
        [&snapshots = snapshots_, folder = checkpoint.folder, file] { return snapshots.verify(folder, file); });
    if (done) done = co_await tasks_.sleep_for(world_.clock().now() - began);
    if (!done) co_return done;
  }
  Result<void> marked = co_await pool_->run(
      [&folder = folder_, boot_id = world_.boot_id()] { return folder.set_state_boot_id(boot_id); });
  co_return marked;
}

Task<void> StateVerifier::run(Checkpoint checkpoint) {
  const Semaphore::Permit no_checkpoints = co_await checkpoints_.pause();
  const TimePoint began = world_.clock().now();
  Result<void> verified = co_await verify(checkpoint);
  while (is_shortage(verified)) {
    verified = co_await tasks_.sleep_for(kShortagePause);
    if (verified) verified = co_await verify(checkpoint);
  }
  if (verified)
    log_info("checkpoint.verified", "bytes={} ms={}", checkpoint.bytes(), (world_.clock().now() - began) / 1ms);
  if (verified || tasks_.stop_requested()) co_return;
  log_error("checkpoint.damaged", "directory={} error={}", checkpoint.folder, quoted(verified.error().message()));
  damaged_(verified.error());
  // Keep the permit: a checkpoint of this state would replace a good one.
  (void)co_await tasks_.sleep_until(kNever);
}

}  // namespace cairn
