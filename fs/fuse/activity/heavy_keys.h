// HeavyKeys adds up Loads by key in bounded memory. When it is full, it forgets the lighter half of its keys. So a key
// with a large share keeps nearly all of its load, however many other keys there are. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "common/activity/load.h"

namespace cairn {

template <class Key>
class HeavyKeys {
 public:
  static constexpr size_t kKeysMax = 1024;
  struct Entry {
    Load load;
    uint32_t process = 0;  // the last one that has added to it
  };

  void add(const Key& key, const Load& load, uint32_t process = 0) {
    if (entries_.size() >= kKeysMax && !entries_.contains(key)) keep(kKeysMax / 2);
    Entry& entry = entries_[key];
    entry.load += load;
    entry.process = process;
    total_ += load;
  }

  // Returns the heaviest keys as rows per second, and starts again.
  std::vector<LoadRow> take(size_t count, uint64_t period_ms, const std::function<std::string(const Key&)>& name_of) {
    keep(count);
    std::vector<LoadRow> rows;
    for (const auto& [key, entry] : entries_)
      rows.push_back({.name = name_of(key), .load = per_second(entry.load, period_ms), .process = entry.process});
    keep_heaviest(rows, count);
    entries_.clear();
    total_ = {};
    return rows;
  }

 private:
  void keep(size_t count) {
    if (entries_.size() <= count) return;
    std::vector<std::pair<double, Key>> weights;
    weights.reserve(entries_.size());
    for (const auto& [key, entry] : entries_)
      weights.emplace_back(weight_of(entry.load, total_), key);
    const auto lighter = weights.begin() + static_cast<ptrdiff_t>(count);
    std::ranges::nth_element(weights, lighter, std::greater<>(), &std::pair<double, Key>::first);
    for (auto dropped = lighter; dropped != weights.end(); ++dropped)
      entries_.erase(dropped->second);
  }

  boost::unordered_flat_map<Key, Entry, std::hash<Key>> entries_;
  Load total_;
};

}  // namespace cairn
