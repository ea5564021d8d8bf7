// Deadline: when a wait for servers must end. It is a time, or it is *patient*: then only Patience knows its end.
//
// It deliberately has no comparisons and no conversion to TimePoint. A wait on a plain Clock would miss that its
// program was killed, or that the mount ends. Pure.
#pragma once

#include <cstdint>

#include "common/runtime/clock.h"

namespace cairn {

class Deadline {
 public:
  Deadline(TimePoint time) : time_(time) {}  // NOLINT(google-explicit-constructor)

  bool is_patient() const { return time_ == kPatient; }
  // The same deadline for another request of the kernel; 0: for work that several calls share.
  [[nodiscard]] Deadline for_request(uint64_t request) const { return {time_, request}; }
  // The earlier of both. A patient deadline counts as later than all times except kNever.
  [[nodiscard]] Deadline at_most(Deadline limit) const { return limit.time_ < time_ ? limit : *this; }

 private:
  friend class Patience;
  static constexpr TimePoint kPatient = kNever - Duration(1);
  Deadline(TimePoint time, uint64_t request) : time_(time), request_(request) {}

  TimePoint time_;
  uint64_t request_ = 0;  // abandoning it ends a patient deadline
};

}  // namespace cairn
