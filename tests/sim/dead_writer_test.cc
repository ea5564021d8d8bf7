// A mount dies with open chunks, even thousands. Each file must be recovered before another mount changes its size,
// chunks that cannot be recovered yet must not delay the others, and all mounts must see the same result.
#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "common/base/units.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr uint32_t kBlock = 4096;

Buffer block_of(char c) {
  return Buffer::copy_of(std::string(kBlock, c));
}

Task<Result<void>> write_synced_block(FS& fs, FS::HandleId handle, uint64_t offset, char c) {
  Result<void> done = co_await fs.write(handle, offset, block_of(c));
  if (done) done = co_await fs.fsync(handle, false);
  co_return done;
}

// Writes one block to each of `count` chunks.
Task<Result<void>> scatter(FS& fs, FS::HandleId handle, uint64_t count) {
  Result<void> done;
  for (uint64_t i = 0; i < count && done; ++i) {
    done = co_await fs.write(handle, i * kChunkSizeBytes, block_of('d'));
    if (done && i % 512 == 511) done = co_await fs.fsync(handle, false);
  }
  if (done) done = co_await fs.fsync(handle, false);
  co_return done;
}

Task<void> write_and_flush(FS* fs, FS::HandleId handle, uint64_t offset, char c) {
  (void)co_await fs->write(handle, offset, block_of(c));
  (void)co_await fs->flush(handle);
}

// Extends the file to two blocks, and returns the second one.
Task<Result<Payload>> lengthen_and_read(FS& fs, InodeId inode) {
  Result<AttributesView> longer = Error(ErrorCode::kIo);
  for (int attempt = 0; attempt < 20 && !longer; ++attempt)
    longer = co_await fs.set_attributes(inode, {.size = 2 * kBlock});
  if (!longer) co_return longer.error();
  Result<Payload> read = co_await read_range(fs, inode, kBlock, kBlock);
  co_return read;
}

class DeadWriter : public testing::Test {
 protected:
  OpenFile make(SimCluster& cluster, const std::string& name) {
    auto made = cluster.run<Result<OpenFile>>(0, [&](FS& fs) { return make_open_file(fs, name); });
    EXPECT_TRUE(made && *made) << name;
    return made && *made ? **made : OpenFile{};
  }
  void expect_done(const std::optional<Result<void>>& done) {
    ASSERT_TRUE(done.has_value()) << "it did not end";
    ASSERT_TRUE(done->has_value()) << done->error().message();
  }

  // Mount 0 dies with a database of `chunks` chunks and some logs open. The first block of each log is committed, the
  // second one is only on the chunkservers.
  std::vector<OpenFile> die(SimCluster& cluster, uint64_t chunks) {
    OpenFile database = make(cluster, "database");
    expect_done(cluster.run<Result<void>>(
        0, [&](FS& fs) { return scatter(fs, database.handle, chunks); }, std::chrono::minutes(30)));
    std::vector<OpenFile> logs;
    for (int i = 0; i < 5; ++i) {
      logs.push_back(make(cluster, "log" + std::to_string(i)));
      expect_done(
          cluster.run<Result<void>>(0, [&](FS& fs) { return write_synced_block(fs, logs.back().handle, 0, 'a'); }));
    }
    cluster.simulator().run_for(1s);  // until no write-back is planned, which would commit the logs
    cluster.pause_masters();
    for (const OpenFile& log : logs)
      cluster.mount_node(0).spawn(write_and_flush(cluster.file_system(0), log.handle, kBlock, 'b'));
    cluster.simulator().run_for(200ms);
    cluster.mount_node(0).crash(Crash::kProcess);
    cluster.resume_masters();
    return logs;
  }
};

TEST_F(DeadWriter, BytesItNeverCommittedAreNotSeenBehindThousandsOfOtherChunks) {
  SimCluster cluster(41, {.mounts = 2, .chunkserver_disk_bytes = 1ull << 40});
  ASSERT_TRUE(cluster.start());
  std::vector<OpenFile> logs = die(cluster, 4200);
  for (const OpenFile& log : logs) {
    auto read = cluster.run<Result<Payload>>(1, [&](FS& fs) { return lengthen_and_read(fs, log.inode); });
    ASSERT_TRUE(read.has_value()) << "it did not end";
    ASSERT_TRUE(read->has_value()) << read->error().message();
    EXPECT_TRUE(flatten(**read).view() == std::string(kBlock, '\0'));
  }
}

// With kNotFound, `read` would fail with ENOENT.
TEST_F(DeadWriter, AReaderThatWaitsForItsChunkLearnsThatTheFileWasDeleted) {
  for (Duration deletion = 250ms; deletion < 5s; deletion += 500ms) {
    SimClusterOptions options{.mounts = 2};
    options.master.delete_grace = {};
    SimCluster cluster(43, options);
    ASSERT_TRUE(cluster.start());
    const OpenFile file = make(cluster, "file"), other = make(cluster, "other");
    expect_done(cluster.run<Result<void>>(0, [&](FS& fs) { return write_synced_block(fs, other.handle, 0, 'a'); }));
    auto opened = cluster.run<Result<FS::Opened>>(1, [&](FS& fs) { return fs.open(file.inode, {.read = true}); });
    ASSERT_TRUE(opened && *opened);
    expect_done(cluster.run<Result<void>>(1, [](FS& fs) { return fs.unlink(kRootInode, "file"); }));
    expect_done(cluster.run<Result<void>>(0, [&](FS& fs) { return write_synced_block(fs, file.handle, 0, 'a'); }));
    for (size_t server = 0; server < cluster.servers(); ++server)
      cluster.server(server).crash(Crash::kProcess);
    cluster.mount_node(0).crash(Crash::kProcess);
    cluster.simulator().run_for(20s);

    cluster.simulator().after(deletion,
                              [&] { cluster.mount_node(1).spawn(cluster.file_system(1)->release((*opened)->handle)); });
    // The recovery of the other file wakes the reader.
    cluster.simulator().after(deletion + 400ms, [&] {
      for (size_t server = 0; server < cluster.servers(); ++server)
        cluster.start_server(server);
    });
    const auto layout = ColdUser(cluster).ask(GetLayoutRequest{.inode = file.inode, .count = 1});
    EXPECT_TRUE(layout.failed_with(ErrorCode::kStale)) << (layout ? "it got a layout" : layout.error().message());
  }
}

// The recovery of the chunk keeps the accepted write, although no commit has changed the file's attributes.
TEST_F(DeadWriter, ItsDataIsAlsoSeenByTheMountThatWroteTheFileBefore) {
  SimCluster cluster(42, {.mounts = 3});
  ASSERT_TRUE(cluster.start());
  const OpenFile file = make(cluster, "small");
  expect_done(cluster.run<Result<void>>(0, [&](FS& fs) { return overwrite(fs, file.inode, "one"); }));
  cluster.mount_node(0).spawn(cluster.file_system(0)->release(file.handle));
  cluster.simulator().run_for(10s);

  auto opened = cluster.run<Result<FS::Opened>>(1, [&](FS& fs) { return fs.open(file.inode, {.write = true}); });
  ASSERT_TRUE(opened && *opened);
  const FS::HandleId handle = (*opened)->handle;
  expect_done(cluster.run<Result<void>>(1, [&](FS& fs) { return fs.write(handle, 0, Buffer::copy_of("tw")); }));
  ASSERT_TRUE(cluster.run<Result<Payload>>(1, [&](FS& fs) { return fs.read(handle, 0, 3); }));  // sends the write
  cluster.mount_node(1).crash(Crash::kPower);
  cluster.simulator().run_for(20s);

  for (const size_t mount : {2, 0}) {
    auto read = cluster.run<Result<Payload>>(mount, [&](FS& fs) { return read_range(fs, file.inode, 0, 3); });
    ASSERT_TRUE(read && *read);
    EXPECT_EQ(flatten(**read).view(), "twe") << "mount " << mount;
  }
}

}  // namespace
}  // namespace cairn
