// Repair of a chunk that is still open when a snapshot is taken. Found by `cairn_sim --survival`.
#include <gtest/gtest.h>

#include "tests/sim/repair_fixture.h"
#include "tests/sim/tree_model.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class FrozenChunk : public ::testing::Test {
 protected:
  static SimClusterOptions options() {
    SimClusterOptions options{.chunkservers = 5, .mounts = 2};
    options.master.chunks.server_gone_ms = options.master.chunks.repair_delay_ms = 4000;
    return options;
  }
  template <class T>
  T call(std::function<Task<Result<T>>(FS&)> operation) {
    return cluster_.run<Result<T>>(0, std::move(operation)).value().value();
  }
  ChunkRecord chunk() { return cluster_.machine().layout(file_.inode, 0, 1, ReadMode::kMayBlock).value().at(0).chunk; }
  void kill_servers(const std::function<bool(ServerId)>& dies) {
    for (size_t i = 0; i < cluster_.servers(); ++i) {
      if (!cluster_.chunk_server(i) || !dies(cluster_.chunk_server(i)->server())) continue;
      dead_.insert(cluster_.chunk_server(i)->server());
      cluster_.server(i).crash(Crash::kProcess);
    }
  }
  void kill_a_holder() {
    kill_servers([holder = chunk().replicas.front().server](ServerId server) { return server == holder; });
  }
  uint32_t copies() {
    return chunk().redundancy([this](ServerId server) { return !dead_.contains(server); }).copies();
  }
  // The file stays open.
  void write_with_two_copies() {
    ASSERT_TRUE(cluster_.start());
    top_ = call<Entry>([](FS& fs) { return fs.make_directory(kRootInode, "t", 0755, {}); }).attributes.inode;
    file_.inode = call<Entry>([&](FS& fs) { return fs.create(top_, "f", 0644, {}); }).attributes.inode;
    file_.handle = cluster_.file_system(0)->opened_by_create(file_.inode, {.write = true}).value();
    const auto write = [&](FS& fs) { return write_synced(fs, file_.handle, Buffer::copy_of(std::string("data"))); };
    ASSERT_TRUE(cluster_.run<Result<void>>(0, write).value());
    kill_a_holder();
    ASSERT_TRUE(cluster_.run<Result<void>>(0, write).value());
  }
  void take_snapshot() {
    call<MutationReply>([&](FS& fs) { return change_trees(fs, top_, SnapshotOp{.name = "s"}); });
  }
  void expect_repair() {
    cluster_.simulator().run_for(30s);
    EXPECT_EQ(copies(), 3u);
    EXPECT_EQ(flatten(call<Payload>([&](FS& fs) { return read_range(fs, file_.inode, 0, 100); })).view(), "data");
  }

  SimCluster cluster_{1, options()};
  InodeId top_;
  OpenFile file_;
  std::set<ServerId> dead_;
};

// Repair bumps the version without the writer, whose attempt to seal the chunk then fails.
TEST_F(FrozenChunk, AnOpenOneIsSealedAndGetsItsCopiesBack) {
  write_with_two_copies();
  cluster_.simulator().run_for(10s);
  ASSERT_EQ(copies(), 3u);
  take_snapshot();
  ASSERT_EQ(chunk().state, ChunkState::kOpen);
  kill_a_holder();
  expect_repair();
}

// Found by `cairn_sim --mirror`, seed 62303263.
TEST_F(FrozenChunk, AnOpenOneInTheTrashGetsItsCopiesBack) {
  write_with_two_copies();
  call<MutationReply>([&](FS& fs) { return change_trees(fs, top_, SetTreeOp{.trash_ms = 3'600'000}); });
  cluster_.simulator().run_for(10s);
  take_snapshot();
  const Machine& machine = cluster_.machine();
  const ChunkId id = machine.layout(file_.inode, 0, 1, ReadMode::kMayBlock).value().at(0).id;
  const auto record = [&] { return machine.chunk(id, ReadMode::kMayBlock).value(); };
  cluster_.mount_node(0).spawn(cluster_.file_system(0)->release(file_.handle));
  cluster_.simulator().run_for(1s);
  ASSERT_TRUE(cluster_.run<Result<void>>(0, [&](FS& fs) { return fs.unlink(top_, "f"); }).value());
  cluster_.file_system(0)->forget(file_.inode);
  cluster_.simulator().run_for(5s);
  ASSERT_EQ(record().state, ChunkState::kOpen);
  ASSERT_FALSE(machine.layout(file_.inode, 0, 1, ReadMode::kMayBlock));
  kill_servers([holder = record().replicas.front().server](ServerId server) { return server == holder; });
  cluster_.simulator().run_for(30s);
  EXPECT_EQ(record().redundancy([this](ServerId server) { return !dead_.contains(server); }).copies(), 3U);
}

using StuckBump = FrozenChunk;

TEST_F(StuckBump, TheLastReplicaCanStillBeRead) {
  write_with_two_copies();
  const ServerId stays = chunk().replicas.front().server;
  kill_servers([&](ServerId server) { return server != stays; });
  ASSERT_TRUE(cluster_.simulator().run_until([&] { return chunk().pending.has_value(); }, 10s));
  cluster_.simulator().run_for(5s);
  const auto read = [&](FS& fs) { return read_range(fs, file_.inode, 0, 100); };
  EXPECT_EQ(flatten(cluster_.run<Result<Payload>>(1, read).value().value()).view(), "data");
  EXPECT_TRUE(chunk().pending);
}

TEST_F(FrozenChunk, ItsPendingVersionBumpIsCompleted) {
  write_with_two_copies();
  const ServerId stays = chunk().replicas.front().server;
  kill_servers([&](ServerId server) { return server != stays; });
  ASSERT_TRUE(cluster_.simulator().run_until([&] { return chunk().pending.has_value(); }, 10s));
  take_snapshot();
  ASSERT_TRUE(chunk().pending);
  for (size_t i = 0; i < cluster_.servers(); ++i) {
    if (!cluster_.server(i).running()) cluster_.start_server(i);
  }
  dead_.clear();
  expect_repair();
}

}  // namespace
}  // namespace cairn
