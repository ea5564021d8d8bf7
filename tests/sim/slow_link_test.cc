// A cluster in which network links are the limit. They must be used well, and no timeout may take them for a failure.
#include <gtest/gtest.h>

#include "tests/sim/end_to_end.h"
#include "tests/sim/repair_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kMbit = 125'000;  // bytes per second

class SlowLink : public RepairFixture {
 protected:
  void start(SimClusterOptions options = {.chunkservers = 4, .mounts = 2}) {
    options.client.names_local = true;
    cluster_.emplace(3, options);
    CHECK(cluster_->start());
    sim().run_for(3s);
  }
  Simulator& sim() { return cluster_->simulator(); }
  SimNode& node() { return cluster_->mount_node(0); }
  FS& fs(size_t mount = 0) { return *cluster_->file_system(mount); }
  static void limit(SimNode& node, uint64_t mbit) {
    node.uplink().bytes_per_second = node.downlink().bytes_per_second = mbit * kMbit;
  }

  // Starts a call that must succeed.
  template <class T>
  void begin(Task<Result<T>> call) {
    ++running_;
    node().spawn(expect_success(std::move(call), &running_));
  }
  void begin_writers(int count, uint64_t bytes_each) {
    for (int i = 0; i < count; ++i)
      begin(write_file(fs(), "large" + std::to_string(i), Buffer::zeros(bytes_each), true));
  }
  // Waits for these calls. Returns the seconds that this took.
  double finish() {
    const TimePoint began = sim().now();
    EXPECT_TRUE(sim().run_until([this] { return running_ == 0; }, 300s));
    return (sim().now() - began) / 1.0s;
  }
  template <class T>
  double seconds_of(Task<Result<T>> call, size_t mount = 0) {
    const TimePoint began = sim().now();
    int running = 1;
    cluster_->mount_node(mount).spawn(expect_success(std::move(call), &running));
    CHECK(sim().run_until([&] { return running == 0; }, 300s));
    return (sim().now() - began) / 1.0s;
  }
  // Waits for the calls, which move `bytes` over the link.
  void expect_well_used(const SimLink& link, uint64_t bytes, double share = 0.9) {
    const uint64_t before = link.carried_bytes;
    const double capacity = finish() * static_cast<double>(link.bytes_per_second);
    EXPECT_GE(static_cast<double>(bytes) / capacity, share);
    EXPECT_LE(link.carried_bytes - before, bytes * 11 / 10);
  }
  void expect_no_replica_failed() {
    const Result<std::vector<ChunkEntry>> chunks = cluster_->machine().chunks(ChunkId{}, 10'000);
    for (const ChunkEntry& entry : *chunks)
      EXPECT_EQ(entry.chunk.version, 1u);
  }
  // About 3 MiB that cannot be compressed.
  void add_metadata() {
    for (int i = 0; i < 96; ++i) {
      auto file = cluster_->run<Result<OpenFile>>(0, [i](FS& fs) { return make_open_file(fs, std::to_string(i)); });
      std::string value(32 * kKiB, 0);
      std::ranges::generate(value, [this] { return static_cast<char>(sim().random().next_u64()); });
      seconds_of(fs().set_xattr((*file)->inode, "user.a", value, false, false));
      sim().run_for(30ms);  // leaves time for several checkpoints
    }
    sim().run_for(1s);
  }

  int running_ = 0;
  std::optional<SimCluster> cluster_;

 private:
  template <class T>
  static Task<void> expect_success(Task<Result<T>> call, int* running) {
    const Result<T> result = co_await std::move(call);
    EXPECT_TRUE(result) << result.error().message();
    --*running;
  }
};

struct LinkLoad {
  uint64_t mbit;
  int writers;
  uint64_t mib_each;
};
class FullLink : public SlowLink, public testing::WithParamInterface<LinkLoad> {};

TEST_P(FullLink, CarriesEachWrittenByteOnce) {
  const auto [mbit, writers, mib_each] = GetParam();
  start();
  limit(node(), mbit);
  begin_writers(writers, mib_each * kMiB);
  expect_well_used(node().uplink(), static_cast<uint64_t>(writers) * mib_each * kMiB);
  expect_no_replica_failed();
}

INSTANTIATE_TEST_SUITE_P(All, FullLink,
                         testing::Values(LinkLoad{10, 1, 16}, LinkLoad{10, 8, 2}, LinkLoad{200, 1, 32},
                                         LinkLoad{1000, 4, 16}));

TEST_F(SlowLink, BetweenAllMachinesKeepsTheChain) {
  start();
  limit(node(), 10);
  for (size_t i = 0; i < cluster_->servers(); ++i)
    limit(cluster_->server(i), 10);
  begin_writers(1, 32 * kMiB);  // the first window is too large here, and a part of it is sent again
  expect_well_used(node().uplink(), 32 * kMiB, 0.5);  // answers wait behind forwarded data
  expect_no_replica_failed();
}

TEST_F(SlowLink, ThatWasFastAMomentAgoCausesNoError) {
  start();
  seconds_of(write_file(fs(), "fast", Buffer::zeros(16 * kMiB), true));
  limit(node(), 10);
  begin_writers(1, 24 * kMiB);
  expect_well_used(node().uplink(), 24 * kMiB, 0.85);
  expect_no_replica_failed();
}

TEST_F(SlowLink, LetsSmallCallsThrough) {
  start();
  limit(node(), 10);
  begin_writers(4, 4 * kMiB);
  sim().run_for(3s);  // until the first, large window has passed
  for (int i = 0; i < 3; ++i) {
    EXPECT_LT(seconds_of(fs().stat_fs(kRootInode)), 0.6);
    EXPECT_LT(seconds_of(write_small_file(fs(), "small" + std::to_string(i), 4096)), 2.5) << "four round trips";
  }
  EXPECT_EQ(running_, 4);
  finish();
  expect_no_replica_failed();
}

TEST_F(SlowLink, LetsProgramsReadAndSyncAFileThatKeepsGrowing) {
  start({.masters = 1, .chunkservers = 4, .mounts = 2});  // only the first mount is used
  limit(node(), 10);
  begin_writers(1, 16 * kMiB);
  sim().run_for(2s);
  const InodeId file =
      (*cluster_->run<Result<Entry>>(0, [](FS& fs) { return fs.lookup(kRootInode, "large0"); }))->attributes.inode;
  auto opened = cluster_->run<Result<FS::Opened>>(0, [file](FS& fs) { return fs.open(file, {.read = true}); });
  EXPECT_LT(seconds_of(fs().read((*opened)->handle, 0, 4096)), 2);
  EXPECT_LT(seconds_of(fs().fsync((*opened)->handle, false)), 6);
  finish();
}

// A mount that needs more than 10 s for a recall loses its session, and its data.
TEST_F(SlowLink, LeavesTimeToRecallLargeFiles) {
  start();
  limit(node(), 10);
  begin_writers(4, 6 * kMiB);
  sim().run_for(2s);
  for (const char* name : {"large3", "large0"})
    EXPECT_LT(seconds_of(fs(1).lookup(kRootInode, name), 1), 5);
  finish();
}

TEST_F(SlowLink, LeavesTimeToRecallTheLastOfManyClosedFiles) {
  start();
  write(*cluster_, "first");
  limit(node(), 10);
  for (int i = 0; i < 100; ++i)
    seconds_of(write_file(fs(), std::to_string(i), Buffer::zeros(i % 2 == 0 ? 40 * kKiB : 300 * kKiB), false));
  EXPECT_LT(seconds_of(fs(1).lookup(kRootInode, "99"), 1), 5);
  auto last = cluster_->run<Result<Payload>>(1, [](FS& fs) { return read_file_of(fs, "99"); });
  ASSERT_DONE(last);
  EXPECT_EQ(payload_size(**last), 300 * kKiB);
  expect_no_replica_failed();
}

TEST_F(SlowLink, CarriesEachReadByteOnce) {
  start();
  auto file =
      cluster_->run<Result<InodeId>>(1, [](FS& fs) { return write_file(fs, "f", Buffer::zeros(16 * kMiB), true); });
  ASSERT_DONE(file);
  limit(node(), 10);
  for (uint64_t i = 0; i < 16; ++i)
    begin(read_range(fs(), **file, i * kMiB, kMiB));
  expect_well_used(node().downlink(), 16 * kMiB);
}

TEST_F(SlowLink, OfOneServerIsAvoided) {
  start({.chunkservers = 3});
  seconds_of(write_file(fs(), "fast", Buffer::zeros(2 * kMiB), true));
  limit(cluster_->server(1), 10);
  begin_writers(1, 32 * kMiB);
  EXPECT_LT(finish(), 12) << "through this server, it takes 27 s";
}

TEST_F(SlowLink, CarriesEachRepairedByteOnce) {
  start({.chunkservers = 3});
  cluster_->server(2).crash(Crash::kProcess);
  sim().run_for(20s);
  begin_writers(20, 4 * kMiB);
  finish();
  sim().run_for(5s);
  limit(cluster_->server(2), 10);
  cluster_->start_server(2);
  ASSERT_EQ(short_of(*cluster_, 3), 20u);
  sim().run_for(78s);  // the data takes 67 s, so most copies wait for longer than the deadline of an order
  EXPECT_EQ(short_of(*cluster_, 3), 0u);
  EXPECT_LE(cluster_->server(2).downlink().carried_bytes, 83 * kMiB);
}

TEST_F(SlowLink, IsLeftToAClientThatArrivesDuringARepair) {
  constexpr size_t kServers = 6, kFiles = 24;
  start({.chunkservers = kServers, .mounts = 2});
  for (size_t i = 2; i < kServers; ++i)
    cluster_->server(i).crash(Crash::kProcess);
  sim().run_for(20s);
  begin_writers(kFiles, 8 * kMiB);
  finish();
  for (size_t i = 0; i < kServers; ++i)
    limit(cluster_->server(i), 100);
  const auto read_files = [this](size_t first) {
    double seconds = 0;
    for (size_t i = first; i < first + 4; ++i)
      seconds += seconds_of(read_file_of(fs(1), "large" + std::to_string(i)), 1);
    return seconds;
  };
  const double alone = read_files(0);
  sim().run_for(10s);
  for (size_t i = 2; i < kServers; ++i)
    cluster_->start_server(i);
  ASSERT_TRUE(sim().run_until([this] { return cluster_->server(2).downlink().carried_bytes > 2 * kMiB; }, 30s));
  const double beside = read_files(4);
  EXPECT_LT(beside, 1.8 * alone);
  EXPECT_GT(short_of(*cluster_, 3), 0u);
  for (int seconds = 0; seconds < 120 && short_of(*cluster_, 3) > 0;
       ++seconds) {  // it also advances if the clients stay
    seconds_of(write_small_file(fs(), "small" + std::to_string(seconds)));
    sim().run_for(1s);
  }
  EXPECT_EQ(short_of(*cluster_, 3), 0u);
}

TEST_F(SlowLink, OfTheLeaderCarriesADumpWithoutAnElection) {
  SimClusterOptions options{.masters = 3};
  options.master.chunks.dump_interval_ms = 20'000;
  start(options);
  add_metadata();
  const size_t leader = cluster_->leading_master().value();
  limit(cluster_->master(leader), 10);
  const uint64_t before = cluster_->master(leader).uplink().carried_bytes;
  EXPECT_FALSE(sim().run_until([&] { return cluster_->leading_master() != leader; }, 22s));
  EXPECT_GT(cluster_->master(leader).uplink().carried_bytes - before, 3 * kMiB);
}

class SlowLinkOfAMaster : public SlowLink, public testing::WithParamInterface<bool> {};

TEST_P(SlowLinkOfAMaster, LetsAFollowerCatchUp) {
  const bool by_checkpoint = GetParam();
  SimClusterOptions options{.masters = 3};
  if (by_checkpoint) {
    options.master.checkpoint_log_bytes = 256 * kKiB;
    options.master.log_trailing_entries = 0;
  }
  start(options);
  const size_t leader = cluster_->leading_master().value(), follower = (leader + 1) % 3;
  cluster_->master(follower).crash(Crash::kProcess);
  add_metadata();
  const uint64_t index = cluster_->master_server(leader)->machine().applied_index();
  limit(cluster_->master(by_checkpoint ? leader : follower), 10);
  cluster_->start_master(follower);
  EXPECT_FALSE(sim().run_until([&] { return cluster_->leading_master() != leader; }, 10s));
  EXPECT_GE(cluster_->master_server(follower)->machine().applied_index(), index);
}

INSTANTIATE_TEST_SUITE_P(ByCheckpoint, SlowLinkOfAMaster, testing::Bool());

Task<Result<RpcMessage>> large_ping(World& world, Address server) {
  RpcClient client(world, server, {});
  RpcMessage request{.message = {}, .payload = {Buffer::zeros(kMaxPayloadBytes)}};
  Result<RpcMessage> answer = co_await client.call(kPingMethod, request, {.deadline = world.clock().now() + 10s});
  co_await client.stop();
  co_return answer;
}

TEST_F(SlowLink, KeepsAConnectionWhosePingsWaitBehindALargeRequest) {
  start();
  limit(node(), 10);
  EXPECT_NEAR(seconds_of(large_ping(node(), *parse_address("master:9400"))), 6.7, 0.1);
}

}  // namespace
}  // namespace cairn
