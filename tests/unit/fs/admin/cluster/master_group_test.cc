// Which masters count, and what follows for stops and removals.
#include "fs/admin/cluster/master_group.h"

#include <functional>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fs/admin/cluster/ok_to_stop.h"

namespace cairn {
namespace {

// Three sound voters on three machines. The first one leads.
SeenGroup sound_group(const std::string& host = "10.0.0.") {
  std::vector<MasterMember> members;
  for (uint64_t id = 1; id <= 3; ++id)
    members.push_back({.master = MasterId(id), .address = host + std::to_string(id) + ":9400"});
  SeenGroup group{.leader = 0};
  for (const MasterMember& member : members) {
    const MasterStatusReply says{.master = member.master,
                                 .leading = member.master == MasterId(1),
                                 .term = 4,
                                 .leader = MasterId(1),
                                 .committed = 50'000,
                                 .applied = 50'000,
                                 .members = members,
                                 .machine = member.address};
    group.masters.push_back({.address = member.address, .says = says, .member = member});
  }
  return group;
}

TEST(MasterGroup, SoundVotersSurviveOneLoss) {
  const SeenGroup group = sound_group();
  EXPECT_EQ(survivable_masters(group).survives, 1U);
  EXPECT_TRUE(group.warnings().empty());
  EXPECT_TRUE(group.reasons_against({group.masters[1]}, false).empty());
  EXPECT_FALSE(group.reasons_against({group.masters[1], group.masters[2]}, false).empty());
  EXPECT_EQ(group.shared_machine(), "");
}

TEST(MasterGroup, TheOutlookOfAStopCoversMastersWritersAndEachGoal) {
  const Losses spare{.readable = true, .disks = 1, .chunkservers = 1, .machines = 1};
  Survival without{.known = true, .losses = spare, .notes = {"start what is down"}};
  AllServers all{.servers = {}, .group = sound_group(), .survival = without};
  const StoppingServers stopping{.servers = {}, .masters = {all.group.masters[1]}};
  StopOutlook outlook = stop_outlook(all, stopping, {}, without);
  EXPECT_TRUE(outlook.data_has_spare);
  EXPECT_THAT(outlook.lines, testing::ElementsAre(testing::EndsWith("any 1 disk, any 1 machine; 0 of 3 masters")));

  without.apart = {{.goal = 1, .bytes = 1, .losses = {}}};
  EXPECT_TRUE(stop_outlook(all, stopping, {}, without).data_has_spare);
  without.apart[0].goal = 2;
  all.survival.repairing = true;
  outlook = stop_outlook(all, {}, {.takers_left = 2, .takers_needed = 2}, without);
  EXPECT_FALSE(outlook.data_has_spare);
  EXPECT_THAT(outlook.lines,
              testing::ElementsAre(testing::EndsWith("1 of 3 masters"),
                                   testing::EndsWith("goal 2 survives: no disk, no machine"),
                                   testing::HasSubstr("cannot be written"), testing::HasSubstr("safer to wait")));

  outlook = stop_outlook(all, stopping, {}, {.unknown_because = "the leader is new"});
  EXPECT_FALSE(outlook.data_has_spare);
  EXPECT_THAT(outlook.lines.at(0), testing::HasSubstr("not known"));
}

TEST(MasterGroup, AVoterThatDoesNotAdvanceNeverCounts) {
  const std::vector<std::function<void(SeenGroup&, MasterStatusReply&)>> faults = {
      [](SeenGroup&, MasterStatusReply& says) { says.stalled = true; },
      [](SeenGroup&, MasterStatusReply& says) { says.stopping = true; },
      [](SeenGroup&, MasterStatusReply& says) { says.disk_low = true; },
      [](SeenGroup&, MasterStatusReply& says) { says.applied = 1; },
      [](SeenGroup&, MasterStatusReply& says) { says.leader = {}; },
      [](SeenGroup& group, MasterStatusReply&) { group.masters[0].says->members[2].silent_ms = 60'000; },
      [](SeenGroup& group, MasterStatusReply& says) { group.required = says.applied--; }};
  for (size_t i = 0; i < faults.size(); ++i) {
    SCOPED_TRACE(i);
    SeenGroup group = sound_group();
    faults[i](group, *group.masters[2].says);
    EXPECT_EQ(survivable_masters(group).survives, 0U);
    EXPECT_TRUE(group.warnings().at(0).text.contains("10.0.0.3"));
    for (const bool removed : {false, true}) {
      EXPECT_TRUE(group.reasons_against({group.masters[1]}, removed).at(1).contains("10.0.0.3"));
      EXPECT_TRUE(group.reasons_against({group.masters[2]}, removed).empty());
    }
  }
}

TEST(MasterGroup, AMasterOfAnotherClusterKeepsItsDirectory) {
  SeenGroup group = sound_group();
  group.masters.push_back({.address = "10.0.0.9:9400", .says = MasterStatusReply{.cluster = ClusterId(9)}});
  EXPECT_TRUE(group.warnings().at(0).remedy.contains("keep its directory"));
}

TEST(MasterGroup, NoRecoveryIsAdvisedWhileAVoterFollowsALeader) {
  SeenGroup group = sound_group();
  group.leader.reset();
  group.masters[0].says = group.masters[1].says = std::nullopt;
  EXPECT_FALSE(group.warnings().back().remedy.contains("recover"));
  group.masters[2].says->leader = {};
  EXPECT_TRUE(group.warnings().back().remedy.contains("recover"));
}

TEST(MasterGroup, NoMasterMayStopWithoutALeader) {
  SeenGroup group = sound_group();
  group.leader.reset();
  EXPECT_FALSE(group.reasons_against({group.masters[1]}, false).empty());
}

TEST(MasterGroup, AMajorityOnOneMachineIsNamedUnlessTheClusterIsLocal) {
  SeenGroup group = sound_group(), local = sound_group("127.0.0.");
  for (SeenGroup* one : {&group, &local})
    one->masters[2].says->machine = one->masters[1].says->machine;
  EXPECT_TRUE(group.shared_machine().contains("10.0.0.2:9400, 10.0.0.3:9400"));
  EXPECT_EQ(local.shared_machine(), "");
}

}  // namespace
}  // namespace cairn
