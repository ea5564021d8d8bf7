// The cost and the guarantees of fdatasync.
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <utility>

#include "common/base/units.h"
#include "tests/sim/keep_result.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Like the log of a database: the file gets its full size before the data is written.
Task<Result<OpenFile>> make_log(FS& fs) {
  Result<OpenFile> file = co_await make_open_file(fs, "log");
  if (!file) co_return file.error();
  Result<void> done =
      co_await fs.change_range(file->handle, FS::RangeChange::kAllocate, 0, kMiB, false, [] { return true; });
  if (done) done = co_await fs.write(file->handle, 0, Buffer::copy_of("first"));
  if (done) done = co_await fs.fsync(file->handle, false);
  if (!done) co_return done.error();
  co_return file;
}

Task<Result<void>> write_and_datasync(FS& fs, FS::HandleId handle, uint64_t offset, std::string text) {
  Result<void> done = co_await fs.write(handle, offset, Buffer::copy_of(text));
  if (done) done = co_await fs.fsync(handle, true);
  co_return done;
}

TEST(DataSync, WithinTheFilesSizeNeedsNoMasterAndSurvivesAPowerCut) {
  SimCluster cluster(3, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_log(fs); });
  ASSERT_TRUE(made && *made);
  OpenFile log = **made;
  cluster.block_masters(cluster.mount_node(0));
  auto synced =
      cluster.run<Result<void>>(0, [&](FS& fs) { return write_and_datasync(fs, log.handle, 100'000, "second"); }, 1s);
  ASSERT_TRUE(synced) << "it waits for the master";
  ASSERT_TRUE(*synced) << synced->error().message();

  cut_power(cluster);
  cluster.simulator().unblock_all();
  ASSERT_TRUE(cluster.start());
  auto read = cluster.run<Result<Payload>>(1, [&](FS& fs) { return read_range(fs, log.inode, 0, kMiB); });
  ASSERT_TRUE(read && *read);
  std::string content(flatten(**read).view());
  ASSERT_EQ(content.size(), kMiB);
  EXPECT_EQ(content.substr(0, 5), "first");
  EXPECT_EQ(content.substr(100'000, 6), "second");
}

Task<Result<FileTime>> write_and_sync_all(FS& fs, OpenFile log, TimePoint deadline) {
  Result<void> done = co_await write_and_datasync(fs, log.handle, 0, "third");
  Result<AttributesView> seen = co_await fs.get_attributes(log.inode);
  if (done) done = co_await fs.sync_all(deadline);
  if (!done) co_return done.error();
  if (!seen) co_return seen.error();
  co_return seen->attributes.mtime;
}

// Like fdatasync(2), followed by sync(2) or umount(8).
TEST(DataSync, TheTimeThatItLeftForLaterComesWithTheNextSync) {
  SimCluster cluster(4, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_log(fs); });
  ASSERT_TRUE(made && *made);
  cluster.simulator().run_for(10s);
  TimePoint deadline = cluster.mount_node(0).clock().now() + 10s;
  auto written = cluster.run<Result<FileTime>>(0, [&](FS& fs) { return write_and_sync_all(fs, **made, deadline); });
  ASSERT_TRUE(written);
  ASSERT_TRUE(*written) << written->error().message();
  cut_power(cluster);
  ASSERT_TRUE(cluster.start());
  auto seen = cluster.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes((*made)->inode); });
  ASSERT_TRUE(seen && *seen);
  EXPECT_EQ((*seen)->attributes.mtime, **written);
}

TEST(DataSync, TheTimeOfAWriteOutlivesAChangeOfTimesThatFails) {
  SimCluster cluster(6, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_log(fs); });
  ASSERT_TRUE(made && *made);
  OpenFile log = **made;
  cluster.simulator().run_for(10s);
  auto mtime = [&](size_t mount) -> FileTime {
    auto seen = cluster.run<Result<AttributesView>>(mount, [&](FS& fs) { return fs.get_attributes(log.inode); });
    return seen && *seen ? (*seen)->attributes.mtime : 0;
  };
  FileTime before = mtime(0);
  ASSERT_GT(before, 0);
  auto written =
      cluster.run<Result<void>>(0, [&](FS& fs) { return fs.write(log.handle, 0, Buffer::copy_of("third")); });
  ASSERT_TRUE(written && *written);
  cluster.crash_masters(Crash::kProcess);
  auto set =
      cluster.run<Result<AttributesView>>(0, [&](FS& fs) { return fs.set_attributes(log.inode, {.mtime = 1}); }, 100s);
  ASSERT_TRUE(set) << "it waits forever";
  ASSERT_FALSE(*set);
  cluster.start_masters();
  cluster.simulator().run_for(10s);
  EXPECT_GT(mtime(1), before);
}

// Like a program that keeps a log: an append with a sync needs one message per server, which writes and syncs.
TEST(DataSync, AnAppendIsOneMessageToEachServerAndOneToTheMaster) {
  SimCluster cluster(7, {});
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_log(fs); });
  ASSERT_TRUE(made && *made);
  OpenFile log = **made;
  auto first =
      cluster.run<Result<void>>(0, [&](FS& fs) { return write_and_datasync(fs, log.handle, kMiB, "one more"); });
  ASSERT_TRUE(first && *first);
  auto calls = [&] { return cluster.mount_node(0).metrics().counter("cairn_rpc_client_calls_total", "").value(); };
  double before = calls();
  auto second =
      cluster.run<Result<void>>(0, [&](FS& fs) { return write_and_datasync(fs, log.handle, kMiB + 8, "and more"); });
  ASSERT_TRUE(second && *second);
  EXPECT_EQ(calls() - before, 4);
}

TEST(DataSync, WhoWasLetGoChangesNothingAnyMore) {
  SimCluster cluster(5, {});
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_log(fs); });
  ASSERT_TRUE(made && *made);
  OpenFile log = **made;
  auto let_go = [] { return false; };
  std::optional<Result<void>> done[] = {
      cluster.run<Result<void>>(0, [&](FS& fs) { return fs.write(log.handle, 0, Buffer::copy_of("other"), let_go); }),
      cluster.run<Result<void>>(
          0, [&](FS& fs) { return fs.change_range(log.handle, FS::RangeChange::kPunch, 0, kMiB, true, let_go); }),
      cluster.run<Result<void>>(0, [&](FS& fs) {
        return fs.change_range(log.handle, FS::RangeChange::kAllocate, kMiB, kMiB, false, let_go);
      })};
  for (const std::optional<Result<void>>& change : done) {
    ASSERT_TRUE(change);
    EXPECT_TRUE(change->failed_with(ErrorCode::kInterrupted));
  }
  auto appended =
      cluster.run<Result<uint64_t>>(0, [&](FS& fs) { return fs.append(log.handle, Buffer::copy_of("more"), let_go); });
  ASSERT_TRUE(appended);
  EXPECT_TRUE(appended->failed_with(ErrorCode::kInterrupted));
  auto read = cluster.run<Result<Payload>>(0, [&](FS& fs) { return read_range(fs, log.inode, 0, 2 * kMiB); });
  ASSERT_TRUE(read && *read);
  EXPECT_EQ(payload_size(**read), kMiB);
  EXPECT_EQ(flatten(**read).view().substr(0, 5), "first");
}

Task<Result<void>> truncate_to(FS* fs, InodeId inode, uint64_t size) {
  FS::Changes changes;
  changes.size = size;
  const Result<AttributesView> done = co_await fs->set_attributes(inode, changes);
  co_return done ? Result<void>() : done.error();
}

// Only the pages of a mapping can be written while a truncation waits for the master.
TEST(DataSync, CommitsNoChunkOrSizeFromAfterATruncationDuringTheSync) {
  SimCluster cluster(6, {});
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_log(fs); });
  ASSERT_TRUE(made && *made);
  const OpenFile log = **made;
  const auto ends = [&cluster](const std::function<Task<Result<void>>(FS&)>& call, Duration limit = 50ms) {
    const std::optional<Result<void>> done = cluster.run<Result<void>>(0, call, limit);
    return done && *done;
  };
  const Buffer old_pages = Buffer::copy_of(std::string(3 * kMiB, 'o'));
  const Buffer new_data = Buffer::copy_of(std::string(2 * kMiB, 'n'));
  ASSERT_TRUE(ends([&](FS& fs) { return truncate_to(&fs, log.inode, old_pages.size()); }));
  ASSERT_TRUE(ends([&](FS& fs) { return write_and_datasync(fs, log.handle, 0, "second"); }));

  cluster.simulator().block(cluster.master(), cluster.mount_node(0));
  ASSERT_FALSE(ends([&](FS& fs) { return truncate_to(&fs, log.inode, 0); }));
  ASSERT_TRUE(ends([&](FS& fs) { return fs.write_pages(log.handle, 0, old_pages); }));
  cluster.simulator().run_for(50ms);
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.hang_disk(i, 0, 1s);
  const auto synced = std::make_shared<std::optional<Result<void>>>();
  cluster.mount_node(0).spawn(keep_result<Result<void>>(cluster.file_system(0)->fsync(log.handle, false), synced));
  cluster.simulator().run_for(50ms);
  ASSERT_FALSE(synced->has_value());
  cluster.simulator().unblock_all();
  ASSERT_TRUE(ends([&](FS& fs) { return fs.write(log.handle, 0, new_data); }, 800ms));

  const auto is_too_long = [&] {
    const auto layout = cluster.master_server()->machine().layout(log.inode, 0, 1, ReadMode::kMayBlock);
    const auto file = cluster.master_server()->machine().get_attributes(log.inode, ReadMode::kMayBlock);
    if (!layout || !file) return true;
    const uint64_t length = layout->empty() ? 0 : layout->front().chunk.length;
    return length > new_data.size() || file->size > length;
  };
  EXPECT_FALSE(cluster.simulator().run_until(is_too_long, 2s));
  EXPECT_TRUE(*synced && **synced) << "the masters refuse a commit that names a chunk past the end";
  ASSERT_TRUE(ends([&](FS& fs) { return fs.fsync(log.handle, false); }, 5s));
  cut_power(cluster);
  ASSERT_TRUE(cluster.start());
  auto read = cluster.run<Result<Payload>>(0, [&](FS& fs) { return read_range(fs, log.inode, 0, 3 * kMiB); });
  ASSERT_TRUE(read && *read);
  EXPECT_TRUE(flatten(**read).view() == new_data.view());
}

}  // namespace
}  // namespace cairn
