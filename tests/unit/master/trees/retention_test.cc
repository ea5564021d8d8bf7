#include "master/trees/retention.h"

#include <gtest/gtest.h>
#include <ranges>
#include <vector>

namespace cairn {
namespace {

constexpr uint64_t kHourMs = 3'600'000;
constexpr uint64_t kDayMs = 24 * kHourMs;
constexpr int64_t kHour = 3'600'000'000'000;
constexpr int64_t kDay = 24 * kHour;

TEST(Retention, SnapshotsAreDueAtTheStartOfTheNextPeriod) {
  const Schedule hourly{.every_ms = kHourMs};
  EXPECT_EQ(next_due(hourly, 5 * kHour), 6 * kHour);
  EXPECT_EQ(next_due(hourly, 6 * kHour - 1), 6 * kHour);
}

TEST(Retention, NamesShowTheTimeInUtc) {
  EXPECT_EQ(scheduled_name(59 * kDay + 7 * kHour + 61'999'999'999), "auto-1970-03-01T07-01-01Z");
}

TEST(Retention, WithoutRulesAllStay) {
  EXPECT_TRUE(expired_snapshots({kHour, 2 * kHour}, {}, 900 * kDay).empty());
}

TEST(Retention, TheNewestStaysAfterALongOutage) {
  EXPECT_EQ(expired_snapshots({kHour, 2 * kHour}, {{.for_ms = kDayMs, .every_ms = kHourMs}}, 900 * kDay),
            std::vector<size_t>{0});
}

TEST(Retention, HourlyForADayAndDailyForAMonthKeepsFiftyThree) {
  const std::vector<KeepRule> rules{{.for_ms = kDayMs, .every_ms = kHourMs},
                                    {.for_ms = 30 * kDayMs, .every_ms = kDayMs}};
  std::vector<int64_t> created;
  for (int64_t now = 0; now <= 100 * kDay + 5 * kHour; now += kHour) {
    created.push_back(now);
    for (size_t expired : std::views::reverse(expired_snapshots(created, rules, now)))
      created.erase(created.begin() + static_cast<ptrdiff_t>(expired));
  }
  ASSERT_EQ(created.size(), 53u);
  EXPECT_EQ(created[0], 71 * kDay);
  EXPECT_EQ(created[28], 99 * kDay);
  EXPECT_EQ(created[29], 99 * kDay + 6 * kHour);
}

}  // namespace
}  // namespace cairn
