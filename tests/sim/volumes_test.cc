// Volumes are created, expanded and deleted beside the mounts of other tenants. `cairn_sim --trees` does this with
// random faults.
#include <chrono>
#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/sim_files.h"
#include "tests/sim/tree_model.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

using VolumeReplies = std::vector<Result<MutationReply>>;

CreateTreeOp new_volume(std::string name) {
  return {.name = std::move(name), .mode = 0755, .limits = {.hard = {.bytes = 1000}}, .trash_ms = 600'000};
}

Task<void> create_volume_later(FS* fs, InodeId parent, std::string name, std::shared_ptr<VolumeReplies> replies) {
  Result<MutationReply> reply = co_await change_trees(*fs, parent, new_volume(std::move(name)));
  replies->push_back(std::move(reply));
}

// Leaves the file open, and its data unsynced.
Task<Result<void>> add_volume_file(FS& fs, InodeId volume, std::string name, size_t bytes) {
  Result<Entry> made = co_await fs.create(volume, name, 0644, {});
  if (!made) co_return made.error();
  Result<FS::HandleId> handle = fs.opened_by_create(made->attributes.inode, {.write = true});
  if (!handle) co_return handle.error();
  Result<void> written = co_await fs.write(*handle, 0, Buffer::copy_of(std::string(bytes, 'x')));
  co_return written;
}

// Mount 0 is that of the controller. The other two belong to nodes.
class SimVolumes : public testing::Test {
 protected:
  void start(uint64_t seed = 1) {
    cluster_ = std::make_unique<SimCluster>(seed, SimClusterOptions{.mounts = 3});
    ASSERT_TRUE(cluster_->start());
    tenant_ = on<Entry>(0, [](FS& fs) { return fs.make_directory(kRootInode, "tenant", 0755, {}); })->attributes.inode;
    simulator().run_for(2s);  // the leader learns the versions of all masters
  }
  // Another tenant's volume. Mount 1 has written one byte to it, and has escrow for more.
  void start_with_busy_volume() {
    start();
    busy_ = change(kRootInode, new_volume("busy")).value().attributes.inode;
    ASSERT_TRUE(add_file(1, busy_, 1));
  }
  template <class T>
  Result<T> on(size_t mount, std::function<Task<Result<T>>(FS&)> call) {
    return cluster_->run<Result<T>>(mount, std::move(call)).value_or(Error(ErrorCode::kTimeout, "did not end"));
  }
  Result<MutationReply> change(InodeId directory, const MetaOp& op) {
    return on<MutationReply>(0, [&](FS& fs) { return change_trees(fs, directory, op); });
  }
  Result<void> add_file(size_t mount, InodeId volume, size_t bytes) {
    return on<void>(mount, [&](FS& fs) { return add_volume_file(fs, volume, std::to_string(++names_), bytes); });
  }
  std::shared_ptr<VolumeReplies> begin_creating(size_t count) {
    auto replies = std::make_shared<VolumeReplies>();
    for (size_t i = 0; i < count; ++i) {
      const std::string name = std::to_string(++names_);
      cluster_->mount_node(0).spawn(create_volume_later(cluster_->file_system(0), tenant_, name, replies));
    }
    return replies;
  }
  // Returns the time that it took.
  Duration create_in_parallel(size_t count) {
    const TimePoint began = simulator().now();
    const auto replies = begin_creating(count);
    EXPECT_TRUE(simulator().run_until([&] { return replies->size() == count; }, 60s));
    for (const Result<MutationReply>& reply : *replies)
      EXPECT_TRUE(reply) << reply.error().message();
    return simulator().now() - began;
  }
  // Creates a volume, expands it, and deletes it.
  void live_a_life() {
    const InodeId volume = change(tenant_, new_volume("v")).value().attributes.inode;
    ASSERT_TRUE(change(volume, SetQuotaOp{.limits = Limits{.hard = {.bytes = 2000}}}));
    ASSERT_TRUE(add_file(0, volume, 0));
    ASSERT_TRUE(change(volume, SetTreeOp{.trash_ms = 0}));
    ASSERT_TRUE(on<void>(0, [&](FS& fs) { return fs.unlink(volume, std::to_string(names_)); }));
    ASSERT_TRUE(on<void>(0, [&](FS& fs) { return fs.remove_directory(tenant_, "v"); }));
    ASSERT_TRUE(on<void>(0, [](FS& fs) { return fs.sync_all(kNever); }));
  }
  void expect_exact_limit(InodeId volume, size_t bytes_left) {
    EXPECT_TRUE(add_file(2, volume, bytes_left));
    EXPECT_EQ(add_file(1, volume, 1).code(), ErrorCode::kQuota);
  }
  uint64_t freezes() {
    const std::string metrics = cluster_->leader().metrics().render();
    const std::string name = "cairn_master_freeze_seconds_count ";
    return std::stoull(metrics.substr(metrics.find(name) + name.size()));
  }
  Simulator& simulator() { return cluster_->simulator(); }

  std::unique_ptr<SimCluster> cluster_;
  InodeId tenant_, busy_;
  uint64_t names_ = 0;
};

TEST_F(SimVolumes, FiftyInParallelFreezeNoMountAndAreNotSlower) {
  start_with_busy_volume();
  Duration serial{};
  for (int i = 0; i < 50; ++i)
    serial += create_in_parallel(1);
  EXPECT_LE(create_in_parallel(50), 2 * serial);
  EXPECT_EQ(freezes(), 1u) << "only for the first volume";
  expect_exact_limit(busy_, 999);
}

TEST_F(SimVolumes, FiftyFirstOnesFreezeTheMountsOnce) {
  start();
  create_in_parallel(50);
  EXPECT_EQ(freezes(), 1u);
}

TEST_F(SimVolumes, TheFirstOneWaitsUntilAStoppedMountCannotExceedItsLimit) {
  start();
  cluster_->mount_node(1).pause();
  const auto replies = begin_creating(2);
  simulator().run_for(3s);
  EXPECT_TRUE(replies->empty());
  ASSERT_TRUE(simulator().run_until([&] { return replies->size() == 2; }, 15s));
  ASSERT_TRUE(replies->front() && replies->back());
  cluster_->mount_node(1).resume();
  simulator().run_for(2s);
  expect_exact_limit(replies->front()->attributes.inode, 1000);
}

TEST_F(SimVolumes, TheLeaderMayDieAtAnyMomentOfTheFirstOne) {
  for (Duration delay = 0ms; delay < 30ms; delay += 3ms) {
    start(static_cast<uint64_t>(delay.count()));
    const auto replies = begin_creating(1);
    simulator().run_for(delay);
    cluster_->leader().crash(Crash::kPower);
    ASSERT_TRUE(simulator().run_until([&] { return !replies->empty(); }, 30s));
    ASSERT_TRUE(replies->front()) << replies->front().error().message();
    expect_exact_limit(replies->front()->attributes.inode, 1000);
  }
}

TEST_F(SimVolumes, AnExpansionKeepsTheLimitExactWithoutAFreeze) {
  start_with_busy_volume();
  ASSERT_TRUE(change(busy_, SetQuotaOp{.limits = Limits{.hard = {.bytes = 2000}}}));
  EXPECT_EQ(freezes(), 1u);
  expect_exact_limit(busy_, 1999);
}

TEST_F(SimVolumes, ALowerLimitEndsTheEscrow) {
  start_with_busy_volume();
  ASSERT_TRUE(change(busy_, SetQuotaOp{.limits = Limits{.hard = {.bytes = 1}}}));
  EXPECT_EQ(add_file(1, busy_, 1).code(), ErrorCode::kQuota);
}

TEST_F(SimVolumes, AStoppedOrDeadMountOfAnotherTenantDelaysNothing) {
  start_with_busy_volume();
  cluster_->leader().crash(Crash::kProcess);
  simulator().run_for(15s);
  cluster_->mount_node(1).pause();
  cluster_->mount_node(2).crash(Crash::kProcess);
  const TimePoint began = simulator().now();
  live_a_life();
  EXPECT_LT(simulator().now() - began, 500ms);
  EXPECT_EQ(freezes(), 0u);
}

TEST_F(SimVolumes, OneFromASnapshotFreezesNoMountAndCountsItsFiles) {
  start_with_busy_volume();
  ASSERT_TRUE(change(busy_, SnapshotOp{.name = "s"}));
  const InodeId source = on<InodeId>(0, [&](FS& fs) { return find_path(fs, busy_, ".snapshots/s"); }).value();
  const uint64_t before = freezes();
  const InodeId volume = change(tenant_, new_volume("v")).value().attributes.inode;
  ASSERT_TRUE(change(volume, CloneTreeOp{.name = "data", .source = source}));
  simulator().run_for(2s);
  EXPECT_EQ(freezes(), before);
  expect_exact_limit(volume, 999);
}

}  // namespace
}  // namespace cairn
