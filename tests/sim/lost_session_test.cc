// Jobs lose locks, data and changes with the session. They are fenced, and their files are saved.
#include <cerrno>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>
#include <set>

#include "common/runtime/owned_file.h"
#include "fs/client/state/state_memory.h"
#include "tests/sim/keep_result.h"
#include "tests/sim/sim_files.h"

namespace cairn::lost_session {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::Pair;

// The process groups of the tests. kHidden is outside the mount's PID namespace.
enum Group : uint32_t { kLocker = 1, kWriter, kMover, kSyncer, kBystander, kHidden };

// A request's number begins with its group.
class ScriptedCallers final : public JobSource, public KernelCaches {
 public:
  RequestId request_of(Group group) { return uint64_t{group} << 32 | ++requests_; }
  std::optional<uint32_t> group_of(RequestId request) override {
    return request >> 32 == kHidden ? std::nullopt : std::optional<uint32_t>(request >> 32);
  }
  bool has_processes(uint32_t group) override { return !ended.contains(group); }
  Task<void> forget_pages(InodeId /*inode*/) override { co_return; }
  Task<void> forget_attributes(InodeId /*inode*/) override { co_return; }
  Task<void> forget_name(InodeId /*directory*/, std::string /*name*/) override { co_return; }
  Task<void> forget_everything() override { co_return; }
  bool knows(InodeId /*inode*/) const override { return false; }

  std::set<uint32_t> ended;

 private:
  uint32_t requests_ = 0;
};

enum class SessionEnd { kMachineSleeps, kNextProcessIsLate, kNextProcessGivesUp };

class LostSession : public testing::TestWithParam<SessionEnd> {
 protected:
  static constexpr uint32_t kUser = 1000, kMounter = 5;

  LostSession() {
    SimClusterOptions options{.mounts = 2, .client = {.names_local = true}};
    options.master.session_grace = 0s;
    options.before_mount = [this](size_t mount, ClientOptions& client) {
      if (mount != 0) return;
      if (!memory_file_) memory_file_ = OwnedFile(*StateMemory::create(client.write_buffer_bytes));
      memory_ = client.memory = std::move(*StateMemory::open(memory_file_.fd(), [](uint64_t) { return true; }));
      client.starts_new_session = std::exchange(gives_up_, false);
      client.saves_files_as = {.uid = kMounter};
    };
    options.on_mount = [this](size_t mount, World&, FS& fs) {
      if (mount == 0) fs.set_kernel_caches(callers_.get());
      if (mount == 0) fs.set_job_source(callers_);
      fs.kernel_is_served();
      return nullptr;
    };
    cluster_.emplace(5, options);
    CHECK(cluster_->start());
    run_for(2s);
    directory_ = make_directory(kBystander, kRootInode, "d").value().attributes.inode;
  }

  void run_for(Duration time) { cluster_->simulator().run_for(time); }
  void replace_process(Duration pause = {}) {
    memory_.lock()->commit();
    memory_.lock()->detach();
    cluster_->mount_node(0).crash(Crash::kProcess);
    run_for(pause);
    cluster_->start_mount(0);
    CHECK(cluster_->wait_for_mount(0));
  }
  // `meanwhile` runs when the masters have ended it, unless the mount itself does so.
  void end_session(const std::function<void()>& meanwhile = [] {}) {
    const SessionId before = cluster_->file_system(0)->session();
    gives_up_ = GetParam() == SessionEnd::kNextProcessGivesUp;
    if (!gives_up_) {
      cluster_->mount_node(0).pause();
      run_for(30s);
      meanwhile();
    }
    GetParam() == SessionEnd::kMachineSleeps ? cluster_->mount_node(0).resume() : replace_process();
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return cluster_->file_system(0)->session() != before; }, 10s));
    run_for(10ms);
  }

  // ---- the calls of a job. `call` gets the file system and the request.
  template <class T, class Call>
  Result<T> as(Group group, Call call) {
    const RequestId request = callers_->request_of(group);
    const Result<T> result = cluster_->run<Result<T>>(0, [&](FS& fs) { return call(fs, request); }).value();
    (void)cluster_->file_system(0)->answering(request);
    return result;
  }
  static int errno_of(const auto& result) { return result ? 0 : result.error().as_errno(); }
  static Caller user(RequestId request) { return {.uid = kUser, .gid = kUser, .request = request}; }
  Result<Entry> make_directory(Group group, InodeId parent, const char* name) {
    return as<Entry>(group,
                     [&](FS& fs, RequestId request) { return fs.make_directory(parent, name, 0755, user(request)); });
  }
  OpenFile create(Group group, InodeId parent, const char* name, std::string_view content) {
    const auto make = [&](FS& fs, RequestId request) { return fs.create(parent, name, 0644, user(request)); };
    const InodeId inode = as<Entry>(group, make).value().attributes.inode;
    const OpenFile file{inode, cluster_->file_system(0)->opened_by_create(inode, {.write = true}).value()};
    EXPECT_EQ(write(group, file, 0, content), 0);
    return file;
  }
  OpenFile create_durably(Group group, const char* name) {
    const OpenFile file = create(group, directory_, name, "old");
    EXPECT_EQ(sync_mount(), 0);
    return file;
  }
  Result<OpenFile> open(Group group, InodeId inode, OpenFlagsFs flags) {
    const auto opened =
        as<FS::Opened>(group, [&](FS& fs, RequestId request) { return fs.open(inode, flags, request); });
    return opened ? Result<OpenFile>(OpenFile{inode, opened->handle}) : opened.error();
  }
  int write(Group group, OpenFile file, uint64_t offset = 0, std::string_view text = "new") {
    return errno_of(as<void>(group, [&](FS& fs, RequestId request) {
      return fs.write(file.handle, offset, Buffer::copy_of(text), {}, request);
    }));
  }
  int fsync(Group group, OpenFile file) {
    return errno_of(as<void>(group, [&](FS& fs, RequestId request) { return fs.fsync(file.handle, false, request); }));
  }
  int lock(Group group, OpenFile file) {
    const FileLock shared{.owner = group, .mode = LockMode::kShared};
    return errno_of(
        as<void>(group, [&](FS& fs, RequestId request) { return fs.set_lock(file.handle, shared, nullptr, request); }));
  }
  int change(Group group, InodeId inode, FS::Changes changes) {
    return errno_of(as<AttributesView>(group, [&](FS& fs, RequestId request) {
      changes.request = request;
      return fs.set_attributes(inode, changes);
    }));
  }
  int rename(Group group, InodeId parent, const char* from, const char* to) {
    return errno_of(as<void>(
        group, [&](FS& fs, RequestId request) { return fs.rename(parent, from, parent, to, 0, {}, request); }));
  }
  int remove(Group group, InodeId parent, const char* name) {
    return errno_of(as<void>(group, [&](FS& fs, RequestId request) { return fs.unlink(parent, name, {}, request); }));
  }
  void close(OpenFile file) { cluster_->mount_node(0).spawn(cluster_->file_system(0)->release(file.handle)); }
  int sync_mount() {
    return errno_of(cluster_->run<Result<void>>(0, [](FS& fs) { return fs.sync_mount(kNever); }).value());
  }

  // The errors of several changes that the job has not tried before.
  std::set<int> errors_of_changes(Group group, InodeId file) {
    const OpenFile reader = open(group, file, {.read = true}).value();
    const std::string name = std::to_string(++names_);
    return {errno_of(make_directory(group, directory_, name.c_str())), errno_of(open(group, file, {.write = true})),
            change(group, file, {.mode = 0600}), change(group, file, {.size = 1}), lock(group, reader)};
  }

  // What the other mount finds in the directories `.recovered-*` of a directory: by path, the owner, the mode and the
  // content.
  using Saved = std::map<std::string, std::string>;
  void add_saved(InodeId directory, const std::string& path, Saved& saved) {
    const auto list = [&](FS& fs) { return fs.read_directory(directory, 0, 100, true); };
    const FS::Listing listing = cluster_->run<Result<FS::Listing>>(1, list).value().value();
    for (const DirectoryEntry& entry : listing.entries) {
      if (path.empty() && !entry.name.starts_with(".recovered-mount0-")) continue;
      const Saved earlier = path.empty() ? std::exchange(saved, {}) : Saved();
      const auto stat = [&](FS& fs) { return fs.get_attributes(entry.inode); };
      const Attributes found = cluster_->run<Result<AttributesView>>(1, stat).value()->attributes;
      const std::string name = path.empty() ? "." : path + '/' + entry.name;
      saved[name] = fmt::format("{} {:o}", found.uid, found.mode);
      if (found.type == FileType::kDirectory) add_saved(entry.inode, name, saved);
      const auto read = [&](FS& fs) { return read_range(fs, entry.inode, 0, 100); };
      if (found.type == FileType::kRegular)
        saved[name] += ' ' + std::string(flatten(cluster_->run<Result<Payload>>(1, read).value().value()).view());
      EXPECT_TRUE(earlier.empty() || earlier == saved) << "an unfinished attempt looks like a finished one";
    }
  }
  Saved saved_in(InodeId directory) {
    (void)sync_mount();
    Saved saved;
    add_saved(directory, "", saved);
    return saved;
  }

  const std::shared_ptr<ScriptedCallers> callers_ = std::make_shared<ScriptedCallers>();
  OwnedFile memory_file_;
  std::weak_ptr<StateMemory> memory_;  // the process owns it
  bool gives_up_ = false;
  std::optional<SimCluster> cluster_;
  InodeId directory_;  // the mount changes it locally
  int names_ = 0;
};

// ---------------------------------------------------------------- fences

TEST_P(LostSession, FencesOnlyTheJobsThatHaveLostSomething) {
  const OpenFile locked = create_durably(kLocker, "lock"), guarded = create_durably(kLocker, "guarded");
  const OpenFile written = create_durably(kWriter, "written"), idle = create_durably(kBystander, "idle");
  const OpenFile synced = open(kSyncer, written.inode, {.write = true}).value();
  EXPECT_EQ(lock(kLocker, locked), 0);
  for (const uint64_t end : {3, 6})  // the second fsync needs no commit
    EXPECT_EQ(write(kSyncer, synced, end) + fsync(kSyncer, synced), 0);
  EXPECT_EQ(write(kWriter, written), 0);
  close(written);
  ASSERT_TRUE(make_directory(kMover, directory_, "lost"));
  end_session();

  for (int process = 0; process < 2; ++process, replace_process()) {
    for (const Group group : {kLocker, kWriter, kMover}) {
      EXPECT_THAT(errors_of_changes(group, idle.inode), ElementsAre(EIO)) << group;
      EXPECT_EQ(remove(group, directory_, "idle"), EIO) << group;
      EXPECT_EQ(write(group, idle), EIO) << group << " has inherited this handle";
    }
    EXPECT_EQ(write(kBystander, guarded), EIO) << "a fenced job has opened it";
    for (const Group group : {kSyncer, kBystander})
      EXPECT_THAT(errors_of_changes(group, idle.inode), ElementsAre(0)) << group;
    EXPECT_EQ(write(kBystander, idle) + fsync(kBystander, idle), 0);
  }
}

TEST_P(LostSession, AFenceEndsWithItsJobButNotForItsHandles) {
  const OpenFile file = create_durably(kLocker, "f");
  EXPECT_EQ(lock(kLocker, file), 0);
  end_session();
  run_for(1h);
  EXPECT_THAT(errors_of_changes(kLocker, file.inode), ElementsAre(EIO));
  callers_->ended = {kLocker};
  run_for(1s);
  callers_->ended.clear();  // another job gets the number
  EXPECT_THAT(errors_of_changes(kLocker, file.inode), ElementsAre(0));
  EXPECT_EQ(write(kLocker, file), EIO);
}

TEST_P(LostSession, TheDirtyPagesOfAFencedJobAreRefused) {
  const OpenFile locked = create_durably(kLocker, "lock");
  const OpenFile mapped = open(kLocker, create_durably(kWriter, "f").inode, {.read = true, .write = true}).value();
  const auto store = [&](FS& fs) { return fs.write_pages(mapped.handle, 0, Buffer::copy_of("new")); };
  EXPECT_EQ(lock(kLocker, locked), 0);
  end_session();
  const OpenFile later = open(kBystander, mapped.inode, {.read = true, .write = true}).value();
  EXPECT_EQ(errno_of(cluster_->run<Result<void>>(0, store).value()), EIO);
  EXPECT_EQ(write(kBystander, later), 0);
}

TEST_P(LostSession, HiddenCallersLoseTheirWritableHandlesInThatDirectory) {
  const OpenFile locked = create_durably(kHidden, "db-shm"), log = create_durably(kHidden, "db-wal");
  EXPECT_EQ(lock(kHidden, locked), 0);
  end_session();
  EXPECT_EQ(write(kHidden, log), EIO);
  EXPECT_THAT(errors_of_changes(kHidden, log.inode), ElementsAre(0));
}

// PostgreSQL syncs in one process group what others have written and closed.
TEST_P(LostSession, AnotherJobLearnsOfTheLossOnce) {
  const OpenFile file = create_durably(kWriter, "f");
  EXPECT_EQ(write(kWriter, file), 0);
  ASSERT_TRUE(make_directory(kWriter, directory_, "lost"));
  end_session();
  const OpenFile later = open(kSyncer, file.inode, {.write = true}).value();
  const auto sync_directory = [this](FS& fs, RequestId request) { return fs.fsync_directory(directory_, request); };
  for (const int expected : {EIO, 0}) {
    EXPECT_EQ(sync_mount(), expected);
    EXPECT_EQ(fsync(kSyncer, later), expected);
    EXPECT_EQ(errno_of(as<void>(kSyncer, sync_directory)), expected);
  }
}

TEST_P(LostSession, AFileWithLostDataDoesNotReplaceAnother) {
  create_durably(kBystander, "good");
  EXPECT_EQ(write(kWriter, create_durably(kWriter, "f")), 0);
  end_session();
  EXPECT_EQ(rename(kBystander, directory_, "f", "good"), EIO);
}

// ---------------------------------------------------------------- saved files

TEST_P(LostSession, ANewTreeIsSavedInItsShape) {
  const InodeId tree = make_directory(kMover, directory_, "tree").value().attributes.inode;
  const InodeId below = make_directory(kMover, tree, "below").value().attributes.inode;
  const OpenFile file = create(kMover, below, "temporary", "content");
  close(create(kMover, tree, "removed", "gone"));
  EXPECT_EQ(remove(kMover, tree, "removed") + rename(kMover, below, "temporary", "final"), 0);
  EXPECT_EQ(change(kMover, file.inode, {.mode = 0440, .uid = 7}) + change(kMover, below, {.mode = 0550}), 0);
  end_session();
  EXPECT_THAT(saved_in(directory_),
              ElementsAre(Pair(".", "1000 700"), Pair("./tree", "1000 755"), Pair("./tree/below", "1000 550"),
                          Pair("./tree/below/final", "7 440 content")));
}

TEST_P(LostSession, OfAnOlderFileEachUnsyncedRangeIsSaved) {
  const OpenFile file = create_durably(kWriter, "f");
  EXPECT_EQ(write(kWriter, file, 2, "first") + write(kWriter, file, 70, "far") + write(kWriter, file, 4, "LAST"), 0);
  end_session();
  const std::string parts = fmt::format("./inode-{}.parts", file.inode);
  EXPECT_THAT(saved_in(directory_),
              ElementsAre(Pair(".", "1000 700"), Pair(parts, "1000 700"), Pair(parts + "/2", "1000 600 fiLAST"),
                          Pair(parts + "/70", "1000 600 far")));
}

TEST_P(LostSession, NothingIsSavedIfOnlyLocksAreLost) {
  EXPECT_EQ(lock(kLocker, create_durably(kLocker, "f")), 0);
  end_session();
  EXPECT_TRUE(saved_in(directory_).empty() && saved_in(kRootInode).empty());
}

INSTANTIATE_TEST_SUITE_P(All, LostSession,
                         testing::Values(SessionEnd::kMachineSleeps, SessionEnd::kNextProcessIsLate,
                                         SessionEnd::kNextProcessGivesUp));

using LostInSleep = LostSession;

// As SQLite's removal of its journal, which may be the next holder's by then.
TEST_P(LostInSleep, ARemovalThatHasWaitedMeetsTheFence) {
  std::map<Group, std::shared_ptr<std::optional<Result<void>>>> removed;
  for (const Group group : {kLocker, kHidden, kBystander}) {
    const OpenFile file = create_durably(group, std::to_string(group).c_str());
    EXPECT_EQ(group == kBystander ? 0 : lock(group, file), 0);
    removed[group] = std::make_shared<std::optional<Result<void>>>();
  }
  cluster_->block_masters(cluster_->mount_node(0));
  run_for(30s);
  for (const auto& [group, result] : removed) {
    Task<Result<void>> removal =
        cluster_->file_system(0)->unlink(directory_, std::to_string(group), {}, callers_->request_of(group));
    cluster_->mount_node(0).spawn(keep_result(std::move(removal), result));
  }
  cluster_->simulator().unblock_all();
  run_for(20s);
  for (const auto& [group, result] : removed)
    EXPECT_EQ(errno_of(result->value()), group == kBystander ? 0 : EIO) << group;
}

TEST_P(LostInSleep, FilesOfARemovedDirectoryGoToTheMountsUser) {
  EXPECT_EQ(sync_mount(), 0);
  close(create(kMover, directory_, "f", "content"));
  end_session([this] {
    EXPECT_TRUE(cluster_->run<Result<void>>(1, [](FS& fs) { return fs.remove_directory(kRootInode, "d"); }).value());
  });
  EXPECT_THAT(saved_in(kRootInode), ElementsAre(Pair(".", "5 700"), Pair("./f", "1000 644 content")));
}

// As after `mv` from another filesystem, whose names have reached the masters.
TEST_P(LostInSleep, AFileThatHasLostAllItsContentIsSavedWhole) {
  const OpenFile file = create_durably(kWriter, "f");
  EXPECT_EQ(write(kWriter, file, 0, "longer than before"), 0);
  end_session();
  EXPECT_THAT(saved_in(directory_), ElementsAre(Pair(".", "1000 700"), Pair(fmt::format("./inode-{}", file.inode),
                                                                            "1000 644 longer than before")));
}

TEST_P(LostInSleep, SavingOutlastsCrashesAndFurtherSessions) {
  for (int step = 0; step < 16; ++step) {
    const InodeId parent =
        make_directory(kBystander, directory_, std::to_string(step).c_str()).value().attributes.inode;
    (void)sync_mount();
    close(create(kHidden, parent, "f", "content"));
    end_session();
    const auto is_saving = [this] { return !cluster_->file_system(0)->unsynced().empty(); };
    ASSERT_TRUE(step < 2 || cluster_->simulator().run_until(is_saving, 10s));
    run_for(step / 2 * 400us);
    step % 2 == 0 ? replace_process() : end_session();
    EXPECT_THAT(saved_in(parent), ElementsAre(Pair(".", "1000 700"), Pair("./f", "1000 644 content"))) << step;
  }
}

INSTANTIATE_TEST_SUITE_P(All, LostInSleep, testing::Values(SessionEnd::kMachineSleeps));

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
}  // namespace cairn::lost_session
