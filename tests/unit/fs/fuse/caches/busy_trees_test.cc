#include "fs/fuse/caches/busy_trees.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

using namespace std::chrono_literals;

// The digits of a directory's number are its path: 1 is the root, and 123 is in 12.
class BusyTreesTest : public testing::Test {
 protected:
  void collide(uint64_t directory) { trees_.collided(InodeId(directory), !is_busy(directory), now_); }
  bool is_busy(uint64_t directory) const { return trees_.contains(InodeId(directory), now_); }
  void wait(Duration time) { now_ += time; }

 private:
  TimePoint now_ = TimePoint() + 100s;
  BusyTrees trees_{[](InodeId directory) { return InodeId(directory.value / 10); }};
};

TEST_F(BusyTreesTest, OneCollisionCoversItsNeighborsForASecond) {
  collide(1111);
  EXPECT_TRUE(is_busy(11123));
  EXPECT_FALSE(is_busy(112));
  wait(1s);
  EXPECT_FALSE(is_busy(1112));
}

TEST_F(BusyTreesTest, OneCollisionNeverCoversTheWholeMount) {
  collide(11);
  EXPECT_FALSE(is_busy(12));
}

TEST_F(BusyTreesTest, TwoCollisionsCoverTheSmallestTreeWithBoth) {
  collide(11111);
  collide(11122);
  wait(1s);
  EXPECT_TRUE(is_busy(11133));
  EXPECT_FALSE(is_busy(112));
  wait(1s);
  EXPECT_FALSE(is_busy(11133));
}

TEST_F(BusyTreesTest, TwoWritersSoonLeaveAThirdTreeAlone) {
  for (uint64_t step = 0; step < 7; ++step) {
    collide(1110 + step);
    collide(1210 + step);
    wait(500ms);
  }
  EXPECT_TRUE(is_busy(1119));
  EXPECT_TRUE(is_busy(1219));
  EXPECT_FALSE(is_busy(13));
}

TEST_F(BusyTreesTest, SlowWritersThatTakeTurnsLeaveTheirNeighborsAlone) {
  for (uint64_t step = 0; step < 9; ++step) {
    for (const uint64_t tree : {1110, 1210}) {
      collide(tree + step);
      EXPECT_TRUE(step < 4 || (is_busy(tree + 9) && !is_busy(112) && !is_busy(13))) << step;
      wait(600ms);
    }
  }
}

TEST_F(BusyTreesTest, AWriterThatClimbsADeepTreeSeldomWaits) {
  int waits = 0;
  for (uint64_t directory = 11'111'111'111'111'111; directory > 1; directory /= 10) {
    const bool must_wait = !is_busy(directory);
    collide(directory);
    waits += must_wait ? 1 : 0;
    wait(must_wait ? 450ms : 10ms);
  }
  EXPECT_LE(waits, 4);
}

TEST_F(BusyTreesTest, RareCollisionsInTwoTreesDoNotAddUp) {
  collide(111);
  wait(3s);
  collide(121);
  EXPECT_FALSE(is_busy(13));
}

TEST(BusyTrees, ACycleOfOutdatedParentsEnds) {
  BusyTrees trees([](InodeId directory) { return InodeId(directory.value ^ 1); });
  trees.collided(InodeId(2), true, {});
  EXPECT_FALSE(trees.contains(InodeId(4), {}));
}

}  // namespace
}  // namespace cairn
