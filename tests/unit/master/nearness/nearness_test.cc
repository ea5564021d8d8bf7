#include "master/nearness/nearness.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <string>
#include <vector>

namespace cairn {
namespace {

using testing::ElementsAre;

constexpr SessionId kMount(7);

// The servers have the numbers 1, 2, ...
class NearnessTest : public testing::Test {
 protected:
  void add(const std::string& domain, const std::string& machine, const std::string& kind = "flash") {
    const ServerId server(replicas_.size() + 1);
    replicas_.push_back({.server = server});
    nearness_.set_server(server, domain, machine);
    nearness_.set_disks(server, std::vector<DiskReport>{{.kind = kind}});
  }
  std::vector<int> marks_for(const MountPlace& place) {
    nearness_.set_session(kMount, place);
    std::vector<ReplicaAddress> replicas = replicas_;
    nearness_.mark(kMount, replicas);
    std::vector<int> marks;
    marks.reserve(replicas.size());
    for (const ReplicaAddress& replica : replicas)
      marks.push_back(replica.nearness);
    return marks;
  }
  std::vector<uint64_t> chain_for(const MountPlace& place) {
    nearness_.set_session(kMount, place);
    std::vector<ReplicaAddress> replicas = replicas_;
    nearness_.order_chain(kMount, replicas);
    std::vector<uint64_t> servers;
    servers.reserve(replicas.size());
    for (const ReplicaAddress& replica : replicas)
      servers.push_back(replica.server.value);
    return servers;
  }
  std::string domain_for(const MountPlace& place) {
    nearness_.set_session(kMount, place);
    return nearness_.domain_of(kMount);
  }

  Nearness nearness_;

 private:
  std::vector<ReplicaAddress> replicas_;
};

TEST_F(NearnessTest, TheOwnMachineComesBeforeTheRackAndTheRoom) {
  add("a/1", "m1");
  add("a/1", "m2");
  add("a/2", "m3");
  add("b/1", "m4");
  EXPECT_THAT(marks_for({.machine = "m1"}), ElementsAre(5, 4, 2, 0));
  EXPECT_THAT(marks_for({.machine = "other", .domain = "a/2"}), ElementsAre(2, 2, 4, 0));
  EXPECT_THAT(marks_for({.domain = "/a/2/ "}), ElementsAre(2, 2, 4, 0));
  EXPECT_THAT(marks_for({.machine = "m1", .domain = "b"}), ElementsAre(1, 0, 0, 2));
  EXPECT_THAT(marks_for({.machine = "other"}), ElementsAre(0, 0, 0, 0));
  EXPECT_THAT(marks_for({}), ElementsAre(0, 0, 0, 0));
}

TEST_F(NearnessTest, AHardDiskIsNoNearerThanOtherMachinesInItsDomain) {
  add("a/m1", "m1", "hdd");
  add("a/m2", "m2", "hdd");
  add("b/m3", "m3", "hdd");
  EXPECT_THAT(marks_for({.machine = "m1"}), ElementsAre(2, 2, 0));
  EXPECT_THAT(marks_for({.machine = "m3"}), ElementsAre(0, 0, 2));
}

TEST_F(NearnessTest, HardDisksWithADomainForEachMachineAreEquallyNear) {
  for (const char* machine : {"m1", "m2", "m3"})
    add(machine, machine, "hdd");
  EXPECT_THAT(marks_for({.machine = "m1"}), ElementsAre(0, 0, 0));
}

TEST_F(NearnessTest, AMountGetsTheDomainThatTheServersOnItsMachineShare) {
  add("site/room/x", "m1");
  EXPECT_EQ(domain_for({.machine = "m1"}), "site/room/x");
  add("site/room/y", "m1");
  EXPECT_EQ(domain_for({.machine = "m1"}), "site/room");
  EXPECT_EQ(domain_for({.machine = "m1", .domain = "own"}), "own");
  EXPECT_EQ(domain_for({.machine = "m1", .domain = std::string(256, 'x')}), "site/room");
  add("elsewhere", "m1");
  EXPECT_EQ(domain_for({.machine = "m1"}), "");
  nearness_.forget_server(ServerId(3));
  EXPECT_EQ(domain_for({.machine = "m1"}), "site/room");
}

TEST_F(NearnessTest, AChainBeginsNearAndEntersEachDomainOnce) {
  add("a/1", "m1");
  add("b/1", "m2");
  add("a/2", "m3");
  add("c/1", "m4");
  add("b/2", "m5");
  EXPECT_THAT(chain_for({.machine = "m5"}), ElementsAre(5U, 2U, 1U, 3U, 4U));
  EXPECT_THAT(chain_for({.domain = "c"}), ElementsAre(4U, 1U, 3U, 2U, 5U));
  EXPECT_THAT(chain_for({}), ElementsAre(1U, 3U, 2U, 5U, 4U));
}

TEST_F(NearnessTest, AChainWithoutPlacesKeepsItsOrder) {
  for (const char* machine : {"m1", "m2", "m3"})
    add("", machine);
  EXPECT_THAT(chain_for({.machine = "other"}), ElementsAre(1U, 2U, 3U));
  EXPECT_THAT(chain_for({.machine = "m3"}), ElementsAre(3U, 1U, 2U));
}

}  // namespace
}  // namespace cairn
