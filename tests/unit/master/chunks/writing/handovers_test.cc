// The next writer of a chunk needs no new version if the last one has closed it properly.
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

TEST(HandoversTest, WhatWasReleasedIsWrittenOnUnderItsVersion) {
  SimServers servers(3);
  const SimServers::File file = servers.write("f", false);
  OpenChunkRequest request{.inode = file.inode, .index = 0};
  request.released = {.chunk = file.chunk, .version = 1, .sequence = 7, .length = kMiB};
  const auto opened = servers.client.ask(request);
  ASSERT_TRUE(opened) << opened.error().message();
  EXPECT_EQ(opened->grant.version, 1u);
  EXPECT_EQ(opened->sequence, 7u) << "the sequence numbers must continue";
  EXPECT_EQ(servers.count("raise"), 0u);
}

TEST(HandoversTest, WhereAReplicaIsMissingThereIsANewVersion) {
  SimServers servers(4, {.chunks = {.server_dead_ms = 3000}});
  const SimServers::File file = servers.write("f", false);
  servers[file.servers[0]].kill();
  servers.run_for(5s);
  OpenChunkRequest request{.inode = file.inode, .index = 0};
  request.released = {.chunk = file.chunk, .version = 1, .sequence = 7, .length = kMiB};
  const auto opened = servers.client.ask(request);
  ASSERT_TRUE(opened) << opened.error().message();
  EXPECT_GT(opened->grant.version, 1u);
  EXPECT_GE(servers.count("raise"), 2u);
}

}  // namespace
}  // namespace cairn
