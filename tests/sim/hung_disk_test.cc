// Disks that hang or become slow are given up, and are used again when they have recovered.
#include <gtest/gtest.h>

#include "tests/sim/end_to_end.h"

namespace cairn {
namespace {

class ReturningDisk : public EndToEnd {
 protected:
  static SimClusterOptions watched() {
    // The scenes last for minutes, and the second mount only checks the result.
    SimClusterOptions options{.masters = 1, .mounts = 2};
    options.server.store.watched = true;
    options.server.store.hard_disk = true;
    return options;
  }
  void start_with(size_t disks) {
    for (size_t i = 0; i < cluster.servers(); ++i) {
      while (cluster.disks(i) < disks)
        cluster.add_disk(i);
    }
    ASSERT_TRUE(cluster.start());
    for (uint8_t i = 0; i < kFiles; ++i)
      write(cluster, std::to_string(i), pattern(20'000, i));
    cluster.simulator().run_for(15s);
  }
  void expect_all_files() {
    for (uint8_t i = 0; i < kFiles; ++i)
      expect_content(cluster, 1, std::to_string(i), pattern(20'000, i));
  }
  // Whether the chunkserver uses exactly so many disks within this time.
  bool comes_to(size_t disks, Duration limit, size_t i = 0) {
    for (; limit > 0s; limit -= 1s) {
      cluster.simulator().run_for(1s);
      ChunkServer* server = cluster.chunk_server(i);
      if ((server ? server->store().space().stores : 0) == disks) return true;
    }
    return false;
  }
  void set_sync_time(Duration time) { cluster.server(0).memory_disk().set_speed({.sync = time}); }
  void pause_a_disk_of_each_server(size_t disks) {
    start_with(disks);
    for (size_t i = 0; i < cluster.servers(); ++i)
      cluster.hang_disk(i, 0, 50s);
    ASSERT_TRUE(comes_to(disks - 1, 35s));
    for (size_t i = 0; i < cluster.servers(); ++i)
      ASSERT_TRUE(comes_to(disks, 60s, i));
    cluster.simulator().run_for(5s);
    expect_all_files();
    write(cluster, "new", pattern(1000, 1));
  }
  Task<void> read_from_the_page_cache() {
    TaskGroup pauses(cluster.server(0).executor(), cluster.server(0).clock());
    ChunkStore& store = cluster.chunk_server(0)->store();
    const Result<ChunkPage> page = co_await store.list({}, 100);
    const ChunkId chunk = page->chunks.back().chunk;
    while (cluster.chunk_server(0) && !store.failed()) {
      (void)co_await store.read(chunk, kAnyVersion, 0, 256 * kKiB);
      (void)co_await pauses.sleep_for(50ms);
    }
  }

  static constexpr uint8_t kFiles = 24;
  SimCluster cluster{3, watched()};
};

TEST_F(ReturningDisk, FilesAreReadableAfterAPauseBelowAllServers) {
  pause_a_disk_of_each_server(2);
}

// Repair tries to add the hung server to the open chunk again. Found by the fault `hang`.
TEST_F(ReturningDisk, AnOpenFileDoesNotWaitForACopyToTheHungDisk) {
  ASSERT_TRUE(cluster.start());
  const auto opened = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "log"); });
  ASSERT_DONE(opened);
  const FS::HandleId file = opened->value().handle;
  for (uint8_t i = 0; i < 20; ++i) {
    if (i == 1) cluster.hang_disk(0, 0, 60s);
    const auto written = cluster.run<Result<void>>(0, [&](FS& fs) { return fs.write(file, 0, pattern(5000, i)); }, 10s);
    ASSERT_DONE(written);
    const auto synced = cluster.run<Result<void>>(0, [&](FS& fs) { return fs.fsync(file, false); }, 15s);
    ASSERT_DONE(synced);
    cluster.simulator().run_for(1s);
    const auto read = cluster.run<Result<Payload>>(0, [&](FS& fs) { return fs.read(file, 0, 5000); }, 15s);
    ASSERT_DONE(read);
  }
}

TEST_F(ReturningDisk, TheOnlyDiskReturnsToo) {
  pause_a_disk_of_each_server(1);
}

TEST_F(ReturningDisk, ALateOneIsUsedAlthoughTheServerHasStartedWithANewId) {
  start_with(1);
  const ServerId id = cluster.chunk_server(0)->server();
  cluster.server(0).crash(Crash::kProcess);
  cluster.add_disk(0);
  MemoryDisk& disk = cluster.server(0).memory_disk();
  ASSERT_TRUE(disk.rename("/data/kv", "/kv"));
  cluster.start_server(0);
  ASSERT_TRUE(comes_to(1, 5s));
  ASSERT_NE(cluster.chunk_server(0)->server(), id);
  ASSERT_TRUE(disk.rename("/kv", "/data/kv"));
  ASSERT_TRUE(comes_to(2, 20s));
  EXPECT_EQ(cluster.chunk_server(0)->server(), id);
}

TEST_F(ReturningDisk, NoRestartBeginsWhileAnotherDiskHangs) {
  start_with(3);
  cluster.hang_disk(0, 0, 40s);
  cluster.hang_disk(0, 1, 100s);
  ASSERT_TRUE(comes_to(1, 35s));
  EXPECT_FALSE(comes_to(0, 60s));
  EXPECT_TRUE(comes_to(3, 50s));
}

TEST_F(ReturningDisk, ASlowOneStaysOutUntilItHasBeenNormalForMinutes) {
  start_with(3);
  set_sync_time(1500ms);
  ASSERT_TRUE(comes_to(2, 100s));
  set_sync_time(400ms);
  cluster.hang_disk(0, 1, 40s);
  ASSERT_TRUE(comes_to(1, 35s));
  ASSERT_TRUE(comes_to(2, 60s)) << "only the disk that hung returns";
  set_sync_time(1ms);
  EXPECT_FALSE(comes_to(3, 170s));
  EXPECT_TRUE(comes_to(3, 40s));
}

TEST_F(ReturningDisk, AServerWithoutOtherDisksTakesASlowOneBack) {
  start_with(1);
  set_sync_time(1500ms);
  ASSERT_TRUE(comes_to(0, 100s));
  EXPECT_FALSE(comes_to(1, 280s));
  EXPECT_TRUE(comes_to(1, 80s));
}

TEST_F(ReturningDisk, TheLastOneIsGivenUpUnlessAnotherStillHangs) {
  start_with(2);
  cluster.hang_disk(0, 0, 80s);
  ASSERT_TRUE(comes_to(1, 35s));
  cluster.hang_disk(0, 1, 80s);
  EXPECT_FALSE(comes_to(0, 40s));
  EXPECT_TRUE(comes_to(0, 25s));
  EXPECT_TRUE(comes_to(2, 70s));
}

TEST_F(ReturningDisk, CachedReadsDoNotHideASlowHardDisk) {
  start_with(1);
  write(cluster, "popular", pattern(256 * kKiB, 1));
  cluster.server(0).spawn(read_from_the_page_cache());
  set_sync_time(1500ms);
  for (int i = 0; i < 100 && cluster.chunk_server(0); ++i)
    write(cluster, "log" + std::to_string(i), pattern(1000, 1));
  EXPECT_TRUE(comes_to(0, 1s));
}

TEST_F(ReturningDisk, ServersStartWithADamagedStateAndAChangedBitInTheirIdentity) {
  start_with(1);
  const ServerId id = cluster.chunk_server(0)->server();
  for (size_t i = 0; i < cluster.servers(); ++i) {
    cluster.server(i).crash(Crash::kProcess);
    MemoryDisk& disk = cluster.server(i).memory_disk();
    const std::string identity = read_file(disk, "/data/IDENTITY").value();
    std::string damaged = identity;
    damaged[60] ^= 1;
    ASSERT_TRUE(write_file(disk, "/data/IDENTITY", damaged));
    ASSERT_TRUE(disk.flip_byte("/data/STATE", i));
    cluster.start_server(i);
    ASSERT_TRUE(comes_to(1, 5s, i));
    EXPECT_EQ(read_file(disk, "/data/IDENTITY").value(), identity);
  }
  EXPECT_EQ(cluster.chunk_server(0)->server(), id);
  EXPECT_GT(cluster.chunk_server(0)->incarnation(), 1u);
  expect_all_files();
}

TEST_F(ReturningDisk, AnIdentityThatIsWrittenByHandKeepsTheChunks) {
  start_with(1);
  for (size_t i = 0; i < cluster.servers(); ++i) {
    const StoreIdentity ids = cluster.chunk_server(i)->store().identity();
    cluster.server(i).crash(Crash::kProcess);
    const std::string text = "cairn chunk store\nformat 1\ncluster " + to_string(ids.cluster) + "\nserver " +
                             to_string(ids.server) + "\nstore 5eed" + std::to_string(i) + "\ncrc32c none\n";
    ASSERT_TRUE(write_file(cluster.server(i).memory_disk(), "/data/IDENTITY", text));
    cluster.start_server(i);
    ASSERT_TRUE(comes_to(1, 5s, i));
    EXPECT_EQ(cluster.chunk_server(i)->server(), ids.server);
  }
  expect_all_files();
}

}  // namespace
}  // namespace cairn
