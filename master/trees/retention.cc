#include "master/trees/retention.h"

#include <algorithm>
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

std::string scheduled_name(int64_t now) {
  const std::chrono::sys_seconds time{std::chrono::seconds(now / ns_of(1000))};
  const auto midnight = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day day(midnight);
  const std::chrono::hh_mm_ss of_day(time - midnight);
  return fmt::format("auto-{}-{:02}-{:02}T{:02}-{:02}-{:02}Z", int{day.year()}, unsigned{day.month()},
                     unsigned{day.day()}, of_day.hours().count(), of_day.minutes().count(), of_day.seconds().count());
}

std::vector<size_t> expired_snapshots(const std::vector<int64_t>& created, const std::vector<KeepRule>& rules,
                                      int64_t now) {
  std::vector<size_t> expired;
  for (size_t i = 0; i + 1 < created.size() && !rules.empty(); ++i) {
    auto keeps = [&](const KeepRule& rule) {
      const bool first = i == 0 || created[i - 1] / ns_of(rule.every_ms) != created[i] / ns_of(rule.every_ms);
      return first && now - created[i] < ns_of(rule.for_ms);
    };
    if (std::ranges::none_of(rules, keeps)) expired.push_back(i);
  }
  return expired;
}

}  // namespace cairn
