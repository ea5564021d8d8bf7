// File times increase in the order of the changes, on one mount and on several.
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Reads the attributes of a file that another mount has written (if any), then writes. Returns the new time of the
// written file.
Task<Result<FileTime>> write_after(FS& fs, OpenFile file, InodeId seen) {
  if (seen) {
    Result<AttributesView> before = co_await fs.get_attributes(seen);
    if (!before) co_return before.error();
  }
  Result<void> written = co_await fs.write(file.handle, 0, Buffer::copy_of("x"));
  if (!written) co_return written.error();
  Result<AttributesView> after = co_await fs.get_attributes(file.inode);
  if (!after) co_return after.error();
  co_return after->attributes.mtime;
}

Task<Result<FileTime>> make_directory(FS& fs, std::string name) {
  Result<Entry> made = co_await fs.make_directory(kRootInode, name, 0755, {});
  if (!made) co_return made.error();
  co_return made->attributes.mtime;
}

class Times : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    for (size_t i = 0; i < cluster_.mounts(); ++i) {
      auto file = cluster_.run<Result<OpenFile>>(i, [&](FS& fs) { return make_open_file(fs, std::to_string(i)); });
      ASSERT_TRUE(file && *file);
      files_.push_back(**file);
    }
  }
  void expect_later(FileTime time) {
    EXPECT_GT(time, last_);
    last_ = time;
  }
  FileTime write(size_t mount, InodeId seen = {}) {
    auto time = cluster_.run<Result<FileTime>>(mount, [&](FS& fs) { return write_after(fs, files_[mount], seen); });
    return time && *time ? **time : 0;
  }
  FileTime make(size_t mount) {
    std::string name = "new" + std::to_string(made_++);
    auto time = cluster_.run<Result<FileTime>>(mount, [&](FS& fs) { return make_directory(fs, name); });
    return time && *time ? **time : 0;
  }
  // Uses both mounts alternately for ten seconds, so that each renews its session a few times.
  void use_by_turns() {
    for (int i = 0; i < 200; ++i) {
      size_t mount = i % 2;
      expect_later(write(mount, files_[1 - mount].inode));
      expect_later(make(mount));
      expect_later(write(mount));
      cluster_.simulator().run_for(50ms);
    }
  }

  SimCluster cluster_{9, {.masters = 3, .mounts = 2, .simulator = {.latency_min = 1ms, .latency_max = 20ms}}};
  std::vector<OpenFile> files_;
  FileTime last_ = 0;
  int made_ = 0;
};

TEST_F(Times, FollowEachOther) {
  use_by_turns();
}

TEST_F(Times, FollowEachOtherWhenTheNextLeadersClockIsBehind) {
  std::optional<size_t> leader = cluster_.leading_master();
  ASSERT_TRUE(leader);
  cluster_.master(*leader).shift_wall(2s);
  use_by_turns();
  cluster_.master(*leader).crash(Crash::kProcess);
  use_by_turns();
}

// Looks at the file every millisecond during its write-back. `set`: the mtime that a program sets after the write.
void expect_steady_times(std::optional<FileTime> set, bool changes_mode) {
  SimClusterOptions options{.simulator = {.latency_min = 2ms, .latency_max = 3ms}};
  options.client.names_local = true;
  SimCluster cluster(4, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  const OpenFile file = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "f"); })->value();
  const auto change = [&](FS::Changes changes) {
    const auto call = [&](FS& fs) { return fs.set_attributes(file.inode, changes); };
    return cluster.run<Result<AttributesView>>(0, call)->value().attributes;
  };
  ASSERT_TRUE(*cluster.run<Result<FileTime>>(0, [&](FS& fs) { return write_after(fs, file, {}); }));
  Attributes before = change({.mtime = set});
  cluster.mount_node(0).spawn(cluster.file_system(0)->release(file.handle));
  for (int step = 0; step < 300; ++step) {
    cluster.simulator().run_for(1ms);
    const Attributes now = change(changes_mode ? FS::Changes{.mode = 0600} : FS::Changes{});
    ASSERT_EQ(now.mtime, before.mtime) << step;
    ASSERT_GE(now.ctime, before.ctime) << step;
    before = now;
  }
}

TEST(TimesDuringWriteBack, StayWhileTheModeChanges) {
  expect_steady_times(std::nullopt, true);
  expect_steady_times(1000, true);
}

TEST(TimesDuringWriteBack, DoNotGoBackWithAFutureMtime) {
  expect_steady_times(INT64_MAX / 2, false);
}

}  // namespace
}  // namespace cairn
