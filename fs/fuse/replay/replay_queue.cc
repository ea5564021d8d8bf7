#include "fs/fuse/replay/replay_queue.h"

#include <algorithm>
#include <utility>

namespace cairn {
namespace {

constexpr size_t kMergedWithin = 1024;  // changes

bool is_same_name(const ForeignChange::Place& one, const ForeignChange::Place& other) {
  return one.directory && one.directory == other.directory && one.name == other.name;
}

}  // namespace

bool ReplayQueue::concerns(const ForeignChange& change, const std::function<bool(InodeId)>& matches) {
  const std::initializer_list<InodeId> inodes{change.place.directory, change.from.directory, change.inode,
                                              change.replaced};
  return std::ranges::any_of(inodes, [&matches](InodeId inode) { return inode && matches(inode); });
}

bool ReplayQueue::is_watched(const ForeignChange& change) const {
  return concerns(change, [this](InodeId inode) { return is_watched(inode); });
}

// The change replaces an equal one that was added shortly before, so that one busy file cannot delay all others.
void ReplayQueue::make_ready(ForeignChange change) {
  const auto is_equal = [&change](const ForeignChange& earlier) {
    return earlier.inode == change.inode && earlier.kind == change.kind && is_same_name(earlier.place, change.place);
  };
  const size_t searched = change.kind >= ChangeKind::kWritten ? std::min(ready_.size(), kMergedWithin) : 0;
  const auto equal = std::find_if(ready_.end() - static_cast<ptrdiff_t>(searched), ready_.end(), is_equal);
  if (equal != ready_.end()) ready_.erase(equal);
  ready_.push_back(std::move(change));
}

void ReplayQueue::add(ForeignChange change) {
  change.serial = next_serial_++;
  if (!is_watched(change)) {
    aside_.push_back(std::move(change));
    return;
  }
  // Earlier changes of its names must not follow it, if their directory turns out to be watched.
  const auto is_unwatched = [this](const ForeignChange::Place& place) {
    return place.directory && !is_watched(place.directory);
  };
  if (change.kind < ChangeKind::kWritten && (is_unwatched(change.place) || is_unwatched(change.from))) {
    std::erase_if(aside_, [&change](const ForeignChange& earlier) {
      return is_same_name(earlier.place, change.place) || is_same_name(earlier.place, change.from);
    });
  }
  make_ready(std::move(change));
}

const ForeignChange* ReplayQueue::begin_next() {
  if (ready_.empty()) return nullptr;
  current_ = std::move(ready_.front());
  ready_.pop_front();
  return &*current_;
}

uint64_t ReplayQueue::decidable_end() const {
  const uint64_t waiting = ready_.empty() ? next_serial_ : ready_.front().serial;
  return current_ ? std::min(current_->serial, waiting) : waiting;
}

uint64_t ReplayQueue::oldest_serial() const {
  return aside_.empty() ? decidable_end() : std::min(decidable_end(), aside_.front().serial);
}

bool ReplayQueue::needs_scan(uint64_t end, const std::function<bool(InodeId)>& kernel_has) const {
  return has_gap_ || std::ranges::any_of(aside_, [&](const ForeignChange& change) {
           return change.serial < end && concerns(change, kernel_has);
         });
}

void ReplayQueue::drop_aside(uint64_t end) {
  while (!aside_.empty() && aside_.front().serial < end)
    aside_.pop_front();
}

// A change that turns out to be watched may create a directory, so the ones after it must wait for the next scan.
void ReplayQueue::scanned(uint64_t end, const std::vector<InodeId>& watched) {
  watched_ = {watched.begin(), watched.end()};
  for (ForeignChange& change : std::exchange(aside_, {})) {
    if (is_watched(change)) {
      make_ready(std::move(change));
    } else {
      aside_.push_back(std::move(change));
    }
  }
  std::ranges::sort(ready_, {}, &ForeignChange::serial);
  drop_aside(std::min(end, decidable_end()));
  if (!std::exchange(has_gap_, false)) return;
  for (const InodeId inode : watched)
    add({.inode = inode});
}

}  // namespace cairn
