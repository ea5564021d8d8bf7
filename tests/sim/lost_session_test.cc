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
    options.master.session_grace = 0s;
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
  int lock(const FileLock& wanted = {.owner = 1}) {
    return errno_of([&](FS& fs) { return fs.set_lock(file_.handle, wanted, nullptr); });
  }
  int truncate() {
    const auto cut = [this](FS& fs) { return fs.set_attributes(file_.inode, {.size = 1, .handle = file_.handle}); };
    const Result<AttributesView> result = cluster_->run<Result<AttributesView>>(0, cut).value();
    return result ? 0 : result.error().as_errno();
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

TEST_P(LostSession, ATruncationReportsTheLostLockButNotTheLostData) {
  EXPECT_EQ(truncate(), EIO);
  EXPECT_EQ(truncate(), 0);
  EXPECT_EQ(fsync(), EIO);
}

TEST_P(LostSession, SqliteCannotRollBackWithoutItsLock) {
  const FileLock exclusive{.owner = 1, .mode = LockMode::kExclusive, .start = 0x40000000, .end = 0x400001ff};
  EXPECT_EQ(fsync(), EIO);
  EXPECT_EQ(lock(exclusive), 0);
  for (int loss = 0; loss < 2; ++loss) {  // the second process must inherit the state
    end_session();
    EXPECT_EQ(write(), EIO);
    EXPECT_EQ(truncate(), EIO);
    EXPECT_EQ(write(), EIO);
  }
  EXPECT_EQ(lock(exclusive), 0);
  EXPECT_EQ(write(), 0);
  EXPECT_EQ(truncate(), 0);
}

TEST_P(LostSession, ADirectoryReportsItsLossMuchLater) {
  cluster_->simulator().run_for(10s);
  for (const int expected : {EIO, 0})
    EXPECT_EQ(errno_of([this](FS& fs) { return fs.fsync_directory(directory_); }), expected);
}

INSTANTIATE_TEST_SUITE_P(All, LostSession,
                         testing::Values(SessionEnd::kMachineSleeps, SessionEnd::kNextProcessIsLate,
                                         SessionEnd::kNextProcessGivesUp));

// A thread acts like `mv`: it has closed its copy, and makes no call while the session ends.
class LostCopy : public LostSession {
 protected:
  static constexpr uint32_t kMover = 7, kBystander = 8;

  LostCopy() {
    directory_ = make_directory(directory_);  // the mount changes a new directory locally
    EXPECT_EQ(create("original", kBystander), 0);
    EXPECT_EQ(create("lock", kMover), 0);
    EXPECT_EQ(errno_of([this](FS& fs) { return fs.fsync_directory(directory_); }), 0);
    EXPECT_EQ(create("copy", kMover), 0);
    end_session();
  }
  int create(const char* name, uint32_t thread) {
    const auto make = [&](FS& fs) { return fs.make_symlink(directory_, name, "target", {.pid = thread}); };
    const Result<Entry> made = cluster_->run<Result<Entry>>(0, make).value();
    return made ? 0 : made.error().as_errno();
  }
  int remove(const char* name, uint32_t thread) {
    return errno_of([&](FS& fs) { return fs.unlink(directory_, name, {.thread = thread}); });
  }
};

TEST_P(LostCopy, FailsTheNextCreationOfItsThread) {
  EXPECT_EQ(create("other", kBystander), 0);
  EXPECT_EQ(create("copy", kMover), EIO);
  EXPECT_EQ(create("copy", kMover), 0);
  EXPECT_EQ(remove("original", kMover), 0);
}

TEST_P(LostCopy, KeepsItsThreadFromRemovingTheFilesOfOthers) {
  EXPECT_EQ(remove("original", kMover), EIO);
  EXPECT_EQ(remove("lock", kMover), 0);
  EXPECT_EQ(remove("original", kMover), EIO);
  EXPECT_EQ(remove("original", kBystander), 0);
}

TEST_P(LostCopy, IsReportedAlthoughAnotherProgramHasSyncedTheMount) {
  EXPECT_EQ(errno_of([](FS& fs) { return fs.sync_mount(kNever); }), EIO);
  EXPECT_EQ(create("copy", kMover), EIO);
}

TEST_P(LostCopy, IsNotReportedToALaterThreadWithTheSameId) {
  cluster_->simulator().run_for(11min);
  EXPECT_EQ(remove("original", kMover), 0);
}

TEST_P(LostCopy, FailsNoRemovalThatWaitsForAMuchLaterSession) {
  const auto waited = [this](FS& fs) { return fs.unlink(directory_, "original", {.session = SessionId(999)}); };
  EXPECT_EQ(errno_of(waited), EIO);
  cluster_->simulator().run_for(11min);
  end_session();
  EXPECT_EQ(errno_of(waited), 0);
}

INSTANTIATE_TEST_SUITE_P(All, LostCopy, testing::Values(SessionEnd::kMachineSleeps));

// A change waits for the masters, and its lock ends meanwhile.
enum class WaitingChange { kWrite, kAppend, kPunch, kTruncate, kExtend, kClone };
class LostLock : public testing::TestWithParam<WaitingChange> {
 protected:
  static Task<void> change(FS* fs, OpenFile source, OpenFile file, std::optional<int>* error) {
    const auto note = [error](const auto& result) { *error = result ? 0 : result.error().as_errno(); };
    if (GetParam() == WaitingChange::kWrite) {
      const auto done = co_await fs->write(file.handle, 0, Buffer::copy_of("late"));
      note(done);
    } else if (GetParam() == WaitingChange::kAppend) {
      const auto done = co_await fs->append(file.handle, Buffer::copy_of("late"));
      note(done);
    } else if (GetParam() == WaitingChange::kPunch) {
      const auto done = co_await fs->change_range(file.handle, FS::RangeChange::kPunch, 0, 4, true, {});
      note(done);
    } else if (GetParam() == WaitingChange::kClone) {
      const auto done = co_await fs->copy_range(source.handle, 0, file.handle, 0, 2 * kMiB, {});
      note(done);
    } else {
      const uint64_t size = GetParam() == WaitingChange::kTruncate ? 0 : 2;
      const auto done = co_await fs->set_attributes(file.inode, {.size = size, .handle = file.handle});
      note(done);
    }
  }
  // `silence`: how long the mount is cut off before the change begins.
  static void expect_no_effect(Duration silence) {
    SimCluster cluster(5, {.mounts = 2, .master = {.session_grace = 0s, .log_segment_bytes = kMiB}});
    ASSERT_TRUE(cluster.start());
    const auto run = [&cluster]<class Call>(size_t mount, Call call) {
      return *cluster.run<Result<void>>(mount, call);
    };
    const OpenFile file = **cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "f"); });
    const OpenFile source = **cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "source"); });
    ASSERT_TRUE(run(0, [&](FS& fs) { return fs.write(source.handle, kMiB, Buffer::copy_of("end")); }));
    ASSERT_TRUE(run(0, [&](FS& fs) { return fs.fsync(source.handle, false); }));
    ASSERT_TRUE(run(0, [&](FS& fs) { return fs.set_lock(file.handle, {.owner = 1}, nullptr); }));
    const auto content = [&] {
      const auto read = [&](FS& fs) { return read_range(fs, file.inode, 0, 100); };
      std::string text;
      const Payload parts = **cluster.run<Result<Payload>>(1, read);
      for (const Buffer& part : parts)
        text += part.view();
      return text;
    };
    ASSERT_EQ(content(), "");  // this ends the exclusive lease
    cluster.block_masters(cluster.mount_node(0));
    cluster.simulator().run_for(silence);
    std::optional<int> error;
    cluster.mount_node(0).spawn(change(cluster.file_system(0), source, file, &error));
    cluster.simulator().run_for(15s);
    ASSERT_TRUE(run(1, [&](FS& fs) { return overwrite(fs, file.inode, "newer"); }));
    cluster.simulator().unblock_all();
    ASSERT_TRUE(cluster.simulator().run_until([&] { return error.has_value(); }, 60s));
    EXPECT_EQ(error, EIO);
    EXPECT_EQ(content(), "newer");
  }
};

TEST_P(LostLock, FailsAChangeThatWaits) {
  expect_no_effect(0s);
  expect_no_effect(12s);
}

INSTANTIATE_TEST_SUITE_P(All, LostLock,
                         testing::Values(WaitingChange::kWrite, WaitingChange::kAppend, WaitingChange::kPunch,
                                         WaitingChange::kTruncate, WaitingChange::kExtend, WaitingChange::kClone));

}  // namespace
}  // namespace cairn
