#include "master/chunks/cold/policy.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

class ColdPolicy : public ::testing::Test {
 protected:
  // A sealed chunk of 4 MiB with a coded goal, which has just become cold.
  ColdPolicy() {
    chunk_.state = ChunkState::kSealed;
    chunk_.refs = 1;
    chunk_.goal = Goal(3);
    chunk_.length = chunk_.allocated_bytes = 4 * kMiB;
    chunk_.cold = {.wishes = {{kFourPlusTwo.number, 1}}, .since_s = 99};
  }
  ColdVerdict verdict() const {
    return judge_cold({.cold_before_s = 100, .retry_before_s = 200}, {ChunkId{1}, chunk_});
  }

  static constexpr ColdVerdict kToCode{ColdAction::kCode, ColdStage::kCold};
  ChunkRecord chunk_;
};

TEST_F(ColdPolicy, AChunkIsCodedWhenItIsOldEnough) {
  EXPECT_EQ(verdict(), kToCode);
  chunk_.cold.since_s = 100;
  EXPECT_EQ(verdict(), ColdVerdict());
}

TEST_F(ColdPolicy, APostponedChunkHasItsOwnTime) {
  chunk_.cold.stage = ColdStage::kPostponed;
  chunk_.cold.since_s = 199;
  EXPECT_EQ(verdict(), kToCode);
  chunk_.cold.since_s = 200;
  EXPECT_EQ(verdict(), ColdVerdict());
}

TEST_F(ColdPolicy, AWaitingChunkIsNotMarkedAgain) {
  chunk_.cold.stage = ColdStage::kCold;
  EXPECT_EQ(verdict(), (ColdVerdict{ColdAction::kCode, std::nullopt}));
}

TEST_F(ColdPolicy, AnOpenChunkIsLeftAlone) {
  chunk_.state = ChunkState::kOpen;
  EXPECT_EQ(verdict(), ColdVerdict());
}

TEST_F(ColdPolicy, SparseAndSmallChunksKeepTheirCopies) {
  const ColdVerdict too_small{ColdAction::kNone, ColdStage::kSmall};
  chunk_.allocated_bytes = 2 * kMiB - 1;
  EXPECT_EQ(verdict(), too_small);
  chunk_.length = chunk_.allocated_bytes = kMiB - 1;
  EXPECT_EQ(verdict(), too_small);
}

TEST_F(ColdPolicy, RepairMovesTheCopiesOfASmallChunkToTheLabel) {
  chunk_.length = chunk_.allocated_bytes = 1;
  chunk_.cold.wishes = {{Goal(kFourPlusTwo.number, 1), 1}};
  EXPECT_EQ(verdict(), (ColdVerdict{ColdAction::kRepair, ColdStage::kSmall}));
}

TEST_F(ColdPolicy, AColdGoalOfCopiesNeedsRepairOrDecoding) {
  chunk_.cold.wishes = {{Goal(2), 1}};
  EXPECT_EQ(verdict(), (ColdVerdict{ColdAction::kRepair, ColdStage::kCold}));
  chunk_.kind = ChunkKind::kCoded;
  chunk_.parts = PartSet{kFourPlusTwo.number, 1, chunk_.length, {}};
  EXPECT_EQ(verdict(), (ColdVerdict{ColdAction::kDecode, std::nullopt}));
}

}  // namespace
}  // namespace cairn
