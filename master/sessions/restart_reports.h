// RestartReports: what mounts report about replacements of their processes, for `cairn status`, the log and a metric.
// Not part of the log: each renewal repeats the report.
//
// Loop thread only.
#pragma once

#include <unordered_map>

#include "common/base/metrics.h"
#include "common/proto/messages.h"
#include "common/runtime/world.h"

namespace cairn {

class RestartReports {
 public:
  explicit RestartReports(World& world);

  void hear(SessionId session, MountRestarts restarts);
  // The count is 0 if the session has reported none.
  MountRestarts of(SessionId session) const;
  void forget(SessionId session) { reports_.erase(session); }

 private:
  struct Report {
    MountRestarts restarts;
    TimePoint heard{};
  };

  const Clock& clock_;
  Counter& planned_;
  Counter& failures_;
  std::unordered_map<SessionId, Report> reports_;
};

}  // namespace cairn
