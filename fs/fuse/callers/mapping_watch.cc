#include "fs/fuse/callers/mapping_watch.h"

#include <optional>

namespace cairn {

namespace {
constexpr Duration kLookAtOpeners = std::chrono::seconds(1);
}  // namespace

MappingWatch::Write::Write(MappingWatch& watch, InodeId file, RequestId request) : watch_(watch), key_(file, request) {
  if (!watch_.file_system_.is_hard()) return;
  watch_.writes_.emplace(key_, watch_.tasks_.clock().now());
  if (!std::exchange(watch_.watching_, true)) watch_.tasks_.spawn(watch_.watch());
}

// A process that has ended proves nothing: its children may use the mapping.
bool MappingWatch::are_openers_killed(InodeId file) const {
  bool any = false;
  for (auto one = openers_.lower_bound({file, 0}); one != openers_.end() && one->first.first == file; ++one) {
    const Fate fate = callers_.fate(static_cast<int>(one->second));
    if (fate == Fate::kLives) return false;
    any = any || fate == Fate::kIsBeingKilled;
  }
  return any;
}

Task<void> MappingWatch::watch() {
  while (!writes_.empty()) {
    const Result<void> slept = co_await tasks_.sleep_for(kLookAtOpeners);
    if (!slept) break;
    std::optional<std::pair<InodeId, bool>> killed;  // the last file that was checked
    for (const auto& [write, began] : writes_) {
      if (tasks_.clock().now() < began + request_timeout_) continue;
      if (!killed || killed->first != write.first) killed.emplace(write.first, are_openers_killed(write.first));
      if (killed->second) file_system_.abandon(write.second);
    }
  }
  watching_ = false;
}

}  // namespace cairn
