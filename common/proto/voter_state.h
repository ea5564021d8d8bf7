// Decides whether a voter counts toward the masters' majority. Commands, metrics and /ready all use this. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/base/units.h"
#include "common/proto/messages.h"

namespace cairn {

enum class VoterState : uint8_t {
  kCounts,
  kSilent,    // it does not answer
  kStopping,  // it is shutting down
  kCutOff,    // it does not follow the leader, or the leader does not hear it
  kBehind,    // it does not keep up with the log, whatever the reason
  kDiskFull,  // it cannot lead, and will soon accept no entries
};

inline constexpr uint64_t kVoterLagEntries = 10'000;  // more than the log keeps, so the master needs a checkpoint
inline constexpr uint64_t kVoterSilentMs = 3000;

// `own`: the voter's answer; null if there is none. `leader`: the leader's answer; null if it was not asked.
// `required`: an entry that the voter must have applied.
inline VoterState voter_state(const MasterStatusReply* own, const MasterStatusReply* leader, uint64_t required = 0) {
  if (!own) return VoterState::kSilent;
  if (own->stopping) return VoterState::kStopping;
  if (own->joining || (!own->leading && !own->leader)) return VoterState::kCutOff;
  if (leader) {
    const auto member = std::ranges::find(leader->members, own->master, &MasterMember::master);
    if (own->term != leader->term || member == leader->members.end() || member->silent_ms > kVoterSilentMs)
      return VoterState::kCutOff;
    required = std::max(required, leader->committed - std::min(leader->committed, kVoterLagEntries));
  }
  if (own->disk_low) return VoterState::kDiskFull;
  return own->stalled || own->applied < required ? VoterState::kBehind : VoterState::kCounts;
}

// Whether one more failure would stop a group of several masters.
inline bool has_no_spare_voter(size_t working, size_t voters) {
  return voters > 1 && working <= voters / 2 + 1;
}

// False once the disk is full.
inline bool is_disk_nearly_full(const MasterStatusReply& own) {
  // Masters need little space: with this much left, even a large disk that is nearly full needs no warning.
  constexpr uint64_t kEnoughBytes = 10 * kGiB;
  return !own.disk_low && own.disk_free_bytes < std::min(own.disk_total_bytes / 10, kEnoughBytes);
}

}  // namespace cairn
