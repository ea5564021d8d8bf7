// Where the parts of coded chunks belong.
#include "master/placement/parts_plan.h"

#include <algorithm>
#include <gtest/gtest.h>
#include <map>

#include "tests/unit/master/placement/views.h"

namespace cairn {
namespace {

// Server ids begin at 1, and fill one machine after the other.
std::vector<ServerView> machines(uint64_t count, uint64_t servers_each = 1) {
  std::vector<ServerView> all = servers(count * servers_each);
  for (ServerView& one : all)
    one.domain = Domain("", "machine" + std::to_string((one.server.value - 1) / servers_each));
  return all;
}

// One machine with one server for each letter, in the domain of that name. A space stands for no domain.
std::vector<ServerView> in_domains(const std::string& letters) {
  std::vector<ServerView> all = servers(letters.size());
  for (size_t i = 0; i < all.size(); ++i)
    all[i].domain = Domain(letters[i] == ' ' ? "" : letters.substr(i, 1), "machine" + std::to_string(i));
  return all;
}

// The domains of the parts of a new chunk, sorted.
std::string planned_domains(const std::string& letters) {
  std::string domains;
  for (const ServerId id : plan_parts(ClusterView(in_domains(letters)), kFourPlusTwo, 0, 1))
    domains += letters[id.value - 1];
  std::ranges::sort(domains);
  return domains;
}

int most_on_a_machine(const std::vector<ServerId>& planned, uint64_t servers_each) {
  std::map<uint64_t, int> parts;
  int most = 0;
  for (const ServerId id : planned)
    most = std::max(most, ++parts[(id.value - 1) / servers_each]);
  return most;
}

RepairChunk coded_on(std::initializer_list<uint64_t> ids) {
  RepairChunk chunk{.code = kFourPlusTwo};
  for (const uint64_t id : ids)
    chunk.replicas.push_back({.server = ServerId{id}});
  return chunk;
}

// "part>server,server"; empty: no step.
std::string step_for(const std::vector<ServerView>& all, const RepairChunk& chunk) {
  const ClusterView view(all);
  const std::optional<PartStep> step =
      next_part_step(view, aim_for_parts(view, kFourPlusTwo, chunk.goal.label()), chunk);
  if (!step) return "";
  std::string text = std::to_string(step->number);
  for (const ServerView* target : step->targets)
    text += (target == step->targets.front() ? ">" : ",") + std::to_string(target->server.value);
  return text;
}

TEST(PartsPlan, SpreadsPartsAsFarAsTheMachinesAllow) {
  for (uint64_t count = 3; count <= 50; ++count) {
    for (const uint64_t each : {1U, 3U}) {
      const std::vector<ServerId> planned = plan_parts(ClusterView(machines(count, each)), kFourPlusTwo, 0, count);
      ASSERT_EQ(planned.size(), 6U);
      EXPECT_EQ(most_on_a_machine(planned, each), count < 6 ? 2 : 1) << count;
      if (each > 1) EXPECT_EQ(most_on_a_machine(planned, 1), 1) << "each part on a server of its own";
    }
  }
}

TEST(PartsPlan, NeedsThreeMachinesWithSpaceOrASingleOne) {
  EXPECT_TRUE(plan_parts(ClusterView(machines(2, 4)), kFourPlusTwo, 0, 1).empty());
  EXPECT_EQ(plan_parts(ClusterView(machines(1, 3)), kFourPlusTwo, 0, 1).size(), 6U);
  std::vector<ServerView> all = machines(3);
  all[2].free_bytes = kMiB;
  EXPECT_TRUE(plan_parts(ClusterView(all), kFourPlusTwo, 0, 1).empty());
}

TEST(PartsPlan, PrefersTheLabelButKeepsTheLimit) {
  std::vector<ServerView> all = machines(8);
  all[0].labels = all[1].labels = 1U << 1;
  const std::vector<ServerId> planned = plan_parts(ClusterView(all), kFourPlusTwo, 1, 1);
  EXPECT_EQ(std::ranges::count_if(planned, [](ServerId id) { return id.value <= 2; }), 4);
}

TEST(PartsPlan, SpreadsPartsOverRacks) {
  std::vector<ServerView> all = servers(12);
  for (ServerView& one : all)
    one.domain = Domain("rack" + std::to_string((one.server.value - 1) / 4), to_string(one.server));
  for (uint64_t seed = 0; seed < 20; ++seed)
    EXPECT_EQ(most_on_a_machine(plan_parts(ClusterView(all), kFourPlusTwo, 0, seed), 4), 2);
}

TEST(PartsPlan, RebuildsALostPartButNeverAThirdOnOneMachine) {
  std::vector<ServerView> all = machines(3);
  const RepairChunk chunk = coded_on({1, 1, 2, 2, 3, 3});
  EXPECT_EQ(step_for(all, chunk), "");
  all[2].health = ServerHealth::kDead;
  EXPECT_EQ(step_for(all, chunk), "");
  all.push_back(machines(4).back());
  EXPECT_EQ(step_for(all, chunk), "4>4");
}

TEST(PartsPlan, APartWithoutAPlaceDoesNotDelayTheOther) {
  std::vector<ServerView> all = machines(3);
  RepairChunk chunk = coded_on({1, 1, 2, 2, 3, 3});
  chunk.replicas[0].state = chunk.replicas[4].state = ReplicaState::kMissing;
  all[0].free_bytes = 0;
  EXPECT_EQ(step_for(all, chunk), "4>3");
}

TEST(PartsPlan, MovesPartsToNewMachinesAndOffDrainedOnes) {
  std::vector<ServerView> all = machines(7);
  EXPECT_EQ(step_for(all, coded_on({1, 2, 3, 4, 5, 6})), "");
  EXPECT_EQ(step_for(all, coded_on({1, 2, 3, 4, 5, 5})), "5>6,7");
  all[1].draining = true;
  all[1].accepts_chunks = false;
  EXPECT_EQ(step_for(all, coded_on({1, 2, 3, 4, 5, 6})), "1>7");
}

TEST(PartsPlan, DoublesPartsOnAMachineOnlyIfTheyThenSurviveTheLossOfAnyDomain) {
  EXPECT_EQ(planned_domains("aaaabc"), "aabbcc");
  EXPECT_EQ(planned_domains("aaabbb"), "aaabbb");
  EXPECT_EQ(planned_domains("aaaaab"), "aaaaab");
}

TEST(PartsPlan, AServerWithoutADomainMayBeInAny) {
  EXPECT_EQ(planned_domains("aabc  "), "aabbcc");
  EXPECT_EQ(planned_domains("aabb  "), "  aabb");
}

TEST(PartsPlan, ARoomWithoutRacksCountsAsOneRack) {
  std::vector<ServerView> all = in_domains("aaaabb");
  all[4].domain = Domain("b/1", "machine4");
  all[5].domain = Domain("b/2", "machine5");
  EXPECT_EQ(step_for(all, coded_on({1, 2, 3, 4, 5, 6})), "3>5,6");
}

TEST(PartsPlan, ExistingPartsLeaveACrowdedDomainAndDoNotReturn) {
  std::vector<ServerView> all = in_domains("aaaabc");
  EXPECT_EQ(step_for(all, coded_on({1, 2, 3, 4, 5, 6})), "3>5,6");
  all[4].free_bytes = 0;
  all[5].accepts_chunks = false;
  EXPECT_EQ(step_for(all, coded_on({1, 2, 5, 5, 6, 6})), "");
}

TEST(PartsPlan, NoMachineGetsASecondPartUnlessTheChunkCanThenSurviveADomain) {
  std::vector<ServerView> all = in_domains("aaaabc");
  EXPECT_NE(step_for(all, coded_on({1, 2, 3, 4, 5, 6})), "");
  all[5].free_bytes = 0;
  EXPECT_EQ(step_for(all, coded_on({1, 2, 3, 4, 5, 6})), "");
}

TEST(PartsPlan, ADrainWaitsForARestartInsteadOfCrowdingADomain) {
  std::vector<ServerView> all = in_domains("aaabcc");
  const RepairChunk chunk = coded_on({1, 2, 4, 4, 5, 5});
  all[4].draining = true;
  all[4].accepts_chunks = false;
  EXPECT_EQ(step_for(all, chunk), "5>6");
  all[5].health = ServerHealth::kGone;
  EXPECT_EQ(step_for(all, chunk), "");
  all[5].health = ServerHealth::kDead;
  EXPECT_EQ(step_for(all, chunk), "5>3");
}

TEST(PartsPlan, CodingWaitsForADomainThatIsExpectedBack) {
  std::vector<ServerView> all = in_domains("aaaabc");
  const auto awaited = [&all] {
    const ClusterView view(all);
    const ServerView* away = awaited_for_parts(view, kFourPlusTwo);
    return away == nullptr ? 0 : away->server.value;
  };
  all[0].health = ServerHealth::kSilent;
  EXPECT_EQ(awaited(), 0U);
  all[5].accepts_chunks = false;
  EXPECT_EQ(awaited(), 6U);
  all[5].free_bytes = 0;
  EXPECT_EQ(awaited(), 0U) << "it will be full then";
  all[5].health = ServerHealth::kDead;
  EXPECT_EQ(awaited(), 0U);
}

TEST(PartsPlan, PartsMoveApartAlthoughAnotherHolderIsFull) {
  std::vector<ServerView> all = machines(6);
  all[5].free_bytes = 0;
  EXPECT_EQ(step_for(all, coded_on({1, 1, 2, 3, 4, 6})), "1>5");
}

TEST(PartsPlan, NoPartMovesToAMachineThatHasOnlyPartlyReturnedFromAReboot) {
  std::vector<ServerView> all = machines(3, 3);
  all[0].domain = Domain("", "the next boot of machine0");
  all[1].health = all[2].health = ServerHealth::kSilent;
  EXPECT_EQ(step_for(all, coded_on({2, 3, 4, 5, 7, 8})), "");
}

TEST(PartsPlan, TwoPartsPreferAServerWithSeveralDisks) {
  std::vector<ServerView> all = machines(5);
  all[2].several_disks = true;
  EXPECT_EQ(step_for(all, coded_on({1, 1, 2, 3, 4, 5})), "1>3");
}

}  // namespace
}  // namespace cairn
