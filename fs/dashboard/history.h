// History keeps averages of the cluster's figures for an hour, a day and a month, in three rings of fixed size
// (docs/internals/formats.md, "History of the dashboard"). Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn {

inline constexpr auto kHistoryFigures =
    std::to_array<std::string_view>({"read_bytes_per_second", "written_bytes_per_second", "calls_per_second",
                                     "wait_us_per_second", "used_bytes", "under_goal"});
using HistorySample = std::array<float, kHistoryFigures.size()>;  // NaN: unknown

class History {
 public:
  struct Range {
    std::string_view name;
    uint64_t step_seconds = 0;
  };
  static constexpr auto kRanges = std::to_array<Range>({{.name = "hour", .step_seconds = 5},
                                                        {.name = "day", .step_seconds = 120},
                                                        {.name = "month", .step_seconds = 3600}});
  static constexpr size_t kSteps = 720;

  // `file`: an earlier file(). Damaged parts become gaps.
  explicit History(std::string_view file = {});
  const std::string& file() const { return file_; }

  struct Change {
    size_t offset = 0;
    std::string bytes;
  };
  // Returns the parts of file() that have changed. `now`: seconds since 1970.
  std::vector<Change> add(const HistorySample& sample, uint64_t now);
  // kSteps values of kRanges[range], of which the last one contains `now`. None: a gap.
  std::vector<std::optional<HistorySample>> read(size_t range, uint64_t now) const;

 private:
  struct Slot {
    uint64_t step = 0;  // counted from 1970
    uint32_t samples = 0;
    HistorySample mean{};
  };
  static size_t offset_of(size_t range, uint64_t step);
  std::optional<Slot> slot_at(size_t range, uint64_t step) const;

  std::string file_;
};

}  // namespace cairn
