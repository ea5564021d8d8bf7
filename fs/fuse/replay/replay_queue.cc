#include "fs/fuse/replay/replay_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cairn {
namespace {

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

// No value for a change that creates, removes or moves a name.
std::optional<ReplayQueue::MergeKey> ReplayQueue::merge_key(const ForeignChange& change) {
  if (change.kind < ChangeKind::kWritten) return std::nullopt;
  return MergeKey(change.inode, change.kind, change.place.directory, change.place.name);
}

// A program that keeps files open, such as logs, reports kWritten for each of them without end.
void ReplayQueue::measure(const ForeignChange& change) {
  if (change.kind != ChangeKind::kWritten) burst_.changed(change.place.directory, change.place.name, change.arrived);
  if (change.kind == ChangeKind::kCreated && change.type == FileType::kDirectory && new_directories_.size() < kReadyMax)
    new_directories_.insert(change.inode);
}

void ReplayQueue::put_aside(ForeignChange change) {
  if (new_directories_.contains(change.place.directory)) measure(change);
  aside_.push_back(std::move(change));
}

// Of equal changes only two stay, so that busy files cannot delay all others. The first one keeps its turn, and the
// last one keeps the order of the file's events.
void ReplayQueue::make_ready(ForeignChange change) {
  measure(change);
  const uint64_t serial = change.serial;
  if (std::optional<MergeKey> key = merge_key(change)) {
    std::set<uint64_t>& equal = mergeable_[std::move(*key)];
    equal.insert(serial);
    if (equal.size() > 2) {
      const uint64_t middle = equal.extract(std::next(equal.begin())).value();
      if (middle == serial) return;
      ready_.erase(middle);
    }
  }
  ready_.emplace(serial, std::move(change));
}

void ReplayQueue::add(ForeignChange change) {
  change.serial = next_serial_++;
  if (!is_watched(change)) {
    put_aside(std::move(change));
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

const ForeignChange* ReplayQueue::begin_next(uint64_t end) {
  if (ready_.empty()) new_directories_ = {};
  if (ready_.empty() || ready_.begin()->first >= end) return nullptr;
  current_ = std::move(ready_.extract(ready_.begin()).mapped());
  if (const std::optional<MergeKey> key = merge_key(*current_)) {
    const auto equal = mergeable_.find(*key);
    equal->second.erase(current_->serial);
    if (equal->second.empty()) mergeable_.erase(equal);
  }
  return &*current_;
}

uint64_t ReplayQueue::decidable_end() const {
  const uint64_t waiting = ready_.empty() ? next_serial_ : ready_.begin()->first;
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
      put_aside(std::move(change));
    }
  }
  drop_aside(std::min(end, decidable_end()));
  if (!std::exchange(has_gap_, false)) return;
  for (const InodeId inode : std::set(watched.begin(), watched.end()))
    add({.inode = inode});
}

}  // namespace cairn
