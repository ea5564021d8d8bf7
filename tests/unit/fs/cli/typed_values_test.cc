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

TEST(TypedBytes, BareLettersAndIecUnitsAreBinary) {
  for (const char* text : {"10G", "10g", "10GiB", "10 GiB", "10gib", "10Gi", " 10 G ", "10240M", "10737418240"})
    EXPECT_EQ(parse_typed_bytes(text).value(), uint64_t{10} << 30) << text;
  EXPECT_EQ(parse_typed_bytes("1.5T").value(), uint64_t{3} << 39);
}

TEST(TypedBytes, SiUnitsAreDecimal) {
  for (const char* text : {"10GB", "10 GB", "10gb", "10000MB", "0.01TB"})
    EXPECT_EQ(parse_typed_bytes(text).value(), 10'000'000'000u) << text;
}

TEST(TypedBytes, OnlyZeroMeansNoLimit) {
  EXPECT_EQ(parse_typed_bytes("0").value(), 0u);
  EXPECT_EQ(parse_typed_bytes("none").value(), 0u);
  EXPECT_EQ(parse_typed_bytes("0.0000001k").value(), 1u);
}

TEST(TypedBytes, RefusalsNameTheCause) {
  EXPECT_THAT(refusal_of(parse_typed_bytes("1,500G")), HasSubstr("comma"));
  EXPECT_THAT(refusal_of(parse_typed_bytes("1.500")), HasSubstr("no unit"));
  EXPECT_THAT(refusal_of(parse_typed_bytes("16E")), HasSubstr("too large"));
  for (const char* text :
       {"", "G", ".", "-1G", "10X", "10Gbit", "1G1", "1.2.3G", "1e9", "99999999999999999999", "1\xff"})
    EXPECT_THAT(refusal_of(parse_typed_bytes(text)), HasSubstr("not a valid size")) << text;
}

TEST(TypedCount, UnitsAreDecimal) {
  EXPECT_EQ(parse_typed_count("5000").value(), 5000u);
  EXPECT_EQ(parse_typed_count("100k").value(), 100'000u);
  EXPECT_EQ(parse_typed_count("1.5M").value(), 1'500'000u);
  EXPECT_THAT(refusal_of(parse_typed_count("1GiB")), HasSubstr("not a valid count"));
}

TEST(TypedDuration, AcceptsShortAndLongUnits) {
  for (const char* text : {"7d", "1w", "7 days", "1 week", "168h", "6d24h", "6d 23h 60min", "7D", "604800s"})
    EXPECT_EQ(parse_typed_duration_ms(text).value(), 7 * kDayMs) << text;
  EXPECT_EQ(parse_typed_duration_ms("1.5h").value(), 90 * 60'000u);
  EXPECT_EQ(parse_typed_duration_ms("0").value(), 0u);
  EXPECT_EQ(parse_typed_duration_ms("none").value(), 0u);
  EXPECT_EQ(parse_typed_duration_ms("off").value(), 0u);
}

TEST(TypedDuration, AcceptsMinutesAsMWhereMonthsMakeNoSense) {
  for (const char* text : {"90m", "1h30m", "1H30M", "1h 30m", "89m60s"})
    EXPECT_EQ(parse_typed_duration_ms(text).value(), 90 * 60'000u) << text;
  for (const char* text : {"6m", "24m", "36M", "1y6m", "1m15d"})
    EXPECT_THAT(refusal_of(parse_typed_duration_ms(text)), HasSubstr("minutes or months")) << text;
}

TEST(TypedDuration, RefusalsNameTheCause) {
  EXPECT_THAT(refusal_of(parse_typed_duration_ms("1m")), HasSubstr("minutes or months"));
  EXPECT_THAT(refusal_of(parse_typed_duration_ms("1M")), HasSubstr("minutes or months"));
  EXPECT_THAT(refusal_of(parse_typed_duration_ms("2 months")), HasSubstr("differ in length"));
  EXPECT_THAT(refusal_of(parse_typed_duration_ms("7")), HasSubstr("needs a unit"));
  EXPECT_THAT(refusal_of(parse_typed_duration_ms("60y60y")), HasSubstr("100 years"));
  for (const char* text : {"", "d", "-1d", "7x", "7ds", "1 2d", "1d,"})
    EXPECT_THAT(refusal_of(parse_typed_duration_ms(text)), HasSubstr("not a valid duration")) << text;
}

TEST(TypedDuration, TextParsesToTheSameValue) {
  for (uint64_t ms : {uint64_t{0}, uint64_t{1}, uint64_t{61'001}, kDayMs + kHourMs, kTreeTimeMaxMs})
    EXPECT_EQ(parse_typed_duration_ms(duration_text(ms)).value(), ms);
  EXPECT_EQ(rough_duration_text(7 * kDayMs - 1), "6d23h");
  EXPECT_EQ(rough_duration_text(kDayMs + 5000), "1d");
}

TEST(TypedTime, IsAnAgeOrADate) {
  EXPECT_EQ(parse_typed_time_ns("2h", kNoonNs).value(), kNoonNs - int64_t{7200} * 1'000'000'000);
  EXPECT_EQ(parse_typed_time_ns("2026-12-25T12:00Z", 0).value(), kNoonNs);
  EXPECT_EQ(utc_text(kNoonNs), "2026-12-25T12:00:00Z");
  EXPECT_EQ(parse_typed_time_ns(local_time_text(kNoonNs), 0).value(), kNoonNs);
  for (const char* text : {"2026-02-30", "12/25/2026", "18:00", "26-12-25", "9999-01-01", "2026-12-25 18:00 x"})
    EXPECT_THAT(refusal_of(parse_typed_time_ns(text, 0)), HasSubstr("not a valid time")) << text;
}

TEST(KeepRules, AreAgesWithIntervals) {
  const std::vector<KeepRule> rules = {{kDayMs, kHourMs}, {30 * kDayMs, kDayMs}};
  EXPECT_EQ(parse_keep_rules("24h:1h, 30d:1d").value(), rules);
  EXPECT_EQ(parse_keep_rules(keep_rules_text(rules)).value(), rules);
  EXPECT_EQ(parse_keep_rules("1d").value(), (std::vector<KeepRule>{{kDayMs, kScheduleEveryMinMs}}));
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
