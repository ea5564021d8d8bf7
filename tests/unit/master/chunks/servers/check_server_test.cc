// For cairn fsck, the leader compares the chunks on a chunkserver with the records.
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

TEST(CheckServerTest, NamesWhatIsMissingAndWhatNobodyKnows) {
  SimServers servers(4);
  const SimServers::File missing = servers.write("missing");
  const SimServers::File there = servers.write("there");
  const uint64_t id = missing.servers[0];
  CheckServerRequest request{.server = ServerId{id}, .after = {}};
  auto checked = servers.client.ask(request);
  ASSERT_TRUE(checked) << checked.error().message();
  EXPECT_TRUE(checked->missing.empty() && checked->unknown.empty() && checked->old.empty());
  servers[id].chunks.erase(missing.chunk);
  const uint64_t other = 1 + 2 + 3 + 4 - there.servers[0] - there.servers[1] - there.servers[2];
  servers[other].hold(there.chunk, 1, kMiB);
  checked = servers.client.ask(request);
  ASSERT_TRUE(checked) << checked.error().message();
  ASSERT_EQ(checked->missing.size(), 1u);
  EXPECT_EQ(checked->missing.front().chunk, missing.chunk);
  EXPECT_EQ(checked->missing.front().inode, missing.inode);
  request.server = ServerId{other};
  checked = servers.client.ask(request);
  ASSERT_TRUE(checked) << checked.error().message();
  ASSERT_EQ(checked->unknown.size(), 1u);
  EXPECT_EQ(checked->unknown.front().chunk, there.chunk);
}

TEST(CheckServerTest, AFileThatIsRemovedMeanwhileIsNotMissing) {
  SimServers servers(3);
  const SimServers::File file = servers.write("f");
  servers[1].chunks.erase(file.chunk);  // as if it arrived after the list
  servers[1].stat_delay = 500ms;
  auto checked = servers.client.begin(CheckServerRequest{.server = ServerId{1}, .after = {}});
  servers.run_for(100ms);
  ASSERT_TRUE(servers.client.mutate(UnlinkOp{.parent = kRootInode, .name = file.name, .holders = {}}));
  ASSERT_TRUE(servers.master.done(checked, 5s) && **checked);
  EXPECT_TRUE((**checked)->missing.empty());
}

TEST(CheckServerTest, ANewLeaderWaitsForTheChunkserver) {
  SimServers servers(3);
  servers[1].kill();
  servers.master.restart();
  servers.run_for(1s);
  auto checked = servers.client.begin(CheckServerRequest{.server = ServerId{1}, .after = {}});
  EXPECT_FALSE(servers.master.done(checked, 1s));
  servers[1].start(servers.master);
  ASSERT_TRUE(servers.master.done(checked, 5s));
  EXPECT_TRUE(**checked) << (*checked)->error().message();
}

}  // namespace
}  // namespace cairn
