// The end of a leader's term ends its jobs and requests (docs/decisions/040-terms.md).
#include <gtest/gtest.h>

#include "common/rpc/rpc_typed.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

Task<void> hand_over(ReplicatedLog* log, MasterId to) {
  (void)co_await log->transfer_leadership(to, kNever);
}

bool move_leadership(SimCluster& cluster, size_t to) {
  const size_t from = cluster.leading_master().value();
  const MasterId successor = cluster.master_server(to)->log().status().master;
  cluster.master(from).spawn(hand_over(&cluster.master_server(from)->log(), successor));
  const bool moved = cluster.simulator().run_until([&] { return cluster.leading_master() == to; }, 5s);
  cluster.simulator().run_for(300ms);
  return moved;
}

std::vector<SessionId> live_sessions(SimCluster& cluster) {
  std::vector<SessionId> live;
  for (const SessionEntry& entry : cluster.master_server(0)->machine().sessions()) {
    if (!entry.session.ended) live.push_back(entry.id);
  }
  return live;
}

Task<void> create_in_root(FileSystem* fs, std::shared_ptr<bool> created) {
  const Result<Entry> entry = co_await fs->create(kRootInode, "new", 0644, {});
  *created = entry.has_value();
}

// The first term's recall is never answered. If its job survived, it would end the session in the third term.
TEST(Terms, JobOfAnEarlierTermCannotActInALaterOne) {
  SimCluster cluster(1, {.masters = 3, .mounts = 2});
  ASSERT_TRUE(cluster.start());
  ASSERT_TRUE(move_leadership(cluster, 0));
  const std::vector<SessionId> sessions = live_sessions(cluster);
  ASSERT_TRUE(cluster.run<Result<Entry>>(1, [](FileSystem& fs) { return fs.lookup(kRootInode, "new"); }));
  cluster.mount_node(1).pause();
  const auto created = std::make_shared<bool>(false);
  cluster.mount_node(0).spawn(create_in_root(cluster.file_system(0), created));
  cluster.simulator().run_for(300ms);
  ASSERT_FALSE(*created);

  ASSERT_TRUE(move_leadership(cluster, 1));
  ASSERT_TRUE(move_leadership(cluster, 0));
  cluster.mount_node(1).resume();
  cluster.simulator().run_for(15s);
  EXPECT_TRUE(*created);
  EXPECT_EQ(live_sessions(cluster), sessions);
}

Task<void> wait_for_recalls(World* world, Address master, std::shared_ptr<std::optional<ErrorCode>> error) {
  RpcClient client(*world, std::move(master), {});
  const RpcClient::CallOptions options{.deadline = world->clock().now() + 60s};
  const auto opened = co_await typed_call(client, OpenSessionRequest{.host = "admin"}, options);
  if (!opened) co_return;
  const auto taken = co_await typed_call(client, TakeRecallsRequest{.session = opened->reply.session}, options);
  if (!taken) *error = taken.code();
}

TEST(Terms, WaitingRequestFailsWhenItsTermEnds) {
  SimCluster cluster(2, {.masters = 3, .mounts = 0});
  ASSERT_TRUE(cluster.start());
  ASSERT_TRUE(move_leadership(cluster, 0));
  const auto error = std::make_shared<std::optional<ErrorCode>>();
  cluster.administrator().spawn(wait_for_recalls(&cluster.administrator(), cluster.addresses()[0], error));
  cluster.simulator().run_for(1s);
  ASSERT_EQ(*error, std::nullopt);
  ASSERT_TRUE(move_leadership(cluster, 1));
  EXPECT_EQ(*error, ErrorCode::kNotLeader);
}

// Pools begin their work late, so it often outlives its task. AddressSanitizer checks that it owns its data.
TEST(Terms, WorkOnPoolsMayOutliveItsTerm) {
  SimClusterOptions options{.masters = 3, .simulator = {.pool_min = 5ms, .pool_max = 10ms, .pool_works_late = true}};
  options.master.chunks.dump_interval_ms = 1;
  SimCluster cluster(3, options);
  ASSERT_TRUE(cluster.start());
  const auto create = [&cluster](const std::string& name) {
    const auto entry = cluster.run<Result<Entry>>(0, [name](FS& fs) { return fs.create(kRootInode, name, 0644, {}); });
    return entry && *entry;
  };
  for (size_t round = 0; round < 12; ++round) {
    ASSERT_TRUE(create(std::to_string(round)));  // makes a backup due
    cluster.simulator().run_for(10ms * round);
    ASSERT_TRUE(move_leadership(cluster, (*cluster.leading_master() + 1) % 3));
  }
  cluster.stop_master(*cluster.leading_master());
  EXPECT_TRUE(create("last"));
  EXPECT_EQ(cluster.fatal(), "");
}

Task<void> create_forever(World& world, FileSystem* fs, size_t* failed) {
  TaskGroup pauses(world.executor(), world.clock());
  const Result<Entry> parent = co_await fs->make_directory(kRootInode, "parent", 0755, {});
  for (size_t number = 0;; ++number) {
    const Result<Entry> entry = co_await fs->make_directory(parent->attributes.inode, std::to_string(number), 0755, {});
    if (!entry) ++*failed;
    (void)co_await pauses.sleep_for(1ms);
  }
}

// While the mount reports to a new leader, it takes no lease for a new inode. Found by seed 59600059 with --trees.
TEST(Terms, NamesAreCreatedDuringTheReportToANewLeader) {
  size_t failed = 0;
  SimClusterOptions options{.masters = 3};
  options.client.names_local = true;
  SimCluster cluster(1, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  cluster.mount_node(0).spawn(create_forever(cluster.mount_node(0), cluster.file_system(0), &failed));
  cluster.simulator().run_for(100ms);
  for (int round = 0; round < 3; ++round)
    ASSERT_TRUE(move_leadership(cluster, (*cluster.leading_master() + 1) % 3));
  EXPECT_EQ(failed, 0u);
}

TEST(Terms, NoRemovalLeavesTheLeaderWithoutAMajority) {
  SimCluster cluster(2, {.masters = 3, .mounts = 0});
  ASSERT_TRUE(cluster.start());
  ASSERT_TRUE(move_leadership(cluster, 0));
  cluster.master(1).pause();
  cluster.simulator().run_for(4s);
  cluster.administrator().spawn(cluster.remove_master(2));
  cluster.simulator().run_for(3s);
  EXPECT_EQ(cluster.leading_master(), 0U);
  cluster.master(1).resume();
  cluster.simulator().run_for(5s);
  EXPECT_EQ(cluster.master_server(0)->log().members().size(), 2U);
}

}  // namespace
}  // namespace cairn
