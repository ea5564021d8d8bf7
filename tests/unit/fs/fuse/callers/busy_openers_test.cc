#include "fs/fuse/callers/busy_openers.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(BusyOpeners, AreThoseThatOpenManyFilesInAMoment) {
  BusyOpeners openers;
  TimePoint now = TimePoint{} + 5 * BusyOpeners::kPeriod;
  for (uint32_t i = 0; i < BusyOpeners::kOpensMax; ++i)
    EXPECT_FALSE(openers.opens(1, now));
  EXPECT_TRUE(openers.opens(1, now));
  EXPECT_FALSE(openers.opens(2, now));
  EXPECT_TRUE(openers.opens(1, now + BusyOpeners::kPeriod / 2));
  EXPECT_FALSE(openers.opens(1, now + BusyOpeners::kPeriod));
}

TEST(BusyOpeners, AreForgotten) {
  BusyOpeners openers;
  for (int thread = 1; thread <= 100'000; ++thread)
    openers.opens(thread, TimePoint{} + 5 * BusyOpeners::kPeriod);
  EXPECT_LE(openers.size(), 5000u);
}

}  // namespace
}  // namespace cairn
