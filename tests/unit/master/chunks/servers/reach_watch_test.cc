// Which answers prove that a chunkserver can be called. tests/sim/unreachable_test.cc has the faults of the network.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/proto/warnings.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

TEST(ReachWatch, AnotherProcessAtTheAddressDoesNotCount) {
  testing::SimServers servers(3);
  servers[1].stat_incarnation = 2;
  servers.run_for(20s);
  const StatusReply status = servers.client.ask(StatusRequest{}).value();
  EXPECT_FALSE(status.servers.front().alive);
  EXPECT_THAT(sentences_of(status.coded_warnings),
              ::testing::Contains(::testing::HasSubstr("another process answers")));
}

TEST(ReachWatch, ABusyServerStaysUp) {
  testing::SimServers servers(3);
  servers[1].stat_delay = 1h;
  servers.run_for(1min);
  EXPECT_TRUE(servers.client.ask(StatusRequest{}).value().servers.front().alive);
}

}  // namespace
}  // namespace cairn
