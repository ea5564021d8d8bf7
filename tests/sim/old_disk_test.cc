// A chunkserver returns with a snapshot of its disk, from before its open chunks were overwritten. Its replicas have
// the right version, and must still never be read. The audit is off, so that it cannot help.
#include <array>
#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "chunkserver/store/identity.h"
#include "tests/sim/end_to_end.h"
#include "tests/sim/repair_fixture.h"
#include "tests/sim/server_image.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class OldServerDisk : public EndToEnd {
 protected:
  static constexpr size_t kFiles = 6;  // each mount prefers server 0 for two of them
  static constexpr size_t kBytes = 8 * kKiB;

  static SimClusterOptions options() {
    SimClusterOptions options{.mounts = 2};
    options.master.chunks.audit_period_ms = 0;
    options.server.store.segment_size_bytes = 256 * kKiB;
    return options;
  }
  // Mount 0 writes the files, and keeps them open.
  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    for (size_t i = 0; i < kFiles; ++i) {
      auto file = cluster_.run<Result<OpenFile>>(0, [&](FS& fs) { return make_open_file(fs, std::to_string(i)); });
      ASSERT_DONE(file);
      files_.push_back(**file);
    }
    write_all('o');
    snapshot_ = ServerImage(cluster_.server(0).memory_disk());
  }

  static Task<Result<void>> write_durably(FS& fs, FS::HandleId handle, char letter) {
    Result<void> done = co_await fs.write(handle, 0, Buffer::copy_of(std::string(kBytes, letter)));
    if (done) done = co_await fs.fsync(handle, /*data_only=*/true);
    co_return done;
  }
  static Task<bool> release(FS& fs, FS::HandleId handle) {
    co_await fs.release(handle);
    co_return true;
  }
  void write_all(char letter) {
    for (const OpenFile& file : files_) {
      auto written = cluster_.run<Result<void>>(0, [&](FS& fs) { return write_durably(fs, file.handle, letter); });
      ASSERT_DONE(written);
    }
  }
  void close_all() {
    for (const OpenFile& file : files_)
      ASSERT_TRUE(cluster_.run<bool>(0, [&](FS& fs) { return release(fs, file.handle); }));
    cluster_.simulator().run_for(5s);
  }
  // The first byte of each file, as mount 1 reads it; '!' for an error.
  std::string read_all() {
    std::string bytes;
    for (const OpenFile& file : files_) {
      auto read = cluster_.run<Result<Payload>>(1, [&](FS& fs) { return read_range(fs, file.inode, 0, 1); });
      bytes += read && *read ? text_of(**read) : "!";
    }
    return bytes;
  }

  void reset_disk() {
    cluster_.server(0).crash(Crash::kProcess);
    snapshot_.write_to(cluster_.server(0).memory_disk());
    cluster_.start_server(0);
  }
  // The server begins to serve, but the master cannot compare its chunks.
  void reset_disk_unnoticed() {
    reset_disk();
    ASSERT_TRUE(cluster_.simulator().run_until([this] { return cluster_.registered_servers() == 3; }, 10s));
    cluster_.block_masters(cluster_.server(0));
  }
  void stop_other_servers() {
    cluster_.server(1).crash(Crash::kProcess);
    cluster_.server(2).crash(Crash::kProcess);
  }
  // The masters never hear of the overwrites, and only the server with the old disk returns.
  void lose_writer_and_reset_disk(Crash crash) {
    cluster_.block_masters(cluster_.mount_node(0));
    write_all('n');
    cluster_.mount_node(0).crash(Crash::kProcess);
    stop_other_servers();
    cluster_.server(0).crash(crash);
    cluster_.simulator().run_for(5s);
    snapshot_.write_to(cluster_.server(0).memory_disk());
    cluster_.start_server(0);
  }
  void expect_recovery_to_wait() {
    cluster_.simulator().run_for(30s);
    EXPECT_EQ(read_all(), "!!!!!!");
    cluster_.start_server(1);
    cluster_.simulator().run_for(5s);
    EXPECT_EQ(read_all(), "nnnnnn");
  }
  void expect_repair() {
    cluster_.simulator().unblock_all();
    cluster_.simulator().run_for(75s);  // open chunks avoid a server for a minute after it has delayed a writer
    stop_other_servers();
    EXPECT_EQ(read_all(), "nnnnnn") << "from the server with the old disk alone";
  }

  SimCluster cluster_{1, options()};
  std::vector<OpenFile> files_;
  ServerImage snapshot_;
};

TEST_F(OldServerDisk, SealedChunksAreRepairedWithoutAReader) {
  write_all('n');
  close_all();
  reset_disk();
  expect_repair();
}

TEST_F(OldServerDisk, CachedLayoutsDoNotLeadToOldData) {
  write_all('n');
  close_all();
  ASSERT_EQ(read_all(), "nnnnnn");
  reset_disk_unnoticed();
  EXPECT_EQ(read_all(), "nnnnnn");
  expect_repair();
}

TEST_F(OldServerDisk, OtherMountsDoNotReadOldDataOfOpenChunks) {
  write_all('n');
  ASSERT_EQ(read_all(), "nnnnnn");
  reset_disk_unnoticed();
  EXPECT_EQ(read_all(), "nnnnnn");
  expect_repair();
}

TEST_F(OldServerDisk, TheNextWriterOfAReleasedChunkDoesNotBuildOnOldData) {
  write_all('n');
  ASSERT_EQ(read_all(), "nnnnnn");
  reset_disk_unnoticed();
  for (const OpenFile& file : files_) {
    auto opened = cluster_.run<Result<FS::Opened>>(1, [&](FS& fs) { return fs.open(file.inode, {.write = true}); });
    ASSERT_DONE(opened);
    const FS::HandleId handle = (*opened)->handle;
    auto done = cluster_.run<Result<void>>(1, [&](FS& fs) { return fs.write(handle, 1, Buffer::copy_of("x")); });
    ASSERT_DONE(done);
    done = cluster_.run<Result<void>>(1, [&](FS& fs) { return fs.fsync(handle, false); });
    ASSERT_DONE(done);
  }
  EXPECT_EQ(read_all(), "nnnnnn");
  expect_repair();
}

// The master has never heard of the overwrites, and the other servers lose power.
TEST_F(OldServerDisk, TheRecoveryOfADeadWriterKeepsWhatItHasSynced) {
  cluster_.block_masters(cluster_.mount_node(0));
  write_all('n');
  cluster_.mount_node(0).crash(Crash::kProcess);
  for (const size_t server : {1, 2}) {
    cluster_.server(server).crash(Crash::kPower);
    cluster_.start_server(server);
  }
  cluster_.server(0).crash(Crash::kProcess);
  cluster_.simulator().run_for(5s);
  snapshot_.write_to(cluster_.server(0).memory_disk());
  cluster_.start_server(0);
  expect_repair();
}

TEST_F(OldServerDisk, AServerWithoutAProofDoesNotDecideARecoveryAlone) {
  lose_writer_and_reset_disk(Crash::kProcess);
  expect_recovery_to_wait();
}

// The first leader gives the server a proof, which the second one accepts.
TEST_F(OldServerDisk, ARebootedServerDoesNotDecideARecoveryAloneUnderANewLeader) {
  lose_writer_and_reset_disk(Crash::kPower);
  cluster_.simulator().run_for(3s);
  cluster_.restart_leader(Crash::kProcess);
  expect_recovery_to_wait();
}

TEST_F(OldServerDisk, ARestartedServerDecidesARecoveryWhenTheOthersAreRemoved) {
  const std::array others{cluster_.chunk_server(1)->server(), cluster_.chunk_server(2)->server()};
  lose_writer_and_reset_disk(Crash::kPower);
  cluster_.simulator().run_for(1min);
  for (const ServerId server : others) {
    const auto removed = cluster_.run<Result<RemoveServerReply>>(1, [&](FS&) {
      return ask_server(cluster_.mount_node(1), *parse_address(cluster_.leader_address()),
                        RemoveServerRequest{.server = server});
    });
    ASSERT_DONE(removed);
  }
  EXPECT_EQ(read_all(), "oooooo");
}

TEST_F(OldServerDisk, AServerThatHasNotRestartedDecidesARecoveryAlone) {
  write_all('n');
  cluster_.mount_node(0).crash(Crash::kProcess);
  stop_other_servers();
  cluster_.simulator().run_for(30s);
  EXPECT_EQ(read_all(), "nnnnnn");
}

TEST_F(OldServerDisk, ReadsFailIfOnlyOldReplicasAreLeft) {
  write_all('n');
  close_all();
  stop_other_servers();
  reset_disk();
  cluster_.simulator().run_for(5s);
  EXPECT_EQ(read_all(), "!!!!!!");
  cluster_.start_server(1);
  cluster_.simulator().run_for(5s);
  EXPECT_EQ(read_all(), "nnnnnn");
}

TEST_F(OldServerDisk, AnOldCloneThatTakesTheIdDoesNotHideTheOriginalsWrites) {
  write_all('n');
  ASSERT_EQ(read_all(), "nnnnnn");
  cluster_.server(0).crash(Crash::kProcess);
  stop_other_servers();
  cluster_.simulator().run_for(5s);
  snapshot_.write_to(cluster_.server(1).memory_disk());
  cluster_.start_server(1);
  cluster_.simulator().run_for(5s);
  ASSERT_TRUE(leave_server(cluster_.server(0).memory_disk(), {"/data"}));  // as the program does if its id is taken
  cluster_.start_server(0);
  cluster_.simulator().run_for(20s);
  EXPECT_EQ(read_all(), "nnnnnn");
}

}  // namespace
}  // namespace cairn
