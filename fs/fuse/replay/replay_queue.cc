#include "fs/fuse/replay/replay_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cairn {
namespace {

constexpr int kSearchCostFactor = 10;  // so searches take at most 10 % of the time
constexpr Duration kSearchCostMax = std::chrono::seconds(10);
// Postponed changes have more credit, so that new ones cannot starve them.
constexpr Duration kNewSearchCredit = std::chrono::seconds(1);
constexpr Duration kPostponedSearchCredit = std::chrono::seconds(2);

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

bool ReplayQueue::resume(TimePoint now) {
  if (searches_paid_ > now + kPostponedSearchCredit) return false;
  size_t resumed = 0;
  for (auto next = postponed_.begin(); next != postponed_.end() && resumed < kResumedMax;) {
    const auto one = next++;
    if (now < one->second.due) continue;
    const auto place = std::ranges::upper_bound(aside_, one->first, {}, &ForeignChange::serial);
    aside_.insert(place, std::move(postponed_.extract(one).mapped()));
    ++resumed;
  }
  return resumed > 0;
}

bool ReplayQueue::may_search(const ForeignChange& change, TimePoint now) const {
  return searches_paid_ <= now + (change.postponed > 0 ? kPostponedSearchCredit : kNewSearchCredit);
}

void ReplayQueue::searched(TimePoint began, TimePoint ended) {
  searches_paid_ = std::max(searches_paid_, began) + std::min((ended - began) * kSearchCostFactor, kSearchCostMax);
}

uint64_t ReplayQueue::decidable_end() const {
  const uint64_t waiting = ready_.empty() ? next_serial_ : ready_.begin()->first;
  return current_ ? std::min(current_->serial, waiting) : waiting;
}

uint64_t ReplayQueue::oldest_serial() const {
  const uint64_t oldest = aside_.empty() ? decidable_end() : std::min(decidable_end(), aside_.front().serial);
  return postponed_.empty() ? oldest : std::min(oldest, postponed_.begin()->first);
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
  watched_.clear();
  for (size_t watcher = 0; const InodeId inode : watched) {
    if (inode) {
      watched_.emplace(inode, watcher);
    } else {
      ++watcher;
    }
  }
  for (ForeignChange& change : std::exchange(aside_, {})) {
    if (is_watched(change)) {
      make_ready(std::move(change));
    } else {
      put_aside(std::move(change));
    }
  }
  drop_aside(std::min(end, decidable_end()));
  if (!std::exchange(has_gap_, false)) return;
  for (const InodeId inode : std::set(watched.begin(), watched.end())) {
    if (inode) add({.inode = inode});
  }
}

bool ReplayQueue::has_watcher_without(InodeId watched, InodeId missing) const {
  const auto watchers_of = [this](InodeId inode) {
    std::set<size_t> watchers;
    for (auto [one, end] = watched_.equal_range(inode); one != end; ++one)
      watchers.insert(one->second);
    return watchers;
  };
  return !std::ranges::includes(watchers_of(missing), watchers_of(watched));
}

}  // namespace cairn
