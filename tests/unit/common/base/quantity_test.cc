#include "common/base/quantity.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "common/base/units.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

constexpr uint64_t kHourMs = 3'600'000, kDayMs = 24 * kHourMs;

template <class T>
std::string refusal_of(const Result<T>& result) {
  return result ? "accepted" : result.error().context;
}

TEST(Quantity, SizesAreReadWithTheirUnit) {
  EXPECT_EQ(parse_size("64MiB"), 64 * kMiB);
  EXPECT_EQ(parse_size("64 MiB"), 64 * kMiB);
  EXPECT_EQ(parse_size("3 TiB"), 3072 * kGiB);
  EXPECT_EQ(parse_size("12"), 12u);
  EXPECT_EQ(parse_size("0 B"), 0u);
  for (auto* bad : {"", "MiB", "-1 MiB", "1.5 GiB", "1 MB", "1 mib", "1 MiB ", " 1 MiB", "1 ", "99999999999 TiB"}) {
    EXPECT_EQ(parse_size(bad), std::nullopt) << bad;
  }
}

TEST(Quantity, DurationsNeedAUnit) {
  EXPECT_EQ(parse_duration("500 ms"), 500ms);
  EXPECT_EQ(parse_duration("2min"), 2min);
  EXPECT_EQ(parse_duration("1d"), 24h);
  EXPECT_EQ(parse_duration("0"), 0ns);
  for (auto* bad : {"", "5", "5 m", "-5 s", "ms", "1e3 s", "99999999999 d"}) {
    EXPECT_EQ(parse_duration(bad), std::nullopt) << bad;
  }
}

TEST(Quantity, FormattedSizesAndDurationsReadBackAsTheSame) {
  EXPECT_EQ(format_size(256 * kMiB), "256 MiB");
  EXPECT_EQ(format_size(1025), "1025 B");
  EXPECT_EQ(format_size(0), "0");
  EXPECT_EQ(format_duration(90s), "90 s");
  EXPECT_EQ(format_duration(1500us), "1500 us");
  auto random = make_seeded_random(4);
  for (int i = 0; i < 2000; i++) {
    uint64_t n = random->next_u64() >> random->below(64);
    EXPECT_EQ(parse_size(format_size(n)), n);
    std::chrono::nanoseconds duration(static_cast<int64_t>(n >> 1));
    EXPECT_EQ(parse_duration(format_duration(duration)), duration);
  }
}

TEST(Quantity, OnlyConfigurationsHaveAll64BitsAndUnitsBelowAMillisecond) {
  EXPECT_EQ(parse_size("18446744073709551615"), UINT64_MAX);
  EXPECT_EQ(parse_size("18446744073709551616"), std::nullopt);
  EXPECT_FALSE(parse_typed_bytes("18446744073709551615"));
  EXPECT_EQ(parse_duration("5 us"), 5us);
  EXPECT_FALSE(parse_typed_duration_ms("5 us"));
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
  for (uint64_t ms : {uint64_t{0}, uint64_t{1}, uint64_t{61'001}, kDayMs + kHourMs, kTypedDurationMaxMs})
    EXPECT_EQ(parse_typed_duration_ms(duration_text(ms)).value(), ms);
  EXPECT_EQ(rough_duration_text(7 * kDayMs - 1), "6d23h");
  EXPECT_EQ(rough_duration_text(kDayMs + 5000), "1d");
}

}  // namespace
}  // namespace cairn
