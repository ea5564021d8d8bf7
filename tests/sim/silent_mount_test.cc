// Needs that end the session of a silent mount, in a complete cluster. lapses_test.cc has those that need only a
// master.
#include <chrono>
#include <gtest/gtest.h>

#include "tests/sim/full_cluster_fixture.h"
#include "tests/sim/tree_model.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Mount 1 falls silent.
class SilentMount : public FullCluster {
 protected:
  void start(SimClusterOptions options = {}) {
    options.mounts = 2;
    cluster_.emplace(3, std::move(options));
    ASSERT_TRUE(cluster_->start());
    session_ = cluster_->file_system(1)->session();
  }
  template <class T>
  Result<T> on(size_t mount, std::function<Task<Result<T>>(FS&)> call) {
    return cluster_->run<Result<T>>(mount, std::move(call)).value();
  }
  OpenFile write_open_file(size_t bytes) {
    const OpenFile file = on<OpenFile>(1, [](FS& fs) { return make_open_file(fs, "f"); }).value();
    EXPECT_TRUE(on<void>(1, [&](FS& fs) { return write_synced_at(fs, file.handle, 0, bytes); }));
    return file;
  }
  void pass(Duration time) { cluster_->simulator().run_for(time); }
  void fall_silent() {
    cluster_->mount_node(1).pause();
    pass(12s);
    ASSERT_TRUE(lives());
  }
  const Machine& machine() { return cluster_->machine(); }
  bool lives() { return machine().session(session_).has_value(); }

  std::optional<SimCluster> cluster_;
  SessionId session_;
};

TEST_F(SilentMount, LosesItsShareOfAQuotaThatRunsShort) {
  start();
  const SetQuotaOp quota{.limits = Limits{.hard = {.bytes = 4 * kMiB}}};
  ASSERT_TRUE(on<MutationReply>(0, [&](FS& fs) { return change_trees(fs, kRootInode, quota); }));
  pass(3s);
  write_open_file(100);
  fall_silent();
  EXPECT_EQ(try_to_write(*cluster_, "small", 100), ErrorCode{});
  EXPECT_TRUE(lives());
  EXPECT_EQ(try_to_write(*cluster_, "large", 4 * kMiB - 16 * kKiB), ErrorCode{});
  EXPECT_FALSE(lives());
}

TEST_F(SilentMount, IsNeededOnlyByQuotasOfTreesThatItWrites) {
  start();
  const SetQuotaOp small{.limits = Limits{.hard = {.bytes = 4 * kMiB}}};
  ASSERT_TRUE(on<MutationReply>(0, [&](FS& fs) { return change_trees(fs, kRootInode, small); }));
  const auto make = [](FS& fs) { return fs.make_directory(kRootInode, "other", 0755, {}); };
  const InodeId other = on<Entry>(0, make).value().attributes.inode;
  pass(3s);
  const OpenFile file = write_open_file(100);
  const auto escrow_holders = [this] {
    return machine().read(ReadMode::kMemoryOnly, [](const RecordReader& records) -> Result<size_t> {
      return records.accounts.find({AccountKind::kTree, kRootInode.value})->escrow.size();
    });
  };
  ASSERT_TRUE(on<void>(1, [&](FS& fs) { return fs.write(file.handle, 100, Buffer::copy_of("late")); }));
  cluster_->mount_node(1).pause();  // it lapses during the command
  ASSERT_TRUE(on<MutationReply>(0, [&](FS& fs) { return change_trees(fs, other, small); }));
  EXPECT_TRUE(lives());
  EXPECT_EQ(escrow_holders().value(), 1u);
  cluster_->mount_node(1).resume();
  EXPECT_TRUE(on<void>(1, [&](FS& fs) { return fs.fsync(file.handle, false); }));
  const InodeId made = on<Entry>(1, [&](FS& fs) { return fs.create(other, "new", 0644, {}); }).value().attributes.inode;
  EXPECT_EQ(on<AttributesView>(1, [&](FS& fs) { return fs.set_attributes(made, {.size = 5 * kMiB}); }).code(),
            ErrorCode::kQuota);

  fall_silent();
  const SetQuotaOp smaller{.limits = Limits{.hard = {.bytes = 2 * kMiB}}};
  ASSERT_TRUE(on<MutationReply>(0, [&](FS& fs) { return change_trees(fs, kRootInode, smaller); }));
  EXPECT_FALSE(lives());
}

TEST_F(SilentMount, LosesItsRemovedFilesIfWritersFindNoSpace) {
  start(small_disks(3, 256 * kMiB));
  write_open_file(kMiB);
  ASSERT_TRUE(on<void>(1, [](FS& fs) { return fs.unlink(kRootInode, "f"); }));
  fall_silent();
  for (size_t server = 0; server < 3; ++server)
    leave(*cluster_, server, 0);
  pass(3s);
  EXPECT_TRUE(lives());
  (void)try_to_write(*cluster_, "more", 2 * kMiB);
  pass(3s);
  EXPECT_FALSE(lives());
}

TEST_F(SilentMount, DelaysADrainForFiveMinutes) {
  start({.chunkservers = 4});
  write_open_file(100);
  fall_silent();
  const std::vector<ChunkEntry> open = machine().open_chunks(session_, {}, 100).value();
  const auto granted = std::ranges::find_if(open, [](const ChunkEntry& entry) { return entry.chunk.refs == 0; });
  ASSERT_NE(granted, open.end());
  const ServerId drained = granted->chunk.replicas.front().server;
  ask(*cluster_, cluster_->leader_address(), CareForServerRequest{.server = drained, .care = ServerCare::kDrain});
  pass(270s);
  EXPECT_TRUE(lives());
  pass(35s);
  EXPECT_FALSE(lives());
}

// The new leader does not know that the mount has the file's exclusive lease.
TEST_F(SilentMount, KeepsItsOpenChunkAndItsUnsyncedDataThroughAnElection) {
  start();
  const OpenFile file = write_open_file(100);
  ASSERT_TRUE(on<void>(1, [&](FS& fs) { return fs.write(file.handle, 100, Buffer::copy_of("late")); }));
  fall_silent();
  cluster_->restart_leader(Crash::kProcess);
  pass(90s);
  EXPECT_EQ(machine().layout(file.inode, 0, 1, ReadMode::kMayBlock).value().at(0).chunk.state, ChunkState::kOpen);
  cluster_->mount_node(1).resume();
  EXPECT_TRUE(on<void>(1, [&](FS& fs) { return fs.fsync(file.handle, false); }));
  const Payload read = on<Payload>(0, [&](FS& fs) { return read_range(fs, file.inode, 100, 10); }).value();
  EXPECT_EQ(read.front().view(), "late");
  EXPECT_TRUE(lives());
}

}  // namespace
}  // namespace cairn
