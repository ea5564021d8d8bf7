// RetryTimes determines when failed operations are tried again, with a Backoff for each. So an operation that fails for
// hours costs little, and one that soon works again is not delayed for long.
//
// Pure: time arrives as an argument. Event-loop thread only.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <variant>

#include "common/runtime/backoff.h"

namespace cairn {

struct RetryRules {
  Backoff pauses{2s, 32s};
  uint32_t failures_without_pause = 0;
  Duration forgotten_after = std::chrono::minutes(2);  // see forget_old()
};

// `Note`: what the owner keeps about each operation.
template <class Id, class Note = std::monostate>
class RetryTimes {
 public:
  struct Entry {
    TimePoint next{};
    uint32_t failures = 0;
    Note note{};
  };

  explicit RetryTimes(RetryRules rules = {}) : rules_(rules) {}

  // The operation has failed again. Returns when it may be tried again.
  TimePoint failed(Id id, TimePoint now) {
    Entry& entry = entries_[id];
    entry.next = now;
    if (entry.failures >= rules_.failures_without_pause)
      entry.next += rules_.pauses.after(entry.failures - rules_.failures_without_pause);
    ++entry.failures;
    return entry.next;
  }
  void succeeded(Id id) { entries_.erase(id); }
  bool waits(Id id, TimePoint now) const {
    const Entry* entry = find(id);
    return entry && entry->next > now;
  }
  // Something has changed that may help: each operation may be tried again at `time`, if not earlier. One that fails
  // again has to wait as long as it would have otherwise.
  void all_at(TimePoint time) {
    for (auto& [id, entry] : entries_)
      entry.next = std::min(entry.next, time);
  }
  // Removes operations that could have been tried again long ago, and were not: they are no longer needed.
  void forget_old(TimePoint now) {
    std::erase_if(entries_, [&](const auto& entry) { return entry.second.next + rules_.forgotten_after <= now; });
  }
  size_t size() const { return entries_.size(); }

  const Entry* find(Id id) const {
    const auto found = entries_.find(id);
    return found == entries_.end() ? nullptr : &found->second;
  }
  std::map<Id, Entry>& entries() { return entries_; }

 private:
  RetryRules rules_;
  std::map<Id, Entry> entries_;
};

}  // namespace cairn
