// Mounts read from the nearest copy, unless that makes a hot spot.
#include <algorithm>
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/end_to_end.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

struct Reading {
  SimNode* node = nullptr;
  uint64_t bytes = 0;
  Duration longest{};
  bool stops = false;
  bool has_ended = false;
};

// Reads the file in order, until `bytes` are read or the test stops it.
Task<void> read_stream(FS* fs, InodeId file, uint64_t file_bytes, uint64_t bytes, Reading* reading) {
  const Result<FS::Opened> opened = co_await fs->open(file, {.read = true});
  for (uint64_t done = 0; opened && done < bytes && !reading->stops; done += kMiB) {
    const TimePoint began = reading->node->clock().now();
    const Result<Payload> data = co_await fs->read(opened->handle, done % file_bytes, kMiB);
    EXPECT_TRUE(data);
    reading->longest = std::max(reading->longest, reading->node->clock().now() - began);
    reading->bytes += kMiB;
  }
  if (opened) co_await fs->release(opened->handle);
  reading->has_ended = true;
}

// Mount 0 writes one file. The others read it.
class NearCopies : public testing::Test {
 protected:
  struct Setup {
    std::vector<std::string> server_domains = {"", "", ""};
    std::string mount_domain;
    std::optional<size_t> mounts_beside;  // the chunkserver on their machine
    size_t readers = 1;
    bool reads_near = true;
    uint64_t file_bytes = 2 * kStripeBytes;
  };
  void start(const Setup& setup) {
    cluster_.emplace(5, SimClusterOptions{.chunkservers = setup.server_domains.size(),
                                          .mounts = setup.readers + 1,
                                          .simulator = {.window_bytes = 8 * kMiB, .delays_some = false},
                                          .domains = setup.server_domains,
                                          .client = {.domain = setup.mount_domain, .reads_near = setup.reads_near}});
    for (size_t i = 0; setup.mounts_beside && i < cluster().mounts(); ++i)
      cluster().mount_node(i).share_machine_of(cluster().server(*setup.mounts_beside));
    CHECK(cluster().start());
    sim().run_for(1s);
    file_bytes_ = setup.file_bytes;
    const auto write = [&](FS& fs) { return write_file(fs, "file", Buffer::zeros(file_bytes_), true); };
    file_ = cluster().run<Result<InodeId>>(0, write).value_or(Error(ErrorCode::kTimeout)).value();
    readings_.assign(setup.readers, {});
  }
  SimCluster& cluster() {
    CHECK(cluster_);
    return *cluster_;
  }
  Simulator& sim() { return cluster().simulator(); }

  void begin_reading(uint64_t bytes) {
    for (size_t i = 0; i < readings_.size(); ++i) {
      readings_[i] = {.node = &cluster().mount_node(i + 1)};
      readings_[i].node->spawn(read_stream(cluster().file_system(i + 1), file_, file_bytes_, bytes, &readings_[i]));
    }
  }
  void finish_reading() {
    ASSERT_TRUE(sim().run_until([this] { return std::ranges::all_of(readings_, &Reading::has_ended); }, 600s));
  }
  void read_three_times() {
    begin_reading(3 * file_bytes_);
    finish_reading();
  }
  double served_bytes(size_t server) {
    return cluster().server(server).metrics().counter("cairn_chunkserver_read_bytes_total", "").value();
  }
  double all_served_bytes() {
    double bytes = 0;
    for (size_t i = 0; i < cluster().servers(); ++i)
      bytes += served_bytes(i);
    return bytes;
  }
  double share_of(size_t server) { return served_bytes(server) / all_served_bytes(); }
  double counted_bytes(const char* from) {
    return cluster().mount_node(1).metrics().counter("cairn_client_read_bytes_total", "", {{"from", from}}).value();
  }
  void limit_servers(uint64_t bytes_per_second) {
    for (size_t i = 0; i < cluster().servers(); ++i)
      cluster().server(i).uplink().bytes_per_second = bytes_per_second;
  }

  std::vector<Reading> readings_;
  InodeId file_;

 private:
  uint64_t file_bytes_ = 0;
  std::optional<SimCluster> cluster_;
};

TEST_F(NearCopies, ComeFromTheOwnMachine) {
  start({.mounts_beside = 1});
  read_three_times();
  EXPECT_GE(share_of(1), 0.95);
  EXPECT_EQ(counted_bytes("machine"), served_bytes(1));
  EXPECT_EQ(counted_bytes("elsewhere"), served_bytes(0) + served_bytes(2));
}

TEST_F(NearCopies, AreUsedAgainAfterARestartOfTheirServer) {
  start({.mounts_beside = 1});
  cluster().server(1).crash(Crash::kProcess);
  sim().run_for(5s);
  read_three_times();
  cluster().start_server(1);
  sim().run_for(45s);
  const double before = all_served_bytes();
  read_three_times();
  EXPECT_GE(served_bytes(1) / (all_served_bytes() - before), 0.8);
}

TEST_F(NearCopies, DoNotCountWithReadsSpread) {
  start({.mounts_beside = 1, .reads_near = false});
  read_three_times();
  EXPECT_LT(share_of(1), 0.6);
  EXPECT_EQ(counted_bytes("machine"), served_bytes(1));
}

// The reader's own read-ahead makes the near reads take long, but other servers would not help.
TEST_F(NearCopies, StayInUseIfTheMountsLinkIsTheLimit) {
  start({.server_domains = {"a/1", "b/1", "b/2"}, .mount_domain = "a/7"});
  cluster().mount_node(1).downlink().bytes_per_second = 50 * kMiB;
  read_three_times();
  EXPECT_GE(share_of(0), 0.95);
  EXPECT_EQ(counted_bytes("domain"), served_bytes(0));
}

TEST_F(NearCopies, StayInUseIfOneMountFillsTheServersLink) {
  start({.server_domains = {"a/1", "b/1", "b/2"}, .mount_domain = "a/7"});
  limit_servers(50 * kMiB);
  read_three_times();
  EXPECT_GE(share_of(0), 0.95);
}

TEST_F(NearCopies, InOneRoomShareTheReads) {
  start({.server_domains = {"a/1", "b/1", "b/2"}, .mount_domain = "b"});
  read_three_times();
  EXPECT_LE(share_of(0), 0.05);
  EXPECT_GE(std::min(share_of(1), share_of(2)), 0.3);
}

// Only the last server of a chain sends no data on.
TEST_F(NearCopies, BeginTheChainOfAWrite) {
  start({.server_domains = {"a/1", "b/1", "b/2"}, .mount_domain = "b/2", .file_bytes = 16 * kMiB});
  EXPECT_LT(cluster().server(0).uplink().carried_bytes, kMiB);
  EXPECT_GT(cluster().server(1).uplink().carried_bytes, 15 * kMiB);
  EXPECT_GT(cluster().server(2).uplink().carried_bytes, 15 * kMiB);
}

TEST_F(NearCopies, BeginTheChainOfAnotherWriter) {
  start({.server_domains = {"a/1", "b/1", "b/2"}, .mount_domain = "b/2", .file_bytes = kMiB});
  for (const size_t mount : {1, 0, 1}) {
    const auto write = [this](FS& fs) { return overwrite(fs, file_, std::string(kMiB, 'x')); };
    ASSERT_TRUE(cluster().run<Result<void>>(mount, write).value_or(Error(ErrorCode::kTimeout)));
    sim().run_for(2s);
  }
  EXPECT_LT(cluster().server(0).uplink().carried_bytes, kMiB);
  EXPECT_GT(cluster().server(2).uplink().carried_bytes, 4 * kMiB);
}

TEST_F(NearCopies, AreKnownToANewLeader) {
  start({.mounts_beside = 2});
  cluster().leader().crash(Crash::kProcess);
  sim().run_for(10s);
  read_three_times();
  EXPECT_GE(share_of(2), 0.95);
}

TEST_F(NearCopies, ThatHangDelayNoReadLongerThanOthers) {
  const auto longest_read = [this](bool reads_near) {
    start({.mounts_beside = 1, .reads_near = reads_near, .file_bytes = 3 * kStripeBytes});
    begin_reading(3 * kStripeBytes);
    sim().run_until([this] { return readings_[0].bytes >= kStripeBytes; }, 10s);
    cluster().server(1).pause();
    finish_reading();
    return readings_[0].longest;
  };
  const Duration with_spread = longest_read(false);
  EXPECT_LE(longest_read(true), with_spread * 11 / 10);
}

TEST_F(NearCopies, ShareACrowdUntilItLeaves) {
  start({.server_domains = {"a/1", "b/1", "b/2"}, .mount_domain = "a", .readers = 6, .file_bytes = 3 * kStripeBytes});
  limit_servers(20 * kMiB);
  begin_reading(UINT64_MAX);
  sim().run_for(6s);
  EXPECT_LT(share_of(0), 0.7);
  for (size_t i = 1; i < readings_.size(); ++i)
    readings_[i].stops = true;
  const uint64_t enough = readings_[0].bytes + 240 * kMiB;
  limit_servers(0);
  sim().run_until([&] { return readings_[0].bytes >= enough; }, 60s);
  const double near = served_bytes(0);
  const double all = all_served_bytes();
  sim().run_until([&] { return readings_[0].bytes >= enough + 64 * kMiB; }, 60s);
  EXPECT_GE((served_bytes(0) - near) / (all_served_bytes() - all), 0.95);
  readings_[0].stops = true;
  finish_reading();
}

}  // namespace
}  // namespace cairn
