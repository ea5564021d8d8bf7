// The job and the handle that make a change. They are fenced if that change is lost (Jobs, Handles).
#pragma once

#include <cstdint>

namespace cairn {

// The low half is a process group. The high half tells apart the groups that have had this number.
using JobId = uint64_t;
inline constexpr JobId kNoJob = 0;             // a command, or the NFS server
inline constexpr JobId kHiddenJob = 1U << 22;  // a caller outside the mount's PID namespace; no pid is as large

inline bool is_group(JobId job) {
  return job != kNoJob && job != kHiddenJob;
}

// The form in which the StateMemory keeps a job.
inline uint32_t group_of(JobId job) {
  return static_cast<uint32_t>(job);
}

struct Author {
  JobId job = kNoJob;
  uint64_t handle = 0;  // 0: the call has none
  // A call without a process group or a handle is its own job. It is fenced if such callers lose anything while it
  // waits, because `mv` would otherwise remove the original of a lost copy. 0 for other calls.
  uint64_t losses_before = 0;

  bool operator==(const Author&) const = default;
};

}  // namespace cairn
