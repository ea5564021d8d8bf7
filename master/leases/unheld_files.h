// UnheldFiles: measures for how long no session has held a file exclusively. Chunks that a living writer left unsealed
// can be sealed after a while (chunks/idle_chunks).
//
// Pure: time (milliseconds of the leader's boot clock) is an argument. Loop thread only. Bounded: a file is forgotten
// when it has not been asked about for a minute.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "common/base/ids.h"
#include "master/leases/lease_table.h"

namespace cairn {

inline constexpr uint32_t kUnwatchMs = 60'000;

class UnheldFiles {
 public:
  // `leases` must outlive it.
  explicit UnheldFiles(const LeaseTable& leases, size_t watched_max = 1'000'000)
      : leases_(leases), watched_max_(watched_max) {}

  // The first call for a file starts the measurement. Returns now_ms while a session holds the file exclusively, and
  // for further files while `watched_max` files are watched.
  uint64_t unheld_since(InodeId inode, uint64_t now_ms);
  // Restarts the measurement. Call this whenever a session may begin to write: unheld_since() misses a lease that
  // begins and ends between two calls.
  void taken(InodeId inode) { watched_.erase(inode); }
  // Call this regularly.
  void expire(uint64_t now_ms);
  void clear() { watched_.clear(); }

 private:
  struct Watched {
    uint64_t since_ms = 0;
    uint64_t asked_ms = 0;
  };
  const LeaseTable& leases_;
  size_t watched_max_;
  std::unordered_map<InodeId, Watched> watched_;
};

}  // namespace cairn
