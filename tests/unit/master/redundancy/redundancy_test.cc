#include "master/redundancy/redundancy.h"

#include <gtest/gtest.h>
#include <initializer_list>

namespace cairn {
namespace {

using enum ServerHealth;
using Level = Redundancy::Level;

// A chunk with a current replica on each of these servers.
Redundancy chunk_on(std::initializer_list<ServerHealth> servers, Goal goal = 3, uint8_t min_copies = 2) {
  Redundancy chunk(goal, min_copies);
  for (ServerHealth server : servers)
    chunk.add(ReplicaState::kCurrent, server);
  return chunk;
}

TEST(Redundancy, AChunkSurvivesTheLossOfAllCopiesExceptOne) {
  EXPECT_EQ(chunk_on({kAlive, kAlive, kAlive}).survivable_losses(), 2u);
  EXPECT_EQ(chunk_on({kAlive, kSilent, kDead}).survivable_losses(), 0u);
  EXPECT_TRUE(chunk_on({kAlive, kSilent, kDead}).is_readable());
}

TEST(Redundancy, AChunkIsUnreadableWhileAllItsServersAreDown) {
  const Redundancy chunk = chunk_on({kSilent, kGone, kDead});
  EXPECT_FALSE(chunk.is_readable());
  EXPECT_EQ(chunk.survivable_losses(), 0u);
}

TEST(Redundancy, OnlyCurrentReplicasAreCopies) {
  for (ReplicaState state : {ReplicaState::kJoining, ReplicaState::kBad, ReplicaState::kMissing}) {
    Redundancy chunk = chunk_on({kAlive, kAlive});
    chunk.add(state, kAlive);
    chunk.add(state, kSilent);
    EXPECT_EQ(chunk.copies(), 2u);
    EXPECT_EQ(chunk.copies_to_add(), 1u);
    EXPECT_FALSE(chunk.all_usable());
  }
}

TEST(Redundancy, TheLevelComparesTheCopiesWithTheGoal) {
  EXPECT_EQ(chunk_on({}).level(), Level::kUnreadable);
  EXPECT_EQ(chunk_on({kAlive}).level(), Level::kAtRisk);
  EXPECT_EQ(chunk_on({kAlive, kAlive}).level(), Level::kUnderGoal);
  EXPECT_EQ(chunk_on({kAlive, kAlive, kAlive}).level(), Level::kAtGoal);
  EXPECT_EQ(chunk_on({kAlive, kAlive, kAlive}, Goal(3, 1)).level(), Level::kAtGoal);
  EXPECT_EQ(chunk_on({kAlive, kAlive, kAlive, kAlive}).level(), Level::kOverGoal);
}

TEST(Redundancy, ASingleCopyIsNotAtRiskIfTheGoalIsOne) {
  EXPECT_EQ(chunk_on({kAlive}, 1, 1).level(), Level::kAtGoal);
}

TEST(Redundancy, AChunkIsInOrderWithExactlyTheCopiesOfItsGoal) {
  EXPECT_TRUE(chunk_on({kAlive, kAlive, kAlive}).is_in_order());
  EXPECT_FALSE(chunk_on({kAlive, kAlive}).is_in_order());
  EXPECT_FALSE(chunk_on({kAlive, kAlive, kAlive, kAlive}).is_in_order());
  EXPECT_FALSE(chunk_on({kAlive, kAlive, kAlive, kDead}).is_in_order());
}

TEST(Redundancy, TheMinimumCountsOnlyReachableCopies) {
  EXPECT_FALSE(chunk_on({kAlive, kAlive}).is_under_minimum());
  EXPECT_TRUE(chunk_on({kAlive, kSilent}).is_under_minimum());
}

TEST(Redundancy, RepairWaitsForServersThatAreDownWhileTheChunkSurvivesAnotherLoss) {
  EXPECT_EQ(chunk_on({kAlive, kAlive, kGone}).copies_to_add(), 0u);
  EXPECT_TRUE(chunk_on({kAlive, kAlive, kGone}).is_under_goal());
  EXPECT_EQ(chunk_on({kAlive, kAlive, kDead}).copies_to_add(), 1u);
}

TEST(Redundancy, TheLastCopyWaitsOnlyForASingleServerAndOnlyForAMoment) {
  EXPECT_EQ(chunk_on({kAlive, kSilent}, 2).copies_to_add(), 0u);
  EXPECT_EQ(chunk_on({kAlive, kGone}, 2).copies_to_add(), 1u);
  EXPECT_EQ(chunk_on({kAlive, kSilent, kSilent}).copies_to_add(), 2u);
  EXPECT_EQ(chunk_on({kAlive, kSilent, kGone}).expected_copies(), 1u);
}

TEST(Redundancy, AChunkAboveItsGoalLacksNothing) {
  EXPECT_EQ(chunk_on({kAlive, kAlive, kAlive}, 2).copies_to_add(), 0u);
}

TEST(Redundancy, CopiesMayBeRemovedOnlyDownToTheGoal) {
  const Redundancy one = chunk_on({kAlive}, 2);
  const Redundancy two = chunk_on({kAlive, kAlive}, 2);
  const Redundancy three = chunk_on({kAlive, kAlive, kAlive}, 2);
  EXPECT_TRUE(three.may_become(two));
  EXPECT_FALSE(three.may_become(one));
  EXPECT_TRUE(one.may_become(one));
  EXPECT_FALSE(chunk_on({}).may_become(chunk_on({})));
}

TEST(Redundancy, ARecoveryKeepsTheMinimumOrAllCopies) {
  EXPECT_EQ(chunk_on({kAlive, kAlive, kAlive}).copies_to_keep(), 2u);
  EXPECT_EQ(chunk_on({kAlive}).copies_to_keep(), 1u);
}

TEST(Redundancy, WritersNeedTheMinimumOfCopies) {
  EXPECT_TRUE(chunk_on({kAlive, kAlive, kDead}).is_writable(0));
  EXPECT_FALSE(chunk_on({kAlive, kDead, kDead}).is_writable(5));
  EXPECT_FALSE(chunk_on({kDead}, 1, 0).is_writable(5));
}

TEST(Redundancy, AnotherServerMayReplaceACopyIfTheGoalHasNoneToSpare) {
  EXPECT_TRUE(chunk_on({kAlive, kDead}, 2, 2).is_writable(1));
  EXPECT_FALSE(chunk_on({kAlive, kDead}, 2, 2).is_writable(0));
}

}  // namespace
}  // namespace cairn
