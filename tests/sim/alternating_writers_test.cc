// Mounts that write the same file alternately: the chunk passes from one to the next without a version bump ("Versions"
// 14), unless the previous writer or a replica has failed. No data is lost in either case.
#include <chrono>
#include <gtest/gtest.h>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

Task<Result<void>> append_line(FS& fs, std::string line) {
  Result<Entry> entry = co_await fs.lookup(kRootInode, "log");
  if (!entry) co_return entry.error();
  FS::HandleId handle = 0;
  if (entry->attributes.inode) {
    Result<FS::Opened> opened = co_await fs.open(entry->attributes.inode, {.write = true, .append = true});
    if (!opened) co_return opened.error();
    handle = opened->handle;
  } else {
    Result<OpenFile> made = co_await make_open_file(fs, "log");
    if (!made) co_return made.error();
    handle = made->handle;
  }
  Result<uint64_t> at = co_await fs.append(handle, Buffer::copy_of(line));
  Result<void> flushed = co_await fs.flush(handle);
  co_await fs.release(handle);
  if (!at) co_return at.error();
  co_return flushed;
}

Task<Result<std::string>> whole(FS& fs) {
  Result<Entry> entry = co_await fs.lookup(kRootInode, "log");
  if (!entry) co_return entry.error();
  Result<Payload> data = co_await read_range(fs, entry->attributes.inode, 0, 1 << 20);
  if (!data) co_return data.error();
  co_return std::string(flatten(*data).view());
}

class AlternatingWriters : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(cluster.start()); }

  void append(size_t mount) {
    std::string line = "line " + std::to_string(next_++) + "\n";
    auto done = cluster.run<Result<void>>(mount, [line](FS& fs) { return append_line(fs, line); });
    ASSERT_TRUE(done.has_value()) << line;
    ASSERT_TRUE(done->has_value()) << line << done->error().message();
    expected_ += line;
  }
  void expect_all() {
    for (size_t mount = 0; mount < cluster.mounts(); ++mount) {
      auto read = cluster.run<Result<std::string>>(mount, [](FS& fs) { return whole(fs); });
      ASSERT_TRUE(read && *read);
      EXPECT_EQ(**read, expected_) << "on mount " << mount;
    }
  }
  uint64_t version() {
    const std::vector<ChunkEntry> chunks = *cluster.machine().chunks(ChunkId{}, 10);
    for (const ChunkEntry& entry : chunks) {
      if (entry.chunk.refs > 0) return entry.chunk.version;
    }
    return 0;
  }

  SimCluster cluster{3, {.mounts = 2}};

 private:
  int next_ = 0;
  std::string expected_;
};

TEST_F(AlternatingWriters, RaiseNoVersion) {
  for (int i = 0; i < 20; ++i)
    append(i % 2);
  EXPECT_EQ(version(), 1u);
  expect_all();
}

TEST_F(AlternatingWriters, OfOneMountRaiseNoVersionEither) {
  for (int i = 0; i < 5; ++i) {
    append(0);
    cluster.simulator().run_for(200ms);  // it is sealed by then
  }
  EXPECT_EQ(version(), 1u);
  expect_all();
}

TEST_F(AlternatingWriters, GoOnWithoutAServerThatIsMissing) {
  append(0);
  append(1);
  cluster.server(0).crash(Crash::kProcess);
  cluster.simulator().run_for(5s);
  append(0);
  EXPECT_GT(version(), 1u);
  cluster.start_server(0);
  cluster.simulator().run_for(5s);
  append(1);
  expect_all();
}

// Its last data may be on some replicas, with sequence numbers that the next writer would reuse.
TEST_F(AlternatingWriters, AfterAWriterThatDiedRaiseTheVersion) {
  append(0);
  append(1);
  append(0);
  uint64_t before = version();
  auto opened = cluster.run<Result<FS::Opened>>(1, [](FS& fs) -> Task<Result<FS::Opened>> {
    Result<Entry> entry = co_await fs.lookup(kRootInode, "log");
    if (!entry) co_return entry.error();
    Result<FS::Opened> file = co_await fs.open(entry->attributes.inode, {.write = true});
    if (!file) co_return file.error();
    // Overwrites the data with the same content.
    Result<void> written = co_await fs.write(file->handle, 0, Buffer::copy_of("line"));
    if (written) written = co_await fs.flush(file->handle);
    if (!written) co_return written.error();
    co_return file;
  });
  ASSERT_TRUE(opened && *opened);
  cluster.mount_node(1).crash(Crash::kPower);
  cluster.start_mount(1);
  ASSERT_TRUE(cluster.wait_for_mount(1));
  append(0);
  EXPECT_GT(version(), before);
  expect_all();
}

TEST_F(AlternatingWriters, SurviveARestartOfTheLeader) {
  append(0);
  append(1);
  cluster.restart_leader(Crash::kProcess);
  append(0);
  append(1);
  expect_all();
}

constexpr uint32_t kPageCount = 600;
constexpr uint32_t kPageBytes = 1024;

// Reads each page separately, like a database. Returns the first byte of each.
Task<Result<std::string>> read_pages(FS& fs, InodeId inode) {
  Result<FS::Opened> opened = co_await fs.open(inode, {.read = true});
  if (!opened) co_return opened.error();
  std::string seen;
  for (uint32_t page = 0; page < kPageCount; ++page) {
    Result<Payload> data = co_await fs.read(opened->handle, uint64_t{page} * kPageBytes, kPageBytes);
    if (!data) co_return data.error();
    seen += flatten(*data).view().front();
  }
  co_await fs.release(opened->handle);
  co_return seen;
}

Task<Result<void>> write_page(FS& fs, InodeId inode, uint32_t page, char fill) {
  Result<FS::Opened> opened = co_await fs.open(inode, {.read = true, .write = true});
  if (!opened) co_return opened.error();
  Result<void> done =
      co_await fs.write(opened->handle, uint64_t{page} * kPageBytes, Buffer::copy_of(std::string(kPageBytes, fill)));
  if (done) done = co_await fs.fsync(opened->handle, true);
  co_await fs.release(opened->handle);
  co_return done;
}

Task<Result<InodeId>> make_pages(FS& fs) {
  Result<OpenFile> file = co_await make_open_file(fs, "database");
  if (!file) co_return file.error();
  Result<void> done =
      co_await fs.write(file->handle, 0, Buffer::copy_of(std::string(uint64_t{kPageCount} * kPageBytes, 'a')));
  co_await fs.release(file->handle);
  if (!done) co_return done.error();
  co_return file->inode;
}

TEST_F(AlternatingWriters, OfADatabaseReadItInLargePieces) {
  auto made = cluster.run<Result<InodeId>>(0, [](FS& fs) { return make_pages(fs); });
  ASSERT_TRUE(made && *made);
  InodeId inode = **made;
  auto calls = [&] { return cluster.mount_node(1).metrics().counter("cairn_rpc_client_calls_total", "").value(); };
  std::string expected(kPageCount, 'a');
  for (uint32_t round = 0; round < 6; ++round) {
    uint32_t page = round * 97;
    char fill = static_cast<char>('b' + round);
    // Alternating between the mounts: a mount's own change must also replace what it has read before.
    auto written = cluster.run<Result<void>>(round % 2, [=](FS& fs) { return write_page(fs, inode, page, fill); });
    ASSERT_TRUE(written && *written);
    expected[page] = fill;
    double before = calls();
    auto read = cluster.run<Result<std::string>>(1, [=](FS& fs) { return read_pages(fs, inode); });
    ASSERT_TRUE(read && *read);
    EXPECT_EQ(**read, expected) << "round " << round;
    if (round >= 2 && round % 2 == 0) EXPECT_LT(calls() - before, 100) << "round " << round;
  }
}

}  // namespace
}  // namespace cairn
