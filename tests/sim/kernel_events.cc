// KernelRun with --inotify: each kernel watches the directories, and the last event of each name must agree with the
// tree. The other checks of the run show that no replay reaches the tree, and that no application meets a ghost.
#include <fmt/format.h>

#include "tests/sim/kernel_run.h"

namespace cairn {
namespace {

constexpr Duration kReplayedWithin = std::chrono::seconds(60);

Task<void> watch_until_it_works(SimKernel* kernel, std::string path) {
  for (int error = EIO, attempts = 0; error != 0 && attempts < 10; ++attempts)
    error = co_await kernel->watch(path);
}

}  // namespace

void KernelRun::watch_folders(size_t mount) {
  for (size_t folder = 0; folder <= slots_.back().folder; ++folder)
    cluster_.kernel_node(mount).spawn(watch_until_it_works(kernel(mount), "/d" + std::to_string(folder)));
}

// A change that was lost with its session has had an event on its own mount.
void KernelRun::check_last_events() {
  if (options_.names && may_fail_until_ != TimePoint()) return;
  run_for(std::max(calm_at_, now()) - now());
  std::string wrong;
  for (const TimePoint end = now() + kReplayedWithin; now() < end && run_for(std::chrono::seconds(2));) {
    wrong.clear();
    for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
      const std::map<std::string, bool> events = kernel(mount)->last_events();
      for (const Slot& slot : slots_) {
        const auto event = events.find(path(slot));
        const std::optional<uint64_t> inode = slot.value.certain();
        if (event != events.end() && inode && event->second != (*inode != 0))
          wrong = fmt::format("the last event of {} on mount{} is wrong: it has inode {}", path(slot), mount, *inode);
      }
    }
    if (wrong.empty()) return;
  }
  fail(wrong);
}

}  // namespace cairn
