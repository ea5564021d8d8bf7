// Events and host names through the master's service.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "master/events/event_list.h"
#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using testing::seconds;

class ClusterEvents : public ::testing::Test {
 protected:
  std::vector<std::string> texts() {
    std::vector<std::string> all;
    for (const ClusterEvent& event : admin_.ask(EventsRequest{}).value().events)
      all.push_back(event.text);
    return all;
  }
  void register_server() {
    ASSERT_TRUE(admin_.ask(
        RegisterServerRequest{.server = kServer, .address = "tcp:10.0.0.7:9410", .incarnation = 1, .host = "node7"}));
  }
  void restart_master() {
    master_.restart();
    admin_.reconnect();
  }

  static constexpr ServerId kServer{7};
  testing::SimMaster master_{1, {}};
  testing::SimClient admin_{master_, "desk"};
};

TEST_F(ClusterEvents, AnsweredActionSurvivesAnElection) {
  ASSERT_TRUE(admin_.ask(SetBalancingRequest{.off = true}));
  restart_master();
  EXPECT_THAT(texts(), ElementsAre(HasSubstr("master:9400 was elected"), EndsWith("turned rebalancing off"),
                                   HasSubstr("was elected")));
  EXPECT_TRUE(admin_.ask(EventsRequest{}).value().stored);
}

TEST_F(ClusterEvents, RefusedRequestsAndListingsAreNotEvents) {
  EXPECT_FALSE(admin_.ask(CareForServerRequest{.server = kServer}));
  EXPECT_TRUE(admin_.ask(RevokeRequest{}));
  EXPECT_THAT(texts(), ElementsAre(HasSubstr("was elected")));
}

TEST_F(ClusterEvents, ChangesThroughAMountAreEventsForAdministrators) {
  const User root{.admin = true};
  const InodeId tree =
      admin_.mutate(CreateOp{.parent = kRootInode, .name = "a", .type = FileType::kDirectory, .mode = 0755})
          .value()
          .attributes.inode;
  ASSERT_TRUE(admin_.mutate(SetTreeOp{.directory = tree, .trash_ms = 1000, .user = root}));
  ASSERT_TRUE(admin_.mutate(SetTreeOp{.directory = tree, .trash_ms = 2000, .user = {}}));  // its owner
  EXPECT_THAT(texts(), ElementsAre(HasSubstr("was elected"), "root on desk changed the trash settings of /a"));
}

TEST_F(ClusterEvents, ServerThatIsDownKeepsItsHostNameAndLeavesOnce) {
  register_server();
  master_.simulator().run_for(seconds(10));
  restart_master();
  master_.simulator().run_for(seconds(10));
  EXPECT_EQ(admin_.ask(StatusRequest{}).value().servers.at(0).host, "node7");
  register_server();
  master_.simulator().run_for(seconds(2));
  const std::string name = "chunkserver 10.0.0.7:9410 (node7) ";
  EXPECT_THAT(texts(), ElementsAre(HasSubstr("was elected"), name + "joined the cluster", name + "stopped answering",
                                   HasSubstr("was elected"), name + "answers again"));
}

TEST_F(ClusterEvents, ACommandOfManyRequestsIsOneEvent) {
  for (int i = 0; i < 5; ++i)
    ASSERT_TRUE(admin_.ask(SetBalancingRequest{.off = true}));
  EXPECT_THAT(texts(), ElementsAre(HasSubstr("was elected"), EndsWith("rebalancing off")));
}

TEST_F(ClusterEvents, StateKeepsOnlyTheNewestEvents) {
  for (size_t i = 0; i <= kEventsMax; ++i)
    ASSERT_TRUE(admin_.ask(SetBalancingRequest{.off = i % 2 == 1}));
  const std::vector<std::string> all = texts();
  ASSERT_EQ(all.size(), kEventsMax);
  EXPECT_THAT(all.front(), EndsWith("rebalancing off"));
  EXPECT_THAT(all.back(), EndsWith("rebalancing on"));
  size_t stored = 0;
  const std::unique_ptr<KvIterator> records = master_.server()->machine().records();
  for (records->seek("E"); records->valid() && records->key().starts_with('E'); records->next())
    ++stored;
  EXPECT_EQ(stored, kEventsMax);
}

TEST(EventRecord, HasItsDocumentedBytes) {
  const ClusterEvent event{.time_ns = 2, .kind = "k", .server = 3, .text = "t"};
  const std::string bytes("\1\2\0\0\0\0\0\0\0\1k\3\0\0\0\0\0\0\0\1t", 21);
  EXPECT_EQ(encode_event(event), bytes);
  ClusterEvent decoded;
  ASSERT_TRUE(decode_event(bytes, decoded));
  EXPECT_EQ(decoded, event);
  EXPECT_FALSE(decode_event(bytes.substr(0, 20), decoded));
}

}  // namespace
}  // namespace cairn
