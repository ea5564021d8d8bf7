#include "master/chunks/space/promised_space.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

using namespace std::chrono_literals;

class Promised : public ::testing::Test {
 protected:
  static constexpr Goal kGoal = 3;
  static SpaceAmount bytes(uint64_t count) { return SpaceAmount::of(kGoal, count); }
  uint64_t all() const { return space_.all().as(kGoal); }
  void tend(bool exists, Duration later) {
    space_.tend([exists](SessionId) { return exists; }, now_ + later);
  }

  const SessionId session_{7};
  const TimePoint now_{100s};
  PromisedSpace space_;
};

TEST_F(Promised, WrittenDataCountsUntilTheServersHaveReportedIt) {
  space_.promise(session_, bytes(100), now_);
  space_.report(session_, bytes(30), {}, now_);
  space_.settle_before(now_);
  EXPECT_EQ(all(), 100u);
  space_.settle_before(now_ + 1s);
  EXPECT_EQ(all(), 30u);
}

TEST_F(Promised, ASilentSessionKeepsItsShareUntilItEnds) {
  space_.promise(session_, bytes(100), now_);
  tend(true, 1s);
  EXPECT_EQ(space_.of_silent().as(kGoal), 0u);
  tend(true, 1h);
  space_.settle_before(now_ + 2h);
  EXPECT_EQ(all(), 100u);
  EXPECT_EQ(space_.of_silent().as(kGoal), 100u);
  tend(false, 2h);
  space_.settle_before(now_ + 3h);
  EXPECT_EQ(all() + space_.of_silent().as(kGoal), 0u);
}

TEST_F(Promised, AGuessEndsWithTheFirstReportOrWithSilence) {
  space_.guess(session_, bytes(500), now_);
  space_.guess(SessionId(8), bytes(500), now_);
  space_.report(session_, bytes(10), bytes(20), now_);
  EXPECT_EQ(all(), 530u);
  tend(true, PromisedSpace::kReportWait);
  EXPECT_EQ(all(), 30u);
}

TEST(SpaceAmount, DisplacesAtLeastItsOwnSize) {
  EXPECT_EQ(SpaceAmount::of(3, 100).as(1), 300u);
  EXPECT_EQ(SpaceAmount::of(1, 100).as(3), 100u);
}

}  // namespace
}  // namespace cairn
