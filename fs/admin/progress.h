// How functions in fs/admin report their progress. They print nothing themselves.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "common/runtime/boot_clock.h"

namespace cairn {

// Receives a line about one step, such as "starting master". Must not be null.
using ReportStep = std::function<void(const std::string& line)>;

// Receives a line that replaces the previous one; an empty line erases it. May be null, and may be called from several
// threads in parallel.
using ShowProgress = std::function<void(std::string_view line)>;

struct Progress {
  enum class Unit : uint8_t { kItems, kBytes, kPercent };
  std::string_view what;  // such as "restoring entries"
  uint64_t done = 0;
  uint64_t total = 0;  // 0: unknown
  Unit unit = Unit::kItems;
};
// A bar with the time left. Without a total, the amount and the time so far. `done_before`: at the start of `took`.
std::string progress_text(const Progress& progress, Duration took, uint64_t done_before = 0);

// Shows a line that changes as work proceeds, and erases it at the end. Not thread-safe.
class ProgressLine {
 public:
  explicit ProgressLine(ShowProgress show) : show_(std::move(show)) {}
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;
  ~ProgressLine() { erase(); }

  // Call it as often as you like. Quick work shows nothing. Another `what` begins a new step, with its own time.
  void update(const Progress& progress, TimePoint now = boot_time_now());
  void show(std::string_view text);
  void erase();

 private:
  ShowProgress show_;
  bool shown_ = false;
  std::string step_;
  TimePoint began_{};
  uint64_t done_before_ = 0;
  TimePoint next_{};
};

}  // namespace cairn
