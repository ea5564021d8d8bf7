// Freezer: brings the mounts to one instant at which the masters know everything that they have confirmed, and no chunk
// is being written (docs/decisions/020-snapshots.md).
//
// First the mounts flush while they go on working, so a slow one delays only the caller. Then they freeze. If one is
// late, the others are thawed, and it all begins again.
//
// Loop thread only. One caller at a time (SnapshotGate).
#pragma once

#include <vector>

#include "master/chunks/chunks.h"
#include "master/sessions/sessions.h"
#include "master/trees/orders.h"

namespace cairn {

class Freezer {
 public:
  Freezer(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Orders& orders);

  // A snapshot needs only the mounts that write, but fails with kNotSupported if one of an older version than 0.3.0 is
  // connected. New rules must reach all mounts before they write; those of older versions go on working.
  enum class For : uint8_t { kSnapshot, kRules };
  // On success the mounts stay frozen until thaw(). Returns the number for SnapshotOp::sessions_below. kOverload names
  // the mount that has held it up.
  Task<Result<uint64_t>> freeze(For purpose, TimePoint deadline);
  void thaw();
  // Gives the mounts the present TreeRules, and waits a moment until they have them.
  Task<void> announce();

 private:
  Result<std::vector<SessionId>> mounts(For purpose) const;
  // Makes each of the mounts that may have unreported changes a member of Writers.
  Task<Result<void>> find_writers(std::vector<SessionId> mounts, For purpose);
  Task<Result<bool>> has_open_chunk(SessionId session);
  // Those of the mounts that are members of Writers, and have not ended.
  std::vector<SessionId> writers_among(const std::vector<SessionId>& mounts) const;
  Task<Result<void>> wait_recovered(TimePoint deadline);
  Task<Result<uint64_t>> try_freeze(For purpose, Duration pause_max, TimePoint deadline);
  Task<void> pause();

  MasterCore& core_;
  Sessions::Kept& kept_;
  Sessions& sessions_;
  Chunks& chunks_;
  Orders& orders_;
  std::vector<SessionId> frozen_;
  TimePoint frozen_at_{};
  Histogram& pauses_;
  Condition never_;  // its waits end at their deadlines
};

}  // namespace cairn
