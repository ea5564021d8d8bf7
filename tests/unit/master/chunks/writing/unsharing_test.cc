// Before a file writes to a chunk that it shares, it gets its own copy of the chunk.
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

class UnsharingTest : public ::testing::Test {
 protected:
  void SetUp() override {
    file_ = servers_.write("f");
    copy_ = servers_.client.make("copy");
    const auto cloned = servers_.client.mutate(CloneRangeOp{.source = file_.inode, .target = copy_, .length = kMiB});
    ASSERT_TRUE(cloned) << cloned.error().message();
    servers_.forget_orders();
  }
  Result<OpenChunkReply> open() { return servers_.client.ask(OpenChunkRequest{.inode = copy_, .index = 0}); }
  ChunkId chunk_of(InodeId inode) {
    const auto layout = servers_.client.ask(GetLayoutRequest{.inode = inode, .count = 1});
    return layout && !layout->chunks.empty() ? layout->chunks.front().chunk : ChunkId{};
  }

  SimServers servers_{4};
  SimServers::File file_;
  InodeId copy_;
};

TEST_F(UnsharingTest, EachServerThatHasItMakesTheCopy) {
  const Result<OpenChunkReply> opened = open();
  ASSERT_TRUE(opened) << opened.error().message();
  EXPECT_EQ(servers_.count("clone"), 3u);
  EXPECT_EQ(servers_.count("copy"), 0u) << "no data may be sent";
  EXPECT_EQ(opened->grant.replicas.size(), 3u);
  EXPECT_EQ(chunk_of(copy_), opened->grant.chunk);
  EXPECT_EQ(chunk_of(file_.inode), file_.chunk);
  EXPECT_NE(file_.chunk, opened->grant.chunk);
}

TEST_F(UnsharingTest, WhereThoseThatHaveItHaveNoRoomAnotherServerGetsIt) {
  for (uint64_t id : {file_.servers[0], file_.servers[1]})
    servers_[id].refuses = ErrorCode::kNoSpace;
  const uint64_t fourth = 1 + 2 + 3 + 4 - file_.servers[0] - file_.servers[1] - file_.servers[2];
  (void)open();
  EXPECT_EQ(servers_[fourth].count("copy"), 1u);
  EXPECT_EQ(servers_[fourth].count("clone"), 1u);
  EXPECT_NE(chunk_of(copy_), file_.chunk);
  EXPECT_EQ(chunk_of(file_.inode), file_.chunk);
}

TEST_F(UnsharingTest, ATargetThatHasJustDiedIsNoLackOfSpace) {
  servers_.add().space = {.total_bytes = kGiB, .free_bytes = kGiB, .stores = 1};  // so the fourth is chosen first
  servers_.run_for(2s);
  for (const uint64_t id : {file_.servers[0], file_.servers[1]})
    servers_[id].refuses = ErrorCode::kNoSpace;
  servers_[1 + 2 + 3 + 4 - file_.servers[0] - file_.servers[1] - file_.servers[2]].kill();
  EXPECT_TRUE(open().failed_with(ErrorCode::kTooFewReplicas));
  EXPECT_TRUE(open());
  EXPECT_EQ(servers_[5].count("clone"), 1U);
}

}  // namespace
}  // namespace cairn
