// FullReplicas remembers chunkservers that had no space for more of a chunk. Its writer continues without them, and
// they are tried again after a pause, which doubles each time until the server frees space.
//
// Pure: time arrives as an argument. Event-loop thread only.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "common/base/ids.h"
#include "master/chunks/retry_times.h"

namespace cairn {

class FullReplicas {
 public:
  // The server had no space for data of this version. Writers repeat their report until it is answered.
  void refused(ChunkId chunk, ServerId server, uint64_t version, TimePoint now) {
    uint64_t& refused_version = times_.entries()[{chunk, server}].note;
    if (std::exchange(refused_version, version) != version) times_.failed({chunk, server}, now);
  }
  // The server has freed space: it is tried again immediately, and its pauses start again with the shortest one.
  void freed(ServerId server, TimePoint now) {
    for (auto& [key, entry] : times_.entries()) {
      if (key.second != server) continue;
      entry.failures = 0;
      entry.next = std::min(entry.next, now);
    }
  }
  bool has_refused(ChunkId chunk, ServerId server) const { return times_.find({chunk, server}) != nullptr; }
  // True if it is too early to try the server again.
  bool waits(ChunkId chunk, ServerId server, TimePoint now) const { return times_.waits({chunk, server}, now); }
  void forget_old(TimePoint now) { times_.forget_old(now); }

 private:
  RetryTimes<std::pair<ChunkId, ServerId>, uint64_t> times_{RetryRules{.forgotten_after = std::chrono::minutes(1)}};
};

}  // namespace cairn
