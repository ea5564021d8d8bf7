// Basic tests of a complete simulated cluster: data written on one mount is read on another, from every chunkserver,
// and after crashes.
#include "tests/sim/end_to_end.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/base/units.h"
#include "common/runtime/sync.h"

namespace cairn {
namespace {

TEST_F(EndToEnd, AFileWrittenOnOneMountIsReadOnAnother) {
  SimCluster cluster(1, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  Buffer small = pattern(5000, 1);
  Buffer large = pattern(70 << 20, 2);  // more than a chunk
  write(cluster, "small", small);
  write(cluster, "large", large);
  expect_content(cluster, 0, "small", small);
  expect_content(cluster, 1, "small", small);
  expect_content(cluster, 1, "large", large);
}

Task<Result<void>> make_and_ask(FS& fs, SimCluster& cluster, InodeId& folder) {
  Result<Entry> entry = co_await fs.make_directory(kRootInode, "d", 0755, {});
  if (!entry) co_return entry.error();
  folder = entry->attributes.inode;
  TimePoint before = cluster.simulator().now();
  for (int i = 0; i < 100; ++i) {
    Result<AttributesView> view = co_await fs.get_attributes(folder);
    Result<Entry> absent = co_await fs.lookup(folder, "name" + std::to_string(i));
    if (!view || !absent || absent->attributes.inode) co_return Error(ErrorCode::kIo, "a wrong answer");
  }
  EXPECT_EQ(cluster.simulator().now(), before) << "a question went over the network";
  Result<Entry> file = co_await fs.create(folder, "mine", 0644, {});
  if (!file) co_return file.error();
  Result<Entry> found = co_await fs.lookup(folder, "mine");
  if (!found || found->attributes.inode != file->attributes.inode) co_return Error(ErrorCode::kIo, "own name unseen");
  before = cluster.simulator().now();
  Result<Entry> absent = co_await fs.lookup(folder, "other");
  if (!absent || absent->attributes.inode) co_return Error(ErrorCode::kIo, "a wrong answer");
  EXPECT_EQ(cluster.simulator().now(), before) << "an own change made the other names unknown";
  co_return Result<void>();
}

// The kernel requests a directory's attributes and looks up each new name before it creates the file. If the mount has
// recently received both from the master, it answers from its cache until another mount changes something.
TEST_F(EndToEnd, WhatAMountHasHeardIsNotAskedAgainUntilItIsRecalled) {
  SimCluster cluster(7, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  InodeId folder;
  auto made = cluster.run<Result<void>>(0, [&](FS& fs) { return make_and_ask(fs, cluster, folder); });
  ASSERT_DONE(made);
  auto theirs = cluster.run<Result<Entry>>(1, [&](FS& fs) { return fs.make_directory(folder, "theirs", 0755, {}); });
  ASSERT_DONE(theirs);
  auto view = cluster.run<Result<AttributesView>>(0, [&](FS& fs) { return fs.get_attributes(folder); });
  ASSERT_DONE(view);
  EXPECT_EQ((*view)->attributes.nlink, 3u);
  auto seen = cluster.run<Result<Entry>>(0, [&](FS& fs) { return fs.lookup(folder, "theirs"); });
  ASSERT_DONE(seen);
  EXPECT_EQ((*seen)->attributes.inode, (*theirs)->attributes.inode);
}

TEST_F(EndToEnd, AChunkserverKilledWhileWritingLosesNothing) {
  SimCluster cluster(2, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  cluster.simulator().after(std::chrono::milliseconds(30), [&] { cluster.server(1).crash(Crash::kProcess); });
  Buffer data = pattern(20 << 20, 3);
  write(cluster, "file", data);
  expect_content(cluster, 1, "file", data);
}

// docs/consistency.md, "Failures": up to 2 s, and only once.
TEST_F(EndToEnd, AStoppedChunkserverDelaysAMountOnlyOnce) {
  constexpr int kFiles = 40;
  for (size_t servers : {3, 4}) {
    SimCluster cluster(13, {.chunkservers = servers, .mounts = 2});
    ASSERT_TRUE(cluster.start());
    Buffer data = pattern(5000, 1);
    for (int i = 0; i < kFiles; ++i)
      write(cluster, "before" + std::to_string(i), data);
    cluster.server(1).pause();
    TimePoint began = cluster.simulator().now();
    for (int i = 0; i < kFiles; ++i)
      write(cluster, "after" + std::to_string(i), data, i % 2 == 0);
    write(cluster, "large", pattern(4 << 20, 2));
    EXPECT_LT(cluster.simulator().now() - began, std::chrono::seconds(4)) << servers;
    began = cluster.simulator().now();
    for (int i = 0; i < kFiles; ++i)
      expect_content(cluster, 1, "before" + std::to_string(i), data);
    EXPECT_LT(cluster.simulator().now() - began, std::chrono::seconds(4)) << servers;
    cluster.server(1).resume();
  }
}

TEST_F(EndToEnd, TheLossOfTheLeaderDelaysAWriteOnlyByAnElection) {
  for (bool hangs : {false, true}) {
    SimCluster cluster(14, {.masters = 3, .mounts = 1});
    ASSERT_TRUE(cluster.start());
    Buffer data = pattern(5000, 1);
    write(cluster, "before", data);
    std::optional<size_t> leader = cluster.leading_master();
    ASSERT_TRUE(leader);
    if (hangs) {
      cluster.master(*leader).pause();
    } else {
      cluster.master(*leader).crash(Crash::kProcess);
    }
    const TimePoint began = cluster.simulator().now();
    write(cluster, "after", data);
    EXPECT_LT(cluster.simulator().now() - began, std::chrono::seconds(5)) << hangs;
    if (hangs) cluster.master(*leader).resume();
  }
}

TEST_F(EndToEnd, WhatWasSyncedSurvivesAPowerCutOfEverything) {
  SimCluster cluster(3, {.mounts = 1});
  ASSERT_TRUE(cluster.start());
  Buffer data = pattern(3 << 20, 4);
  write(cluster, "file", data, true);
  cut_power(cluster);
  ASSERT_TRUE(cluster.start());
  expect_content(cluster, 0, "file", data);
}

// A master that was stopped for longer than the session timeout received no renewals in that time. This must not end
// any session.
TEST_F(EndToEnd, AMasterThatWasStoppedEndsNoSession) {
  SimCluster cluster(8, {.mounts = 1});
  ASSERT_TRUE(cluster.start());
  Buffer data = pattern(300000, 4);
  write(cluster, "before", data);
  SessionId session = cluster.file_system(0)->session();
  cluster.master().pause();
  cluster.simulator().run_for(std::chrono::seconds(40));
  cluster.master().resume();
  cluster.simulator().run_for(std::chrono::seconds(15));
  EXPECT_EQ(cluster.file_system(0)->session(), session);
  EXPECT_EQ(cluster.registered_servers(), 3u);
  expect_content(cluster, 0, "before", data);
}

TEST_F(EndToEnd, TheMasterRestartsInTheMiddle) {
  SimCluster cluster(4, {.mounts = 1});
  ASSERT_TRUE(cluster.start());
  cluster.simulator().after(std::chrono::milliseconds(20), [&] { cluster.master().crash(Crash::kProcess); });
  cluster.simulator().after(std::chrono::seconds(5), [&] { cluster.start_master(); });
  Buffer data = pattern(8 << 20, 5);
  write(cluster, "a", data);
  write(cluster, "b", data);
  expect_content(cluster, 0, "a", data);
  expect_content(cluster, 0, "b", data);
}

// The states of all chunks that are part of a file.
std::vector<ChunkState> chunk_states(SimCluster& cluster) {
  std::vector<ChunkState> states;
  Result<std::vector<ChunkEntry>> chunks = cluster.machine().chunks(ChunkId{}, 1000);
  for (const ChunkEntry& entry : chunks ? *chunks : std::vector<ChunkEntry>()) {
    if (entry.chunk.refs > 0) states.push_back(entry.chunk.state);
  }
  return states;
}

Task<Result<void>> write_and_sync(FS& fs, FS::HandleId handle, uint64_t offset, Buffer data) {
  constexpr size_t kPiece = 1 << 20;
  for (size_t at = 0; at < data.size(); at += kPiece) {
    Result<void> written = co_await fs.write(handle, offset + at, data.slice(at, std::min(kPiece, data.size() - at)));
    if (!written) co_return written;
  }
  Result<void> synced = co_await fs.fsync(handle, false);
  co_return synced;
}

Task<Result<Payload>> read_handle(FS& fs, FS::HandleId handle, uint32_t size) {
  Result<Payload> data = co_await fs.read(handle, 0, size);
  co_return data;
}

TEST_F(EndToEnd, AChunkThatIsOpenAndNotWrittenIsSealed) {
  SimCluster cluster(8, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "idle"); });
  ASSERT_DONE(made);
  FS::HandleId handle = (*made)->handle;
  Buffer data = pattern(300'000, 1);
  auto write_at = [&](uint64_t offset, Buffer bytes) {
    return cluster.run<Result<void>>(0, [&](FS& fs) { return write_and_sync(fs, handle, offset, bytes); });
  };
  auto written = write_at(0, data);
  ASSERT_DONE(written);
  // A slow writer keeps its chunk open: each write restarts the timeout.
  for (int i = 1; i <= 3; ++i) {
    cluster.simulator().run_for(std::chrono::seconds(45));
    EXPECT_THAT(chunk_states(cluster), testing::ElementsAre(ChunkState::kOpen)) << i;
    written = write_at(0, data);
    ASSERT_DONE(written);
  }
  cluster.simulator().run_for(std::chrono::seconds(90));
  EXPECT_THAT(chunk_states(cluster), testing::ElementsAre(ChunkState::kSealed));
  // The handle still works for writing and reading.
  Buffer more = pattern(100'000, 2);
  written = write_at(300'000, more);
  ASSERT_DONE(written);
  EXPECT_THAT(chunk_states(cluster), testing::ElementsAre(ChunkState::kOpen));
  Buffer both = Buffer::allocate(400'000);
  std::ranges::copy(data.span(), both.mutable_span().begin());
  std::ranges::copy(more.span(), both.mutable_span().begin() + 300'000);
  expect_content(cluster, 1, "idle", both);
  // The chunk is sealed again.
  cluster.simulator().run_for(std::chrono::seconds(90));
  EXPECT_THAT(chunk_states(cluster), testing::ElementsAre(ChunkState::kSealed));
  auto read = cluster.run<Result<Payload>>(0, [&](FS& fs) { return read_handle(fs, handle, 400'000); });
  ASSERT_DONE(read);
  EXPECT_TRUE(text_of(**read) == both.view());
  expect_content(cluster, 1, "idle", both);
}

Task<Result<void>> close_handle(FS& fs, FS::HandleId handle) {
  co_await fs.release(handle);
  co_return Result<void>();
}

// The last close commits and should seal the chunk, but cannot, because a server is joining. No client opens the file
// again.
TEST_F(EndToEnd, AChunkThatItsLastCloseCouldNotSealIsSealedLater) {
  SimCluster cluster(9, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  cluster.server(2).crash(Crash::kProcess);
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "late"); });
  ASSERT_DONE(made);
  Buffer data = pattern(20 << 20, 3);
  auto written = cluster.run<Result<void>>(0, [&](FS& fs) { return write_and_sync(fs, (*made)->handle, 0, data); });
  ASSERT_DONE(written);
  cluster.start_server(2);
  auto joining = [&] {
    Result<std::vector<ChunkEntry>> chunks = cluster.machine().chunks(ChunkId{}, 1000);
    return chunks && std::ranges::any_of(*chunks, [](const ChunkEntry& entry) {
      return entry.chunk.refs > 0 && entry.chunk.pending && !entry.chunk.pending->joiners.empty();
    });
  };
  ASSERT_TRUE(cluster.simulator().run_until(joining, std::chrono::seconds(120)));
  auto closed = cluster.run<Result<void>>(0, [&](FS& fs) { return close_handle(fs, (*made)->handle); });
  ASSERT_DONE(closed);
  cluster.simulator().run_for(std::chrono::seconds(20));
  ASSERT_THAT(chunk_states(cluster), testing::ElementsAre(ChunkState::kOpen)) << "then this test shows nothing";
  cluster.simulator().run_for(std::chrono::seconds(80));
  EXPECT_THAT(chunk_states(cluster), testing::ElementsAre(ChunkState::kSealed));
  expect_content(cluster, 1, "late", data);
}

Task<Result<void>> unlink_name(FS& fs, std::string name) {
  Result<void> done = co_await fs.unlink(kRootInode, name);
  co_return done;
}

// The mount keeps dirty data while the masters are down, however long. Its session survives, because log time does not
// advance.
TEST_F(EndToEnd, WhatIsDirtyWhenTheMastersGoIsWrittenWhenTheyAreBack) {
  SimCluster cluster(12, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  // Mount 0 has an open chunk for its file. Mount 1 has written nothing yet, and has no granted chunks.
  FS::HandleId handles[2];
  for (size_t i : {0, 1}) {
    auto made = cluster.run<Result<OpenFile>>(i, [&](FS& fs) { return make_open_file(fs, std::to_string(i)); });
    ASSERT_DONE(made);
    handles[i] = (*made)->handle;
  }
  auto synced = cluster.run<Result<void>>(0, [&](FS& fs) { return write_and_sync(fs, handles[0], 0, pattern(100, 1)); });
  ASSERT_DONE(synced);
  Buffer data = pattern(200'000, 2);
  SessionId sessions[2];
  for (size_t i : {0, 1}) {
    sessions[i] = cluster.file_system(i)->session();
    auto written =
        cluster.run<Result<void>>(i, [&](FS& fs) -> Task<Result<void>> { return fs.write(handles[i], 0, data); });
    ASSERT_DONE(written);
  }
  cluster.crash_masters(Crash::kPower);
  cluster.simulator().run_for(std::chrono::minutes(10));
  for (size_t i : {0, 1}) {
    EXPECT_FALSE(cluster.file_system(i)->unsynced().empty());
    // An fsync reports that the data is not on disk. It may have to wait for a background attempt first; each takes up
    // to a minute.
    TimePoint asked = cluster.simulator().now();
    auto refused = cluster.run<Result<void>>(
        i, [&](FS& fs) -> Task<Result<void>> { return fs.fsync(handles[i], false); }, std::chrono::minutes(4));
    ASSERT_TRUE(refused.has_value());
    EXPECT_FALSE(refused->has_value());
    EXPECT_LT(cluster.simulator().now() - asked, std::chrono::seconds(130));
  }
  cluster.start_masters();
  for (size_t i : {0, 1}) {
    FileSystem* fs = cluster.file_system(i);
    ASSERT_TRUE(cluster.simulator().run_until([&] { return fs->unsynced().empty(); }, std::chrono::seconds(70)));
    EXPECT_EQ(fs->session(), sessions[i]);
    expect_content(cluster, 1 - i, std::to_string(i), data);
  }
}

// The write-back has begun before the fsync, and waits, too. The fsync must not wait for both in sequence.
TEST_F(EndToEnd, AnFsyncWithoutAMasterFailsAfterOneTimeout) {
  SimClusterOptions options{.mounts = 1};
  options.client.request_timeout = std::chrono::seconds(3);
  SimCluster cluster(15, options);
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "unsent"); });
  ASSERT_DONE(made);
  const FS::HandleId handle = (*made)->handle;
  Buffer data = pattern(5000, 1);
  auto written = cluster.run<Result<void>>(0, [&](FS& fs) -> Task<Result<void>> { return fs.write(handle, 0, data); });
  ASSERT_DONE(written);
  cluster.master().crash(Crash::kProcess);
  cluster.simulator().run_for(std::chrono::seconds(1));
  const TimePoint asked = cluster.simulator().now();
  auto synced = cluster.run<Result<void>>(0, [&](FS& fs) -> Task<Result<void>> { return fs.fsync(handle, false); });
  ASSERT_TRUE(synced.has_value());
  EXPECT_FALSE(synced->has_value());
  EXPECT_LT(cluster.simulator().now() - asked, std::chrono::milliseconds(4500));
}

// There are more open files than fit into one message: a new leader must get all of them before it deletes removed
// files.
TEST_F(EndToEnd, AfterARestartOfTheLeaderAllOpenFilesAreStillOpen) {
  constexpr int kFiles = 25;
  SimClusterOptions options{.mounts = 2};
  options.client.reclaim_page = 10;
  SimCluster cluster(10, options);
  ASSERT_TRUE(cluster.start());
  std::vector<FS::HandleId> handles;
  for (int i = 0; i < kFiles; ++i) {
    auto made = cluster.run<Result<OpenFile>>(0, [&](FS& fs) { return make_open_file(fs, std::to_string(i)); });
    ASSERT_DONE(made);
    handles.push_back((*made)->handle);
    auto written = cluster.run<Result<void>>(
        0, [&](FS& fs) { return write_and_sync(fs, handles.back(), 0, pattern(1000, static_cast<uint8_t>(i))); });
    ASSERT_DONE(written);
  }
  cluster.restart_leader(Crash::kProcess);
  for (int i = 0; i < kFiles; ++i) {
    auto removed = cluster.run<Result<void>>(1, [&](FS& fs) { return unlink_name(fs, std::to_string(i)); });
    ASSERT_DONE(removed);
  }
  cluster.simulator().run_for(std::chrono::seconds(90));  // longer than the grace time of deleted chunks
  EXPECT_EQ(cluster.machine().counters().chunks, uint64_t{kFiles});
  for (int i = 0; i < kFiles; ++i) {
    FS::HandleId handle = handles[static_cast<size_t>(i)];
    auto read = cluster.run<Result<Payload>>(0, [&](FS& fs) { return read_handle(fs, handle, 1000); });
    ASSERT_DONE(read);
    EXPECT_TRUE(text_of(**read) == pattern(1000, static_cast<uint8_t>(i)).view()) << i;
  }
}

Task<Result<void>> connect_another_mount(World& world, ClientOptions options) {
  Result<std::unique_ptr<FileSystem>> connected = co_await FileSystem::connect(world, std::move(options));
  if (!connected) co_return connected.error();
  co_return Result<void>();
}

TEST_F(EndToEnd, MountingWithoutAMasterFailsAfterEightSeconds) {
  for (Crash crash : {Crash::kProcess, Crash::kPower}) {
    ClientOptions client;
    SimClusterOptions options;
    options.before_mount = [&](size_t, ClientOptions& used) { client.masters = used.masters; };
    SimCluster cluster(11, options);
    ASSERT_TRUE(cluster.start());
    cluster.master().crash(crash);
    const TimePoint began = cluster.simulator().now();
    auto mounted = cluster.run<Result<void>>(
        0, [&](FS&) { return connect_another_mount(cluster.mount_node(0), client); }, std::chrono::seconds(10));
    ASSERT_TRUE(mounted.has_value()) << "it did not end";
    EXPECT_TRUE(mounted->failed_with(ErrorCode::kUnavailable));
    EXPECT_GE(cluster.simulator().now() - began, std::chrono::seconds(8));
  }
}

TEST_F(EndToEnd, TheSameSeedGivesTheSameTrace) {
  auto hash_of = [](uint64_t seed) {
    SimCluster cluster(seed, {.mounts = 1});
    EXPECT_TRUE(cluster.start());
    Buffer data = pattern(2 << 20, 6);
    auto written = cluster.run<Result<InodeId>>(0, [&](FS& fs) { return write_file(fs, "x", data, true); });
    EXPECT_TRUE(written.has_value() && written->has_value());
    return cluster.simulator().trace_hash();
  };
  EXPECT_EQ(hash_of(7), hash_of(7));
  EXPECT_NE(hash_of(7), hash_of(8));
}

}  // namespace
}  // namespace cairn
