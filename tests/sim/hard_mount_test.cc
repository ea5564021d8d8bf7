// The option `hard`: what ends a wait for servers, and what does not. `cairn_sim --kernel --hard` checks the waits.
#include <array>

#include "tests/sim/end_to_end.h"
#include "tests/sim/full_cluster_fixture.h"
#include "tests/sim/tree_model.h"
#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class HardMount : public FullCluster {
 protected:
  static constexpr Duration kTimeout = 5s;
  // Without chunkservers, each master leads for 30 s. The last new leader then removes none of them for 15 s.
  static constexpr Duration kUntilServersAreGone = 120s;
  static constexpr RequestId kRequest = 42;
  template <class T>
  using Later = std::shared_ptr<std::optional<Result<T>>>;

  void SetUp() override {
    SimClusterOptions options = small_disks(3, kGiB);
    options.mounts = 2;
    options.client.hard = true;
    options.client.request_timeout = kTimeout;
    cluster_.emplace(5, options);
    ASSERT_TRUE(cluster_->start());
    file_ = outcome(begin(make_open_file(fs(), "f"))).value();
    ASSERT_TRUE(outcome(begin(write_synced_at(fs(), file_.handle, 0, 1000))));
  }
  FS& fs(size_t mount = 0) { return *cluster_->file_system(mount); }
  void pass(Duration time) { cluster_->simulator().run_for(time); }
  template <class T>
  static Task<void> keep_outcome(Task<Result<T>> call, Later<T> later) {
    Result<T> result = co_await std::move(call);
    later->emplace(std::move(result));
  }
  template <class T>
  Later<T> begin(Task<Result<T>> call, size_t mount = 0) {
    Later<T> later = std::make_shared<std::optional<Result<T>>>();
    cluster_->mount_node(mount).spawn(keep_outcome<T>(std::move(call), later));
    return later;
  }
  // kCancelled: the call has not ended.
  template <class T>
  Result<T> outcome(const Later<T>& later, Duration limit = 120s) {
    cluster_->simulator().run_until([&] { return later->has_value(); }, limit);
    return later->value_or(Error(ErrorCode::kCancelled, "it has not ended"));
  }
  void crash_servers() {
    for (size_t i = 0; i < 3; ++i)
      cluster_->server(i).crash(Crash::kProcess);
  }
  void start_servers() {
    for (size_t i = 0; i < 3; ++i)
      cluster_->start_server(i);
  }
  void write_without_servers() {
    crash_servers();
    ASSERT_TRUE(outcome(begin(fs().write(file_.handle, 0, Buffer::copy_of("new")))));
  }

  std::optional<SimCluster> cluster_;
  OpenFile file_;
};

TEST_F(HardMount, AWriterKeepsItsSessionWhileARecallWaitsForChunkservers) {
  const SessionId session = fs().session();
  write_without_servers();
  const auto synced = begin(fs().fsync(file_.handle, false));
  const auto seen = begin(fs(1).get_attributes(file_.inode), 1);
  pass(11min);
  EXPECT_FALSE(synced->has_value() || seen->has_value());
  start_servers();
  EXPECT_TRUE(outcome(synced));
  EXPECT_TRUE(outcome(seen));
  EXPECT_EQ(fs().session(), session);
}

TEST_F(HardMount, AbandonedCallsEndAndLeaveNoError) {
  write_without_servers();
  const auto flushed = begin(fs().flush(file_.handle, kRequest));
  pass(10s);
  const auto synced = begin(fs().fsync(file_.handle, false, kRequest + 2));
  const auto read = begin(fs().read(file_.handle, 0, 1000, kRequest + 4));
  pass(30s);
  ASSERT_FALSE(flushed->has_value() || synced->has_value() || read->has_value());
  for (const RequestId request : {kRequest, kRequest + 2, kRequest + 4})
    fs().abandon(request);
  pass(20s);
  EXPECT_TRUE(flushed->has_value() && synced->has_value() && read->has_value());
  start_servers();
  EXPECT_TRUE(outcome(begin(fs().fsync(file_.handle, false))));
}

TEST_F(HardMount, AnAbandonedChangeThatWasNotSentNeverHappens) {
  cluster_->pause_masters();
  pass(20s);
  const auto made = begin(fs().make_directory(kRootInode, "d", 0755, {.request = kRequest}));
  pass(20s);
  fs().abandon(kRequest);
  EXPECT_EQ(outcome(made, 1s).code(), ErrorCode::kInterrupted);
  cluster_->resume_masters();
  EXPECT_FALSE(outcome(begin(fs(1).lookup(kRootInode, "d"), 1)).value().attributes.inode);
}

TEST_F(HardMount, ASyncOfTheMountKeepsItsDeadlineAndLeavesNoError) {
  write_without_servers();
  EXPECT_EQ(outcome(begin(fs().sync_mount(cluster_->mount_node(0).clock().now() + 30s)), 31s).code(), ErrorCode::kIo);
  start_servers();
  EXPECT_TRUE(outcome(begin(fs().fsync(file_.handle, false))));
}

TEST_F(HardMount, WaitsEndOneTimeoutAfterTheMountIsSoftened) {
  write_without_servers();
  const auto synced = begin(fs().fsync(file_.handle, false));
  cluster_->pause_masters();
  const auto space = begin(fs().stat_fs(kRootInode));
  pass(100s);
  fs().soften();
  pass(kTimeout + 1s);
  EXPECT_TRUE(synced->has_value() && !synced->value());
  EXPECT_TRUE(space->has_value() && !space->value());
}

TEST_F(HardMount, AnUnmountedProcessKeepsItsDataThroughALongOutage) {
  write_without_servers();
  cluster_->pause_masters();
  EXPECT_GT(fs().backlog().size, 0U);
  fs().callers_are_gone();
  const auto closed = begin(fs().close(kNever));
  pass(12min);
  EXPECT_FALSE(closed->has_value());
  cluster_->resume_masters();
  start_servers();
  EXPECT_TRUE(outcome(closed));
  EXPECT_EQ(text_of(outcome(begin(read_range(fs(1), file_.inode, 0, 3), 1)).value()), "new");
}

TEST_F(HardMount, ServersThatAreDownDoNotCountAsFull) {
  crash_servers();
  pass(100s);
  const auto reserved = begin(fs().change_range(file_.handle, FS::RangeChange::kAllocate, 0, kMiB, false, {}));
  pass(100s);
  start_servers();
  EXPECT_TRUE(outcome(reserved));
}

TEST_F(HardMount, TheFilesystemKeepsItsSizeWithoutChunkservers) {
  const uint64_t size = outcome(begin(fs().stat_fs(kRootInode))).value().total_bytes;
  const Entry small = outcome(begin(fs().make_directory(kRootInode, "small", 0755, {}))).value();
  const SetQuotaOp quota{.account = {.kind = AccountKind::kTree}, .limits = Limits{.hard = {.bytes = kMiB}}};
  ASSERT_TRUE(outcome(begin(change_trees(fs(), small.attributes.inode, quota))));
  EXPECT_EQ(outcome(begin(fs().stat_fs(small.attributes.inode))).value().total_bytes, kMiB);
  crash_servers();
  pass(100s);
  const StatFsReply space = outcome(begin(fs().stat_fs(kRootInode))).value();
  EXPECT_EQ(space.total_bytes, size);
  EXPECT_EQ(space.free_bytes, 0u);
  EXPECT_EQ(outcome(begin(fs(1).stat_fs(kRootInode), 1)).value().total_bytes, size) << "its first call";
}

TEST_F(HardMount, SpaceThatIsNotFreedGivesAnError) {
  constexpr int kRemoved = 30;
  for (int i = 0; i < kRemoved; ++i)
    write(*cluster_, std::to_string(i), 100);
  for (size_t i = 0; i < 3; ++i)
    leave(*cluster_, i, 0);
  pass(5s);
  Later<void> written;
  for (int i = 0; i < kRemoved && !(written && written->has_value()); ++i) {  // so that the masters let it wait
    ASSERT_TRUE(outcome(begin(fs().unlink(kRootInode, std::to_string(i)))));
    if (i == 0) written = begin(write_synced_at(fs(), file_.handle, 0, 8 * kMiB));
    pass(1s);
  }
  EXPECT_EQ(outcome(written, 1ms).code(), ErrorCode::kNoSpace);
}

TEST_F(HardMount, CallsFailWhenTheirChunksTurnOutToBeLost) {
  write(*cluster_, "closed");
  const InodeId closed = outcome(begin(fs(1).lookup(kRootInode, "closed"), 1)).value().attributes.inode;
  const FS::HandleId other = outcome(begin(fs(1).open(closed, {.write = true}), 1)).value().handle;
  pass(10s);
  std::vector<ServerId> servers;
  for (size_t i = 0; i < 3; ++i)
    servers.push_back(cluster_->chunk_server(i)->server());
  write_without_servers();
  const auto synced = begin(fs().fsync(file_.handle, false));
  const auto read = begin(read_range(fs(1), closed, 0, 1), 1);
  pass(50s);
  const auto opened = begin(write_synced_at(fs(1), other, 0, 1), 1);
  pass(kUntilServersAreGone - 50s);
  ASSERT_FALSE(synced->has_value() || read->has_value() || opened->has_value());
  for (const ServerId server : servers)
    ask(*cluster_, cluster_->leader_address(), RemoveServerRequest{.server = server, .force = true});
  pass(100s);
  ASSERT_TRUE(synced->has_value() && read->has_value() && opened->has_value());
  EXPECT_EQ(synced->value().error().as_errno(), EIO);
  EXPECT_EQ(read->value().error().as_errno(), EIO);
  EXPECT_EQ(opened->value().error().as_errno(), EIO);
}

TEST_F(HardMount, ChangesFailWhenADeadWritersChunkIsLost) {
  std::vector<ServerId> servers;
  for (size_t i = 0; i < 3; ++i)
    servers.push_back(cluster_->chunk_server(i)->server());
  crash_servers();
  cluster_->mount_node(0).crash(Crash::kProcess);
  const auto cut = begin(fs(1).set_attributes(file_.inode, {.size = 1}), 1);
  pass(kUntilServersAreGone);
  ASSERT_FALSE(cut->has_value());
  for (const ServerId server : servers) {
    const RemoveServerRequest request{.server = server, .force = true};
    ASSERT_TRUE(
        outcome(begin(ask_server(cluster_->mount_node(1), *parse_address(cluster_->leader_address()), request), 1)));
  }
  EXPECT_EQ(outcome(cut).code(), ErrorCode::kIo);
}

// One chunkserver with the only copy of /file stops or hangs. The others are up, so new files could be written.
class HardKernels : public Kernels, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    has_one_copy_ = true;
    ClientOptions client;
    client.hard = true;
    ASSERT_NO_FATAL_FAILURE(start(settings(), client));
    const SimKernel::FilePtr written = open(1, "/file");
    write(1, written, 0, "data");
    ASSERT_EQ(0, run(1, kernel(1).close(written)));
    cluster_->simulator().run_for(2s);
    const ServerId server = cluster_->machine().chunks(ChunkId(), 1)->at(0).chunk.replicas.at(0).server;
    while (cluster_->chunk_server(holder_)->server() != server)
      ++holder_;
  }
  void stop_holder() {
    GetParam() ? cluster_->server(holder_).pause() : cluster_->server(holder_).crash(Crash::kProcess);
  }

  // The first mount's `call` waits for the chunkserver, and so does a recall.
  void expect_session_outlasts(const auto& call) {
    const SessionId session = cluster_->file_system(0)->session();
    cluster_->simulator().run_for(100ms);
    const auto cut = begin(1, kernel(1).open("/file", O_WRONLY | O_TRUNC));
    cluster_->simulator().run_for(11min);
    EXPECT_FALSE(*call || *cut);
    GetParam() ? cluster_->server(holder_).resume() : cluster_->start_server(holder_);
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return *call && *cut; }, 60s));
    EXPECT_EQ(0, cut->value().error);
    EXPECT_EQ(session, cluster_->file_system(0)->session());
  }

  size_t holder_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Hangs, HardKernels, testing::Bool());

TEST_P(HardKernels, AReaderKeepsItsSessionWhileARecallWaitsForItsPage) {
  stop_holder();  // first, because an open fetches a small file
  const auto data = begin(0, kernel(0).read(open(0, "/file", O_RDONLY), 0, 4));
  ASSERT_NO_FATAL_FAILURE(expect_session_outlasts(data));
  EXPECT_EQ(0, data->value().error);
}

// The leader reaches the chunkserver, so it gives the recall more time only if the mount asks for that.
TEST_P(HardKernels, AReaderKeepsItsSessionWhileOnlyItsMountIsCutOffFromTheChunkserver) {
  Simulator& simulator = cluster_->simulator();
  const SessionId session = cluster_->file_system(0)->session();
  simulator.block(cluster_->mount_node(0), cluster_->server(holder_));
  const auto data = begin(0, kernel(0).read(open(0, "/file", O_RDONLY), 0, 4));
  simulator.run_for(GetParam() ? 10s : 100ms);
  const auto cut = begin(1, kernel(1).open("/file", O_WRONLY | O_TRUNC));
  simulator.run_for(30s);
  EXPECT_FALSE(*data);
  simulator.unblock(cluster_->mount_node(0), cluster_->server(holder_));
  ASSERT_TRUE(simulator.run_until([&] { return *data && *cut; }, 60s));
  EXPECT_EQ(session, cluster_->file_system(0)->session());
}

// Each truncation waits for the other mount's recall, and each recall for a read. To the masters, that is a deadlock.
TEST_P(HardKernels, TruncationsWaitWhileReadsDelayTheirRecalls) {
  Simulator& simulator = cluster_->simulator();
  const SimKernel::FilePtr grown = open(0, "/file", O_WRONLY);
  ASSERT_EQ(0, run(0, kernel(0).ftruncate(grown, kMiB)));  // the second mount drops the page that it has written
  ASSERT_EQ(0, run(0, kernel(0).close(grown)));
  simulator.run_for(2s);
  stop_holder();
  const std::array files = {open(0, "/file", O_RDWR), open(1, "/file", O_RDWR)};
  const std::array reads = {begin(0, kernel(0).read(files[0], 0, 4)), begin(1, kernel(1).read(files[1], 0, 4))};
  simulator.run_for(100ms);
  const std::array cuts = {begin(0, kernel(0).ftruncate(files[0], 3)), begin(1, kernel(1).ftruncate(files[1], 2))};
  simulator.run_for(1min);
  EXPECT_FALSE(*cuts[0] || *cuts[1] || *reads[0] || *reads[1]);
  GetParam() ? cluster_->server(holder_).resume() : cluster_->start_server(holder_);
  ASSERT_TRUE(simulator.run_until([&] { return *cuts[0] && *cuts[1] && *reads[0] && *reads[1]; }, 60s));
  for (const size_t mount : {0, 1}) {
    EXPECT_EQ(0, cuts.at(mount)->value());
    EXPECT_EQ(0, reads.at(mount)->value().error);
  }
}

TEST_P(HardKernels, AWriterKeepsItsSessionWhileARecallWaitsForItsChunk) {
  const SimKernel::FilePtr file = open(0, "/file", O_WRONLY);
  write(0, file, 4, "more");
  ASSERT_EQ(0, run(0, kernel(0).fsync(file)));
  stop_holder();
  write(0, file, 8, "last");
  const auto synced = begin(0, kernel(0).fsync(file));
  ASSERT_NO_FATAL_FAILURE(expect_session_outlasts(synced));
  EXPECT_EQ(0, synced->value());
}

}  // namespace
}  // namespace cairn
