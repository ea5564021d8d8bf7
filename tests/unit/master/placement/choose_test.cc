#include "master/placement/choose.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>
#include <set>

#include "tests/unit/master/placement/views.h"

namespace cairn {
namespace {

using ::testing::Each;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;

std::set<ServerId> as_set(const std::vector<ServerId>& servers) {
  return {servers.begin(), servers.end()};
}

TEST(Choose, GivesDistinctServers) {
  const ClusterView view(servers(5));
  for (uint64_t seed = 0; seed < 100; ++seed) {
    EXPECT_THAT(as_set(*choose_servers(view, {.count = 3}, seed)), SizeIs(3));
  }
}

TEST(Choose, SameSeedGivesTheSameServersAndOthersGiveOthers) {
  const ClusterView view(servers(10));
  std::set<std::vector<ServerId>> seen;
  for (uint64_t seed = 0; seed < 50; ++seed) {
    EXPECT_EQ(*choose_servers(view, {.count = 3}, seed), *choose_servers(view, {.count = 3}, seed));
    seen.insert(*choose_servers(view, {.count = 3}, seed));
  }
  EXPECT_GT(seen.size(), 30u);
}

TEST(Choose, OrderInTheViewDoesNotMatter) {
  std::vector<ServerView> backwards = servers(6);
  std::reverse(backwards.begin(), backwards.end());
  EXPECT_EQ(*choose_servers(ClusterView(servers(6)), {.count = 3}, 5),
            *choose_servers(ClusterView(backwards), {.count = 3}, 5));
}

TEST(Choose, UsesEachFailureDomainOnceWhileThereAreOthers) {
  const ClusterView view({server(1, "a"), server(2, "a"), server(3, "a"), server(4, "b"), server(5, "c")});
  for (uint64_t seed = 0; seed < 100; ++seed) {
    const std::set<ServerId> chosen = as_set(*choose_servers(view, {.count = 3}, seed));
    EXPECT_TRUE(chosen.contains(ServerId{4}) && chosen.contains(ServerId{5}));
  }
  EXPECT_THAT(*choose_servers(view, {.count = 5}, 1), SizeIs(5));
}

TEST(Choose, DomainsOfMembersAreTaken) {
  const ClusterView view({server(1, "a"), server(2, "a"), server(3, "b"), server(4, "b"), server(5, "c")});
  const ChooseRequest request{.members = {ServerId{1}, ServerId{3}}};
  for (uint64_t seed = 0; seed < 50; ++seed)
    EXPECT_EQ(choose_servers(view, request, seed)->front(), ServerId{5});
}

TEST(Choose, WidestPlacesAreSharedLast) {
  const ClusterView view(
      {server(1, "a/1"), server(2, "a/1"), server(3, "a/2"), server(4, "a/3"), server(5, "b/1"), server(6, "b/1")});
  for (uint64_t seed = 0; seed < 100; ++seed) {
    const std::set<ServerId> chosen = as_set(*choose_servers(view, {.count = 3}, seed));
    EXPECT_FALSE(chosen.contains(ServerId{1}) && chosen.contains(ServerId{2}));
    EXPECT_EQ(1, chosen.contains(ServerId{5}) + chosen.contains(ServerId{6}));
  }
}

// Found by `cairn_sim --survival`: the status counts "a" as one rack, and placement did not.
TEST(Choose, AShortPathIsOneDomainAtDeeperLevels) {
  const ClusterView view({server(1, "a"), server(2, "a"), server(3, "b/1"), server(4, "b/2")});
  for (uint64_t seed = 0; seed < 100; ++seed) {
    const std::set<ServerId> chosen = as_set(*choose_servers(view, {.count = 3}, seed));
    EXPECT_TRUE(chosen.contains(ServerId{3}) && chosen.contains(ServerId{4}));
  }
}

TEST(Choose, OneMachineIsUsedTwiceOnlyWhereThereIsNoOther) {
  std::vector<ServerView> all = servers(4);
  all[0].domain = all[1].domain = all[2].domain = Domain("", "one");
  for (uint64_t seed = 0; seed < 50; ++seed) {
    EXPECT_TRUE(as_set(*choose_servers(ClusterView(all), {.count = 2}, seed)).contains(ServerId{4}));
    EXPECT_THAT(*choose_servers(ClusterView(all), {.count = 3}, seed), SizeIs(3));
  }
}

TEST(Choose, ServersWithTheLabelComeFirstAndOthersWhereTheyAreTooFew) {
  std::vector<ServerView> all = servers(5);
  all[1].labels = all[3].labels = 1u << 4;
  const std::set<ServerId> chosen = as_set(*choose_servers(ClusterView(all), {.count = 3, .label = 4}, 1));
  EXPECT_TRUE(chosen.contains(ServerId{2}) && chosen.contains(ServerId{4}));
  EXPECT_THAT(chosen, SizeIs(3));
}

TEST(Choose, ServersWithoutADomainAreNotOneDomain) {
  const ClusterView view({server(1, ""), server(2, ""), server(3, "")});
  EXPECT_THAT(*choose_servers(view, {.count = 3}, 1), SizeIs(3));
}

TEST(Choose, AServerWithoutADomainMayStandBesideAnyOther) {
  std::vector<ServerView> all = {server(1, "r/a"), server(2, "r/a"), server(3, "r/b"), server(4, "r/b"),
                                 server(5, "r/c"), server(6, "r/c"), server(7, "")};
  for (uint64_t seed = 0; seed < 50; ++seed)
    EXPECT_FALSE(as_set(*choose_servers(ClusterView(all), {.count = 3}, seed)).contains(ServerId{7}));
  all[4].free_bytes = all[5].free_bytes = 0;
  size_t chosen = 0;
  for (uint64_t seed = 0; seed < 200; ++seed)
    chosen += as_set(*choose_servers(ClusterView(all), {.count = 4}, seed)).contains(ServerId{7});
  EXPECT_EQ(chosen, 0u) << "two racks, each used twice, are better";
  EXPECT_THAT(*choose_servers(ClusterView(all), {.count = 5}, 1), SizeIs(5)) << "it is better than no copy";
}

TEST(Choose, AServerWithoutADomainIsLikeAllOthersWhereNoPlaceHasTwoMachines) {
  const ClusterView view({server(1, "a"), server(2, "b"), server(3, "c"), server(4, "")});
  size_t chosen = 0;
  for (uint64_t seed = 0; seed < 400; ++seed)
    chosen += as_set(*choose_servers(view, {.count = 1}, seed)).contains(ServerId{4});
  EXPECT_GT(chosen, 60u);
  EXPECT_LT(chosen, 140u);
}

TEST(Choose, DeadSilentDrainedFullAndExcludedServersGetNothing) {
  std::vector<ServerView> all = servers(6);
  all[0].health = ServerHealth::kDead;
  all[1].health = ServerHealth::kSilent;
  all[2].accepts_chunks = false;
  all[3].free_bytes = kMiB;
  const ClusterView view(all);
  const ChooseRequest request{.count = 6, .excluded = {ServerId{5}}};
  EXPECT_THAT(*choose_servers(view, request, 1), UnorderedElementsAre(ServerId{6}));
}

TEST(Choose, PromisedSpaceCounts) {
  std::vector<ServerView> all = servers(2);
  all[0].promised_bytes = all[0].free_bytes - kMiB;
  EXPECT_THAT(*choose_servers(ClusterView(all), {.count = 2}, 1), UnorderedElementsAre(ServerId{2}));
  all[0].promised_bytes = 2 * all[0].free_bytes;
  EXPECT_EQ(all[0].room_bytes(), 0u);
}

TEST(Choose, MoreRoomIsChosenMoreOften) {
  std::vector<ServerView> all = servers(2);
  all[0].free_bytes = 900 * kGiB;
  const ClusterView view(all);
  std::map<ServerId, int> count;
  for (uint64_t seed = 0; seed < 2000; ++seed)
    ++count[choose_servers(view, {}, seed)->front()];
  EXPECT_GT(count[ServerId{1}], 1700);
  EXPECT_GT(count[ServerId{2}], 100);
}

TEST(Choose, FewerThanTheGoalIsWhatThereIs) {
  EXPECT_THAT(*choose_servers(ClusterView(servers(2)), {.count = 3, .count_min = 2}, 1), SizeIs(2));
}

TEST(Choose, BelowTheMinimumIsTooFew) {
  EXPECT_TRUE(
      choose_servers(ClusterView(servers(1)), {.count = 3, .count_min = 2}, 1).failed_with(ErrorCode::kTooFewReplicas));
  EXPECT_TRUE(choose_servers(ClusterView({}), {}, 1).failed_with(ErrorCode::kTooFewReplicas));
}

TEST(Choose, EnoughServersWithoutRoomIsNoSpace) {
  std::vector<ServerView> all = servers(3);
  for (ServerView& full : all)
    full.free_bytes = 1000;
  EXPECT_TRUE(choose_servers(ClusterView(all), {.count = 3, .count_min = 2}, 1).failed_with(ErrorCode::kNoSpace));
  all[0].free_bytes = kGiB;
  EXPECT_TRUE(choose_servers(ClusterView(all), {.count = 3, .count_min = 2}, 1).failed_with(ErrorCode::kNoSpace));
  EXPECT_THAT(*choose_servers(ClusterView(all), {.count = 3, .count_min = 1}, 1), UnorderedElementsAre(ServerId{1}));
}

}  // namespace
}  // namespace cairn
