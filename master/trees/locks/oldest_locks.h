// A version that a deleted snapshot lists passes to an older snapshot that shows it, too. OldestLocks tells whether
// that may be a locked one, so that deleting the snapshot may free nothing. Use it within one Machine::read().
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "master/namespace/record_reader.h"

namespace cairn {

class OldestLocks {
 public:
  OldestLocks(const RecordReader& records, uint64_t log_time_ms) : records_(records) {
    records.snapshots.each([&](uint64_t, const SnapshotRecord& snapshot) {
      if (snapshot.lock.left_ms(log_time_ms) > 0) lower(own_, snapshot.root, snapshot.epoch);
    });
    for (const auto& [top, epoch] : own_) {
      records.each_above(top, [&](InodeId above) {
        lower(within_, above, epoch);
        return true;
      });
    }
  }

  // The epoch of the oldest locked snapshot of this directory, or of one above or below it. UINT64_MAX: none.
  uint64_t overlapping(InodeId directory) const {
    uint64_t oldest = epoch_in(within_, directory);
    if (own_.empty()) return oldest;
    records_.each_above(directory, [&](InodeId above) {
      oldest = std::min(oldest, epoch_in(own_, above));
      return true;
    });
    return oldest;
  }

 private:
  using Epochs = std::map<InodeId, uint64_t>;
  static uint64_t epoch_in(const Epochs& epochs, InodeId directory) {
    const auto found = epochs.find(directory);
    return found == epochs.end() ? UINT64_MAX : found->second;
  }
  static void lower(Epochs& epochs, InodeId directory, uint64_t epoch) {
    const uint64_t oldest = std::min(epoch_in(epochs, directory), epoch);
    epochs[directory] = oldest;
  }

  const RecordReader& records_;
  Epochs own_;
  Epochs within_;  // of the directory or any below it
};

}  // namespace cairn
