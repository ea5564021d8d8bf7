#include "fs/admin/cluster/server_names.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fs/admin/cluster/group_changes.h"
#include "fs/admin/cluster/ok_to_stop.h"

namespace cairn {
namespace {

TEST(ServerNames, AnAmbiguousNameIsRefusedWithItsCandidates) {
  const std::vector<ServerName> servers{{"ab12000000000001", "tcp:10.0.0.1:9410"},
                                        {"ab34000000000002", "tcp:10.0.0.2:9410"},
                                        {"cd56000000000003", "tcp:10.0.0.2:9410"}};
  EXPECT_EQ(*find_by_name(servers, "AB3", "chunkserver"), 1U);
  EXPECT_EQ(*find_by_name(servers, "10.0.0.1:9410", "chunkserver"), 0U);
  EXPECT_EQ(find_by_name(servers, "ab", "chunkserver").error().context,
            "'ab' matches several chunkservers: ab12000000000001 (10.0.0.1:9410), ab34000000000002 (10.0.0.2:9410); "
            "use more digits");
  EXPECT_THAT(find_by_name(servers, "10.0.0.2:9410", "chunkserver").error().context, testing::EndsWith("use an id"));
  for (const char* unknown : {"", "12", "ab120000000000010"})
    EXPECT_TRUE(find_by_name(servers, unknown, "chunkserver").failed_with(ErrorCode::kInvalid)) << unknown;
}

TEST(ServerNames, TheFirstDigitsNameAMaster) {
  SeenGroup group;
  for (const uint64_t id : {0x1200000000000001ULL, 0x12ULL})
    group.masters.push_back({.address = "10.0.0.1:9400", .member = MasterMember{.master = MasterId(id)}});
  EXPECT_EQ(*find_master(group, "12"), MasterId(0x1200000000000001));
  EXPECT_EQ(*find_master(group, "00"), MasterId(0x12));
}

TEST(ServerNames, TheNameOfAMachineSelectsAllItsServersEvenIfSomeDoNotReportIt) {
  AllServers all;
  all.servers = {{.server = ServerId(1), .address = "tcp:10.0.0.1:9410", .host = "node1"},
                 {.server = ServerId(2), .address = "tcp:10.0.0.1:9411"},
                 {.server = ServerId(3), .address = "tcp:10.0.0.2:9410", .host = "node2"},
                 {.server = ServerId(4), .address = "tcp:10.0.0.3:9410"}};
  all.group.masters = {
      {.address = "10.0.0.1:9400", .member = MasterMember{}},
      {.address = "10.1.0.2:9400", .says = MasterStatusReply{.host = "node2"}, .member = MasterMember{}}};
  const auto counts = [&](const std::string& name) {
    const StoppingServers chosen = choose_stopping(all, {name}).value();
    return std::vector{chosen.servers.size(), chosen.masters.size()};
  };
  EXPECT_THAT(counts("node1"), testing::ElementsAre(2U, 1U));
  EXPECT_THAT(counts("node2"), testing::ElementsAre(1U, 1U));
  EXPECT_THAT(counts("10.1.0.2"), testing::ElementsAre(1U, 1U)) << "the machine is in two networks";
  all.servers[3].host = "node2";
  EXPECT_THAT(counts("10.1.0.2"), testing::ElementsAre(0U, 1U)) << "two machines have this name";
  EXPECT_FALSE(choose_stopping(all, {"node3"}));
  EXPECT_FALSE(choose_stopping(all, {""}));
}

TEST(ServerNames, AllPortsOfAChunkserverStopTogether) {
  AllServers all;
  all.servers = {{.server = ServerId(1), .address = "tcp:10.0.0.1:9410"},
                 {.server = ServerId(2), .address = "tcp:10.0.0.1:9430", .labels = {"slow"}},
                 {.server = ServerId(3), .address = "tcp:10.0.0.1:9420", .labels = {"flash"}},
                 {.server = ServerId(4), .address = "tcp:10.0.0.2:9410"},
                 {.server = ServerId(5), .address = "tcp:10.0.0.2:9420"}};
  EXPECT_EQ(choose_stopping(all, {"10.0.0.1:9410"}).value().servers.size(), 3U);
  EXPECT_EQ(choose_stopping(all, {"10.0.0.2:9410"}).value().servers.size(), 1U);
}

TEST(ServerNames, WaitingDoesNotHelpTheOnlyMasterOrOneOfTwoChunkservers) {
  const MasterMember member{.master = MasterId(1), .role = MasterRole::kVoter};
  MasterStatusReply says{.master = member.master};
  says.leading = true;
  says.members = {member};
  AllServers all;
  all.group.masters = {{.says = says, .member = member}};
  all.group.leader = 0;
  all.servers.resize(2);
  const StoppingServers one{.servers = {all.servers[0]}};
  EXPECT_TRUE(is_refusal_final(all, {.masters = all.group.masters}, {}));
  EXPECT_TRUE(is_refusal_final(all, one, {.takers_needed = 2}));
  EXPECT_FALSE(is_refusal_final(all, one, {.unreadable = 1, .takers_needed = 2})) << "repair may copy the chunk";
  all.servers.resize(3);
  EXPECT_FALSE(is_refusal_final(all, one, {.takers_needed = 2}));
}

}  // namespace
}  // namespace cairn
