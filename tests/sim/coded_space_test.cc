// Cold files in a cluster that has no space for their copies.
#include <gmock/gmock.h>

#include "common/proto/warnings.h"
#include "master/placement/choose.h"
#include "master/trees/tree_warnings.h"
#include "tests/sim/coded_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Returns the result of close().
Task<Result<void>> append_and_close(FS& fs, InodeId file) {
  const Result<FS::Opened> opened = co_await fs.open(file, {.write = true});
  if (!opened) co_return opened.error();
  Result<void> done = co_await fs.write(opened->handle, opened->attributes.size, Buffer::copy_of("a line"));
  if (done) done = co_await fs.flush(opened->handle);
  co_await fs.release(opened->handle);
  co_return done;
}

Task<Result<uint64_t>> share_as(FS& fs, InodeId source, std::string name) {
  const Result<FS::Opened> from = co_await fs.open(source, {.read = true});
  const Result<OpenFile> to = co_await make_open_file(fs, std::move(name));
  if (!from || !to) co_return from ? to.error() : from.error();
  const Result<uint64_t> copied = co_await fs.copy_range(from->handle, 0, to->handle, 0, from->attributes.size, {});
  co_await fs.release(from->handle);
  co_await fs.release(to->handle);
  co_return copied;
}

class CodedSpace : public CodedTest {
 protected:
  static constexpr size_t kFileBytes = 6 * kMiB;

  void SetUp() override {
    SimClusterOptions options = quickly(3);
    options.client.names_local = true;  // otherwise close() always waits
    start(options);
    make("f", kFileBytes);
  }
  // `free_bytes`: above the margin.
  void fill_disk(size_t server, uint64_t free_bytes) {
    MemoryDisk& disk = cluster().server(server).memory_disk();
    disk.set_capacity(disk.space("/").value().total_bytes - store(server).space().free_bytes + kMarginBytes +
                      free_bytes);
  }
  // By default, leaves enough space for a new file, but not for a copy of "f".
  void fill_disks(uint64_t free_bytes = 5 * kMiB) {
    pass(10s);
    for (size_t server = 0; server < cluster().servers(); ++server)
      fill_disk(server, free_bytes);
    pass(1min);
  }
  void take_snapshot(const std::string& name = "s") {
    const MetaOp snapshot = SnapshotOp{.name = name};
    ASSERT_TRUE(on_mount<MutationReply>([&](FS& fs) { return change_trees(fs, kRootInode, snapshot); }));
  }
  void move_to_trash(const std::string& name) {
    const MetaOp keep = SetTreeOp{.trash_ms = 3'600'000};
    ASSERT_TRUE(on_mount<MutationReply>([&](FS& fs) { return change_trees(fs, kRootInode, keep); }));
    ASSERT_TRUE(on_mount<void>([&](FS& fs) { return fs.unlink(kRootInode, name); }));
    files_.erase(name);
    pass(5s);
  }
  // Returns when the leader misses the server.
  void restart_slowly(size_t server) {
    pass(1min);  // all servers report their space first
    cluster().server(server).crash(Crash::kProcess);
    pass(3100ms);
    cluster().simulator().after(8s, [this, server] { cluster().start_server(server); });
  }
  uint64_t free_in_df() {
    return on_mount<StatFsReply>([](FS& fs) { return fs.stat_fs(kRootInode); }).value().free_bytes;
  }
  // Empty if the status has no such warning.
  std::string warning_of(WarningCode code) {
    for (const Warning& warning : status().coded_warnings) {
      if (has_code(warning, code)) return sentence_of(warning);
    }
    return {};
  }
  ptrdiff_t events_about_space() {
    return std::ranges::count(user().ask(EventsRequest{}).value().events, "space", &ClusterEvent::kind);
  }
};

TEST_F(CodedSpace, TheAdviceNamesTheTrashBeforeSnapshotsAndSaysWhatEachFrees) {
  using testing::HasSubstr;
  make("note", 100);
  take_snapshot();
  ASSERT_TRUE(write("note", 0, "new"));
  make("rubbish", 2 * kFileBytes);
  move_to_trash("rubbish");
  EXPECT_EQ(warning_of(WarningCode::kTrashKeepsSpace), "");
  fill_disks(kMiB);
  EXPECT_THAT(warning_of(WarningCode::kTrashKeepsSpace), HasSubstr("the trash keeps about 12 MiB per copy"));
  EXPECT_EQ(warning_of(WarningCode::kSnapshotsKeepSpace), "");  // the snapshot keeps next to nothing

  for (size_t server = 0; server < cluster().servers(); ++server)
    fill_disk(server, kGiB);
  pass(10s);
  ASSERT_TRUE(write("f", 0, "new"));
  fill_disks(kMiB);
  EXPECT_THAT(warnings(), testing::ContainsRegex("add chunkservers or disks.*'cairn trash empty MOUNTPOINT'.*"
                                                 "or empty the trash.*alone frees up to 6.0 MiB.*snapshot delete"));
}

TEST_F(CodedSpace, PurgingTheTrashEarlyIsAnEventAndAWarning) {
  for (const char* name : {"first", "second"}) {
    take_snapshot(name);  // so that the write needs space for a copy
    make(name, 2 * kFileBytes);
    move_to_trash(name);
    fill_disks(0);
    ASSERT_TRUE(write("f", 0, "new"));
    EXPECT_EQ(machine().counters().trees.trash_entries, 0U);
    EXPECT_NE(warning_of(WarningCode::kTrashPurgedEarly), "");
    EXPECT_EQ(events_about_space(), 1);
    for (size_t server = 0; server < cluster().servers(); ++server)
      fill_disk(server, kGiB);
    pass(10s);
  }
}

TEST_F(CodedSpace, AWriterWaitsUntilTheTrashIsPurged) {
  ASSERT_NO_FATAL_FAILURE(code_all());
  make("rubbish", 2 * kFileBytes);
  move_to_trash("rubbish");
  fill_disks();
  const Result<void> written = write("f", 0, "new");
  EXPECT_TRUE(written) << written.error().message();
  expect_intact();
}

TEST_F(CodedSpace, AWriteTakesTheSpaceOfItsChunksCopies) {
  ASSERT_NO_FATAL_FAILURE(code_all());
  make("hot", 100);
  fill_disks();
  const auto append_to = [&](const char* name) {
    return on_mount<void>([&](FS& fs) { return append_and_close(fs, files_.at(name).inode); });
  };
  ASSERT_TRUE(append_to("hot"));  // the mount has a share now
  pass(100ms);
  EXPECT_TRUE(append_to("f").failed_with(ErrorCode::kNoSpace));
}

TEST_F(CodedSpace, AWriterOfASingleColdCopyGetsNoSpace) {
  make("short", 100);
  for (const char* name : {"f", "short"})
    set_cold_goal(name, 1);
  ASSERT_TRUE(soon([&] { return all_are(ColdForm::kCopies) && is_tidy(); }));
  fill_disks();
  EXPECT_TRUE(write("f", 0, "new").failed_with(ErrorCode::kNoSpace));
  EXPECT_TRUE(write("short", 0, "new"));
  expect_intact();
}

TEST_F(CodedSpace, AShortColdChunkIsWrittenWhileOneOfItsCopiesIsDown) {
  SimClusterOptions options = quickly(4);
  options.master.default_min_copies = 3;
  start(options);
  make("short", 100);
  set_cold_goal("short", 2);
  ASSERT_TRUE(soon([&] { return all_are(ColdForm::kCopies) && is_tidy(); }));
  fill_disks(10 * kMiB);
  cluster().server(holder("short", 0)).crash(Crash::kProcess);
  pass(4s);
  const TimePoint began = cluster().simulator().now();
  EXPECT_TRUE(write("short", 0, "new"));
  EXPECT_LT(cluster().simulator().now() - began, 5s);
}

TEST_F(CodedSpace, AWriterOfASingleColdCopyInASnapshotGetsNoSpace) {
  make("short", 100);
  for (const char* name : {"f", "short"})
    set_cold_goal(name, 1);
  ASSERT_TRUE(soon([&] { return all_are(ColdForm::kCopies) && is_tidy(); }));
  take_snapshot();
  fill_disks();
  EXPECT_TRUE(write("f", 0, "new").failed_with(ErrorCode::kNoSpace));
  EXPECT_TRUE(write("short", 0, "new"));
  expect_intact();
}

TEST_F(CodedSpace, AServerOfAFullClusterMayStop) {
  ASSERT_NO_FATAL_FAILURE(code_all());
  fill_disks();
  const ServerId server = cluster().chunk_server(0)->server();
  const CheckStopReply verdict = user().ask(CheckStopRequest{.servers = {server}, .server = server}).value();
  EXPECT_EQ(verdict.chunks, 1U);
  EXPECT_EQ(verdict.unwritable + verdict.unreadable, 0U);
}

TEST_F(CodedSpace, ACodedFileInTheTrashCountsAsFreeWithTheSizeOfItsParts) {
  ASSERT_NO_FATAL_FAILURE(code_all());
  fill_disks();
  const uint64_t before = free_in_df();
  move_to_trash("f");
  EXPECT_NEAR(free_in_df() - before, kFileBytes / 2, 200 * kKiB);
}

TEST_F(CodedSpace, SharedDataCountsAsFreeWhenAllItsFilesAreInTheTrash) {
  ASSERT_TRUE(on_mount<uint64_t>([&](FS& fs) { return share_as(fs, files_.at("f").inode, "copy"); }));
  fill_disks();
  const uint64_t before = free_in_df();
  move_to_trash("copy");
  EXPECT_NEAR(free_in_df(), before, 200 * kKiB);
  move_to_trash("f");
  EXPECT_NEAR(free_in_df(), before + kFileBytes, 200 * kKiB);
}

TEST_F(CodedSpace, MaintenanceIsNoReasonToDeleteSnapshots) {
  take_snapshot();
  ASSERT_TRUE(write("f", 0, "new"));
  for (size_t i = 0; i < 2; ++i) {
    const ServerId server = cluster().chunk_server(i)->server();
    ASSERT_TRUE(user().ask(CareForServerRequest{.server = server, .care = ServerCare::kMaintenance, .for_ms = 60'000}));
  }
  pass(20s);
  const StatusReply reply = status();
  for (const std::string& warning : sentences_of(reply.coded_warnings))
    EXPECT_FALSE(warning.contains("the cluster is nearly full")) << warning;
}

TEST_F(CodedSpace, TheAdviceToDeleteASnapshotIsSafeToPaste) {
  const MetaOp snapshot = SnapshotOp{.name = "s; t"};
  ASSERT_TRUE(on_mount<MutationReply>([&](FS& fs) { return change_trees(fs, kRootInode, snapshot); }));
  ASSERT_TRUE(write("f", 0, "new"));
  pass(20s);
  const auto advise = [](const RecordReader& records) -> Result<std::vector<Warning>> {
    return tree_warnings(records, {.nearly_full = true});
  };
  EXPECT_TRUE(machine().read(ReadMode::kMayBlock, advise).value().at(0).remedy.contains(R"( "s; t"')"));
}

TEST_F(CodedSpace, TheTrashStaysWhileAServerWithSpaceIsDown) {
  move_to_trash("f");
  fill_disk(0, 5 * kMiB);
  pass(301s);  // the mount's grants expire
  cluster().server(1).crash(Crash::kProcess);
  pass(3100ms);
  make("new", 100);
  pass(2s);
  EXPECT_EQ(machine().counters().trees.trash_entries, 1U);
  EXPECT_EQ(warning_of(WarningCode::kTrashPurgedEarly), "");
  EXPECT_EQ(events_about_space(), 0);
}

TEST_F(CodedSpace, TheTrashStaysWhileAServerWithSpaceIsInMaintenance) {
  move_to_trash("f");
  fill_disk(0, 5 * kMiB);
  pass(301s);  // the mount's grants expire
  const ServerId server = cluster().chunk_server(1)->server();
  ASSERT_TRUE(user().ask(CareForServerRequest{.server = server, .care = ServerCare::kMaintenance, .for_ms = 60'000}));
  make("new", 100);
  pass(2s);
  EXPECT_EQ(machine().counters().trees.trash_entries, 1U);
}

TEST_F(CodedSpace, AWriterWaitsForTheRestartOfAServerWithSpace) {
  fill_disk(0, 0);
  pass(301s);  // the mount's grants expire
  cluster().server(1).crash(Crash::kProcess);
  pass(3100ms);
  cluster().simulator().after(10s, [this] { cluster().start_server(1); });
  make("new", 100);
}

TEST_F(CodedSpace, AWriterOfAChunkInASnapshotWaitsUntilTheTrashIsPurged) {
  take_snapshot();
  make("rubbish", kFileBytes);
  move_to_trash("rubbish");
  fill_disks(0);
  const Result<void> written = write("f", 0, "new");
  EXPECT_TRUE(written) << written.error().message();
  expect_intact();
}

TEST_F(CodedSpace, TheTrashStaysWhileAServerWithSpaceForACloneIsDown) {
  take_snapshot();
  make("rubbish", kFileBytes);
  move_to_trash("rubbish");
  fill_disks(10 * kMiB);
  fill_disk(0, 0);
  cluster().server(1).crash(Crash::kProcess);
  pass(5s);
  cluster().simulator().after(20s, [this] { cluster().start_server(1); });  // just before it is out
  EXPECT_TRUE(write("f", 0, "new"));
  pass(10s);
  EXPECT_EQ(machine().counters().trees.trash_entries, 1U);
}

TEST_F(CodedSpace, TheTrashStaysWhileTheOnlyServerThatACodedChunkNeedsRestarts) {
  ASSERT_TRUE(user().set_goal({.inode = files_.at("f").inode, .goal = 1}));
  ASSERT_NO_FATAL_FAILURE(code_all());
  make("rubbish", 100);
  move_to_trash("rubbish");
  fill_disk(0, 0);
  fill_disk(2, 0);
  restart_slowly(1);
  EXPECT_TRUE(write("f", 0, "new"));
  EXPECT_EQ(machine().counters().trees.trash_entries, 1U);
}

TEST_F(CodedSpace, AWriterOfAChunkInASnapshotWaitsForTheRestartOfAServerWithSpace) {
  take_snapshot();
  fill_disks(10 * kMiB);
  fill_disk(0, 0);
  restart_slowly(1);
  EXPECT_TRUE(write("f", 0, "new"));
}

TEST_F(CodedSpace, FreeSpaceIsReportedAfterTheRestartOfAServerWithSpace) {
  fill_disk(0, 0);
  restart_slowly(1);
  EXPECT_GT(free_in_df(), kChunkSizeBytes);
}

TEST_F(CodedSpace, AWriterOfAChunkInASnapshotDoesNotWaitInVain) {
  take_snapshot();
  fill_disks(0);
  for (int attempt = 0; attempt < 3; ++attempt) {
    const TimePoint began = cluster().simulator().now();
    EXPECT_TRUE(write("f", 0, "new").failed_with(ErrorCode::kNoSpace));
    EXPECT_LT(cluster().simulator().now() - began, 5s);
    pass(3s);
  }
}

}  // namespace
}  // namespace cairn
