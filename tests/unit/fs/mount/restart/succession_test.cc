#include "fs/mount/restart/succession.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(Succession, SurvivesItsTextAndKeysOfLaterReleases) {
  const Succession given{.files = {.device = 3, .memory = 4, .control = {5, -1}, .device_number = 77, .gate = {6, 7}},
                         .reason = "crash: a=b, c",
                         .own_fault = true,
                         .failed_starts = 2,
                         .since = TimePoint(std::chrono::hours(5000)),
                         .session = SessionId(UINT64_MAX),
                         .keeper = 9,
                         .mount_namespace = 10};
  const Result<Succession> parsed = parse_succession("later=1," + to_text(given));
  ASSERT_TRUE(parsed);
  EXPECT_EQ(to_text(given), to_text(*parsed));
  EXPECT_EQ((std::vector{3, 4, 5, 6, 7, 9, 10}), parsed->descriptors());
  EXPECT_FALSE(parse_succession("nonsense"));
}

TEST(Succession, OnlyEarlyCrashesAreFailedStarts) {
  using std::chrono::seconds;
  EXPECT_EQ(3U, count_failed_starts(2, {.own_fault = false, .was_ready = false}));
  EXPECT_EQ(3U, count_failed_starts(2, {.own_fault = true, .was_ready = true, .worked = seconds(1)}));
  EXPECT_EQ(0U, count_failed_starts(2, {.own_fault = true, .was_ready = true, .worked = seconds(3)}));
  EXPECT_EQ(0U, count_failed_starts(2, {.own_fault = false, .was_ready = true}));
}

TEST(Succession, AttemptsPauseButTheTrustedOnesFitIntoTheSession) {
  Duration waited{};
  for (uint32_t failed = 0; failed < Succession::kFailedStartsMax; ++failed) {
    if (failed == Succession::kFailedStartsTrusted) EXPECT_LT(waited, std::chrono::seconds(4));
    waited += pause_before_start(failed);
  }
  EXPECT_EQ(pause_before_start(0), Duration::zero());
  EXPECT_GT(waited, std::chrono::seconds(20));
}

}  // namespace
}  // namespace cairn
