#include "master/leases/directory_offers.h"

#include <gtest/gtest.h>

#include "tests/unit/master/leases/test_ids.h"

namespace cairn {
namespace {

class Offers : public ::testing::Test {
 protected:
  // Anna changes the directory twice. Returns whether she is offered its exclusive lease.
  bool offered() {
    offers_.changed(kAnna, kDirectory, now_);
    return offers_.changed(kAnna, kDirectory, now_);
  }
  // Returns how long the directory remains shared.
  uint64_t pause() {
    uint64_t began = now_;
    while (offers_.is_shared(kDirectory, now_))
      now_ += 100;
    return now_ - began;
  }

  DirectoryOffers offers_;
  uint64_t now_ = 1'000'000;
};

TEST_F(Offers, WhoChangesADirectoryAgainSoonIsToHaveIt) {
  EXPECT_FALSE(offers_.changed(kAnna, kDirectory, now_));
  EXPECT_TRUE(offers_.changed(kAnna, kDirectory, now_ + 5000));
  EXPECT_FALSE(offers_.changed(kAnna, kDirectory, now_ + 10'001));
}

TEST_F(Offers, TwoWhoChangeItByTurnsAreNotOfferedIt) {
  for (int i = 0; i < 10; ++i) {
    EXPECT_FALSE(offers_.changed(kAnna, kDirectory, now_));
    EXPECT_FALSE(offers_.changed(kBert, kDirectory, now_));
  }
}

TEST_F(Offers, OneThatIsTakenBackAgainAndAgainRestsLonger) {
  for (uint64_t expected : {5, 10, 20, 40, 80, 160, 300, 300}) {
    EXPECT_TRUE(offered());
    offers_.taken_back(kDirectory, now_);
    offers_.taken_back(kDirectory, now_ + 1);  // another session waits for the same directory
    EXPECT_EQ(pause(), expected * 1000);
  }
  now_ += 300'000;
  offers_.taken_back(kDirectory, now_);
  EXPECT_EQ(pause(), 5000u) << "after a long time, the pause must be short again";
}

TEST_F(Offers, WhatIsOverIsForgottenAndWhatHasNoRoomIsNotOffered) {
  DirectoryOffers small(1);
  small.changed(kAnna, kDirectory, now_);
  small.changed(kAnna, InodeId{8}, now_);
  EXPECT_FALSE(small.changed(kAnna, InodeId{8}, now_));
  small.expire(now_ + 5000);
  EXPECT_TRUE(small.changed(kAnna, kDirectory, now_ + 5000));
  small.expire(now_ + 10'001);
  small.changed(kAnna, InodeId{8}, now_ + 10'001);
  EXPECT_TRUE(small.changed(kAnna, InodeId{8}, now_ + 10'001));
}

}  // namespace
}  // namespace cairn
