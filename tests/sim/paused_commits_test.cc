// A clone and a new mtime pause a file's commits. Recalls of the file must still end, and report all changes. A
// truncation pauses nothing, and commits must not undo it.
#include <array>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>

#include "tests/sim/end_to_end.h"
#include "tests/sim/keep_result.h"
#include "tests/sim/sleep_on.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

Task<void> pause_briefly(World& world) {
  return sleep_on(world, world.random().below(4000) * 1us);
}

// Writes a page again and again, as the kernel does for a mapping, or as a program does with the exclusive lease.
Task<void> keep_writing(World& world, FS& fs, FS::HandleId file, bool is_mapped) {
  for (;;) {
    const Buffer data = Buffer::copy_of("page");
    (void)co_await (is_mapped ? fs.write_pages(file, 0, data) : fs.write(file, 0, data));
    co_await pause_briefly(world);
  }
}

Task<int> clone_often(World& world, FS& fs, InodeId from, FS::HandleId to, int count) {
  const Result<FS::Opened> source = co_await fs.open(from, {.read = true});
  int done = 0;
  for (int i = 0; source && i < count; ++i) {
    const Result<uint64_t> cloned = co_await fs.copy_range(source->handle, 0, to, 0, 4, {});
    if (cloned) ++done;
    co_await pause_briefly(world);
  }
  co_return done;
}

void clone_each_others_files(bool is_mapped) {
  SimCluster cluster(1, {.mounts = 2, .client = {.clone_min_bytes = 1}});
  ASSERT_TRUE(cluster.start());
  std::array<OpenFile, 2> files;
  for (size_t i = 0; i < 2; ++i) {
    const auto made = cluster.run<Result<OpenFile>>(i, [i](FS& fs) { return make_open_file(fs, std::to_string(i)); });
    ASSERT_DONE(made);
    files[i] = **made;
    const auto written =
        cluster.run<Result<void>>(i, [&](FS& fs) { return fs.write(files[i].handle, 0, Buffer::copy_of("data")); });
    ASSERT_DONE(written);
  }
  const std::array done{std::make_shared<std::optional<int>>(), std::make_shared<std::optional<int>>()};
  for (size_t i = 0; i < 2; ++i) {
    SimNode& node = cluster.mount_node(i);
    FS& fs = *cluster.file_system(i);
    node.spawn(keep_writing(node, fs, files[i].handle, is_mapped));
    node.spawn(keep_result(clone_often(node, fs, files[1 - i].inode, files[i].handle, 300), done[i]));
  }
  ASSERT_TRUE(cluster.simulator().run_until([&] { return *done[0] && *done[1]; }, 600s));
  EXPECT_GT(**done[0] + **done[1], 0);
  EXPECT_EQ(cluster.leader().metrics().counter("cairn_master_sessions_fenced_total", "").value(), 0);
}

TEST(PausedCommits, TwoMountsThatCloneEachOthersMappedFilesKeepTheirSessions) {
  clone_each_others_files(true);
}

TEST(PausedCommits, TwoMountsThatCloneEachOthersLeasedFilesKeepTheirSessions) {
  clone_each_others_files(false);
}

// As the kernel does for `msync`.
Task<void> keep_syncing_pages(World& world, FS& fs, OpenFile file) {
  for (;;) {
    (void)co_await fs.write_pages(file.handle, 0, Buffer::copy_of("page"));
    (void)co_await fs.fsync(file.handle, false);
    co_await pause_briefly(world);
  }
}

Task<void> keep_asking_for_size(World& world, FS& fs, InodeId file) {
  for (;;) {
    (void)co_await fs.get_attributes(file);
    co_await sleep_on(world, 100us);
  }
}

// Returns the size after the truncation and a sync.
Task<Result<uint64_t>> fill_and_open_to_truncate(World& world, FS& fs, OpenFile file) {
  Result<void> done = co_await fs.write(file.handle, 0, Buffer::copy_of("data"));
  if (!done) co_return done.error();
  co_await pause_briefly(world);
  const Result<FS::Opened> opened = co_await fs.open(file.inode, {.write = true, .truncate = true});
  if (!opened) co_return opened.error();
  done = co_await fs.fsync(file.handle, false);
  if (!done) co_return done.error();
  const Result<AttributesView> seen = co_await fs.get_attributes(file.inode);
  if (!seen) co_return seen.error();
  co_return seen->attributes.size;
}

TEST(PausedCommits, PagesThatAreWrittenDuringAnOpenWithTruncationDoNotExtendTheFile) {
  SimCluster cluster(1, {});
  ASSERT_TRUE(cluster.start());
  const auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "file"); });
  ASSERT_DONE(made);
  SimNode& node = cluster.mount_node(0);
  node.spawn(keep_syncing_pages(node, *cluster.file_system(0), **made));
  node.spawn(keep_asking_for_size(node, *cluster.file_system(0), (*made)->inode));
  for (int i = 0; i < 1000; ++i) {
    const auto size =
        cluster.run<Result<uint64_t>>(0, [&](FS& fs) { return fill_and_open_to_truncate(node, fs, **made); });
    ASSERT_DONE(size);
    ASSERT_EQ(**size, 0U) << i;
  }
}

Task<Result<void>> write_without_commit(FS& fs, FS::HandleId file) {
  Result<void> done = co_await fs.write(file, 0, Buffer::copy_of("data"));
  if (done) done = co_await fs.fsync(file, true);
  co_return done;
}

// After an fdatasync, only the time of the write is left to commit. That commit tells caches of the new content.
TEST(PausedCommits, AReaderLearnsOfSyncedDataWhileTheWriterSetsTheTime) {
  SimCluster cluster(1, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  const auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "file"); });
  ASSERT_DONE(made);
  const OpenFile file = **made;
  // With an extended attribute, only the masters can drop a capability. So the new time is not set in a journal.
  const auto marked =
      cluster.run<Result<void>>(0, [&](FS& fs) { return fs.set_xattr(file.inode, "user.a", "b", false, false); });
  ASSERT_DONE(marked);
  uint64_t content = 0;
  for (int i = 0; i < 40; ++i) {
    const auto written = cluster.run<Result<void>>(0, [&](FS& fs) { return write_without_commit(fs, file.handle); });
    ASSERT_DONE(written);
    const auto seen = std::make_shared<std::optional<Result<AttributesView>>>();
    cluster.mount_node(1).spawn(keep_result(cluster.file_system(1)->get_attributes(file.inode), seen));
    cluster.simulator().run_for(i * 50us);
    const auto set = cluster.run<Result<AttributesView>>(
        0, [&](FS& fs) { return fs.set_attributes(file.inode, {.mtime = i, .drop_capability = true}); });
    ASSERT_DONE(set);
    cluster.simulator().run_until([&] { return seen->has_value(); }, 2s);
    ASSERT_DONE(*seen);
    EXPECT_GT((**seen)->attributes.data_change, content) << i;
    const auto last = cluster.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes(file.inode); });
    ASSERT_DONE(last);
    EXPECT_EQ((*last)->attributes.mtime, i);
    content = (*last)->attributes.data_change;
  }
}

}  // namespace
}  // namespace cairn
