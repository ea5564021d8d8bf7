// A cluster whose name servers are slow or fail.
#include <gtest/gtest.h>

#include "common/base/units.h"
#include "common/sim/sim_names.h"
#include "tests/sim/end_to_end.h"

namespace cairn {
namespace {

class HostNames : public EndToEnd {
 protected:
  // Writes a file that goes down a chain, and one that goes to each server.
  void write_and_expect_all_replicas(SimCluster& cluster, const std::string& name) {
    write(cluster, name + "-large", pattern(kMiB, 1));
    write(cluster, name + "-small", pattern(100, 2));
    Result<std::vector<ChunkEntry>> chunks = cluster.master_server()->machine().chunks(ChunkId{}, 1000);
    ASSERT_TRUE(chunks);
    for (const ChunkEntry& entry : *chunks)
      EXPECT_EQ(std::ranges::count(entry.chunk.replicas, ReplicaState::kCurrent, &ReplicaRecord::state), 3);
    for (size_t i = 0; i < cluster.servers(); ++i)
      EXPECT_EQ(cluster.server(i).metrics().counter("cairn_chunkserver_copies_total", "").value(), 0);
  }
  static void reset_all_connections(SimCluster& cluster) {
    for (size_t i = 0; i < cluster.servers(); ++i) {
      cluster.simulator().reset_connections(cluster.server(i), cluster.master());
      cluster.simulator().reset_connections(cluster.server(i), cluster.mount_node(0));
    }
    cluster.simulator().reset_connections(cluster.mount_node(0), cluster.master());
    cluster.simulator().run_for(5s);
  }
};

TEST_F(HostNames, ClusterStartsAndWritesAlthoughEachLookupTakesLong) {
  SimCluster cluster(1);
  cluster.simulator().names().set_delay(12s);
  ASSERT_TRUE(cluster.start());
  write_and_expect_all_replicas(cluster, "a");
  reset_all_connections(cluster);
  const TimePoint began = cluster.simulator().now();
  expect_content(cluster, 0, "a-large", pattern(kMiB, 1));
  EXPECT_LT(cluster.simulator().now() - began, 1s);
}

TEST_F(HostNames, NewChunkserverIsNotTakenForASlowOne) {
  SimCluster cluster(2);
  ASSERT_TRUE(cluster.start());
  // The mount knows two servers.
  for (const char* known : {"server0", "server1"})
    RpcClient(cluster.mount_node(0), {.host_or_path = known, .port = 1}, {});
  cluster.simulator().names().set_delay(5s);
  write(cluster, "first", pattern(100, 3));
  write_and_expect_all_replicas(cluster, "a");
}

TEST_F(HostNames, ConnectionsReturnWhileLookupsFail) {
  SimCluster cluster(3);
  ASSERT_TRUE(cluster.start());
  write_and_expect_all_replicas(cluster, "a");
  cluster.simulator().names().set_failing(true);
  reset_all_connections(cluster);
  write(cluster, "b", pattern(100, 4));
  EXPECT_EQ(cluster.registered_servers(), 3u);
}

TEST_F(HostNames, MountThatFindsNoChunkserverPausesBetweenNewChunks) {
  SimCluster cluster(6);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().names().set_failing(true);
  const auto write_for = [&cluster](const std::string& name, Duration limit) {
    return cluster.run<Result<InodeId>>(0, [&](FS& fs) { return write_file(fs, name, pattern(100, 8), true); }, limit);
  };
  EXPECT_FALSE(write_for("a", 10s).has_value());
  EXPECT_LT(cluster.master_server()->machine().counters().next_chunk, 400U);
  cluster.simulator().names().set_failing(false);
  cluster.simulator().run_for(15s);
  expect_content(cluster, 0, "a", pattern(100, 8));
  EXPECT_GT(cluster.server(0).metrics().counter("cairn_chunkserver_written_bytes_total", "").value(), 0);
}

TEST_F(HostNames, LeaderIsReplacedWhileLookupsFail) {
  SimCluster cluster(4, {.masters = 3});
  ASSERT_TRUE(cluster.start());
  write(cluster, "a", pattern(100, 5));
  cluster.simulator().run_for(3s);
  cluster.simulator().names().set_failing(true);
  cluster.master(*cluster.leading_master()).crash(Crash::kPower);
  write(cluster, "b", pattern(100, 6));
}

TEST_F(HostNames, ServerWithTheAddressOfAnotherDoesNotCountTwice) {
  SimCluster cluster(5);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().names().set_addresses("server2", {"server1"});
  write(cluster, "a", pattern(100, 7));
  Result<std::vector<ChunkEntry>> chunks = cluster.master_server()->machine().chunks(ChunkId{}, 1000);
  ASSERT_TRUE(chunks);
  auto written = std::ranges::find_if(*chunks, [](const ChunkEntry& entry) { return entry.chunk.refs > 0; });
  ASSERT_NE(written, chunks->end());
  EXPECT_EQ(std::ranges::count(written->chunk.replicas, ReplicaState::kCurrent, &ReplicaRecord::state), 2);
}

}  // namespace
}  // namespace cairn
