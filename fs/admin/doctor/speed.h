// Measures large files, small files and fsync in a directory of a mount. A trace of its own calls shows what limits
// each. Blocking.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/wait.h"
#include "common/runtime/clock.h"
#include "fs/admin/activity/call_summary.h"
#include "fs/admin/progress.h"

namespace cairn {

struct SpeedResult {
  std::string name;  // for scripts, such as "large_write"
  std::string unit;  // "MiB", "files" or "syncs"
  double per_second = 0;
  // Its time is that of all waits of this kind, and its names are those of the longest one.
  Wait bottleneck;
  bool known = true;  // false: `bottleneck` is the time that nothing explains
  double share = 0;   // of the time
  std::string remedy;

  std::string bottleneck_text() const;
};

// What is known about the time of one measurement.
struct SpeedEvidence {
  CallSummary calls;
  bool all_calls = false;  // the trace lacks none
  Duration took{};
  Duration processor_time{};  // that all programs of this machine have used meanwhile
};
// Sets the bottleneck, its share and its remedy. Pure.
void find_bottleneck(const SpeedEvidence& evidence, SpeedResult& result);

// Removes its files at the end. Ends early with kInterrupted when `stop` returns true.
Result<std::vector<SpeedResult>> measure_speed(const std::string& path, Duration time, const ShowProgress& show,
                                               const std::function<bool()>& stop);

}  // namespace cairn
