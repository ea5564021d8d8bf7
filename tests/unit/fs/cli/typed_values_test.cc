#include "fs/cli/typed_values.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/quantity.h"

namespace cairn {
namespace {

using testing::HasSubstr;

constexpr uint64_t kHourMs = 3'600'000, kDayMs = 24 * kHourMs;
constexpr int64_t kNoonNs = 1'798'200'000'000'000'000;  // 2026-12-25T12:00:00Z

template <class T>
std::string refusal_of(const Result<T>& result) {
  return result ? "accepted" : result.error().context;
}

TEST(TypedTime, IsAnAgeOrADate) {
  EXPECT_EQ(parse_typed_time_ns("2h", kNoonNs).value(), kNoonNs - int64_t{7200} * 1'000'000'000);
  EXPECT_EQ(parse_typed_time_ns("2026-12-25T12:00Z", 0).value(), kNoonNs);
  EXPECT_EQ(utc_text(kNoonNs), "2026-12-25T12:00:00Z");
  EXPECT_EQ(parse_typed_time_ns(local_time_text(kNoonNs), 0).value(), kNoonNs);
  for (const char* text : {"2026-02-30", "12/25/2026", "18:00", "26-12-25", "9999-01-01", "2026-12-25 18:00 x"})
    EXPECT_THAT(refusal_of(parse_typed_time_ns(text, 0)), HasSubstr("not a valid time")) << text;
}

TEST(TypedTime, TakesRfc3339AndTheTimesThatCairnPrints) {
  for (const char* text :
       {"2026-12-25T13:00:00+01:00", "2026-12-25t12:00:00z", "2026-12-25 06:30:00-05:30", "2026-12-26T02:00:00+1400",
        "2026-12-25 13:00:00.000000000 +0100", "2026-12-25T04:00-08", "2026-12-25T11:59:60Z", "2026-12-25 12:00 UTC",
        "2026-12-25 12:00:00 UTC", "2026-12-25T12-00-00Z", "2026-12-25T12-00-00Z-2", "auto-2026-12-25T12-00-00Z",
        "/mnt/db/.snapshots/before-resync-2026-12-25T12-00-00Z"})
    EXPECT_EQ(parse_typed_time_ns(text, 0).value_or(0), kNoonNs) << text;
  EXPECT_EQ(parse_typed_time_ns("2026-12-25T12:00:00.012345Z", 0).value_or(0), kNoonNs + 12'345'000);
  EXPECT_EQ(parse_typed_time_ns("2026-12-25T13:00:00,1234567891+01:00", 0).value_or(0), kNoonNs + 123'456'789);
}

TEST(TypedTime, GuessesNoZone) {
  for (const char* text :
       {"2026-12-25 13:00 CET", "2026-12-25T12-00-00", "2026-12-25-05", "2026-12-25T12:00+1", "2026-12-25T12:00+1:00",
        "2026-12-25T12:00+130", "2026-12-25T12:00+24:00", "2026-12-25T12:00Z+01", "2026-12-25T12:00:00.Z",
        "2026-12-25T24:00Z", "auto-2026-13-25T12-00-00Z"})
    EXPECT_THAT(refusal_of(parse_typed_time_ns(text, 0)), HasSubstr("not a valid time")) << text;
}

TEST(DurationInUnits, IsANumberOfThemOrHasItsOwnUnit) {
  EXPECT_EQ(parse_timeout_s("120").value(), 120U);
  EXPECT_EQ(parse_timeout_s("2min").value(), 120U);
  EXPECT_EQ(parse_timeout_s("1d").value(), 86'400U);
  for (const char* text : {"0", "off", "1500ms", "86401", "25h"})
    EXPECT_THAT(refusal_of(parse_timeout_s(text)), HasSubstr("use 1s to 1d, in steps of 1s")) << text;
  for (const char* text : {"", "-1", "2m", "4294967297"})
    EXPECT_FALSE(parse_timeout_s(text)) << text;
}

TEST(KeepRules, AreAgesWithIntervals) {
  const std::vector<KeepRule> rules = {{kDayMs, kHourMs}, {30 * kDayMs, kDayMs}};
  EXPECT_EQ(parse_keep_rules("24h:1h, 30d:1d").value(), rules);
  EXPECT_EQ(parse_keep_rules(keep_rules_text(rules)).value(), rules);
  EXPECT_EQ(parse_keep_rules("1d").value(), (std::vector<KeepRule>{{kDayMs, kScheduleEveryMinMs}}));
  EXPECT_EQ(keep_rules_text(parse_keep_rules("5min,30d:1d").value()), "5min,30d:1d");
  EXPECT_TRUE(parse_keep_rules("all").value().empty());
}

TEST(KeepRules, RefusalsNameTheCause) {
  EXPECT_THAT(refusal_of(parse_keep_rules("1h:24h")), HasSubstr("AGE:INTERVAL"));
  EXPECT_THAT(refusal_of(parse_keep_rules("10")), HasSubstr("needs a unit"));
  for (const char* text : {"", "0", "1d:0", "1d:1h,", "1d:1h:1s"})
    EXPECT_FALSE(parse_keep_rules(text)) << text;
}

}  // namespace
}  // namespace cairn
