#include "fs/fuse/caches/directory_moves.h"

#include <gtest/gtest.h>

#include "common/runtime/task_group.h"
#include "tests/unit/fs/fuse/simulated_loop.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
constexpr InodeId kOld(7), kNew(8), kMoved(9), kFrom(10), kTo(11);
constexpr int kRenames = 1, kLooks = 2;  // threads

class DirectoryMovesTest : public ::testing::Test {
 protected:
  DirectoryMovesTest() : world_(loop_.world()), tasks_(world_.executor(), world_.clock()) { found_in(kOld); }
  void found_in(InodeId directory) {
    InodeRef inode = inodes_.get(kMoved);
    const Attributes attributes{.inode = kMoved, .type = FileType::kDirectory};
    inodes_.looked_up(*inode, attributes.type);
    inode->named(attributes, directory, "d");
  }
  Task<void> note_end(Task<void> work, bool* ended) {
    co_await std::move(work);
    *ended = true;
  }
  Task<void> rename_and_look() {
    moves_.change_begins(kRenames, kFrom, kTo);
    tasks_.spawn(note_end(moves_.wait_for_locks(kLooks, kOld), &looked_));
    (void)co_await tasks_.sleep_for(1ms);
    EXPECT_FALSE(looked_);
    moves_.change_ends(kRenames);
    // The next rename would begin with this GETATTR.
    EXPECT_TRUE(moves_.must_wait(kRenames));
    tasks_.spawn(note_end(moves_.wait_for_move(kRenames), &renames_again_));
    while (!looked_ && !renames_again_)
      (void)co_await tasks_.sleep_for(100us);
    EXPECT_TRUE(looked_);
    moves_.request_comes(kLooks);
    while (!renames_again_)
      (void)co_await tasks_.sleep_for(100us);
    co_await tasks_.stop();
  }

  SimulatedLoop loop_;
  World& world_;
  KernelInodes inodes_{world_.clock(), 5s};
  DirectoryMoves moves_{world_, inodes_};
  TaskGroup tasks_;
  bool looked_ = false, renames_again_ = false;
};

TEST_F(DirectoryMovesTest, TheKernelMovesWhatIsFoundElsewhere) {
  EXPECT_EQ(InodeId(), moves_.moves_from(kMoved, kOld));
  EXPECT_EQ(InodeId(), moves_.moves_from(kTo, kNew));  // the kernel does not know this directory
  EXPECT_EQ(kOld, moves_.moves_from(kMoved, kNew));
  found_in(kNew);
  EXPECT_EQ(kOld, moves_.moves_from(kMoved, kNew));  // after ESTALE, the caller looks the name up again
}

TEST_F(DirectoryMovesTest, ARenameUnderWayEndsFirstAndTheNextOneWaits) {
  loop_.run(rename_and_look());
  EXPECT_TRUE(looked_ && renames_again_);
}

}  // namespace
}  // namespace cairn
