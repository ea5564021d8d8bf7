#include "master/survival/survival.h"

#include <bit>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <set>

#include "common/base/random.h"
#include "common/base/units.h"
#include "common/coding/code.h"
#include "common/proto/warnings.h"

namespace cairn {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Presence = JudgedServer::Presence;

constexpr Goal kCoded(kFourPlusTwo.number);

// Servers are numbered from 0. Each has a machine and a disk of its own, unless the test changes that.
struct Site {
  explicit Site(const std::vector<std::string>& domains) {
    for (const std::string& domain : domains) {
      const uint64_t id = servers.size() + 1;
      servers.push_back({.address = "s" + std::to_string(id - 1), .place = {id, domain}, .disks = {id}});
    }
  }
  void store(Goal goal, const std::vector<size_t>& on) {
    std::vector<const ServerPlace*> pieces;
    pieces.reserve(on.size());
    for (const size_t server : on)
      pieces.push_back(&servers.at(server).place);
    recorded[spread_of(goal, pieces).packed()].add({.chunks = 1, .bytes = kMiB});
  }
  SurvivalFacts facts() const {
    std::vector<ServerView> views;
    std::map<ServerId, JudgedServer> judged;
    for (size_t i = 0; i < servers.size(); ++i) {
      const JudgedServer& server = judged[ServerId{i + 1}] = servers[i];
      views.push_back({.server = ServerId{i + 1},
                       .domain = Domain(server.place.domain, std::to_string(server.place.machine)),
                       .health = server.presence == Presence::kPresent ? ServerHealth::kAlive : ServerHealth::kGone,
                       .total_bytes = 100 * kGiB,
                       .free_bytes = full.contains(i) ? 0 : 100 * kGiB});
    }
    return {.view = ClusterView(views), .layout = LossLayout(judged), .recorded = recorded, .default_goal = 3};
  }
  Judgement judge() const { return judge_survival(facts()); }
  Losses losses() const { return judge().survival.losses; }

  std::vector<JudgedServer> servers;
  std::set<size_t> full;
  AmountsBySpread recorded;
};

TEST(Survival, IsTheLeastOfAllChunks) {
  Site site({"a", "a", "b", "b", "c", "c"});
  site.store(3, {0, 2, 4});
  EXPECT_EQ(site.losses().domains.at(0).count, 2);
  site.store(kCoded, {0, 1, 2, 3, 4, 5});
  const Judgement judged = site.judge();
  EXPECT_EQ(judged.survival.losses.machines, 2);
  EXPECT_EQ(judged.survival.losses.domains.at(0).count, 1);
  EXPECT_FALSE(judged.survival.below_goal);
  EXPECT_THAT(judged.warnings, IsEmpty());
}

TEST(Survival, LowerGoalsAreCountedApart) {
  Site site({"", "", ""});
  site.store(1, {0});
  site.store(3, {0, 1, 2});
  const Survival survival = site.judge().survival;
  EXPECT_EQ(survival.losses.machines, 2);
  ASSERT_EQ(survival.apart.size(), 1u);
  EXPECT_EQ(survival.apart[0].bytes, kMiB);
  EXPECT_EQ(survival.apart[0].losses.machines, 0);
  EXPECT_FALSE(survival.below_goal);

  site.servers[1].presence = Presence::kUnchecked;
  EXPECT_EQ(site.losses().machines, 1);
  EXPECT_THAT(site.judge().survival.apart, IsEmpty()) << "it may be readable or not";
}

TEST(Survival, NothingIsPromisedForALabelWhileAServerHasNotToldItsLabels) {
  Site site({"a", "a", "a", "b"});
  site.store(Goal(3, 1), {0, 1, 2});
  site.servers[0].presence = Presence::kDown;
  site.servers[0].labels_known = false;
  EXPECT_EQ(site.judge().survival.misplaced_bytes, 0u);
}

TEST(Survival, AClusterOnOneDiskIsToldSoWithoutAWarning) {
  Site site({"one", "two", "three"});
  for (JudgedServer& server : site.servers) {
    server.place.machine = 1;
    server.disks = {1};
  }
  site.store(3, {0, 1, 2});
  const Judgement judged = site.judge();
  EXPECT_EQ(judged.survival.losses.chunkservers, 2);
  EXPECT_EQ(judged.survival.losses.disks + judged.survival.losses.machines, 0);
  EXPECT_THAT(judged.survival.losses.domains, IsEmpty());
  EXPECT_THAT(judged.warnings, IsEmpty());
}

TEST(Survival, VolumesOfTwoServersThatOverlapCountAsOneDisk) {
  Site site({"", "", ""});
  site.servers[1].place.machine = 1;
  site.store(3, {0, 1, 2});
  EXPECT_EQ(site.losses().disks, 2);
  site.servers[0].members = {1, 2};
  EXPECT_EQ(site.losses().disks, 1);
}

TEST(Survival, PartsInTwoRoomsGetAWarning) {
  Site site({"a", "a", "a", "b", "b", "b"});
  EXPECT_THAT(warning_about_coding(site.facts(), 0), HasSubstr("will not survive the loss of 1 domain like \"a\""));
  site.store(kCoded, {0, 1, 2, 3, 4, 5});
  const Judgement judged = site.judge();
  EXPECT_THAT(sentences_of(judged.warnings),
              ElementsAre(AllOf(HasSubstr("1.0 MiB with goal 4+2"), HasSubstr("need three"))));
  EXPECT_FALSE(judged.survival.repairing);
  EXPECT_EQ(judged.movable_chunks, 0u);
}

TEST(Survival, AWarningNamesWhatKeepsCopiesTogether) {
  Site site({"a", "a", "b", "c"});
  site.store(3, {0, 1, 2});
  EXPECT_THAT(sentences_of(site.judge().warnings),
              ElementsAre(AllOf(HasSubstr("loss of 2 domains"), HasSubstr("is moving"))));
  EXPECT_EQ(site.judge().movable_chunks, 1u);
  site.full = {3};
  EXPECT_THAT(sentences_of(site.judge().warnings), ElementsAre(HasSubstr("are full")));
  site.servers[3].presence = Presence::kDownAndRead;
  EXPECT_THAT(site.judge().survival.notes, ElementsAre(HasSubstr("needs chunkserver s3")));
  EXPECT_THAT(site.judge().warnings, IsEmpty()) << "maintenance must not cause a warning";
  EXPECT_FALSE(site.judge().survival.repairing);
}

TEST(Survival, TwoDisksAreClaimedOnlyWhenThePartsAreApart) {
  Site site({"", "", ""});
  site.store(kCoded, {0, 0, 1, 1, 2, 2});
  EXPECT_THAT(site.judge().warnings, IsEmpty());
  for (JudgedServer& server : site.servers)
    server.disks.insert(*server.disks.begin() + 10);
  EXPECT_EQ(losses_of_coded(site.facts(), 0).value_or(Losses()).disks, 1);
  site.servers.push_back({.address = "emptied", .place = {9, ""}, .draining = true, .disks = {9}, .parts_apart = true});
  EXPECT_THAT(sentences_of(site.judge().warnings), ElementsAre(HasSubstr("loss of 2 disks")));
  for (JudgedServer& server : site.servers)
    server.parts_apart = true;
  EXPECT_EQ(losses_of_coded(site.facts(), 0).value_or(Losses()).disks, 2);
  EXPECT_EQ(site.losses().machines, 1);
  EXPECT_THAT(site.judge().warnings, IsEmpty());
}

TEST(Survival, DrainingOneOfSixMachinesIsWarnedOf) {
  Site site({"", "", "", "", "", ""});
  site.store(3, {0, 1, 2});
  EXPECT_EQ(warning_about_leaving(site.facts(), ServerId{1}), "");
  site.store(kCoded, {0, 1, 2, 3, 4, 5});
  EXPECT_EQ(warning_about_leaving(site.facts(), ServerId{1}),
            "data with goal 4+2 will no longer survive the loss of 2 machines");
}

TEST(Survival, DrainingTheSecondDiskOfAServerIsWarnedOfIfPartsShareServers) {
  Site site({"", "", ""});
  for (JudgedServer& server : site.servers)
    server.disks.insert(server.place.machine + 10);
  site.store(3, {0, 1, 2});
  EXPECT_EQ(warning_about_leaving_disk(site.facts(), ServerId{1}, 1), "");
  site.store(kCoded, {0, 0, 1, 1, 2, 2});
  EXPECT_EQ(warning_about_leaving_disk(site.facts(), ServerId{1}, 2), "");
  EXPECT_THAT(warning_about_leaving_disk(site.facts(), ServerId{1}, 1),
              HasSubstr("no longer survive the loss of 2 disks"));
}

TEST(Survival, ARackThatIsDownCostsOneMachine) {
  Site site({"a", "a", "a", "b", "c"});
  site.store(3, {0, 3, 4});
  for (const size_t server : {0, 1, 2})
    site.servers[server].presence = Presence::kDown;
  EXPECT_EQ(site.losses().machines, 1);
  site.servers[3].presence = site.servers[4].presence = Presence::kUnchecked;
  EXPECT_FALSE(site.judge().survival.known);
}

// Tries all sets of lost groups. `group_of` is empty for a server that is lost with any group.
bool survives_any(const Site& site, const std::vector<size_t>& on, size_t needed, int losses, auto group_of) {
  std::map<std::string, uint32_t> bits;
  for (const JudgedServer& server : site.servers)
    bits.try_emplace(group_of(server), 1u << bits.size());
  for (uint32_t lost = 0; lost < 1u << bits.size(); ++lost) {
    const auto is_left = [&](size_t server) {
      const std::string group = group_of(site.servers[server]);
      const bool hit = group.empty() ? lost != 0 : (bits.at(group) & lost) != 0;
      return site.servers[server].presence == Presence::kPresent && !hit;
    };
    if (std::popcount(lost) <= losses && std::cmp_less(std::ranges::count_if(on, is_left), needed)) return false;
  }
  return true;
}

Site random_site(Random& random) {
  const std::vector<std::string> domains{"", "a", "a/1", "a/2", "b/1", "b/2", "c/1", "d"};
  Site site(std::vector<std::string>(3 + random.below(6)));
  for (JudgedServer& server : site.servers) {
    server.place = {.machine = 1 + random.below(12), .domain = domains[random.below(domains.size())]};
    server.presence = random.below(5) == 0 ? Presence::kDown : Presence::kPresent;
    server.parts_apart = true;
  }
  return site;
}

TEST(Survival, NoClaimIsTooHighInRandomLayouts) {
  size_t claims = 0;
  for (uint64_t seed = 0; seed < 1500; ++seed) {
    SCOPED_TRACE(seed);
    const std::unique_ptr<Random> random = make_seeded_random(seed);
    Site site = random_site(*random);
    const bool coded = random->below(2) == 0;
    std::vector<size_t> on;
    for (size_t left = coded ? 5 + random->below(2) : 1 + random->below(4); left > 0; --left) {
      const size_t server = random->below(site.servers.size());
      if (coded || std::ranges::count(on, server) == 0) on.push_back(server);
    }
    site.store(coded ? kCoded : Goal(4), on);
    const Survival survival = site.judge().survival;
    if (!survival.known) continue;
    const Losses& losses = survival.losses;
    claims += losses.machines > 0;
    const size_t needed = coded ? kFourPlusTwo.data : 1;
    const auto holds = [&](int count, auto group_of) { return survives_any(site, on, needed, count, group_of); };
    EXPECT_TRUE(holds(losses.chunkservers, [](const JudgedServer& server) { return server.address; }));
    EXPECT_TRUE(holds(losses.machines, [](const JudgedServer& one) { return std::to_string(one.place.machine); }));
    for (const DomainLosses& level : losses.domains) {
      const auto domain = [&](const JudgedServer& one) {
        return std::string(domain_at(one.place.domain, level.level));
      };
      EXPECT_TRUE(holds(level.count, domain));
    }
    const auto is_present = [&](size_t server) { return site.servers[server].presence == Presence::kPresent; };
    EXPECT_GE(static_cast<size_t>(std::ranges::count_if(on, is_present)), needed + losses.disks);
  }
  EXPECT_GT(claims, 200u);
}

}  // namespace
}  // namespace cairn
