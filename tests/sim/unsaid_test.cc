// Repeated syncs do not wait for the masters each time. The synced data must still survive the mount's death, and be
// visible on other mounts.
#include <gtest/gtest.h>

#include "common/base/units.h"
#include "tests/sim/sim_files.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kLine = "a line of a log\n";

struct Log {
  OpenFile file;
  size_t lines = 0;  // number of synced lines
};

Task<void> keep_a_log(FS* fs, std::shared_ptr<Log> log) {
  Result<OpenFile> file = co_await make_open_file(*fs, "log");
  if (!file) co_return;
  log->file = *file;
  for (Result<void> done; done;) {
    done = co_await fs->write(file->handle, log->lines * kLine.size(), Buffer::copy_of(std::string(kLine)));
    if (done) done = co_await fs->fsync(file->handle, log->lines % 2 == 0);
    if (done) ++log->lines;
  }
}

class Unsaid : public testing::Test {
 protected:
  static SimClusterOptions options() {
    SimClusterOptions options{.masters = 3, .mounts = 2};
    options.client.names_local = true;
    return options;
  }
  std::shared_ptr<Log> begin(SimCluster& cluster, Duration time) {
    EXPECT_TRUE(cluster.start());
    cluster.simulator().run_for(1s);
    auto log = std::make_shared<Log>();
    cluster.mount_node(0).spawn(keep_a_log(cluster.file_system(0), log));
    cluster.simulator().run_for(time);
    return log;
  }
  // Checks on the other mount.
  void expect_all_there(SimCluster& cluster, const Log& log) {
    auto seen = cluster.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes(log.file.inode); });
    ASSERT_TRUE(seen && *seen);
    EXPECT_GE((*seen)->attributes.size, log.lines * kLine.size());
    auto read = cluster.run<Result<Payload>>(
        1, [&](FS& fs) { return read_range(fs, log.file.inode, 0, static_cast<uint32_t>(log.lines * kLine.size())); });
    ASSERT_TRUE(read && *read);
    std::string text(flatten(**read).view());
    ASSERT_EQ(text.size(), log.lines * kLine.size());
    for (size_t line = 0; line < log.lines; ++line)
      ASSERT_EQ(text.substr(line * kLine.size(), kLine.size()), kLine) << line;
  }
};

TEST_F(Unsaid, OpenWaitsForTheServersThatKnowTheEnd) {
  SimCluster cluster(5, options());
  const std::shared_ptr<Log> log = begin(cluster, 700ms);
  cluster.mount_node(0).crash(Crash::kProcess);
  for (size_t server = 0; server < cluster.servers(); ++server)
    cluster.server(server).crash(Crash::kProcess);
  const auto open = [&](FS& fs) { return fs.open(log->file.inode, {.read = true}); };
  const auto opened = cluster.run<Result<FS::Opened>>(1, open, 40s);
  EXPECT_FALSE(opened && *opened);
  for (size_t server = 0; server < cluster.servers(); ++server)
    cluster.start_server(server);
  expect_all_there(cluster, *log);
}

TEST_F(Unsaid, OutlivesItsMount) {
  for (Duration time = 100ms; time < 1200ms; time += sampled(5, 1) * 97ms) {
    SimCluster cluster(static_cast<uint64_t>(time / 1ms), options());
    std::shared_ptr<Log> log = begin(cluster, time);
    EXPECT_GT(log->lines, 10u);
    cluster.mount_node(0).crash(Crash::kProcess);
    expect_all_there(cluster, *log);
  }
}

TEST_F(Unsaid, IsSeenByAMountWhoseWriteTimedOutDuringTheRecovery) {
  SimClusterOptions impatient = options();
  impatient.client.request_timeout = 15s;
  SimCluster cluster(7, impatient);
  std::shared_ptr<Log> log = begin(cluster, 100ms);
  const auto opened =
      cluster.run<Result<FS::Opened>>(1, [&](FS& fs) { return fs.open(log->file.inode, {.write = true}); });
  ASSERT_TRUE(opened && *opened);
  cluster.simulator().run_for(150ms);
  cluster.mount_node(0).crash(Crash::kProcess);
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.server(i).pause();
  const auto write = [&](FS& fs) { return fs.write((*opened)->handle, 0, Buffer::copy_of("a")); };
  EXPECT_FALSE(cluster.run<Result<void>>(1, write).value());
  (void)cluster.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes(log->file.inode); });
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.server(i).resume();
  cluster.simulator().run_for(10s);
  expect_all_there(cluster, *log);
}

TEST_F(Unsaid, OutlivesAPowerCut) {
  for (Duration time = 100ms; time < 700ms; time += sampled(5, 1) * 97ms) {
    SimCluster cluster(static_cast<uint64_t>(time / 1ms), options());
    std::shared_ptr<Log> log = begin(cluster, time);
    cut_power(cluster);
    ASSERT_TRUE(cluster.start());
    expect_all_there(cluster, *log);
  }
}

TEST_F(Unsaid, IsSeenFromElsewhere) {
  SimCluster cluster(7, options());
  std::shared_ptr<Log> log = begin(cluster, 400ms);
  for (int i = 0; i < 20; ++i) {
    size_t before = log->lines;
    auto seen = cluster.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes(log->file.inode); });
    ASSERT_TRUE(seen && *seen);
    EXPECT_GE((*seen)->attributes.size, before * kLine.size());
    cluster.simulator().run_for(37ms);
  }
}

Task<bool> close(FS& fs, FS::HandleId handle) {
  co_await fs.release(handle);
  co_return true;
}

Task<Result<void>> write_synced_page(FS& fs, FS::HandleId handle, uint64_t offset) {
  Result<void> done = co_await fs.write(handle, offset, Buffer::copy_of(std::string(4 * kKiB, 'd')));
  if (done) done = co_await fs.fsync(handle, false);
  co_return done;
}

// Overwrites each of the file's three parts, and returns the space it uses after each.
Task<Result<std::vector<uint64_t>>> write_over(FS& fs, InodeId file) {
  Result<FS::Opened> opened = co_await fs.open(file, {.read = true, .write = true});
  if (!opened) co_return opened.error();
  std::vector<uint64_t> allocated;
  for (uint64_t part = 0; part < 3; ++part) {
    Result<void> done = co_await write_synced_page(fs, opened->handle, part * kChunkSizeBytes);
    if (!done) co_return done.error();
    Result<AttributesView> seen = co_await fs.get_attributes(file);
    if (!seen) co_return seen.error();
    allocated.push_back(seen->attributes.allocated_bytes);
  }
  co_await fs.release(opened->handle);
  co_return allocated;
}

TEST_F(Unsaid, TakesWhatItTook) {
  SimCluster cluster(9, options());
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "database"); });
  ASSERT_TRUE(made && *made);
  for (int time = 0; time < 2; ++time) {
    auto allocated =
        cluster.run<Result<std::vector<uint64_t>>>(0, [&](FS& fs) { return write_over(fs, (*made)->inode); });
    ASSERT_TRUE(allocated && *allocated);
    if (time > 0) EXPECT_EQ(**allocated, std::vector<uint64_t>(3, 12 * kKiB));
    if (time == 0) cluster.run<bool>(0, [&](FS& fs) { return close(fs, (*made)->handle); });
    cluster.simulator().run_for(10s);  // its chunks are sealed, and later opened again
  }
}

// Most syncs need no log entry.
TEST_F(Unsaid, AsksTheMastersSeldom) {
  SimCluster cluster(8, options());
  std::shared_ptr<Log> log = begin(cluster, 1s);
  auto asked = [&] {
    return cluster.mount_node(0).metrics().counter("cairn_client_master_requests_total", "").value();
  };
  size_t lines = log->lines;
  double before = asked();
  cluster.simulator().run_for(2s);
  EXPECT_LT(asked() - before, static_cast<double>(log->lines - lines) / 20);
}

}  // namespace
}  // namespace cairn
