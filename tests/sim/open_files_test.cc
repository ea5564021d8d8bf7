// An open file stays readable after its last name was removed, whatever messages are in transit between the mount and
// the masters.
#include <algorithm>
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cold_user.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

const std::string kContent = "what is in it";

Task<Result<InodeId>> make_closed_file(FS& fs, std::string name) {
  Result<OpenFile> file = co_await make_open_file(fs, name);
  if (!file) co_return file.error();
  Result<void> done = co_await fs.write(file->handle, 0, Buffer::copy_of(kContent));
  if (done) done = co_await fs.fsync(file->handle, false);
  co_await fs.release(file->handle);
  if (!done) co_return done.error();
  co_return file->inode;
}

// The parameter is the time between closing and reopening the file: before, while and after the masters receive the
// close.
class OpenedAgain : public testing::TestWithParam<int> {};

TEST_P(OpenedAgain, WhileItsCloseIsOnTheWayIsOpen) {
  // A round trip takes a fifth of the interval between two messages about closed files.
  SimOptions slow{.latency_min = 19ms, .latency_max = 20ms};
  SimCluster cluster(5, {.masters = 3, .mounts = 2, .simulator = slow});
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<InodeId>>(0, [](FS& fs) { return make_closed_file(fs, "file"); });
  ASSERT_TRUE(made && *made);
  cluster.simulator().run_for(GetParam() * 10ms);
  auto opened = cluster.run<Result<FS::Opened>>(0, [&](FS& fs) { return fs.open(**made, {.read = true}); });
  ASSERT_TRUE(opened && *opened);
  cluster.simulator().run_for(300ms);
  auto removed = cluster.run<Result<void>>(1, [](FS& fs) { return fs.unlink(kRootInode, "file"); });
  ASSERT_TRUE(removed && *removed);
  auto read = cluster.run<Result<Payload>>(0, [&](FS& fs) { return fs.read((*opened)->handle, 0, 100); });
  ASSERT_TRUE(read);
  ASSERT_TRUE(*read) << (*read).error().message();
  EXPECT_EQ(flatten(**read).view(), kContent);
}
INSTANTIATE_TEST_SUITE_P(AfterTensOfMs, OpenedAgain, testing::Range(0, 30));

Task<Result<FS::HandleId>> make_and_keep_open(FS& fs) {
  Result<OpenFile> file = co_await make_open_file(fs, "file");
  if (!file) co_return file.error();
  Result<void> done = co_await fs.write(file->handle, 0, Buffer::copy_of(kContent));
  if (done) done = co_await fs.fsync(file->handle, false);
  if (!done) co_return done.error();
  co_return file->handle;
}

// A round trip between the masters for each file would take longer than the mount waits for the answer.
TEST(ManyClosedFiles, AreReportedAlthoughTheMastersAreFarApart) {
  SimCluster cluster(5, {.masters = 3, .mounts = 2, .simulator = {.latency_min = 19ms, .latency_max = 20ms}});
  ASSERT_TRUE(cluster.start());
  std::vector<OpenFile> files;
  for (int i = 0; i < 200; ++i) {
    auto made = cluster.run<Result<OpenFile>>(0, [i](FS& fs) { return make_open_file(fs, std::to_string(i)); });
    ASSERT_TRUE(made && *made);
    files.push_back(**made);
  }
  ASSERT_TRUE(cluster.run<Result<void>>(1, [](FS& fs) { return fs.unlink(kRootInode, "199"); }).value());
  const Machine& machine = cluster.master_server(cluster.leading_master().value())->machine();
  ASSERT_FALSE(machine.orphan_holders(files.back().inode, ReadMode::kMayBlock)->empty());

  for (const OpenFile& file : files)
    cluster.mount_node(0).spawn(cluster.file_system(0)->release(file.handle));
  cluster.simulator().run_for(3s);
  EXPECT_TRUE(machine.orphan_holders(files.back().inode, ReadMode::kMayBlock)->empty());
}

// After a remount, the new process asks this for its unsynced files. Without an answer, it loses their data.
TEST(ManyOpenFiles, AreRefreshedAlthoughTheMastersAreFarApart) {
  SimCluster cluster(5, {.masters = 3, .simulator = {.latency_min = 19ms, .latency_max = 20ms}});
  ASSERT_TRUE(cluster.start());
  RefreshRequest request{.inodes = std::vector(1024, kRootInode)};
  request.inodes[700] = InodeId(123456);
  const Result<RefreshReply> reply = ColdUser(cluster).ask(request);
  ASSERT_TRUE(reply) << reply.error().message();
  ASSERT_EQ(reply->attributes.size(), request.inodes.size());
  for (size_t i = 0; i < request.inodes.size(); ++i)
    EXPECT_EQ(reply->attributes[i].inode, i == 700 ? InodeId() : kRootInode) << i;
}

TEST(OpenInANewSession, IsClosedAlthoughItsRequestGotNoAnswer) {
  SimClusterOptions options{.mounts = 2};
  options.client.request_timeout = 1s;
  SimCluster cluster(2, options);
  ASSERT_TRUE(cluster.start());
  const InodeId file = cluster.run<Result<InodeId>>(1, [](FS& fs) { return make_closed_file(fs, "file"); })->value();
  auto opened = cluster.run<Result<FS::Opened>>(0, [&](FS& fs) { return fs.open(file, {.read = true}); });
  ASSERT_TRUE(opened && *opened);
  cluster.mount_node(0).pause();
  cluster.simulator().run_for(15s);  // its session ends

  // The master counts the new open, but cannot answer before the stopped writer does.
  ASSERT_TRUE(cluster.run<Result<void>>(1, [&](FS& fs) { return overwrite(fs, file, "new"); }).value());
  cluster.mount_node(1).pause();
  cluster.mount_node(0).resume();
  cluster.simulator().run_for(5s);
  cluster.mount_node(1).resume();

  cluster.mount_node(0).spawn(cluster.file_system(0)->release((*opened)->handle));
  cluster.simulator().run_for(5s);
  ASSERT_TRUE(cluster.run<Result<void>>(1, [](FS& fs) { return fs.unlink(kRootInode, "file"); }).value());
  cluster.simulator().run_for(5s);
  EXPECT_TRUE(cluster.machine().orphan_holders(file, ReadMode::kMayBlock)->empty());
}

TEST(OpenForReading, BringsTheLayoutSoThatTheFirstReadNeedsNoMaster) {
  SimCluster cluster(1, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  auto file = cluster.run<Result<OpenFile>>(0, [](FileSystem& fs) { return make_open_file(fs, "file"); });
  ASSERT_TRUE(file && *file);
  const OpenFile made = **file;
  auto written = cluster.run<Result<void>>(
      0, [&](FileSystem& fs) { return fs.write(made.handle, 0, Buffer::copy_of(std::string("text"))); });
  ASSERT_TRUE(written && *written);
  auto seen = cluster.run<Result<AttributesView>>(1, [&](FileSystem& fs) { return fs.get_attributes(made.inode); });
  ASSERT_TRUE(seen && *seen);
  auto opened =
      cluster.run<Result<FileSystem::Opened>>(1, [&](FileSystem& fs) { return fs.open(made.inode, {.read = true}); });
  ASSERT_TRUE(opened && *opened);
  cluster.simulator().run_for(10ms);
  cluster.pause_masters();
  auto read = cluster.run<Result<Payload>>(1, [&](FileSystem& fs) { return fs.read((*opened)->handle, 0, 4); }, 100ms);
  cluster.resume_masters();
  ASSERT_TRUE(read && *read);
  EXPECT_EQ(flatten(**read).view(), "text");
}

// A master that cannot read the latest state must not report the chunk as deleted: the writer would discard its data.
// Found by simulation seed 1125 with three masters.
TEST(CutOffMaster, ThatIsToldOfAFailedReplicaDoesNotSayThatTheChunkIsGone) {
  SimCluster cluster(6, {.masters = 3});
  ASSERT_TRUE(cluster.start());
  auto handle = cluster.run<Result<FS::HandleId>>(0, [](FS& fs) { return make_and_keep_open(fs); });
  ASSERT_TRUE(handle && *handle);
  std::optional<size_t> leading = cluster.leading_master();
  ASSERT_TRUE(leading);
  for (size_t i = 0; i < cluster.masters(); ++i) {
    if (i != *leading) cluster.simulator().block(cluster.master(*leading), cluster.master(i));
  }
  cluster.server(1).crash(Crash::kProcess);
  auto written = cluster.run<Result<void>>(
      0, [&](FS& fs) { return fs.write(**handle, kContent.size(), Buffer::copy_of(kContent)); });
  ASSERT_TRUE(written && *written);
  auto synced = cluster.run<Result<void>>(0, [&](FS& fs) { return fs.fsync(**handle, false); });
  ASSERT_TRUE(synced);
  EXPECT_TRUE(*synced) << (*synced).error().message();
}

}  // namespace
}  // namespace cairn
