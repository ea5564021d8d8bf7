#include "fs/mount/gate/kernel_syncs.h"

#include <algorithm>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "fs/client/state/state_memory.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/mount/gate/gate_place.h"

namespace cairn {

KernelSyncs::KernelSyncs(RealWorld& world, MountOptions& options,
                         std::function<void(const std::string&)> chose_sync_names)
    : world_(world),
      options_(options),
      chose_sync_names_(std::move(chose_sync_names)),
      wait_(world.executor(), world.clock(), std::min<Duration>(options.client.request_timeout, kGateWaitMax)) {}

Task<void> KernelSyncs::open_gate() {
  if (options_.chooses_names) options_.client.names_local = true;
  // A mount of 0.7.0 keeps its defaults: its running programs may depend on its speed, or on EIO.
  if (options_.succession && options_.client.memory->format() < kStateFormatOfGates) {
    options_.client.hard = options_.client.hard && options_.chose_hardness;
    co_return;
  }
  if (options_.client.read_only && !(options_.succession && options_.succession->files.gate)) co_return;
  Result<std::unique_ptr<GateDevice>> device = co_await find_device();
  if (!device) co_return lack_gate(reason_of(device.error()));
  gate_ = std::make_unique<SyncGate>(world_, std::move(*device), wait_, [this] { lack_gate("it was aborted"); });
  if (is_in_pid_namespace() && options_.hold.empty()) sync_names("its container may end without an unmount");
}

Task<Result<std::unique_ptr<GateDevice>>> KernelSyncs::find_device() {
  const std::optional<Succession>& before = options_.succession;
  if (before && before->files.gate)
    co_return GateDevice::inherit(world_, options_.memory_file, options_.mountpoint, before->files.gate);
  if (before && is_gate_device(before->files.device_number))
    co_return Error(ErrorCode::kNotFound, "the keeper of the mount has dropped it");
  if (!options_.wants_gate) co_return Error(ErrorCode::kInvalid, "it has the option nogate");
  if (const Result<void> fits = check_gate_place(); !fits) co_return fits.error();
  if (before) co_return Error(ErrorCode::kNotFound, "it was mounted without one");
  Result<std::unique_ptr<GateDevice>> created =
      co_await GateDevice::create(world_, options_.memory_file, options_.mountpoint);
  co_return created ? std::move(created) : Error(created.code(), in_words(created.error()));
}

void KernelSyncs::lack_gate(const std::string& why) {
  sync_names("the mount has no sync gate: " + why);
}

void KernelSyncs::sync_names(const std::string& why) {
  if (!std::exchange(options_.chooses_names, false)) return;
  options_.client.names_local = false;
  if (file_system_ != nullptr) file_system_->defer_nothing();
  log_info("mount.durable_close", "mountpoint={} reason={}", quoted(options_.mountpoint), quoted(why));
  chose_sync_names_(why);
}

void KernelSyncs::connect(FileSystem& file_system, FuseSession& session) {
  file_system_ = &file_system;
  if (!options_.client.names_local) file_system.defer_nothing();  // the gate may have failed meanwhile
  wait_.begin({.backlog = [&file_system] { return file_system.backlog(); },
               .take_pages = [&session] { return session.take_written_pages(); },
               .sync = [&file_system] { return file_system.sync_all(kNever); }});
  if (gate_) gate_->skip_reported_losses();
  session.before_unmount([this] { return wait_at_unmount(); });
  session.before_changes_return([this] {
    if (gate_) gate_->before_answer();
  });
}

// umount(2) cannot fail. If the wait gives up, the process goes on with its data.
Task<void> KernelSyncs::wait_at_unmount() {
  (void)co_await wait_.run();
}

Task<Result<void>> KernelSyncs::mount(FuseSession& session) {
  if (!gate_) co_return session.mount();
  const Result<void> on_gate = co_await session.mount_on(gate_->device().device());
  if (on_gate || session.connection().device_number() != 0) co_return on_gate;
  co_await drop_gate();
  Result<void> mounted = session.mount();
  if (mounted) lack_gate("a security policy refuses the type fuseblk");
  co_return mounted;
}

Task<void> KernelSyncs::refuse_syncfs(BlockingPool& pool) {
  if (!gate_) co_return;
  auto sync_once = [mountpoint = options_.mountpoint]() -> Result<void> {
    PinnedMount(mountpoint).sync();
    return {};
  };
  (void)co_await pool.run(std::move(sync_once));
}

Task<void> KernelSyncs::drop_gate() {
  if (gate_) co_await gate_->stop();
  gate_.reset();
}

Task<void> KernelSyncs::stop() {
  wait_.end();
  co_await drop_gate();
}

}  // namespace cairn
