#include "fs/fuse/callers/stale_callers.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

constexpr TimePoint kNow = TimePoint{} + std::chrono::hours(1);

TEST(StaleCallers, TryAgainForAMomentUnlessTheyHaveOpenedSomething) {
  StaleCallers callers;
  callers.told(7, kNow);
  EXPECT_TRUE(callers.tries_again(7, kNow + StaleCallers::kAgain));
  EXPECT_FALSE(callers.tries_again(8, kNow));
  EXPECT_FALSE(callers.tries_again(7, kNow + 2 * StaleCallers::kAgain));
  callers.opened(7);
  EXPECT_FALSE(callers.tries_again(7, kNow));
}

TEST(StaleCallers, MayHaveWaitedBehindASlowRequest) {
  constexpr Duration kAgain = StaleCallers::kAgain;
  StaleCallers callers;
  callers.told(6, kNow - 2 * kAgain);
  callers.told(7, kNow);
  const TimePoint answered = kNow + 5 * kAgain;
  EXPECT_FALSE(callers.may_try_again(7, answered));
  callers.answered(kNow, answered);
  callers.answered(answered - kAgain, answered);
  EXPECT_TRUE(callers.may_try_again(7, answered + kAgain));
  EXPECT_FALSE(callers.may_try_again(7, answered + 2 * kAgain));
  EXPECT_FALSE(callers.may_try_again(6, answered));
}

// Found by cairn_sim --kernel, seed 193.
TEST(StaleCallers, ThoseOfAnotherSpaceOfProcessIdsAreNotToldApart) {
  StaleCallers callers;
  callers.told(0, kNow);
  callers.opened(0);  // another caller: id 0 stands for all in other PID namespaces
  EXPECT_TRUE(callers.tries_again(0, kNow));
}

TEST(StaleCallers, AreForgotten) {
  StaleCallers callers;
  for (int thread = 1; thread <= 100'000; ++thread)
    callers.told(thread, kNow);
  EXPECT_LE(callers.size(), 2000u);
}

}  // namespace
}  // namespace cairn
