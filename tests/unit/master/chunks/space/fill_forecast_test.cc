#include "master/chunks/space/fill_forecast.h"

#include <gtest/gtest.h>

#include "common/base/units.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr TimePoint kFirstNote = TimePoint{} + 24h;

TEST(FillForecast, GoesByWhatWasTakenLately) {
  FillForecast forecast;
  for (int minute = 0; minute <= 600; ++minute)
    forecast.note(kFirstNote + minute * 1min, 1000 * kGiB, 500 * kGiB - static_cast<uint64_t>(minute) * kGiB / 6);
  ASSERT_TRUE(forecast.full_in());
  EXPECT_NEAR(static_cast<double>(*forecast.full_in() / 1h), 40, 1);
}

TEST(FillForecast, SaysNothingTooEarlyOrWhereNothingGrows) {
  FillForecast forecast;
  forecast.note(kFirstNote, 1000 * kGiB, 500 * kGiB);
  forecast.note(kFirstNote + 10min, 1000 * kGiB, 400 * kGiB);
  EXPECT_FALSE(forecast.full_in());
  forecast.note(kFirstNote + 2h, 1000 * kGiB, 500 * kGiB);
  EXPECT_FALSE(forecast.full_in());
  forecast.note(kFirstNote + 3h, 1000 * kGiB, 499 * kGiB);
  EXPECT_FALSE(forecast.full_in()) << "two months are too far away";
  forecast.note(kFirstNote + 4h, 1000 * kGiB, 100 * kGiB);
  EXPECT_TRUE(forecast.full_in());
  forecast.note(kFirstNote + 5h, 2000 * kGiB, 1100 * kGiB);
  EXPECT_FALSE(forecast.full_in()) << "a server has been added";
}

}  // namespace
}  // namespace cairn
