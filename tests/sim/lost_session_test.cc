// A handle loses its lock, its data and a change of its file with the session. It reports all of this with one EIO.
#include <cerrno>
#include <gtest/gtest.h>

#include "common/runtime/owned_file.h"
#include "fs/client/state/state_memory.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

enum class SessionEnd { kMachineSleeps, kNextProcessIsLate, kNextProcessGivesUp };

class LostSession : public testing::TestWithParam<SessionEnd> {
 protected:
  static constexpr RequestId kUnanswered = 42;

  LostSession() {
    SimClusterOptions options;
    options.client.names_local = true;
    options.before_mount = [this](size_t, ClientOptions& client) {
      if (!memory_file_) memory_file_ = OwnedFile(*StateMemory::create(client.write_buffer_bytes));
      memory_ = client.memory = std::move(*StateMemory::open(memory_file_.fd(), [](uint64_t) { return true; }));
      client.starts_new_session = GetParam() == SessionEnd::kNextProcessGivesUp;
    };
    cluster_.emplace(5, options);
    CHECK(cluster_->start());
    cluster_->simulator().run_for(2s);
    file_ = **cluster_->run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "f"); });
    directory_ = make_directory(kRootInode);
    EXPECT_EQ(lock(), 0);
    EXPECT_EQ(write(), 0);
    EXPECT_EQ(fsync(), 0);
    make_directory(directory_);
    EXPECT_EQ(errno_of([this](FS& fs) { return fs.set_xattr(file_.inode, "user.a", "b", false, false); }), 0);
    EXPECT_EQ(write(kUnanswered), 0);
    end_session();
  }
  void end_session() {
    SimNode& node = cluster_->mount_node(0);
    if (GetParam() == SessionEnd::kMachineSleeps) {
      node.pause();
      cluster_->simulator().run_for(30s);
      node.resume();
      cluster_->simulator().run_for(2s);
      return;
    }
    memory_.lock()->commit();
    memory_.lock()->detach();
    node.crash(Crash::kProcess);
    if (GetParam() == SessionEnd::kNextProcessIsLate) cluster_->simulator().run_for(30s);
    cluster_->start_mount(0);
    CHECK(cluster_->wait_for_mount(0));
  }
  int errno_of(std::function<Task<Result<void>>(FS&)> call) {
    const Result<void> result = cluster_->run<Result<void>>(0, std::move(call)).value();
    return result ? 0 : result.error().as_errno();
  }
  InodeId make_directory(InodeId parent) {
    const auto make = [parent](FS& fs) { return fs.make_directory(parent, "d", 0755, {}); };
    return cluster_->run<Result<Entry>>(0, make).value()->attributes.inode;
  }
  int lock() {
    return errno_of([this](FS& fs) { return fs.set_lock(file_.handle, {.owner = 1}, nullptr); });
  }
  int write(RequestId request = 0) {
    return errno_of([&](FS& fs) { return fs.write(file_.handle, 0, Buffer::copy_of("data"), {}, request); });
  }
  int fsync() {
    return errno_of([this](FS& fs) { return fs.fsync(file_.handle, false); });
  }

  OwnedFile memory_file_;
  std::weak_ptr<StateMemory> memory_;  // the process owns it
  std::optional<SimCluster> cluster_;
  OpenFile file_;
  InodeId directory_;  // it loses a new name
};

TEST_P(LostSession, AWriteReportsAllLosses) {
  EXPECT_EQ(write(kUnanswered), EIO);
  EXPECT_EQ(write(), 0);
  EXPECT_EQ(write(), 0);
  EXPECT_EQ(fsync(), 0);
  EXPECT_EQ(lock(), 0);
}

TEST_P(LostSession, AnFsyncReportsAllLosses) {
  EXPECT_EQ(fsync(), EIO);
  EXPECT_EQ(write(), 0);
  EXPECT_EQ(fsync(), 0);
}

TEST_P(LostSession, ASyncOfTheMountReportsTheLossOnce) {
  const auto sync = [](FS& fs) { return fs.sync_mount(kNever); };
  EXPECT_EQ(errno_of(sync), EIO);
  EXPECT_EQ(errno_of(sync), 0);
  EXPECT_EQ(fsync(), EIO);
}

// PostgreSQL syncs in one process what others have written and closed.
TEST_P(LostSession, AnFsyncThroughALaterHandleReportsLostData) {
  EXPECT_EQ(fsync(), EIO);
  EXPECT_EQ(write(), 0);
  end_session();
  const auto open = [this](FS& fs) { return fs.open(file_.inode, {.write = true}); };
  file_.handle = cluster_->run<Result<FS::Opened>>(0, open).value()->handle;
  EXPECT_EQ(fsync(), EIO);
  EXPECT_EQ(fsync(), 0);
}

TEST_P(LostSession, AFileWithLostDataDoesNotReplaceAnother) {
  ASSERT_TRUE(cluster_->run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "good"); }).value());
  EXPECT_EQ(errno_of([](FS& fs) { return fs.rename(kRootInode, "f", kRootInode, "good", 0); }), EIO);
}

TEST_P(LostSession, AKilledWriterLeavesTheErrorToOthers) {
  auto killed = [] { return false; };
  EXPECT_NE(errno_of([&](FS& fs) { return fs.write(file_.handle, 0, Buffer::copy_of("data"), killed); }), 0);
  EXPECT_EQ(fsync(), EIO);
}

TEST_P(LostSession, TheCloseOfAChildProcessLeavesTheErrorToOthers) {
  EXPECT_EQ(errno_of([this](FS& fs) { return fs.flush(file_.handle); }), EIO);
  EXPECT_EQ(fsync(), EIO);
  EXPECT_EQ(errno_of([this](FS& fs) { return fs.flush(file_.handle); }), 0);
}

// Programs ignore errors of fallocate(2), and write the data themselves if copy_file_range(2) fails.
TEST_P(LostSession, OptionalCallsLeaveTheErrorToOthers) {
  const auto change = [this](FS::RangeChange how) {
    return errno_of([&](FS& fs) { return fs.change_range(file_.handle, how, 0, 4096, true, {}); });
  };
  const auto prepare = [this](FS& fs) { return fs.prepare_write(file_.handle, [] { return false; }); };
  const auto copy = [this](FS& fs) { return fs.copy_range(file_.handle, 0, file_.handle, 4, 4, {}); };
  EXPECT_TRUE(cluster_->run<Result<Attributes>>(0, prepare).value());
  EXPECT_EQ(change(FS::RangeChange::kAllocate), 0);
  EXPECT_EQ(change(FS::RangeChange::kPunch), EIO);
  EXPECT_EQ(cluster_->run<Result<uint64_t>>(0, copy).value().error().as_errno(), EIO);
  EXPECT_EQ(write(), EIO);
  EXPECT_EQ(change(FS::RangeChange::kPunch), 0);
}

TEST_P(LostSession, TheErrorOfALockDoesNotHideLostData) {
  EXPECT_EQ(lock(), EIO);
  EXPECT_EQ(lock(), 0);
  EXPECT_EQ(fsync(), EIO);
  EXPECT_EQ(fsync(), 0);
}

TEST_P(LostSession, ADirectoryReportsItsLossMuchLater) {
  cluster_->simulator().run_for(10s);
  for (const int expected : {EIO, 0})
    EXPECT_EQ(errno_of([this](FS& fs) { return fs.fsync_directory(directory_); }), expected);
}

INSTANTIATE_TEST_SUITE_P(All, LostSession,
                         testing::Values(SessionEnd::kMachineSleeps, SessionEnd::kNextProcessIsLate,
                                         SessionEnd::kNextProcessGivesUp));

}  // namespace
}  // namespace cairn
