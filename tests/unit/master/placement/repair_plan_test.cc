#include "master/placement/repair_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>

#include "common/proto/messages.h"
#include "tests/unit/master/placement/views.h"

namespace cairn {
namespace {

using ::testing::IsEmpty;
using ::testing::SizeIs;
using Kind = RepairStep::Kind;
using State = ReplicaState;

RepairChunk chunk(uint64_t id, std::vector<RepairReplica> replicas, bool open = false) {
  return {.chunk = ChunkId{id}, .version = 7, .open = open, .goal = 3, .replicas = std::move(replicas)};
}
RepairReplica on(uint64_t server, State state = State::kCurrent) {
  return {ServerId{server}, state};
}

std::vector<RepairStep> plan(std::vector<ServerView> view, std::vector<RepairChunk> chunks, RepairLimits limits = {}) {
  return plan_repair(RepairRules(ClusterView(std::move(view))), chunks, limits, 1).steps;
}
std::vector<ServerView> with(std::vector<ServerView> view, uint64_t id, ServerHealth health) {
  view[id - 1].health = health;
  return view;
}

TEST(Repair, NothingToDoForAHealthyChunk) {
  EXPECT_THAT(plan(servers(4), {chunk(1, {on(1), on(2), on(3)})}), IsEmpty());
}

TEST(Repair, DeadServersReplicaIsReplaced) {
  const std::vector<RepairStep> steps =
      plan(with(servers(4), 2, ServerHealth::kDead), {chunk(1, {on(1), on(2), on(3)})});
  ASSERT_THAT(steps, SizeIs(1));
  EXPECT_EQ(steps[0].kind, Kind::kCopy);
  EXPECT_EQ(steps[0].version, 7u);
  EXPECT_EQ(steps[0].target, ServerId{4});
  EXPECT_EQ(steps[0].replaced, ServerId{2});
  EXPECT_TRUE(steps[0].source == ServerId{1} || steps[0].source == ServerId{3});
  EXPECT_EQ(steps[0].copies, 2u);
}

TEST(Repair, ACopyOnAFullServerStillCountsWhenABetterPlaceIsSought) {
  std::vector<ServerView> view{server(1, "a"), server(2, "a"), server(3, "a"), server(4, "b"), server(5, "c")};
  view[3].free_bytes = 0;
  EXPECT_THAT(plan(view, {chunk(1, {on(1), on(2), on(5)})}), IsEmpty());
  EXPECT_EQ(plan(view, {chunk(1, {on(1), on(2), on(4)})}).at(0).target, ServerId{5});
}

TEST(Repair, AttemptsUseDifferentSources) {
  const RepairRules rules{ClusterView(servers(3))};
  const std::vector<RepairChunk> chunks = {chunk(1, {on(1), on(2)})};
  EXPECT_NE(plan_repair(rules, chunks, {}, 1).steps.at(0).source, plan_repair(rules, chunks, {}, 2).steps.at(0).source);
}

TEST(Repair, UnknownServerIsDead) {
  EXPECT_EQ(plan(servers(4), {chunk(1, {on(1), on(2), on(99)})}).at(0).replaced, ServerId{99});
}

TEST(Repair, SilentServerIsWaitedForAndIsNoSource) {
  EXPECT_THAT(plan(with(servers(4), 2, ServerHealth::kSilent), {chunk(1, {on(1), on(2), on(3)})}), IsEmpty());
  const std::vector<RepairStep> steps = plan(with(servers(4), 2, ServerHealth::kSilent), {chunk(1, {on(1), on(2)})});
  EXPECT_EQ(steps.at(0).source, ServerId{1});
  EXPECT_NE(steps.at(0).target, ServerId{2});
}

TEST(Repair, FewerServersThanTheGoalIsNothingToDo) {
  EXPECT_THAT(plan(servers(2), {chunk(1, {on(1), on(2)})}), IsEmpty());
  EXPECT_THAT(plan(with(servers(3), 3, ServerHealth::kDead), {chunk(1, {on(1), on(2), on(3)})}), IsEmpty());
}

TEST(Repair, MissingCopyIsMadeWhenAServerComes) {
  const std::vector<RepairStep> steps = plan(servers(3), {chunk(1, {on(1), on(2)})});
  ASSERT_THAT(steps, SizeIs(1));
  EXPECT_EQ(steps[0].target, ServerId{3});
  EXPECT_FALSE(steps[0].replaced);
}

TEST(Repair, BadReplicaIsCopiedAnewWhereItIs) {
  const std::vector<RepairStep> steps = plan(servers(4), {chunk(1, {on(1), on(2, State::kBad), on(3)})});
  ASSERT_THAT(steps, SizeIs(1));
  EXPECT_EQ(steps[0].target, ServerId{2});
  EXPECT_FALSE(steps[0].replaced);
}

TEST(Repair, LostChunkHasNoStep) {
  EXPECT_THAT(plan(servers(4), {chunk(1, {on(1, State::kBad)})}), IsEmpty());
  EXPECT_THAT(plan(with(servers(4), 1, ServerHealth::kDead), {chunk(1, {on(1)})}), IsEmpty());
}

TEST(Repair, FewestCopiesFirstDropsLast) {
  const std::vector<RepairStep> steps =
      plan(servers(5), {chunk(1, {on(1), on(2), on(3), on(4)}), chunk(2, {on(1), on(2)}), chunk(3, {on(3)})});
  ASSERT_THAT(steps, SizeIs(3));
  EXPECT_EQ(steps[0].chunk, ChunkId{3});
  EXPECT_EQ(steps[1].chunk, ChunkId{2});
  EXPECT_EQ(steps[2].chunk, ChunkId{1});
  EXPECT_EQ(steps[2].kind, Kind::kDrop);
}

TEST(Repair, SurplusGoesFromTheCrowdedDomainThenFromTheFullest) {
  std::vector<ServerView> view = {server(1, "a"), server(2, "b"), server(3, "c"), server(4, "c")};
  view[2].free_bytes = 10 * kGiB;
  EXPECT_EQ(plan(view, {chunk(1, {on(1), on(2), on(3), on(4)})}).at(0).replaced, ServerId{3});
  std::vector<ServerView> apart = servers(4);
  apart[1].free_bytes = kGiB;
  EXPECT_EQ(plan(apart, {chunk(1, {on(1), on(2), on(3), on(4)})}).at(0).replaced, ServerId{2});
  apart[3].accepts_chunks = false;
  EXPECT_EQ(plan(apart, {chunk(1, {on(1), on(2), on(3), on(4)})}).at(0).replaced, ServerId{4}) << "in maintenance";
}

TEST(Repair, NothingIsDroppedForACopyThatIsSilent) {
  EXPECT_THAT(plan(with(servers(4), 4, ServerHealth::kSilent), {chunk(1, {on(1), on(2), on(3), on(4)})}), IsEmpty());
}

TEST(Repair, DeadOrBadOneIsNamedNoLongerWhenThereAreEnough) {
  const std::vector<RepairStep> dead =
      plan(with(servers(4), 4, ServerHealth::kDead), {chunk(1, {on(1), on(2), on(3), on(4)})});
  EXPECT_EQ(dead.at(0).kind, Kind::kDrop);
  EXPECT_EQ(dead.at(0).replaced, ServerId{4});
  EXPECT_EQ(plan(servers(4), {chunk(1, {on(1), on(2), on(3), on(4, State::kBad)})}).at(0).replaced, ServerId{4});
}

TEST(Repair, DrainedServersReplicaIsMoved) {
  std::vector<ServerView> view = servers(4);
  view[0].accepts_chunks = false;
  EXPECT_THAT(plan(view, {chunk(1, {on(1), on(2), on(3)})}), IsEmpty()) << "a server in maintenance keeps its replicas";
  view[0].draining = true;
  const std::vector<RepairStep> steps = plan(view, {chunk(1, {on(1), on(2), on(3)})});
  ASSERT_THAT(steps, SizeIs(1));
  EXPECT_EQ(steps[0].kind, Kind::kCopy);
  EXPECT_EQ(steps[0].target, ServerId{4});
  EXPECT_EQ(steps[0].replaced, ServerId{1});
}

TEST(Repair, OpenChunkGetsAJoiner) {
  const std::vector<RepairStep> join =
      plan(with(servers(4), 3, ServerHealth::kDead), {chunk(1, {on(1), on(2), on(3)}, true)});
  ASSERT_THAT(join, SizeIs(1));
  EXPECT_EQ(join[0].kind, Kind::kJoin);
  EXPECT_EQ(join[0].target, ServerId{4});
  EXPECT_EQ(join[0].replaced, ServerId{3});
}

TEST(Repair, OpenChunkIsRepairedInPlaceIfThereIsNoOtherServer) {
  const std::vector<RepairStep> join = plan(servers(3), {chunk(1, {on(1), on(2, State::kMissing), on(3)}, true)});
  ASSERT_THAT(join, SizeIs(1));
  EXPECT_EQ(join[0].kind, Kind::kJoin);
  EXPECT_EQ(join[0].target, ServerId{2});
}

TEST(Repair, OpenChunkIsNotMovedNorShed) {
  EXPECT_THAT(plan(servers(5), {chunk(1, {on(1), on(2), on(3), on(4)}, true)}), IsEmpty());
}

TEST(Repair, LoadIsBoundedPerServerAndInAll) {
  std::vector<RepairChunk> chunks;
  for (uint64_t id = 1; id <= 100; ++id)
    chunks.push_back(chunk(id, {on(1), on(2)}));
  const std::vector<RepairStep> steps = plan(servers(3), chunks, {.copies_per_server_max = 5});
  std::map<ServerId, int> load;
  for (const RepairStep& step : steps)
    ++load[step.source], ++load[step.target];
  EXPECT_EQ(load[ServerId{3}], 5);
  EXPECT_LE(load[ServerId{1}], 5);
  EXPECT_THAT(steps, SizeIs(5));
  EXPECT_THAT(plan(servers(30), chunks, {.steps_max = 7, .copies_per_server_max = 100}), SizeIs(7));
  std::vector<ServerView> busy = servers(3);
  busy[2].copies_running = 5;
  EXPECT_THAT(plan(busy, chunks, {.copies_per_server_max = 5}), IsEmpty());
}

TEST(Repair, OpenChunkLeavesAServerThatIsToBeAway) {
  std::vector<ServerView> view = servers(4);
  view[0].accepts_chunks = false;
  const std::vector<RepairStep> steps = plan(view, {chunk(1, {on(1), on(2), on(3)}, true)});
  ASSERT_THAT(steps, SizeIs(1));
  EXPECT_EQ(steps[0].kind, Kind::kJoin);
  EXPECT_EQ(steps[0].replaced, ServerId{1});
}

TEST(Repair, ServerThatIsGoneForAWhileCountsWhereThereAreOtherCopies) {
  std::vector<ServerView> view = with(servers(5), 2, ServerHealth::kGone);
  EXPECT_THAT(plan(view, {chunk(1, {on(1), on(2), on(3)})}), IsEmpty());
  // Only one copy is left, so another one is made. The record keeps the replica that is away.
  RepairChunk two = chunk(1, {on(1), on(2)});
  two.goal = 2;
  const std::vector<RepairStep> steps = plan(view, {two});
  ASSERT_THAT(steps, SizeIs(1));
  EXPECT_EQ(steps[0].need, RepairNeed::kLastCopy);
  EXPECT_FALSE(steps[0].replaced);
}

TEST(Repair, SeveralSilentOnesAreNotWaitedForWhereOneIsLeft) {
  std::vector<ServerView> view = with(with(servers(5), 2, ServerHealth::kSilent), 3, ServerHealth::kSilent);
  EXPECT_EQ(plan(view, {chunk(1, {on(1), on(2), on(3)})}).at(0).need, RepairNeed::kLastCopy);
  EXPECT_THAT(plan(view, {chunk(1, {on(1), on(4), on(3)})}), IsEmpty());
}

TEST(Repair, CopiesThatStandTogetherArePlacedApartWhereThatCanBe) {
  std::vector<ServerView> view = {server(1, "a/1"), server(2, "a/1"), server(3, "b/1"), server(4, "c/1")};
  const std::vector<RepairStep> steps = plan(view, {chunk(1, {on(1), on(2), on(3)})});
  ASSERT_THAT(steps, SizeIs(1));
  EXPECT_EQ(steps[0].target, ServerId{4});
  EXPECT_TRUE(steps[0].replaced == ServerId{1} || steps[0].replaced == ServerId{2});
  EXPECT_THAT(plan(view, {chunk(1, {on(1), on(4), on(3)})}), IsEmpty());
  view[3] = server(4, "b/2");  // only two top-level domains for three copies
  EXPECT_THAT(plan(view, {chunk(1, {on(1), on(3), on(4)})}), IsEmpty());
  EXPECT_THAT(plan(view, {chunk(1, {on(1), on(2), on(3)})}), SizeIs(1)) << "another rack is better than the same one";
}

TEST(Repair, CopiesInOneDomainSpreadEvenIfTwoMustStayTogether) {
  const std::vector<ServerView> view = {server(1, "a"), server(2, "a"), server(3, "a"), server(4, "b")};
  EXPECT_EQ(plan(view, {chunk(1, {on(1), on(2), on(3)})}).at(0).target, ServerId{4});
}

TEST(Repair, CopiesMoveApartAlthoughAnotherHolderIsFull) {
  std::vector<ServerView> view = {server(1, "a"), server(2, "a"), server(3, "b"), server(4, "c")};
  view[2].free_bytes = 0;
  EXPECT_EQ(plan(view, {chunk(1, {on(1), on(2), on(3)})}).at(0).target, ServerId{4});
}

TEST(Repair, ADrainWaitsForABusyServerInsteadOfPuttingCopiesTogether) {
  std::vector<ServerView> view = {server(1, "a"), server(2, "b"), server(3, "c"), server(4, "a"), server(5, "c")};
  view[2].draining = true;
  view[2].accepts_chunks = false;
  view[4].copies_running = 5;
  EXPECT_THAT(plan(view, {chunk(1, {on(1), on(2), on(3)})}, {.copies_per_server_max = 5}), IsEmpty());
}

TEST(Repair, CopiesGoWhereTheirLabelIs) {
  std::vector<ServerView> view = servers(6);
  for (size_t i = 3; i < 6; ++i)
    view[i].labels = 1u << 2;
  RepairChunk flash = chunk(1, {on(1), on(4), on(5)});
  flash.goal = Goal(3, 2);
  const std::vector<RepairStep> steps = plan(view, {flash});
  ASSERT_THAT(steps, SizeIs(1));
  EXPECT_EQ(steps[0].target, ServerId{6});
  EXPECT_EQ(steps[0].replaced, ServerId{1});
  view[5].labels = 0;
  EXPECT_THAT(plan(view, {flash}), IsEmpty()) << "no third server has the label";
}

TEST(Repair, WhatWaitsForABusyServerIsNamed) {
  std::vector<ServerView> busy = servers(3);
  busy[2].copies_running = 5;
  const RepairRules rules{ClusterView(busy)};
  const std::vector<RepairChunk> chunks = {chunk(1, {on(1), on(2)})};
  const RepairPlan plan = plan_repair(rules, chunks, {.copies_per_server_max = 5}, 1);
  EXPECT_THAT(plan.steps, IsEmpty());
  EXPECT_THAT(plan.waiting, ::testing::ElementsAre(ChunkId{1}));
}

TEST(Repair, WhatWouldStandBetterOnABusyServerWaitsForIt) {
  std::vector<ServerView> view = {server(1, "a"), server(2, "a"), server(3, "b"), server(4, "b"), server(5, "c")};
  view[4].copies_running = 5;
  const std::vector<RepairChunk> chunks = {chunk(1, {on(1), on(2), on(3)})};
  const RepairPlan plan = plan_repair(RepairRules{ClusterView(view)}, chunks, {.copies_per_server_max = 5}, 1);
  EXPECT_THAT(plan.steps, IsEmpty()) << "server 4 is not a better place";
  EXPECT_THAT(plan.waiting, ::testing::ElementsAre(ChunkId{1}));
}

TEST(Repair, CopiesLeaveAServerThatMayStandBesideTheOthers) {
  const std::vector<ServerView> view = {server(1, "a"), server(2, "a"), server(3, "b"), server(4, "c"), server(5, "")};
  const std::vector<RepairStep> steps = plan(view, {chunk(1, {on(1), on(3), on(5)})});
  ASSERT_THAT(steps, SizeIs(1));
  EXPECT_EQ(steps[0].replaced, ServerId{5});
  EXPECT_EQ(steps[0].target, ServerId{4});
  EXPECT_THAT(plan(view, {chunk(1, {on(1), on(2), on(5)})}), SizeIs(1)) << "only one copy may move at a time";
}

TEST(Repair, EqualInputGivesEqualPlans) {
  std::vector<RepairChunk> chunks;
  for (uint64_t id = 1; id <= 20; ++id)
    chunks.push_back(chunk(id, {on(id % 5 + 1)}));
  const std::vector<RepairStep> a = plan(servers(9), chunks), b = plan(servers(9), chunks);
  ASSERT_EQ(a.size(), b.size());
  for (size_t i = 0; i < a.size(); ++i)
    EXPECT_EQ(a[i].target, b[i].target);
}

TEST(Repair, ABrokenReplicaLeavesAServerThatIsFullOrDrained) {
  for (const bool full : {true, false}) {
    std::vector<ServerView> view = servers(4);
    if (full) view[1].free_bytes = 0;
    view[1].accepts_chunks = full;
    const RepairChunk broken = chunk(1, {on(1), on(2, State::kMissing), on(3)});
    EXPECT_EQ(plan(view, {broken}).at(0).target, ServerId{4});
    view.pop_back();
    EXPECT_EQ(plan(view, {broken}).at(0).target, ServerId{2});
  }
}

}  // namespace
}  // namespace cairn
