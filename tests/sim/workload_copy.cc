// WorkloadRun: copies by the servers (--copies). The target gets the source's data at the same offsets; later changes
// of one do not affect the other.
#include <algorithm>
#include <utility>

#include "common/base/units.h"
#include "tests/sim/workload_run.h"

namespace cairn {

Task<void> WorkloadRun::do_copy(FileSystem& fs, Worker& worker, ObjectPtr target) {
  const Slot& slot = slots_[random_->below(slots_.size())];
  ObjectPtr source = slot.now;
  if (slot.busy || !source || source == target || source->directory || source->busy || source->unsure) co_return;
  uint64_t size = source->model.current().size();
  if (!may_use(*source, worker.mount) || size == 0) co_return;
  std::string what =
      fmt::format("mount{} copy file{} of {} bytes to file{}", worker.mount, source->number, size, target->number);
  Running running(*this, what);
  source->busy = true;
  worker.source = source;
  co_await copy_file(fs, worker.mount, source, target, what);
  source->busy = false;
  worker.source.reset();
}

Task<void> WorkloadRun::copy_file(FileSystem& fs, size_t mount, ObjectPtr source, ObjectPtr target, std::string what) {
  // Another mount has written it: open it again to learn of that, as the kernel would.
  if (source->owner != mount) co_await drop_handle(fs, mount, source);
  Result<FileSystem::HandleId> from = co_await handle_of(fs, mount, source);
  Result<FileSystem::HandleId> to(ErrorCode::kIo);
  if (from) to = co_await handle_of(fs, mount, target);
  if (!from || !to) {
    answered(what, from ? to.error() : from.error());
    co_return;
  }
  const FileContent content = source->model.current();
  FileModel before = target->model;
  std::optional<size_t> owner = std::exchange(target->owner, mount);
  target->times.may_change();
  target->model.begin_copy(content);
  Result<uint64_t> copied = co_await fs.copy_range(*from, 0, *to, 0, content.size(), [] { return true; });
  target->changed = cluster_.simulator().now();
  if (copied.failed_with(ErrorCode::kNotSupported)) {
    tell(what + ": nothing can be shared");
    target->model = std::move(before);
    target->owner = owner;
    co_return;
  }
  std::optional<Error> error;
  if (!copied) error = copied.error();
  if (!answered(what, error)) {
    target->unsure = true;
    co_return;
  }
  ++result_.copies;
  target->model.end_copy(content, *copied);
  if (source->owner == mount) source->model.synced();
}

}  // namespace cairn
