// FullReplicas remembers chunkservers that had no space for more of a chunk. Its writer continues without them, and
// they are tried again after a pause, which doubles each time until the server frees space.
//
// Pure: time arrives as an argument. Event-loop thread only.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "common/base/ids.h"
#include "common/runtime/clock.h"

namespace cairn {

class FullReplicas {
 public:
  // The server had no space for data of this version. Writers repeat their report until it is answered.
  void refused(ChunkId chunk, ServerId server, uint64_t version, TimePoint now) {
    Entry& entry = entries_[{chunk, server}];
    if (entry.version == version) return;
    entry.version = version;
    entry.next = now + kFirst * (1u << std::min(entry.times, kDoubledMax));
    ++entry.times;
  }
  // The server has freed space: it is tried again immediately, and its pauses start again with the shortest one.
  void freed(ServerId server, TimePoint now) {
    for (auto& [key, entry] : entries_) {
      if (key.second != server) continue;
      entry.times = 0;
      entry.next = std::min(entry.next, now);
    }
  }
  bool has_refused(ChunkId chunk, ServerId server) const { return entries_.contains({chunk, server}); }
  // True if it is too early to try the server again.
  bool waits(ChunkId chunk, ServerId server, TimePoint now) const {
    auto found = entries_.find({chunk, server});
    return found != entries_.end() && now < found->second.next;
  }
  void forget_old(TimePoint now) {
    std::erase_if(entries_, [now](const auto& entry) { return entry.second.next + kForgottenAfter <= now; });
  }

 private:
  static constexpr Duration kFirst = std::chrono::seconds(2);
  static constexpr uint32_t kDoubledMax = 4;  // 32 s
  static constexpr Duration kForgottenAfter = std::chrono::minutes(1);
  struct Entry {
    uint64_t version = 0;
    uint32_t times = 0;
    TimePoint next{};
  };
  std::map<std::pair<ChunkId, ServerId>, Entry> entries_;
};

}  // namespace cairn
