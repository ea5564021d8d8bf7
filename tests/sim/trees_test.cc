// Trash, snapshots and quotas in a complete cluster, with faults at chosen moments. `cairn_sim --trees` has random
// ones.
#include <chrono>
#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <utility>

#include "tests/sim/late_followers.h"
#include "tests/sim/sim_files.h"
#include "tests/sim/sleep_on.h"
#include "tests/sim/tree_model.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using HandleId = FS::HandleId;

// Leaves the file open, and its data unsynced.
Task<Result<HandleId>> start_file(FS& fs, InodeId directory, std::string name, std::string content) {
  Result<Entry> made = co_await fs.create(directory, name, 0644, {});
  if (!made) co_return made.error();
  Result<HandleId> handle = fs.opened_by_create(made->attributes.inode, {.read = true, .write = true});
  if (!handle) co_return handle;
  Result<void> written = co_await fs.write(*handle, 0, Buffer::copy_of(content));
  if (written) co_return handle;
  co_await fs.release(*handle);
  co_return written.error();
}

Task<Result<void>> write_file_in(FS& fs, InodeId directory, std::string name, std::string content) {
  Result<HandleId> handle = co_await start_file(fs, directory, name, content);
  if (!handle) co_return handle.error();
  Result<void> synced = co_await fs.fsync(*handle, false);
  co_await fs.release(*handle);
  co_return synced;
}

Task<Result<void>> write_and_close(FS& fs, HandleId handle, std::string content) {
  Result<void> written = co_await fs.write(handle, 0, Buffer::copy_of(content));
  co_await fs.release(handle);
  co_return written;
}

Task<Result<TreeState>> read_path(FS& fs, std::string path) {
  Result<InodeId> top = co_await find_path(fs, kRootInode, path);
  if (!top) co_return top.error();
  Result<TreeState> state = co_await read_tree(fs, *top);
  co_return state;
}

Task<void> change_later(FS* fs, InodeId directory, MetaOp op, std::shared_ptr<std::optional<bool>> succeeded) {
  Result<MutationReply> reply = co_await change_trees(*fs, directory, std::move(op));
  *succeeded = reply.has_value();
}

Task<void> write_later(FS* fs, HandleId handle, size_t bytes) {
  (void)co_await fs->write(handle, 0, Buffer::copy_of(std::string(bytes, 'x')));
}

// Writes at 50 MiB/s, or as fast as the mount allows.
Task<void> keep_streaming(World* world, FS* fs, HandleId handle, std::shared_ptr<uint64_t> written) {
  for (uint64_t offset = 0;; offset += kMiB) {
    (void)co_await fs->write(handle, offset, Buffer::zeros(kMiB));
    *written += kMiB;
    co_await sleep_on(*world, 20ms);
  }
}

// A cluster with three mounts, and the directory "t".
class Trees : public testing::Test {
 protected:
  void start(uint64_t seed = 1) {
    const SimClusterOptions options{.masters = masters_, .mounts = 3, .client = {.names_local = with_journals_}};
    cluster_ = std::make_unique<SimCluster>(seed, options);
    ASSERT_TRUE(cluster_->start());
    top_ = on<Entry>(0, [](FS& fs) { return fs.make_directory(kRootInode, "t", 0755, {}); })->attributes.inode;
  }
  template <class T>
  Result<T> on(size_t mount, std::function<Task<Result<T>>(FS&)> call, Duration limit = 120s) {
    return cluster_->run<Result<T>>(mount, std::move(call), limit).value_or(Error(ErrorCode::kTimeout, "did not end"));
  }
  void change(const MetaOp& op) {
    Result<MutationReply> reply = on<MutationReply>(0, [&](FS& fs) { return change_trees(fs, top_, op); });
    ASSERT_TRUE(reply) << reply.error().message();
  }
  std::shared_ptr<std::optional<bool>> begin_change(const MetaOp& op) {
    auto succeeded = std::make_shared<std::optional<bool>>();
    cluster_->mount_node(0).spawn(change_later(cluster_->file_system(0), top_, op, succeeded));
    return succeeded;
  }
  Result<void> write(size_t mount, const std::string& name, const std::string& content, Duration limit = 120s) {
    return on<void>(mount, [&](FS& fs) { return write_file_in(fs, top_, name, content); }, limit);
  }
  Result<HandleId> write_unsynced(size_t mount, const std::string& name, const std::string& content) {
    return on<HandleId>(mount, [&](FS& fs) { return start_file(fs, top_, name, content); });
  }
  // Mount 2 has no lease on "t" itself.
  void stop_a_writer_below() {
    const InodeId below =
        on<Entry>(0, [&](FS& fs) { return fs.make_directory(top_, "d", 0755, {}); })->attributes.inode;
    ASSERT_TRUE(on<HandleId>(2, [&](FS& fs) { return start_file(fs, below, "f", "x"); }));
    cluster_->mount_node(2).pause();
  }
  InodeId find(size_t mount, const std::string& name) {
    return *on<InodeId>(mount, [&](FS& fs) { return find_path(fs, top_, name); });
  }
  Result<AttributesView> set(size_t mount, InodeId file, FS::Changes changes) {
    return on<AttributesView>(mount, [&](FS& fs) { return fs.set_attributes(file, changes); }, 5s);
  }
  Result<void> remove(const std::string& name) {
    return on<void>(0, [&](FS& fs) { return fs.unlink(top_, name); });
  }
  TreeState read(const std::string& path) {
    Result<TreeState> state = on<TreeState>(0, [&](FS& fs) { return read_path(fs, path); });
    return state ? *state : TreeState{{"error", state.error().message()}};
  }
  size_t snapshots() {
    return on<TreeInfoReply>(0, [&](FS& fs) { return ask_about_trees(fs, top_, TreeInfoRequest{}); })->snapshots.size();
  }
  uint64_t chunks_after(Duration time) {
    simulator().run_for(time);
    return cluster_->machine().counters().chunks;
  }
  Simulator& simulator() { return cluster_->simulator(); }

  size_t masters_ = 3;
  bool with_journals_ = false;  // only then do mounts change inodes themselves, and leave syncs unreported
  std::unique_ptr<SimCluster> cluster_;
  InodeId top_;
};

TEST_F(Trees, ASnapshotHasUnsyncedDataOfAllMountsAndNothingLater) {
  start();
  make_followers_late(*cluster_);
  const Result<HandleId> open = write_unsynced(1, "a", "first");
  ASSERT_TRUE(open && write_unsynced(2, "b", "second"));
  change(SnapshotOp{.name = "s"});
  ASSERT_TRUE(on<void>(1, [&](FS& fs) { return fs.write(*open, 0, Buffer::copy_of("FIRST and more")); }));
  EXPECT_EQ(read("t"), (TreeState{{"a", "FIRST and more"}, {"b", "second"}}));
  EXPECT_EQ(read("t/.snapshots/s"), (TreeState{{"a", "first"}, {"b", "second"}}));
}

TEST_F(Trees, AFreezeDoesNotWaitForTheQueueOfAFastWriter) {
  start();
  SimNode& node = cluster_->mount_node(1);
  node.uplink().bytes_per_second = 100 * kMiB;
  const auto written = std::make_shared<uint64_t>();
  for (const char* name : {"a", "b", "c", "d"})
    node.spawn(keep_streaming(&node, cluster_->file_system(1), *write_unsynced(1, name, "x"), written));
  cluster_->simulator().run_for(300ms);
  change(SnapshotOp{.name = "s"});
  const std::string metrics = cluster_->leader().metrics().render(), name = "cairn_master_freeze_seconds_sum ";
  EXPECT_LT(std::stod(metrics.substr(metrics.find(name) + name.size())), 0.1);
  const uint64_t before = *written;
  cluster_->simulator().run_for(300ms);
  EXPECT_GT(*written - before, 10 * kMiB) << "the writer stays slow";
}

TEST_F(Trees, AStoppedMountThatDoesNotWriteDoesNotDelayASnapshot) {
  start();
  cluster_->mount_node(2).pause();
  ASSERT_TRUE(write_unsynced(1, "a", "x"));
  const auto made = begin_change(SnapshotOp{.name = "s"});
  simulator().run_for(200ms);
  EXPECT_EQ(*made, true);
  EXPECT_EQ(read("t/.snapshots/s"), (TreeState{{"a", "x"}}));
}

// The mount has lowered its lease by then, but could still write to the chunk.
TEST_F(Trees, ASnapshotSealsTheOpenChunkOfAMountThatHasPausedWriting) {
  start();
  const Result<HandleId> open = write_unsynced(1, "a", "first");
  ASSERT_TRUE(open);
  ASSERT_TRUE(on<void>(1, [&](FS& fs) { return fs.fsync(*open, false); }));
  EXPECT_EQ(read("t"), (TreeState{{"a", "first"}}));
  simulator().run_for(7s);
  change(SnapshotOp{.name = "s"});
  ASSERT_TRUE(on<void>(1, [&](FS& fs) { return write_and_close(fs, *open, "LATER"); }));
  EXPECT_EQ(read("t"), (TreeState{{"a", "LATER"}}));
  EXPECT_EQ(read("t/.snapshots/s"), (TreeState{{"a", "first"}}));
}

TEST_F(Trees, AStoppedWriterDelaysOnlyTheSnapshot) {
  start();
  stop_a_writer_below();
  const auto made = begin_change(SnapshotOp{.name = "s"});
  simulator().run_for(2s);
  EXPECT_TRUE(write(1, "meanwhile", "x", 500ms));
  EXPECT_FALSE(made->has_value());
  simulator().run_until([&] { return made->has_value(); }, 15s);
  EXPECT_EQ(*made, true);
  EXPECT_EQ(read("t/.snapshots/s")["meanwhile"], "x");
}

// A freeze would wait for the stopped mount.
TEST_F(Trees, AUserWithoutTheRightCannotFreezeTheMounts) {
  start();
  stop_a_writer_below();
  for (const MetaOp& op : {MetaOp(SnapshotOp{.name = "s"}), MetaOp(SetQuotaOp{})}) {
    auto as_other_user = [&](FS& fs) {
      return fs.command(top_, {.uid = 1000, .gid = 1000}, Method<MutateRequest>::kId, encode(op), 0);
    };
    EXPECT_EQ(on<std::string>(0, as_other_user, 500ms).code(), ErrorCode::kPermission);
  }
}

TEST_F(Trees, TheLeaderMayDieAtAnyMomentOfASnapshot) {
  for (Duration delay = 0ms; delay < 40ms; delay += 2ms) {
    start(static_cast<uint64_t>(delay.count()));
    ASSERT_TRUE(write_unsynced(1, "a", "before"));
    const auto made = begin_change(SnapshotOp{.name = "s"});
    simulator().run_for(delay);
    cluster_->leader().crash(Crash::kPower);
    simulator().run_until([&] { return made->has_value(); }, 30s);
    ASSERT_EQ(*made, true) << delay.count();
    ASSERT_TRUE(write(1, "b", "after", 5s)) << "the mount stayed frozen";
    EXPECT_EQ(read("t/.snapshots/s"), (TreeState{{"a", "before"}}));
    EXPECT_EQ(snapshots(), 1u);
  }
}

// The state has a new session a moment before its mount learns of it.
TEST_F(Trees, AMountThatIsJustStartingDoesNotFailASnapshot) {
  cluster_ = std::make_unique<SimCluster>(
      1, SimClusterOptions{.mounts = 2, .simulator = {.pool_min = 50ms, .pool_max = 50ms}});
  ASSERT_TRUE(cluster_->start());
  top_ = kRootInode;
  change(SnapshotOp{.name = "first"});
  cluster_->mount_node(1).crash(Crash::kProcess);
  simulator().run_for(15s);
  const Machine& machine = cluster_->machine();
  const SessionId next{machine.counters().next_session};
  cluster_->start_mount(1);
  ASSERT_TRUE(simulator().run_until([&] { return machine.session(next).has_value(); }, 5s));
  change(SnapshotOp{.name = "second"});
}

TEST_F(Trees, ANewLeaderContinuesASchedule) {
  start();
  change(SetTreeOp{.schedule = Schedule{.every_ms = 10'000, .keep = {{.for_ms = 45'000, .every_ms = 10'000}}}});
  simulator().run_for(21s);
  EXPECT_GE(snapshots(), 2u);
  cluster_->leader().crash(Crash::kProcess);
  simulator().run_for(100s);
  EXPECT_GE(snapshots(), 4u);
  EXPECT_LE(snapshots(), 6u);
}

TEST_F(Trees, AnOwnersScheduleDoesNotThinTheSnapshotsOfAnAdministrator) {
  start();
  change(SetTreeOp{.schedule = Schedule{.every_ms = 1000, .by_admin = true}});
  simulator().run_for(5s);
  change(SetTreeOp{.schedule = Schedule{}});
  change(SetTreeOp{.schedule = Schedule{.every_ms = 1000, .keep = {{.for_ms = 1000, .every_ms = 1000}}}});
  simulator().run_for(5s);
  EXPECT_GE(snapshots(), 5u);
}

TEST_F(Trees, ARemovedFileIsFreedWithItsLastSnapshot) {
  masters_ = 1;  // one mount waits for many minutes
  start();
  ASSERT_TRUE(write(0, "a", "content"));
  change(SnapshotOp{.name = "s1"});
  change(SnapshotOp{.name = "s2"});
  const uint64_t with_file = chunks_after(300s);
  ASSERT_TRUE(remove("a"));
  change(SnapshotOp{.name = "s2", .remove = true});
  EXPECT_EQ(chunks_after(300s), with_file);
  EXPECT_EQ(read("t/.snapshots/s1"), (TreeState{{"a", "content"}}));
  change(SnapshotOp{.name = "s1", .remove = true});
  EXPECT_EQ(chunks_after(300s), with_file - 1);
}

TEST_F(Trees, TheTrashFreesAFileWhenItsTimeIsOver) {
  masters_ = 1;  // one mount waits for many minutes
  start();
  change(SetTreeOp{.trash_ms = 600'000});
  ASSERT_TRUE(write(0, "a", "content"));
  const uint64_t with_file = chunks_after(300s);
  ASSERT_TRUE(remove("a"));
  EXPECT_EQ(chunks_after(590s), with_file);
  EXPECT_EQ(chunks_after(300s), with_file - 1);
}

TEST_F(Trees, AFileInTheTrashGetsItsLastWritesAlthoughItsNameWasNotCached) {
  start();
  change(SetTreeOp{.trash_ms = 600'000});
  const HandleId handle = *write_unsynced(0, "a", "first");
  ASSERT_TRUE(write(1, "b", "recalls the names of the directory"));
  ASSERT_TRUE(remove("a"));
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return write_and_close(fs, handle, "first and last"); }));
  simulator().run_for(30s);
  auto trash = on<ListTrashReply>(0, [&](FS& fs) { return ask_about_trees(fs, top_, ListTrashRequest{}); });
  ASSERT_TRUE(trash && trash->entries.size() == 1);
  EXPECT_EQ(trash->entries[0].size, 14u);
}

TEST_F(Trees, AFileInTheTrashGetsItsLastWritesFromSlowChunkservers) {
  start();
  change(SetTreeOp{.trash_ms = 600'000});
  const HandleId handle = *write_unsynced(0, "a", "first");
  ASSERT_TRUE(remove("a"));
  for (size_t i = 0; i < 3; ++i)
    cluster_->server(i).pause();
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return write_and_close(fs, handle, "first and last"); }));
  simulator().run_for(1s);
  for (size_t i = 0; i < 3; ++i)
    cluster_->server(i).resume();
  simulator().run_for(30s);
  auto trash = on<ListTrashReply>(0, [&](FS& fs) { return ask_about_trees(fs, top_, ListTrashRequest{}); });
  ASSERT_TRUE(trash && trash->entries.size() == 1);
  EXPECT_EQ(trash->entries[0].size, 14u);
}

// The mount remembers that the directory had no trash, so the removal does not wait for the data.
TEST_F(Trees, AClosedFileInAMovedDirectoryGetsItsDataInTheTrash) {
  start();
  change(SetTreeOp{.trash_ms = 600'000});
  simulator().run_for(2s);
  const InodeId moved =
      on<Entry>(0, [](FS& fs) { return fs.make_directory(kRootInode, "d", 0755, {}); })->attributes.inode;
  const auto create = [&] { return *on<HandleId>(0, [&](FS& fs) { return start_file(fs, moved, "a", "first"); }); };
  const auto unlink = [&](FS& fs) { return fs.unlink(moved, "a"); };
  create();
  ASSERT_TRUE(on<void>(0, unlink));
  ASSERT_TRUE(on<void>(1, [&](FS& fs) { return fs.rename(kRootInode, "d", top_, "d", 0); }));
  const HandleId handle = create();
  for (size_t i = 0; i < 3; ++i)
    cluster_->server(i).pause();
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return write_and_close(fs, handle, "first and last"); }));
  simulator().run_for(300ms);
  ASSERT_TRUE(on<void>(0, unlink, 200ms));
  for (size_t i = 0; i < 3; ++i)
    cluster_->server(i).resume();
  simulator().run_for(30s);
  auto trash = on<ListTrashReply>(0, [&](FS& fs) { return ask_about_trees(fs, top_, ListTrashRequest{}); });
  ASSERT_TRUE(trash && trash->entries.size() == 1);
  EXPECT_EQ(trash->entries[0].size, 14U);
}

TEST_F(Trees, AClosedFileThatIsRemovedInAJournalGetsItsDataInTheTrash) {
  with_journals_ = true;
  start();
  change(SetTreeOp{.trash_ms = 600'000});
  simulator().run_for(2s);
  const InodeId own = on<Entry>(0, [&](FS& fs) { return fs.make_directory(top_, "d", 0755, {}); })->attributes.inode;
  const HandleId handle = *on<HandleId>(0, [&](FS& fs) { return start_file(fs, own, "a", "first"); });
  for (size_t i = 0; i < 3; ++i)
    cluster_->server(i).pause();
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return write_and_close(fs, handle, "first and last"); }));
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return fs.unlink(own, "a"); }));
  simulator().run_for(1s);
  for (size_t i = 0; i < 3; ++i)
    cluster_->server(i).resume();
  simulator().run_for(60s);
  auto trash = on<ListTrashReply>(0, [&](FS& fs) { return ask_about_trees(fs, top_, ListTrashRequest{}); });
  ASSERT_TRUE(trash && trash->entries.size() == 1);
  EXPECT_EQ(trash->entries[0].size, 14U);
}

TEST_F(Trees, AClosedFileThatIsRemovedInAJournalIsFreedOutsideTheTrash) {
  with_journals_ = true;
  start();
  change(SetTreeOp{.trash_ms = 600'000});
  simulator().run_for(2s);
  const InodeId own =
      on<Entry>(0, [](FS& fs) { return fs.make_directory(kRootInode, "d", 0755, {}); })->attributes.inode;
  const HandleId handle = *on<HandleId>(0, [&](FS& fs) { return start_file(fs, own, "a", "first"); });
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return write_and_close(fs, handle, "first and last"); }));
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return fs.unlink(own, "a"); }));
  simulator().run_for(30s);
  EXPECT_EQ(cluster_->machine().counters().orphans, 0U);
}

// The mount counts on its exclusive lease, so the masters must not end that lease when the file enters the trash.
TEST_F(Trees, AFileThatReturnsFromTheTrashAcceptsLocalChanges) {
  with_journals_ = true;
  start();
  change(SetTreeOp{.trash_ms = 600'000});
  simulator().run_for(2s);
  const InodeId own = on<Entry>(0, [&](FS& fs) { return fs.make_directory(top_, "d", 0755, {}); })->attributes.inode;
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return write_file_in(fs, own, "a", "x"); }));
  const InodeId file = find(0, "d/a");
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return fs.unlink(own, "a"); }));
  change(RestoreTrashOp{.directory = top_, .inode = file, .new_parent = own, .new_name = "a", .user = {.admin = true}});
  ASSERT_TRUE(on<AttributesView>(0, [&](FS& fs) { return fs.get_attributes(file); }));
  ASSERT_TRUE(set(0, file, {.mode = 0600}));
  const Result<AttributesView> seen = on<AttributesView>(1, [&](FS& fs) { return fs.get_attributes(file); });
  ASSERT_TRUE(seen);
  EXPECT_EQ(seen->attributes.mode, 0600U);
}

TEST_F(Trees, AnIdleMountReturnsItsPartOfAQuota) {
  start();
  make_followers_late(*cluster_);
  change(SetQuotaOp{.limits = Limits{.hard = {.bytes = 1000}}});
  simulator().run_for(2s);
  ASSERT_TRUE(write_unsynced(1, "a", "x"));
  EXPECT_TRUE(write(2, "b", std::string(999, 'x'), 2s));
  EXPECT_TRUE(write(1, "c", "x").failed_with(ErrorCode::kQuota));
}

TEST_F(Trees, ClosingARemovedFileFreesItsPartOfAQuotaForTheNextCall) {
  start();
  make_followers_late(*cluster_);
  change(SetQuotaOp{.limits = Limits{.hard = {.bytes = 1000}}});
  simulator().run_for(2s);
  const Result<HandleId> open = write_unsynced(1, "a", "x");
  ASSERT_TRUE(open && remove("a"));
  ASSERT_TRUE(on<void>(1, [&](FS& fs) { return fs.write(*open, 1, Buffer::copy_of(std::string(1000, 'x'))); }));
  EXPECT_TRUE(write(2, "b", "x").failed_with(ErrorCode::kQuota));
  cluster_->mount_node(1).spawn(cluster_->file_system(1)->release(*open));
  EXPECT_TRUE(write(2, "c", std::string(1000, 'x')));
}

TEST_F(Trees, ADeadMountsPartOfAQuotaIsFreed) {
  start();
  change(SetQuotaOp{.limits = Limits{.hard = {.bytes = 1000}}});
  simulator().run_for(2s);
  ASSERT_TRUE(write(1, "a", "x"));
  cluster_->mount_node(1).crash(Crash::kProcess);
  EXPECT_TRUE(write(2, "b", std::string(999, 'x')));
}

TEST_F(Trees, ATimeCanBeSetWhileTheMountReturnsItsPartOfAQuota) {
  with_journals_ = true;
  start();
  change(SetQuotaOp{.limits = Limits{.hard = {.bytes = 1000}}});
  simulator().run_for(2s);
  const HandleId large = *write_unsynced(1, "large", "x"), shared = *write_unsynced(1, "shared", "x");
  const InodeId shared_file = find(2, "shared");
  const HandleId other = on<FS::Opened>(2, [&](FS& fs) { return fs.open(shared_file, {.write = true}); })->handle;
  ASSERT_TRUE(on<void>(2, [&](FS& fs) { return fs.write(other, 0, Buffer::copy_of("y")); }));
  ASSERT_TRUE(write_unsynced(1, "timed", "x"));
  const InodeId timed = find(1, "timed");
  ASSERT_TRUE(write_unsynced(0, "other", "x"));  // without this mount's part, the masters would reclaim nothing
  // This write waits for a lease inside the gate, and so delays the flush that the next one causes.
  cluster_->mount_node(2).pause();
  cluster_->mount_node(1).spawn(write_later(cluster_->file_system(1), shared, 1));
  cluster_->mount_node(1).spawn(write_later(cluster_->file_system(1), large, 990));
  simulator().run_for(100ms);
  cluster_->mount_node(2).resume();
  EXPECT_TRUE(set(1, timed, {.mtime = 1}));
  EXPECT_TRUE(write(1, "next", "x", 5s));
}

TEST_F(Trees, UnsyncedDataMustFitTheQuotaOfANewOwner) {
  start();
  change(SetQuotaOp{.account = {AccountKind::kGroup, 7}, .limits = Limits{.hard = {.bytes = 10}}});
  simulator().run_for(2s);
  ASSERT_TRUE(write_unsynced(0, "large", "more than ten bytes"));
  EXPECT_TRUE(set(0, find(0, "large"), {.gid = 7}).failed_with(ErrorCode::kQuota));
  ASSERT_TRUE(write_unsynced(0, "small", "fits"));
  EXPECT_TRUE(set(0, find(0, "small"), {.gid = 7}));
}

TEST_F(Trees, ADeadMountsPartOfAQuotaCoversItsUnreportedData) {
  with_journals_ = true;
  start();
  change(SetQuotaOp{.limits = Limits{.hard = {.bytes = 1000}}});
  simulator().run_for(2s);
  const HandleId waiting = *write_unsynced(2, "waiting", "x"), log = *write_unsynced(1, "log", "x");
  for (const size_t bytes : {1U, 50U, 100U}) {
    ASSERT_TRUE(on<void>(1, [&](FS& fs) { return fs.write(log, 0, Buffer::copy_of(std::string(bytes, 'x'))); }));
    ASSERT_TRUE(on<void>(1, [&](FS& fs) { return fs.fsync(log, true); }));
  }
  cluster_->mount_node(1).pause();
  const auto grow_to = [&](size_t bytes) {
    return on<void>(2, [&](FS& fs) { return fs.write(waiting, 0, Buffer::copy_of(std::string(bytes, 'x'))); });
  };
  // The session lapses after about 10 s, and its escrow counts from 10 s later. Stopped chunkservers delay the recovery
  // beyond that.
  simulator().run_for(7s);
  for (size_t i = 0; i < cluster_->servers(); ++i) {
    cluster_->server(i).pause();
    simulator().after(18s, [this, i] { cluster_->server(i).resume(); });
  }
  EXPECT_TRUE(grow_to(901).failed_with(ErrorCode::kQuota));
  EXPECT_TRUE(grow_to(900));
}

// Mount 0 has unsynced data in the open file "/new", but has not cached this name.
class UncachedName : public Trees {
 protected:
  static constexpr uint32_t kExchange = 2;
  void write_new(const std::string& content) {
    simulator().run_for(2s);
    handle_ = *on<HandleId>(0, [&](FS& fs) { return start_file(fs, kRootInode, "new", content); });
    // A failed change removes its names from the cache.
    ASSERT_FALSE(on<void>(0, [](FS& fs) { return fs.remove_directory(kRootInode, "new"); }));
  }
  Result<void> move_in() {
    return on<void>(0, [&](FS& fs) { return fs.rename(kRootInode, "new", top_, "f", 0); });
  }
  Result<void> exchange() {
    return on<void>(0, [&](FS& fs) { return fs.rename(top_, "f", kRootInode, "new", kExchange); });
  }
  void start_with_quota() {
    start();
    change(SetQuotaOp{.limits = Limits{.hard = {.bytes = 10}}});
  }

  HandleId handle_ = 0;
};

TEST_F(UncachedName, DoesNotLetAFileIntoAQuotaThatIsTooSmall) {
  start_with_quota();
  write_new("more than ten bytes");
  EXPECT_TRUE(move_in().failed_with(ErrorCode::kQuota));
}

TEST_F(UncachedName, DoesNotLetAMovedFileOutgrowItsNewQuota) {
  start_with_quota();
  write_new("fits");
  // With this write, the mount learns again that no quota applies.
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return fs.write(handle_, 4, Buffer::copy_of("!")); }));
  simulator().run_for(100ms);
  ASSERT_TRUE(move_in());
  const auto grow = [&](FS& fs) { return write_and_close(fs, handle_, "more than ten bytes"); };
  EXPECT_TRUE(on<void>(0, grow).failed_with(ErrorCode::kQuota));
}

TEST_F(UncachedName, IsNotMovedIntoAQuotaWhileItsDataCannotBeWritten) {
  start_with_quota();
  write_new("more than ten bytes");
  for (size_t i = 0; i < cluster_->servers(); ++i)
    cluster_->server(i).pause();
  EXPECT_FALSE(move_in());
}

TEST_F(UncachedName, ReplacesAFileOnlyWhenItsDataIsDurable) {
  for (const bool exchanges : {false, true}) {
    cluster_.reset();
    start();
    ASSERT_TRUE(write(1, "f", "old"));
    write_new("new");
    ASSERT_TRUE(exchanges ? exchange() : move_in());
    cut_power(*cluster_);
    ASSERT_TRUE(cluster_->start());
    EXPECT_EQ(read("t"), (TreeState{{"f", "new"}})) << exchanges;
  }
}

TEST_F(UncachedName, OfAClosedFileGoesToTheTrashWithItsData) {
  start();
  ASSERT_TRUE(on<MutationReply>(0, [](FS& fs) { return change_trees(fs, kRootInode, SetTreeOp{.trash_ms = 60'000}); }));
  write_new("new");
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return write_and_close(fs, handle_, "newer"); }));
  ASSERT_TRUE(on<void>(0, [](FS& fs) { return fs.unlink(kRootInode, "new"); }));
  simulator().run_for(5s);
  auto trash = on<ListTrashReply>(0, [](FS& fs) { return ask_about_trees(fs, kRootInode, ListTrashRequest{}); });
  ASSERT_TRUE(trash && trash->entries.size() == 1);
  EXPECT_EQ(trash->entries[0].size, 5u);
}

}  // namespace
}  // namespace cairn
