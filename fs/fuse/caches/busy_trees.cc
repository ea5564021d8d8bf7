#include "fs/fuse/caches/busy_trees.h"

#include <algorithm>

namespace cairn {

namespace {
// Outdated parents can form a cycle.
constexpr int kLevelsMax = 64;
constexpr size_t kTreesMax = 65'536;
// Long, so that each of several unrelated writers is found in its own tree.
constexpr Duration kRememberedFor = std::chrono::seconds(10);
// Short, because unrelated writers can still meet by chance.
constexpr Duration kBusyFor = std::chrono::seconds(2);
// A writer that waits for a timeout makes its next change within this time.
constexpr Duration kGuessedFor = std::chrono::seconds(1);
}  // namespace

void BusyTrees::collided(InodeId directory, bool waits, TimePoint now) {
  if (trees_.size() >= kTreesMax) {
    erase_if(trees_, [now](const auto& one) { return one.second.collided + kRememberedFor <= now; });
    if (trees_.size() >= kTreesMax / 2) trees_.clear();  // the writer then waits a few times more
  }
  InodeId smallest;
  bool is_recent = false;
  InodeId top = directory;
  for (int level = 0; top && level < kLevelsMax; ++level, top = parent_of_(top)) {
    const TimePoint previous = std::exchange(trees_[top].collided, now);
    if (smallest || now >= previous + kRememberedFor) continue;
    smallest = top;
    is_recent = now < previous + kBusyFor;
  }
  // Only a wait can make the whole mount busy, so that never lasts.
  if (is_recent && (waits || parent_of_(smallest))) make_busy(smallest, now + kBusyFor);
  if (waits) guess_around(is_recent ? smallest : directory, now);
}

// The writer's next change is probably in a neighbor of the tree. After a wrong guess, the next one is twice as wide.
// A guess never covers the whole mount.
void BusyTrees::guess_around(InodeId top, TimePoint now) {
  guessed_levels_ = now < guessed_until_ ? std::min(2 * guessed_levels_, kLevelsMax) : 1;
  guessed_until_ = now + kGuessedFor;
  for (int level = 0; level < guessed_levels_; ++level) {
    top = parent_of_(top);
    if (!top || !parent_of_(top)) return;
    make_busy(top, guessed_until_);
  }
}

void BusyTrees::make_busy(InodeId top, TimePoint until) {
  TimePoint& busy_until = trees_[top].busy_until;
  busy_until = std::max(busy_until, until);
  any_busy_until_ = std::max(any_busy_until_, until);
}

bool BusyTrees::contains(InodeId directory, TimePoint now) const {
  if (now >= any_busy_until_) return false;
  InodeId top = directory;
  for (int level = 0; top && level < kLevelsMax; ++level, top = parent_of_(top)) {
    const auto tree = trees_.find(top);
    if (tree != trees_.end() && now < tree->second.busy_until) return true;
  }
  return false;
}

}  // namespace cairn
