// SpaceAccount computes the free space for writers. The disk is asked regularly; in between, each accepted byte is
// counted, so that a write is not accepted if there is no space to store it later. Directories on one
// filesystem cannot see each other's accounts, so each takes an equal share of the space above the reserve.
//
// Pure. Owned by the store, on the event loop.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/runtime/disk.h"

namespace cairn {

// A copy that makes the replicas of a chunk equal may use half of the reserve. Until it is done, nothing can read the
// chunk, and a full cluster must stay readable.
enum class SpaceFor : uint8_t { kNewData, kRecovery };

class SpaceAccount {
 public:
  explicit SpaceAccount(uint64_t reserve_bytes, uint32_t directories = 1)
      : reserve_bytes_(reserve_bytes), directories_(directories) {}

  // Call it before asking the disk. `memory_only_bytes`: accepted data that takes no disk space yet.
  // `reserved_ahead_bytes`: space that the value log has reserved but not used.
  void begin_sample(uint64_t memory_only_bytes, uint64_t reserved_ahead_bytes) {
    memory_only_bytes_ = memory_only_bytes;
    reserved_ahead_bytes_ = reserved_ahead_bytes;
    charged_before_ = charged_;
  }
  void end_sample(DiskSpace space) {
    total_bytes_ = space.total_bytes / directories_;
    disk_free_bytes_ = space.free_bytes;
    const uint64_t reserve_left = std::min(space.free_bytes, reserve_bytes_);
    uint64_t plus = reserve_left + (space.free_bytes - reserve_left) / directories_ + reserved_ahead_bytes_;
    sampled_bytes_ = plus > memory_only_bytes_ ? plus - memory_only_bytes_ : 0;
    // The disk's answer may or may not include what was accepted in the meantime: keep counting it.
    charged_ -= charged_before_;
    charged_before_ = 0;
  }
  bool try_charge(uint64_t bytes, SpaceFor purpose = SpaceFor::kNewData) {
    if (bytes > bytes_above(purpose == SpaceFor::kRecovery ? reserve_bytes_ / 2 : reserve_bytes_)) return false;
    charged_ += bytes;
    return true;
  }
  uint64_t free_bytes() const { return bytes_above(reserve_bytes_); }
  uint64_t total_bytes() const { return total_bytes_; }
  // The disk's latest answer, including the reserve and the shares of other directories.
  uint64_t disk_free_bytes() const { return disk_free_bytes_; }

 private:
  uint64_t bytes_above(uint64_t kept_bytes) const {
    return sampled_bytes_ > kept_bytes + charged_ ? sampled_bytes_ - kept_bytes - charged_ : 0;
  }

  const uint64_t reserve_bytes_;
  const uint32_t directories_;
  uint64_t total_bytes_ = 0;
  uint64_t disk_free_bytes_ = 0;
  uint64_t sampled_bytes_ = 0;  // including the reserve
  uint64_t charged_ = 0;
  uint64_t charged_before_ = 0;
  uint64_t memory_only_bytes_ = 0;
  uint64_t reserved_ahead_bytes_ = 0;
};

}  // namespace cairn
