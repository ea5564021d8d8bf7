#include "master/leases/directory_turns.h"

#include <gtest/gtest.h>

#include "tests/unit/master/leases/test_ids.h"

namespace cairn {
namespace {

class Turns : public ::testing::Test {
 protected:
  void collide() {
    for (int i = 0; i < 32; ++i) {
      EXPECT_FALSE(turns_.due(kAnna, kDirectory));
      turns_.works(i % 2 ? kAnna : kBert, kDirectory, true, now_);
    }
  }

  DirectoryTurns turns_;
  uint64_t now_ = 1'000'000;
};

TEST_F(Turns, BeginWhenChangesKeepColliding) {
  collide();
  EXPECT_TRUE(turns_.due(kAnna, kDirectory));
  EXPECT_TRUE(turns_.due(kBert, kDirectory));
  EXPECT_FALSE(turns_.due(kCora, kDirectory)) << "this session has changed nothing";
  turns_.works(kCora, kDirectory, false, now_);
  EXPECT_TRUE(turns_.due(kCora, kDirectory));
}

// Each change would wait for the end of the other session's turn.
TEST_F(Turns, DoNotBeginWhenSessionsWaitForEachOther) {
  for (int i = 0; i < 1000; ++i)
    turns_.works(i % 2 ? kAnna : kBert, kDirectory, false, ++now_);
  EXPECT_FALSE(turns_.due(kAnna, kDirectory));
}

TEST_F(Turns, LastTenMillisecondsUnlessARequestWaits) {
  collide();
  turns_.began(kDirectory, now_);
  EXPECT_EQ(turns_.ends_ms(kDirectory), now_ + 10);
  turns_.delay(kDirectory, now_ + 8);
  EXPECT_EQ(turns_.ends_ms(kDirectory), now_ + 58);
  turns_.delay(kDirectory, now_ + 490);
  EXPECT_EQ(turns_.ends_ms(kDirectory), now_ + 500);
}

TEST_F(Turns, LastLongerAfterASlowHandover) {
  collide();
  turns_.began(kDirectory, now_, 20);
  turns_.delay(kDirectory, now_ + 1);
  EXPECT_EQ(turns_.ends_ms(kDirectory), now_ + 80);
  turns_.used(kDirectory, 8, now_);
  turns_.began(kDirectory, now_ += 10'000, 9'000);
  EXPECT_EQ(turns_.ends_ms(kDirectory), now_ + 100);
}

TEST_F(Turns, EndAfterOneWithFewChanges) {
  collide();
  for (int turn = 0; turn < 20; ++turn) {
    turns_.began(kDirectory, now_ += 10);
    turns_.used(kDirectory, 8, now_);
  }
  turns_.began(kDirectory, now_ += 10);
  turns_.used(kDirectory, 7, now_);
  EXPECT_TRUE(turns_.due(kAnna, kDirectory));
  turns_.began(kDirectory, now_ += 10);
  EXPECT_FALSE(turns_.due(kAnna, kDirectory));
  EXPECT_EQ(turns_.ends_ms(kDirectory), 0u);
}

TEST_F(Turns, OutlastAFewWithoutChangesAfterABusyOne) {
  collide();
  turns_.began(kDirectory, now_ += 10);
  turns_.used(kDirectory, 10'000, now_);
  int idle = -1;
  for (; idle < 100 && turns_.due(kAnna, kDirectory); ++idle)
    turns_.began(kDirectory, now_ += 10);
  EXPECT_EQ(idle, 9);
}

TEST_F(Turns, EndAfterASecondWithoutChanges) {
  collide();
  turns_.used(kDirectory, 1, now_ + 500);
  turns_.listed(kDirectory, 5000, now_ + 1000);
  turns_.expire(now_ + 1500);
  EXPECT_TRUE(turns_.due(kAnna, kDirectory));
  turns_.expire(now_ + 1501);
  EXPECT_FALSE(turns_.due(kAnna, kDirectory));
}

}  // namespace
}  // namespace cairn
