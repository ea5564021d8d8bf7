// ReplayQueue keeps other machines' changes until they are replayed. The kernel does not tell the mount what programs
// watch, and a scan finds a watch only some time after it was set. So a change without a known watcher is put aside,
// until a scan that began after it has decided.
//
// The event of a new directory that a program has found first needs a search of /proc for its users. It is postponed if
// there are any, or if such searches have used up their share of the time.
//
// Pure; event-loop thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "common/proto/messages.h"
#include "fs/fuse/replay/burst_meter.h"

namespace cairn {

struct ForeignChange {
  struct Place {
    InodeId directory;  // 0: none
    std::string name;   // empty: unknown
  };
  ChangeKind kind = ChangeKind::kAttributes;
  FileType type = FileType::kRegular;
  bool with_content = false;
  InodeId inode;
  InodeId replaced;
  Place place;
  Place from;
  TimePoint arrived{};
  TimePoint due{};      // of a postponed change
  int postponed = 0;    // how often
  uint64_t serial = 0;  // set by the queue
};

class ReplayQueue {
 public:
  // Further changes stay in the masters' lists.
  static constexpr size_t kReadyMax = 65'536;
  static constexpr size_t kAsideMax = 16'384;
  static constexpr size_t kResumedMax = 64;  // at a time

  void add(ForeignChange change);
  // Changes are missing, so the next scan adds one for each watched inode.
  void add_gap() { has_gap_ = true; }
  bool is_full() const { return ready_.size() + postponed_.size() >= kReadyMax || aside_.size() >= kAsideMax; }
  bool is_busy() const { return current_.has_value(); }
  size_t ready() const { return ready_.size(); }
  size_t size() const { return ready_.size() + aside_.size() + (current_ ? 1 : 0); }

  // Of the changes that concern watchers, or will once they have heard of new directories. See BurstMeter::end().
  TimePoint burst_end() const { return burst_.end(); }

  // The next change with a serial below `end`, or null. It stays valid, and counts as waiting, until done().
  const ForeignChange* begin_next(uint64_t end = UINT64_MAX);
  void done() { current_.reset(); }

  // The change keeps its serial, so the mount's next process reads it again.
  void postpone(const ForeignChange& change) { postponed_.emplace(change.serial, change); }
  bool has_postponed() const { return !postponed_.empty(); }
  // Puts due changes aside, because their watchers may have changed. False if there are none, or no time for searches.
  bool resume(TimePoint now);
  bool may_search(const ForeignChange& change, TimePoint now) const;
  void searched(TimePoint began, TimePoint ended);

  uint64_t next_serial() const { return next_serial_; }
  // All changes with lower serials are replayed or dropped.
  uint64_t oldest_serial() const;

  // The next scan decides on the changes below this serial. Later ones may concern a directory whose creation has not
  // been replayed yet.
  uint64_t decidable_end() const;
  // A watch keeps its inode in the kernel. So changes of other inodes need no scan.
  bool needs_scan(uint64_t end, const std::function<bool(InodeId)>& kernel_has) const;
  // `watched`: see Replayer::find_watched().
  void scanned(uint64_t end, const std::vector<InodeId>& watched);
  void drop_aside(uint64_t end);
  // Both as of the last scan.
  bool is_watched(InodeId inode) const { return watched_.contains(inode); }
  bool has_watcher_without(InodeId watched, InodeId missing) const;

 private:
  using MergeKey = std::tuple<InodeId, ChangeKind, InodeId, std::string>;

  static std::optional<MergeKey> merge_key(const ForeignChange& change);
  static bool concerns(const ForeignChange& change, const std::function<bool(InodeId)>& matches);
  bool is_watched(const ForeignChange& change) const;
  void make_ready(ForeignChange change);
  void put_aside(ForeignChange change);
  void measure(const ForeignChange& change);

  std::map<uint64_t, ForeignChange> ready_;  // all three by serial
  std::deque<ForeignChange> aside_;
  std::map<uint64_t, ForeignChange> postponed_;
  std::map<MergeKey, std::set<uint64_t>> mergeable_;  // serials in ready_
  std::optional<ForeignChange> current_;
  std::unordered_multimap<InodeId, size_t> watched_;  // with a number for each watcher
  TimePoint searches_paid_{};                         // from then on, past searches are within their share of the time
  BurstMeter burst_;
  std::unordered_set<InodeId> new_directories_;  // below watches, since ready_ was last empty
  uint64_t next_serial_ = 1;
  bool has_gap_ = false;
};

}  // namespace cairn
