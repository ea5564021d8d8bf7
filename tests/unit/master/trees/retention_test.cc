#include "master/trees/retention.h"

#include <gtest/gtest.h>
#include <ranges>
#include <vector>

#include "common/namespace/keep_rules.h"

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
  EXPECT_TRUE(expired_snapshots({kHour, 2 * kHour}, {}, 900 * kDayMs).empty());
}

TEST(Retention, TheNewestStaysAtAnyAge) {
  EXPECT_EQ(expired_snapshots({kHour, 2 * kHour}, {{.for_ms = kDayMs, .every_ms = kHourMs}}, 900 * kDayMs),
            std::vector<size_t>{0});
}

TEST(Retention, ASnapshotIsDueWhenTheClockHasGoneFarBack) {
  EXPECT_TRUE(is_snapshot_due({.every_ms = kHourMs}, 900 * kDay, kDay));
  EXPECT_FALSE(is_snapshot_due({.every_ms = kHourMs}, kDay, kDay - 1'000'000'000));
}

class KeptHistory : public ::testing::Test {
 protected:
  void take(int count, int64_t gap) {
    for (int i = 0; i < count; ++i) {
      created_.push_back(now_ += gap);
      for (const size_t expired : std::views::reverse(expired_snapshots(created_, rules_, 0)))
        created_.erase(created_.begin() + static_cast<ptrdiff_t>(expired));
    }
  }

  std::vector<KeepRule> rules_{{.for_ms = kDayMs, .every_ms = kHourMs}, {.for_ms = 30 * kDayMs, .every_ms = kDayMs}};
  std::vector<int64_t> created_;
  int64_t now_ = 1000 * kDay;
};

TEST_F(KeptHistory, HourlyForADayAndDailyForAMonthKeepsFiftyThree) {
  take(40 * 24 + 5, kHour);
  ASSERT_EQ(created_.size(), 53U);
  EXPECT_EQ(created_[0], 1011 * kDay);
  EXPECT_EQ(created_[28], 1039 * kDay);
  EXPECT_EQ(created_[29], 1039 * kDay + 6 * kHour);
}

TEST_F(KeptHistory, AJumpCostsOneIntervalAndTheHistoryThenAgesAsUsual) {
  for (const int64_t jump : {400 * kDay, -900 * kDay}) {
    take(40 * 24, kHour);
    const int64_t second_oldest = created_[1];
    take(1, jump);
    EXPECT_GE(created_.size(), 52U);
    EXPECT_LE(created_[0], second_oldest);
    take(31 * 24, kHour);
    EXPECT_EQ(created_[0], now_ - 29 * kDay);
  }
}

TEST_F(KeptHistory, SurvivesLeadersWhoseClocksDiffer) {
  take(10, kDay);
  for (int election = 0; election < 16; ++election)
    take(1, election % 2 == 0 ? 400 * kDay : kHour - 400 * kDay);
  EXPECT_EQ(created_[0], 1001 * kDay);
}

TEST_F(KeptHistory, ASingleSnapshotSurvivesAJump) {
  take(2, 400 * kDay);
  EXPECT_EQ(created_.size(), 2U);
}

TEST_F(KeptHistory, RegularPausesCount) {
  rules_ = {{.for_ms = 7 * kDayMs, .every_ms = 1000}};
  for (int night = 0; night < 20; ++night) {
    take(1, 22 * kHour);
    take(2, kHour);
  }
  EXPECT_EQ(created_.size(), 21U);
}

}  // namespace
}  // namespace cairn
