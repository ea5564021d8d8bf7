#include "common/proto/goal.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(Goal, TheByteHasTheCopiesInItsLowerHalfAndTheLabelInItsUpperHalf) {
  EXPECT_EQ(Goal(3).byte(), 0x03);
  EXPECT_EQ(Goal(9, 15).byte(), 0xf9);
  EXPECT_EQ(Goal::from_byte(0x23).copies(), 3);
  EXPECT_EQ(Goal::from_byte(0x23).label(), 2);
}

TEST(Goal, EveryByteIsDecodedUnchanged) {
  for (unsigned byte = 0; byte <= UINT8_MAX; ++byte)
    EXPECT_EQ(Goal::from_byte(static_cast<uint8_t>(byte)).byte(), byte);
}

TEST(Goal, OnlyTheZeroByteIsUnset) {
  EXPECT_FALSE(Goal().is_set());
  EXPECT_TRUE(Goal(1).is_set());
  EXPECT_TRUE(Goal(0, 1).is_set());
}

TEST(Goal, MoreThanNineCopiesAreInvalid) {
  EXPECT_TRUE(Goal().is_valid());
  EXPECT_TRUE(Goal(9, 15).is_valid());
  EXPECT_FALSE(Goal(10).is_valid());
}

TEST(Goal, TheLabelDoesNotChangeTheCosts) {
  const Goal goal(3, 2);
  EXPECT_EQ(goal.servers_needed(), 3);
  EXPECT_EQ(goal.stored_bytes(100), 300u);
  EXPECT_EQ(goal.data_bytes(302), 100u);
}

TEST(Goal, AnUnsetGoalDoesNotDivideByZero) {
  EXPECT_EQ(Goal().data_bytes(100), 100u);
}

TEST(Goal, ANewLabelReplacesTheOldOne) {
  EXPECT_EQ(Goal(3, 2).with_label(1), Goal(3, 1));
  EXPECT_EQ(Goal(3, 2).with_label(0), Goal(3));
}

TEST(Goal, ASharedChunkGetsTheMostCopiesAndKeepsItsLabel) {
  EXPECT_EQ(Goal(2, 1).at_least(Goal(4, 2)), Goal(4, 1));
  EXPECT_EQ(Goal(4).at_least(Goal(2, 2)), Goal(4));
}

}  // namespace
}  // namespace cairn
