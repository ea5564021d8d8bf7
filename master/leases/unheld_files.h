// UnheldFiles: measures for how long no session has been able to write a file. IdleChunks (master/chunks) uses it to
// seal chunks that a live session has left unsealed.
//
// Pure: time (milliseconds of the leader's boot clock) is an argument. Loop thread only. Bounded: a file is forgotten
// a minute after unheld_since() last found it without a possible writer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <unordered_map>
#include <utility>

#include "common/base/ids.h"
#include "master/leases/lease_table.h"

namespace cairn {

inline constexpr uint32_t kUnwatchMs = 60'000;

class UnheldFiles {
 public:
  // `leases` must outlive it.
  UnheldFiles(const LeaseTable& leases, std::function<bool(SessionId)> has_reported, size_t watched_max = 1'000'000)
      : leases_(leases), has_reported_(std::move(has_reported)), watched_max_(watched_max) {}

  // If not, the session may have exclusive leases that this leader does not know.
  bool has_reported(SessionId session) const { return has_reported_(session); }

  // Returns the start of the measurement: the first call that found the file without a possible writer. Returns
  // now_ms while a session may write the file, and for further files while `watched_max` files are watched.
  uint64_t unheld_since(InodeId inode, uint64_t now_ms);
  // Restarts the measurement. Call this whenever a session may begin to write: its lease may end before
  // unheld_since() sees it.
  void taken(InodeId inode) { watched_.erase(inode); }
  // Call this regularly.
  void expire(uint64_t now_ms);

 private:
  struct Watched {
    uint64_t since_ms = 0;
    uint64_t asked_ms = 0;
  };
  const LeaseTable& leases_;
  std::function<bool(SessionId)> has_reported_;
  size_t watched_max_;
  std::unordered_map<InodeId, Watched> watched_;
};

}  // namespace cairn
