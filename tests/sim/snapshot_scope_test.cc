// Snapshots of one tree in a complete cluster, while mounts work, hang or die in another one.
#include <chrono>
#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <utility>

#include "tests/sim/sim_files.h"
#include "tests/sim/tree_model.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// The file stays open, and so does its chunk.
Task<Result<OpenFile>> open_and_sync(FS& fs, InodeId directory) {
  Result<Entry> made = co_await fs.create(directory, "f", 0644, {});
  if (!made) co_return made.error();
  Result<FS::HandleId> handle = fs.opened_by_create(made->attributes.inode, {.read = true, .write = true});
  if (!handle) co_return handle.error();
  Result<void> done = co_await fs.write(*handle, 0, Buffer::copy_of("old"));
  if (done) done = co_await fs.fsync(*handle, false);
  if (!done) co_return done.error();
  co_return OpenFile{made->attributes.inode, *handle};
}

Task<void> note_success(FS* fs, InodeId directory, MetaOp op, std::shared_ptr<bool> succeeded) {
  const Result<MutationReply> reply = co_await change_trees(*fs, directory, std::move(op));
  *succeeded = reply.has_value();
}

// Mount 0 runs the commands. Mount 1 writes /in/d/f, and mount 2 writes /out/d/f.
class SnapshotScope : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    in_ = make_directory(kRootInode, "in");
    out_ = make_directory(kRootInode, "out");
    const InodeId inner = make_directory(in_, "d"), outer = make_directory(out_, "d");
    inside_ = on<OpenFile>(1, [&](FS& fs) { return open_and_sync(fs, inner); }).value();
    outside_ = on<OpenFile>(2, [&](FS& fs) { return open_and_sync(fs, outer); }).value();
  }
  template <class T>
  Result<T> on(size_t mount, std::function<Task<Result<T>>(FS&)> call, Duration limit = 60s) {
    return cluster_.run<Result<T>>(mount, std::move(call), limit).value_or(Error(ErrorCode::kTimeout, "did not end"));
  }
  InodeId make_directory(InodeId parent, const std::string& name) {
    return on<Entry>(0, [&](FS& fs) { return fs.make_directory(parent, name, 0755, {}); }).value().attributes.inode;
  }
  std::shared_ptr<bool> begin(InodeId directory, const MetaOp& op) {
    auto succeeded = std::make_shared<bool>();
    cluster_.mount_node(0).spawn(note_success(cluster_.file_system(0), directory, op, succeeded));
    return succeeded;
  }
  bool within(Duration limit, const std::shared_ptr<bool>& succeeded) {
    return cluster_.simulator().run_until([&] { return *succeeded; }, limit);
  }
  bool at_once(InodeId directory, const MetaOp& op) { return within(200ms, begin(directory, op)); }
  bool rewrite(size_t mount, OpenFile file) {
    return on<void>(mount, [&](FS& fs) { return fs.write(file.handle, 0, Buffer::copy_of("new")); }) &&
           on<void>(mount, [&](FS& fs) { return fs.fsync(file.handle, false); });
  }
  TreeState read(const std::string& path) {
    const Result<InodeId> top = on<InodeId>(0, [&](FS& fs) { return find_path(fs, kRootInode, path); });
    return top ? on<TreeState>(0, [&](FS& fs) { return read_tree(fs, *top); }).value() : TreeState();
  }
  size_t snapshots_of(InodeId top) {
    auto ask = [&](FS& fs) { return ask_about_trees(fs, top, TreeInfoRequest{}); };
    return on<TreeInfoReply>(0, ask).value().snapshots.size();
  }
  const Machine& machine() { return cluster_.machine(); }
  ChunkRecord chunk_of(OpenFile file) {
    return machine().layout(file.inode, 0, 1, ReadMode::kMayBlock).value().at(0).chunk;
  }

  SimCluster cluster_{1, {.mounts = 3}};
  InodeId in_, out_;
  OpenFile inside_, outside_;
};

TEST_F(SnapshotScope, AWriterOutsideKeepsItsChunkOpen) {
  const uint64_t version = chunk_of(outside_).version;
  ASSERT_TRUE(at_once(in_, SnapshotOp{.name = "s"}));
  EXPECT_EQ(chunk_of(inside_).state, ChunkState::kSealed);
  EXPECT_EQ(chunk_of(outside_).state, ChunkState::kOpen);
  ASSERT_TRUE(rewrite(1, inside_) && rewrite(2, outside_));
  EXPECT_EQ(chunk_of(outside_).version, version);
  EXPECT_EQ(read("in/.snapshots/s"), (TreeState{{"d/", ""}, {"d/f", "old"}}));
}

TEST_F(SnapshotScope, AStoppedWriterDelaysNothingInAnotherTree) {
  cluster_.mount_node(2).pause();
  const auto waiting = begin(out_, SnapshotOp{.name = "s"});
  cluster_.simulator().run_for(100ms);
  EXPECT_TRUE(at_once(in_, SnapshotOp{.name = "s"}));
  EXPECT_TRUE(at_once(kRootInode, CloneTreeOp{.name = "clone", .source = in_}));
  EXPECT_TRUE(at_once(in_, SnapshotOp{.name = "s", .remove = true}));
  EXPECT_TRUE(at_once(in_, SetTreeOp{.trash_ms = 1000}));
  EXPECT_TRUE(at_once(in_, ClaimOp{.change = ClaimChange::kTake}));
  EXPECT_FALSE(*waiting);
  cluster_.mount_node(2).resume();
  EXPECT_TRUE(within(1s, waiting));
}

TEST_F(SnapshotScope, AStoppedWriterDelaysAnotherTreesScheduleOnlyOnce) {
  for (InodeId top : {in_, out_})
    ASSERT_TRUE(at_once(top, SetTreeOp{.schedule = Schedule{.every_ms = 1000}}));
  cluster_.mount_node(2).pause();
  cluster_.simulator().run_for(7500ms);
  EXPECT_GE(snapshots_of(in_), 5u);
  EXPECT_EQ(snapshots_of(out_), 0u);
  cluster_.mount_node(2).resume();
  cluster_.simulator().run_for(5s);
  EXPECT_GT(snapshots_of(out_), 0u);
}

TEST_F(SnapshotScope, TheRecoveryOfADeadMountDelaysOnlyItsOwnTree) {
  ASSERT_TRUE(at_once(in_, SnapshotOp{.name = "seals"}));
  const SessionId dead = chunk_of(outside_).session;
  cluster_.mount_node(2).crash(Crash::kProcess);
  cluster_.start_mount(2);
  ASSERT_TRUE(cluster_.simulator().run_until([&] { return !machine().session(dead); }, 20s));
  for (size_t i = 0; i < cluster_.servers(); ++i)
    cluster_.server(i).pause();
  const auto waiting = begin(out_, SnapshotOp{.name = "s"});
  EXPECT_TRUE(at_once(in_, SnapshotOp{.name = "s"}));
  EXPECT_FALSE(within(500ms, waiting));
  ASSERT_EQ(chunk_of(outside_).state, ChunkState::kOpen);
  for (size_t i = 0; i < cluster_.servers(); ++i)
    cluster_.server(i).resume();
  EXPECT_TRUE(within(20s, waiting));
  EXPECT_EQ(chunk_of(outside_).state, ChunkState::kSealed);
}

// After the read, mount 2 has only its open chunk, and no exclusive lease.
TEST_F(SnapshotScope, AnOpenChunkThatIsRenamedInDuringTheFreezeIsSealed) {
  read("out");
  cluster_.mount_node(1).pause();
  const auto made = begin(in_, SnapshotOp{.name = "s"});
  cluster_.simulator().run_for(100ms);
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return fs.rename(out_, "d", in_, "moved", 0); }, 100ms));
  ASSERT_EQ(chunk_of(outside_).state, ChunkState::kOpen);
  cluster_.mount_node(1).resume();
  ASSERT_TRUE(within(1s, made));
  EXPECT_EQ(chunk_of(outside_).state, ChunkState::kSealed);
  ASSERT_TRUE(rewrite(2, outside_));
  EXPECT_EQ(read("in/.snapshots/s")["moved/f"], "old");
  EXPECT_EQ(read("in")["moved/f"], "new");
}

TEST_F(SnapshotScope, AnOpenChunkThatIsRenamedInAfterwardsCanBeWritten) {
  ASSERT_TRUE(at_once(in_, SnapshotOp{.name = "s"}));
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return fs.rename(out_, "d", in_, "moved", 0); }));
  ASSERT_TRUE(rewrite(2, outside_));
  EXPECT_EQ(read("in")["moved/f"], "new");
  EXPECT_FALSE(read("in/.snapshots/s").contains("moved/"));
}

}  // namespace
}  // namespace cairn
