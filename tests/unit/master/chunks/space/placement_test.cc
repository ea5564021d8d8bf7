// Which chunkservers get new chunks.
#include <cmath>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/base/units.h"
#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

using ::testing::Each;
using testing::SimClient;
using testing::SimMaster;
using ::testing::SizeIs;

constexpr uint64_t kServers = 60;
constexpr uint64_t kDomains = 12;

class Placement : public ::testing::Test {
 protected:
  void register_server(uint64_t id, uint64_t free_bytes = 1ull << 40) {
    RegisterServerRequest request{.server = ServerId{id}, .address = "nowhere:1", .incarnation = 1, .boot_id = "boot"};
    request.domain = "rack-" + std::to_string(id % kDomains);
    request.space = {.total_bytes = 1ull << 40, .free_bytes = free_bytes, .stores = 1};
    ASSERT_TRUE(anna_.ask(request));
  }
  // Grants `chunks` new chunks, and returns the chunkservers of each.
  std::vector<std::set<uint64_t>> grant(size_t chunks) {
    GrantChunksOp op{.goal = 3, .min_copies = 2, .placements = std::vector<std::vector<ServerId>>(chunks)};
    auto granted = anna_.mutate(op);
    EXPECT_TRUE(granted);
    std::vector<std::set<uint64_t>> placed;
    for (const ChunkGrant& grant : granted->grants) {
      std::set<uint64_t>& servers = placed.emplace_back();
      for (const ReplicaAddress& replica : grant.replicas)
        servers.insert(replica.server.value);
    }
    EXPECT_THAT(placed, SizeIs(chunks));
    return placed;
  }

  SimMaster master_{1, {}};
  SimClient anna_{master_, "anna"};
};

TEST_F(Placement, ChunksGrantedTogetherLieTogetherAndAllServersGetTheirShare) {
  for (uint64_t id = 1; id <= kServers; ++id)
    register_server(id);
  std::map<uint64_t, double> chunks;
  constexpr size_t kRounds = 400, kBatch = 64, kTogether = 16;
  for (size_t round = 0; round < kRounds; ++round) {
    if (round % 50 == 0) {  // before the servers count as down
      for (uint64_t id = 1; id <= kServers; ++id)
        register_server(id);
    }
    std::vector<std::set<uint64_t>> placed = grant(kBatch);
    std::set<std::set<uint64_t>> sets(placed.begin(), placed.end());
    EXPECT_THAT(sets, SizeIs(kBatch / kTogether));
    for (size_t i = 0; i < placed.size(); ++i) {
      std::set<uint64_t> racks;
      for (uint64_t server : placed[i]) {
        racks.insert(server % kDomains);
        ++chunks[server];
      }
      EXPECT_THAT(racks, SizeIs(3));
      EXPECT_EQ(placed[i], placed[i / kTogether * kTogether]) << i;
    }
  }
  // Each server gets 80 groups of chunks on average. The tolerance is five standard deviations.
  double mean = kRounds * kBatch * 3.0 / kServers;
  for (uint64_t id = 1; id <= kServers; ++id)
    EXPECT_NEAR(chunks[id], mean, mean * 5 / std::sqrt(mean / kTogether)) << id;
}

TEST_F(Placement, AServerThatIsFullInTheMiddleGetsNoMore) {
  for (uint64_t id = 1; id <= 3; ++id)
    register_server(id);
  register_server(4, 80 * kMiB);
  std::map<uint64_t, int> chunks;
  for (const std::set<uint64_t>& servers : grant(64)) {
    for (uint64_t server : servers)
      ++chunks[server];
  }
  // The master expects 4 MiB in each new chunk, and uses only servers with 64 MiB of free space.
  EXPECT_LE(chunks[4], 5);
  EXPECT_EQ(chunks[1] + chunks[2] + chunks[3] + chunks[4], 64 * 3);
}

// A client that discards its grants, because one of their servers is down, asks for as many new ones.
TEST_F(Placement, WhatIsMerelyPromisedMakesNoClusterFull) {
  constexpr uint64_t kFree = 1536 * kMiB;
  for (uint64_t id = 1; id <= 5; ++id)
    register_server(id, kFree);
  for (int round = 0; round < 30; ++round)
    EXPECT_THAT(grant(64), Each(SizeIs(3)));
}

}  // namespace
}  // namespace cairn
