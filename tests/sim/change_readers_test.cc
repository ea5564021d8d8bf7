// Readers of a list of changes in a complete cluster: when they are woken, and when a close is reported.
#include <chrono>
#include <gtest/gtest.h>
#include <memory>

#include "tests/sim/change_follower.h"
#include "tests/sim/keep_result.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class WaitingReaders : public testing::Test {
 protected:
  using Answer = std::shared_ptr<std::optional<Result<ReadChangesReply>>>;

  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    ASSERT_TRUE(on<void>([](FS& fs) { return begin_change_list(fs, kRootInode); }));
  }
  template <class T>
  Result<T> on(std::function<Task<Result<T>>(FS&)> call, size_t mount = 0) {
    return cluster_.run<Result<T>>(mount, std::move(call), 120s).value_or(Error(ErrorCode::kTimeout, "did not end"));
  }
  InodeId make_directory(InodeId parent, const std::string& name) {
    return on<Entry>([&](FS& fs) { return fs.make_directory(parent, name, 0755, {}); }).value().attributes.inode;
  }
  ReadChangesReply read(InodeId directory, ChangePosition after = {}) {
    const auto ask = [&](FS& fs) { return ask_about_trees(fs, directory, ReadChangesRequest{.after = after}); };
    return on<ReadChangesReply>(ask, 1).value();
  }
  Answer wait_in(InodeId directory) {
    cluster_.simulator().run_for(100ms);
    const ReadChangesRequest request{.after = read(directory).next, .wait_ms = 5000};
    auto answer = std::make_shared<std::optional<Result<ReadChangesReply>>>();
    cluster_.mount_node(1).spawn(keep_result(ask_about_trees(*cluster_.file_system(1), directory, request), answer));
    cluster_.simulator().run_for(50ms);
    return answer;
  }
  bool answers_soon(const Answer& answer) {
    return cluster_.simulator().run_until([&] { return answer->has_value(); }, 200ms);
  }
  std::vector<ChangeKind> kinds_after(ChangePosition position) {
    std::vector<ChangeKind> kinds;
    for (const ListedChange& change : read(kRootInode, position).changes)
      kinds.push_back(change.kind);
    return kinds;
  }
  OpenFile written_file() {
    const OpenFile file = on<OpenFile>([](FS& fs) { return make_open_file(fs, "f"); }).value();
    EXPECT_TRUE(on<void>([&](FS& fs) { return fs.write(file.handle, 0, Buffer::copy_of("data")); }));
    return file;
  }
  void release(const OpenFile& file) { cluster_.mount_node(0).spawn(cluster_.file_system(0)->release(file.handle)); }

  SimCluster cluster_{1, SimClusterOptions{.mounts = 2}};
};

TEST_F(WaitingReaders, AreWokenOnlyByTheirOwnDirectory) {
  const InodeId busy = make_directory(kRootInode, "busy");
  const InodeId idle = make_directory(kRootInode, "idle");
  const Answer of_busy = wait_in(busy);
  const Answer of_idle = wait_in(idle);
  make_directory(busy, "new");
  ASSERT_TRUE(answers_soon(of_busy));
  EXPECT_EQ((**of_busy)->changes.at(0).path, "new");
  EXPECT_FALSE(answers_soon(of_idle));
  cluster_.simulator().run_for(5s);
  EXPECT_EQ(of_idle->value()->next, (**of_busy)->next) << "so the records of others may expire";
}

TEST_F(WaitingReaders, LearnThatADirectoryAboveHasMoved) {
  const InodeId outer = make_directory(kRootInode, "outer");
  const Answer answer = wait_in(make_directory(outer, "inner"));
  ASSERT_TRUE(on<void>([](FS& fs) { return fs.rename(kRootInode, "outer", kRootInode, "moved", 0); }));
  ASSERT_TRUE(answers_soon(answer));
  EXPECT_TRUE((**answer)->changes.at(0).with_content);
}

TEST_F(WaitingReaders, GetACloseOnlyAfterItsDataIsCommitted) {
  const ChangePosition start = read(kRootInode).next;
  const OpenFile file = written_file();
  for (size_t i = 0; i < cluster_.servers(); ++i)
    cluster_.server(i).pause();
  release(file);
  cluster_.simulator().run_for(500ms);
  EXPECT_EQ(kinds_after(start), std::vector{ChangeKind::kCreated});
  for (size_t i = 0; i < cluster_.servers(); ++i)
    cluster_.server(i).resume();
  cluster_.simulator().run_for(1s);
  EXPECT_EQ(kinds_after(start), (std::vector{ChangeKind::kCreated, ChangeKind::kWritten, ChangeKind::kClosed}));
}

TEST_F(WaitingReaders, GetACloseOnceThroughARestartOfTheMasters) {
  const OpenFile file = written_file();
  cluster_.simulator().run_for(1s);
  const ChangePosition start = read(kRootInode).next;
  cluster_.crash_masters(Crash::kProcess);
  release(file);
  cluster_.simulator().run_for(1s);
  cluster_.start_masters();
  cluster_.simulator().run_for(5s);
  EXPECT_EQ(kinds_after(start), std::vector{ChangeKind::kClosed});
}

}  // namespace
}  // namespace cairn
