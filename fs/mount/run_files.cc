#include "fs/mount/run_files.h"

#include "common/base/log.h"

namespace cairn {

RunFiles::RunFiles(World& world) : world_(world), pool_(world.make_pool("run-files", 1)) {}

Task<Result<void>> RunFiles::write(MountRecord record) {
  Result<void> written = co_await pool_->run(
      [&disk = world_.disk(), record]() -> Result<void> { return write_mount_record(disk, record); });
  if (!written) co_return written.error().in("writing " + record.path);
  co_return Result<void>();
}

Task<void> RunFiles::remove(MountRecord record) {
  Result<void> removed = co_await pool_->run([&disk = world_.disk(), record]() -> Result<void> {
    remove_mount_record(disk, record);
    return {};
  });
  if (!removed) log_debug("mount.run_file", "path={} error={}", record.path, quoted(removed.error().message()));
}

}  // namespace cairn
