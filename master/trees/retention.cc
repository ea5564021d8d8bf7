#include "master/trees/retention.h"

#include <chrono>
#include <fmt/core.h>

namespace cairn {

namespace {
int64_t ns_of(uint64_t ms) {
  return static_cast<int64_t>(ms) * 1'000'000;
}
}  // namespace

int64_t next_due(const Schedule& schedule, int64_t last) {
  return (last / ns_of(schedule.every_ms) + 1) * ns_of(schedule.every_ms);
}

bool is_snapshot_due(const Schedule& schedule, int64_t last, int64_t now) {
  constexpr uint64_t kClocksDifferMs = 60'000;
  return now >= next_due(schedule, last) || now < last - ns_of(kClocksDifferMs);
}

std::string scheduled_name(int64_t now) {
  const std::chrono::sys_seconds time{std::chrono::seconds(now / ns_of(1000))};
  const auto midnight = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day day(midnight);
  const std::chrono::hh_mm_ss of_day(time - midnight);
  return fmt::format("auto-{}-{:02}-{:02}T{:02}-{:02}-{:02}Z", int{day.year()}, unsigned{day.month()},
                     unsigned{day.day()}, of_day.hours().count(), of_day.minutes().count(), of_day.seconds().count());
}

}  // namespace cairn
