// A call that a signal has ended must not disturb later calls, although its operation still runs in the mount.
#include <cerrno>

#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

// The parameter: whether mounts change names without asking the masters.
class SignalledCalls : public Kernels, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    SimKernelSettings one_thread = settings();
    one_thread.thread = 7;
    silence_ends_sessions_ = true;
    start(one_thread, {.names_local = GetParam()});
    cluster_->simulator().run_for(2s);
    ASSERT_EQ(0, run(0, kernel(0).mkdir("/d")));
    (void)open(0, "/d/old");
    file_ = open(0, "/d/new");
    write(0, file_, 0, "synced");
    ASSERT_EQ(0, run(0, kernel(0).fsync(file_)));
  }
  void hang_servers() {
    for (size_t i = 0; i < 3; ++i)
      cluster_->server(i).pause();
  }
  void write_while_servers_hang(size_t bytes = 10) {
    hang_servers();
    write(0, file_, 0, std::string(bytes, 'x'));
  }
  void resume_servers() {
    for (size_t i = 0; i < 3; ++i)
      cluster_->server(i).resume();
    cluster_->simulator().run_for(10s);
  }
  void lose_session() {
    cluster_->mount_node(0).pause();
    cluster_->simulator().run_for(15s);
    cluster_->mount_node(0).resume();
    cluster_->simulator().run_for(2s);
  }
  void kill_soon() {
    cluster_->simulator().run_for(200ms);
    kernel(0).kill_waiting();
    cluster_->simulator().run_for(200ms);
  }
  void kill_during(Task<int> call) {
    const auto result = begin(0, std::move(call));
    kill_soon();
    EXPECT_EQ(EINTR, *result);
  }

  const SimKernel::Lock lock_{.kind = SimKernel::Lock::Kind::kProcess, .process = 1, .type = F_WRLCK};
  SimKernel::FilePtr file_;
};

TEST_P(SignalledCalls, ARenameDoesNotHappenLater) {
  write_while_servers_hang();
  kill_during(kernel(0).rename("/d/new", "/d/old"));
  resume_servers();
  EXPECT_EQ(0, run(1, kernel(1).stat("/d/new")).error);
}

TEST_P(SignalledCalls, AFlagIsNotSetLater) {
  cluster_->pause_masters();
  cluster_->simulator().run_for(12s);  // the session is suspended, so the change is not sent yet
  kill_during(kernel(0).set_synced(file_));
  cluster_->resume_masters();
  cluster_->simulator().run_for(10s);
  const InodeId inode(SimKernel::inode_of(file_));
  const auto get_flags = [inode](FileSystem& fs) { return fs.get_xattr(inode, std::string(kSyncedXattr)); };
  EXPECT_TRUE(cluster_->run<Result<std::string>>(1, get_flags).value().failed_with(ErrorCode::kNoData));
}

TEST_P(SignalledCalls, ALookupWaitsForARenameThatWasSent) {
  ASSERT_EQ(0, run(1, kernel(1).stat("/d/old")).error);
  cluster_->mount_node(1).pause();  // the masters wait for its answer to a recall
  kill_during(kernel(0).rename("/d/new", "/d/old"));
  EXPECT_EQ(ENOENT, run(0, kernel(0).stat("/d/new")).error);
  cluster_->mount_node(1).resume();
}

TEST_P(SignalledCalls, ARenameLeavesTheErrorToTheNextOne) {
  write_while_servers_hang();
  kill_during(kernel(0).rename("/d/new", "/d/old"));
  lose_session();
  resume_servers();
  EXPECT_EQ(EIO, run(0, kernel(0).rename("/d/new", "/d/old")));
}

TEST_P(SignalledCalls, ATruncationLeavesNoOldPages) {
  cluster_->simulator().run_for(2s);
  EXPECT_EQ("synced", read(0, file_));
  cluster_->pause_masters();
  kill_during(kernel(0).truncate("/d/new", 2));
  cluster_->resume_masters();
  cluster_->simulator().run_for(1s);
  EXPECT_EQ("sy", read(0, file_, 0, 6));
}

TEST_P(SignalledCalls, ACloseReleasesNoLockOfTheNextProcess) {
  const SimKernel::FilePtr inherited = open(0, "/d/new");
  write_while_servers_hang(kMiB + 1);  // a close does not wait for less
  kill_during(kernel(0).close(inherited, lock_.process));
  EXPECT_EQ(0, run(0, kernel(0).set_lock(file_, lock_, nullptr)));
  resume_servers();
  EXPECT_EQ(EAGAIN, run(1, kernel(1).set_lock(open(1, "/d/new"), lock_, nullptr)));
}

TEST_P(SignalledCalls, AnFsyncLeavesTheErrorToTheNextOne) {
  write_while_servers_hang();
  kill_during(kernel(0).fsync(file_));
  lose_session();
  resume_servers();
  EXPECT_EQ(EIO, run(0, kernel(0).fsync(file_)));
}

TEST_P(SignalledCalls, AWriteUnderTheFlagSLeavesTheErrorToTheNextFsync) {
  ASSERT_EQ(0, run(0, kernel(0).set_synced(file_)));
  hang_servers();
  const auto written = begin(0, kernel(0).write(file_, 0, "lost"));
  kill_soon();
  ASSERT_TRUE(written->has_value());
  EXPECT_EQ(EINTR, written->value().error);
  lose_session();
  resume_servers();
  EXPECT_EQ(EIO, run(0, kernel(0).fsync(file_)));
}

TEST_P(SignalledCalls, ACopyUnderTheFlagSLeavesTheErrorToTheNextFsync) {
  const SimKernel::FilePtr source = open(0, "/d/old");
  ASSERT_EQ(0, run(0, kernel(0).truncate("/d/old", 2 * kChunkSizeBytes)));
  ASSERT_EQ(0, run(0, kernel(0).set_synced(file_)));
  hang_servers();
  // The mount writes the bytes before the first chunk that it can share.
  const auto copied = begin(0, kernel(0).copy(source, file_, kChunkSizeBytes - 4, kChunkSizeBytes + 4));
  kill_soon();
  ASSERT_TRUE(copied->has_value());
  EXPECT_EQ(EINTR, copied->value().error);
  lose_session();
  resume_servers();
  EXPECT_EQ(EIO, run(0, kernel(0).fsync(file_)));
}

TEST_P(SignalledCalls, AFreeLockIsTakenDespiteATimer) {
  const SimKernel::FilePtr file = open(1, "/d/new");
  const auto signal = std::make_shared<SimKernel::Signal>();
  cluster_->pause_masters();
  const auto result = begin(1, kernel(1).set_lock(file, lock_, signal));
  cluster_->simulator().run_for(20ms);
  kernel(1).interrupt(signal);
  cluster_->simulator().run_for(20ms);
  cluster_->resume_masters();
  cluster_->simulator().run_for(1s);
  EXPECT_EQ(0, *result);
}

INSTANTIATE_TEST_SUITE_P(All, SignalledCalls, testing::Bool());

}  // namespace
}  // namespace cairn
