// Maintenance of chunkservers: draining one, shutting one down for a while, adding one, and rebalancing. Files must
// stay readable and keep their copies.
#include <gtest/gtest.h>
#include <set>

#include "common/base/units.h"
#include "common/runtime/sync.h"
#include "tests/sim/repair_fixture.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class Upkeep : public RepairFixture {
 protected:
  // Chunks that belong to files. Granted chunks are not stored anywhere yet.
  static size_t chunks_on(SimCluster& cluster, ServerId server) {
    const std::optional<size_t> leader = cluster.masters() > 1 ? cluster.leading_master() : 0;
    const std::vector<ChunkEntry> all =
        *cluster.master_server(leader.value())->machine().chunks_on(server, ChunkId{}, 10'000);
    return static_cast<size_t>(
        std::ranges::count_if(all, [](const ChunkEntry& entry) { return entry.chunk.refs > 0; }));
  }
  static size_t chunks_on(SimCluster& cluster, size_t server) {
    return chunks_on(cluster, cluster.chunk_server(server)->server());
  }
  static size_t copies_to(SimCluster& cluster, size_t server) {
    return static_cast<size_t>(cluster.server(server).metrics().counter("cairn_chunkserver_copies_total", "").value());
  }
  std::string care(SimCluster& cluster, size_t server, ServerCare care, Duration time = {}) {
    CareForServerRequest request{.server = cluster.chunk_server(server)->server(), .care = care};
    request.for_ms = static_cast<uint64_t>(time / 1ms);
    return ask(cluster, "master:9400", request).warning;
  }
  // The replicas of all files, as recorded by the masters.
  static std::set<std::pair<uint64_t, uint64_t>> replicas(SimCluster& cluster) {
    std::set<std::pair<uint64_t, uint64_t>> all;
    for (const ChunkEntry& entry : *cluster.master_server()->machine().chunks(ChunkId{}, 10'000)) {
      if (entry.chunk.refs == 0) continue;
      for (const ReplicaRecord& replica : entry.chunk.replicas)
        all.emplace(entry.id.value, replica.server.value);
    }
    return all;
  }
};

Task<void> append_for_ever(SimNode& node, FileSystem* fs, FileSystem::HandleId handle,
                           std::shared_ptr<uint64_t> written) {
  Condition never(node.executor());
  for (;; ++*written) {
    (void)co_await never.wait_until(node.clock(), node.clock().now() + 50ms);
    Result<void> done = co_await fs->write(handle, *written * 4096, Buffer::copy_of(std::string(4096, 'x')));
    if (done) done = co_await fs->fsync(handle, false);
    if (!done) co_return;
  }
}

TEST_F(Upkeep, ADrainedServerIsEmptiedWhileFilesAreWritten) {
  SimCluster cluster(51, {.chunkservers = 5});
  ASSERT_TRUE(cluster.start());
  for (int i = 0; i < 60; ++i)
    write(cluster, "f" + std::to_string(i));
  auto made = cluster.run<Result<OpenFile>>(0, [](FileSystem& fs) { return make_open_file(fs, "log"); });
  ASSERT_TRUE(made && *made);
  auto written = std::make_shared<uint64_t>(0);
  cluster.mount_node(0).spawn(append_for_ever(cluster.mount_node(0), cluster.file_system(0), (*made)->handle, written));
  cluster.simulator().run_for(10s);
  for (size_t i = 0; i < repetitions(sampled(1u, 3u), 5u); ++i) {  // one of three has the chunk that is being written
    EXPECT_GT(chunks_on(cluster, i), 0u);
    EXPECT_EQ(care(cluster, i, ServerCare::kDrain), "");
    cluster.simulator().run_for(20s);
    EXPECT_EQ(chunks_on(cluster, i), 0u);
    EXPECT_EQ(short_of(cluster, 3), 0u);
    const uint64_t before = *written;
    care(cluster, i, ServerCare::kUndrain);
    cluster.simulator().run_for(90s);  // its old copies are deleted, and new ones may be placed there
    EXPECT_GT(*written, before);
  }
}

TEST_F(Upkeep, ADrainedServerKeepsWhatNoOtherCanTake) {
  SimCluster cluster(52, {.chunkservers = 3});
  ASSERT_TRUE(cluster.start());
  write(cluster, "f");
  cluster.simulator().run_for(10s);
  EXPECT_NE(care(cluster, 0, ServerCare::kDrain), "");
  cluster.simulator().run_for(20s);
  EXPECT_EQ(chunks_on(cluster, 0), 1u);
}

TEST_F(Upkeep, AnotherMasterGoesOnWithIt) {
  SimCluster cluster(53, {.masters = 3, .chunkservers = 4});
  ASSERT_TRUE(cluster.start());
  for (int i = 0; i < 20; ++i)
    write(cluster, "f" + std::to_string(i));
  const std::optional<size_t> leader = cluster.leading_master();
  ASSERT_TRUE(leader);
  const ServerId drained = cluster.chunk_server(0)->server();
  const std::string address = *leader == 0 ? "master:9400" : "master-" + std::to_string(*leader) + ":9400";
  ask(cluster, address, CareForServerRequest{.server = drained, .care = ServerCare::kDrain});
  cluster.master(*leader).crash(Crash::kProcess);
  cluster.simulator().run_for(40s);
  ASSERT_TRUE(cluster.leading_master());
  EXPECT_EQ(chunks_on(cluster, drained), 0u);
}

TEST_F(Upkeep, AMachineThatStartsAgainIsWaitedFor) {
  SimCluster cluster(54, {.chunkservers = 4});
  ASSERT_TRUE(cluster.start());
  for (int i = 0; i < 40; ++i)
    write(cluster, "f" + std::to_string(i));
  cluster.simulator().run_for(10s);
  const auto before = replicas(cluster);
  lose_server(cluster, 0);
  cluster.simulator().run_for(300s);
  cluster.start_server(0);
  cluster.simulator().run_for(30s);
  EXPECT_EQ(replicas(cluster), before);
  lose_server(cluster, 0);
  cluster.simulator().run_for(630s);
  EXPECT_EQ(short_of(cluster, 3), 0u) << "after ten minutes its chunks are copied";
}

TEST_F(Upkeep, InMaintenanceOnlyLastCopiesAreCopied) {
  SimCluster cluster(55, {.chunkservers = 5});
  ASSERT_TRUE(cluster.start());
  for (int i = 0; i < 40; ++i)
    write(cluster, "three" + std::to_string(i));
  auto set = cluster.run<Result<void>>(0, [&](FileSystem&) { return set_goal_of_root(cluster.mount_node(0), 2); });
  ASSERT_TRUE(set && *set);
  for (int i = 0; i < 40; ++i)
    write(cluster, "two" + std::to_string(i));
  cluster.simulator().run_for(10s);
  size_t most = 0;  // files created at the same time are on the same servers
  for (size_t i = 1; i < 5; ++i) {
    if (chunks_on(cluster, i) > chunks_on(cluster, most)) most = i;
  }
  care(cluster, most, ServerCare::kMaintenance, 15min);
  lose_server(cluster, most);
  ASSERT_GT(short_of(cluster, 2), 5u);
  ASSERT_GT(short_of(cluster, 3), 5u);
  const size_t waiting = short_of(cluster, 3);
  cluster.simulator().run_for(40s);
  EXPECT_EQ(short_of(cluster, 2), 0u);
  cluster.simulator().run_for(700s);  // longer than repair waits without maintenance
  EXPECT_EQ(short_of(cluster, 3), waiting);
  cluster.simulator().run_for(300s);
  EXPECT_EQ(short_of(cluster, 3), 0u) << "its time is over";
}

// Placement is random, so an old server may have less than its share, and then gets chunks too.
TEST_F(Upkeep, ANewServerGetsItsShareOnce) {
  SimClusterOptions options{.chunkservers = 5, .chunkserver_disk_bytes = 256 * kMiB};
  options.server.store.reserve_bytes = kMiB;
  SimCluster cluster(56, options);
  ASSERT_TRUE(cluster.start());
  cluster.server(4).crash(Crash::kProcess);
  ask(cluster, "master:9400", SetBalancingRequest{.off = true});  // do not balance the other servers yet
  cluster.simulator().run_for(5s);
  for (int i = 0; i < 100; ++i)
    write(cluster, "f" + std::to_string(i), kMiB);
  cluster.simulator().run_for(10s);
  const auto before = replicas(cluster);
  cluster.start_server(4);
  cluster.simulator().run_for(30s);
  EXPECT_EQ(replicas(cluster), before) << "it is switched off";
  std::vector<size_t> had, copied;
  for (size_t i = 0; i < 5; ++i) {
    had.push_back(chunks_on(cluster, i));
    copied.push_back(copies_to(cluster, i));
  }
  ask(cluster, "master:9400", SetBalancingRequest{.off = false});
  cluster.simulator().run_for(200s);
  const size_t fifth = 100 * 3 / 5;
  for (size_t i = 0; i < 5; ++i) {
    const size_t has = chunks_on(cluster, i);
    EXPECT_NEAR(static_cast<double>(has), fifth, 8) << i;
    EXPECT_EQ(copies_to(cluster, i) - copied[i], has - std::min(has, had[i])) << i << " both got and gave chunks";
  }
  EXPECT_EQ(short_of(cluster, 3), 0u);
  const auto level = replicas(cluster);
  cluster.simulator().run_for(100s);
  EXPECT_EQ(replicas(cluster), level);
}

TEST_F(Upkeep, AFullClusterIsWrittenOnWhenOneServerIsAdded) {
  if (only_samples()) GTEST_SKIP() << "full_cluster_test.cc adds a server to a smaller cluster";
  SimClusterOptions options{.chunkservers = 4, .chunkserver_disk_bytes = 512 * kMiB};
  options.server.store.reserve_bytes = kMiB;
  SimCluster cluster(57, options);
  ASSERT_TRUE(cluster.start());
  cluster.server(3).crash(Crash::kProcess);
  cluster.simulator().run_for(5s);
  auto try_to_write = [&](const std::string& name) {
    auto written = cluster.run<Result<void>>(0, [&](FileSystem& fs) { return write_small_file(fs, name, 4 * kMiB); });
    return written ? *written : Error(ErrorCode::kTimeout, "it did not end");
  };
  int files = 0;
  while (try_to_write("f" + std::to_string(files)))
    ++files;
  EXPECT_GT(files, 100);
  cluster.simulator().run_for(10s);
  while (try_to_write("f" + std::to_string(files)))  // into the space left by the last attempt
    ++files;
  cluster.start_server(3);
  cluster.simulator().run_for(2s);
  auto space = cluster.run<Result<StatFsReply>>(0, [](FileSystem& fs) { return fs.stat_fs(kRootInode); });
  ASSERT_TRUE(space && *space);
  EXPECT_GT((*space)->free_bytes, 50 * kMiB) << "what there will be when chunks have moved";
  const TimePoint before = cluster.simulator().now();
  for (int i = 0; i < 12; ++i) {
    const Result<void> written = try_to_write("g" + std::to_string(i));
    EXPECT_TRUE(written) << i << ": " << written.error().message();
  }
  EXPECT_LT(cluster.simulator().now() - before, 15s) << "it waits for the first of the moves, and for no more";
}

}  // namespace
}  // namespace cairn
