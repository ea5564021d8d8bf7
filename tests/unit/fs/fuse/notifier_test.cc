#include "fs/fuse/notifier.h"

#include <algorithm>
#include <cerrno>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/unit/fs/fuse/simulated_loop.h"
#include "tests/unit/fs/fuse/twin_kernel.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class NotifierTest : public ::testing::Test {
 protected:
  explicit NotifierTest(KernelPages pages = {})
      : world_(loop_.world()),
        kernel_(world_.executor()),
        inodes_(world_.clock(), 5s, kRootInode, pages),
        tasks_(world_.executor(), world_.clock()) {
    for (uint64_t i = 2; i < 10; ++i) {
      InodeRef inode = inodes_.get(InodeId(i));
      inodes_.looked_up(*inode, FileType::kRegular);
      inode->pages_given();
      inode->told({.inode = inode->id()}, 1h);
    }
  }

  void make(NotifierOptions options = {}) {
    notifier_ = std::make_unique<Notifier>(world_, kernel_, inodes_, directories_, [this] { give_up(); }, options);
    notifier_->begin();
    kernel_.forget_calls();
  }
  void give_up() {
    ++gave_up_;
    kernel_.let_go();
  }
  // Runs `work` on the loop, then stops the notifier.
  void run(Task<void> work) { loop_.run(run_all(std::move(work))); }
  Task<void> run_all(Task<void> work) {
    co_await std::move(work);
    kernel_.let_go();
    co_await tasks_.stop();
    co_await notifier_->stop();
  }
  Task<void> until(std::function<bool()> condition) {
    for (int i = 0; i < 5000 && !condition(); ++i) {
      Result<void> slept = co_await tasks_.sleep_for(1ms);
      if (!slept) co_return;
    }
    EXPECT_TRUE(condition());
  }
  Task<void> forget_pages(InodeId inode) {
    co_await notifier_->forget_pages(inode);
    ++done_;
  }
  Task<void> forget_name(InodeId directory, std::string name) {
    co_await notifier_->forget_name(directory, std::move(name));
    ++done_;
  }
  InodeRef at(uint64_t inode) { return inodes_.get(InodeId(inode)); }
  // A READ that has arrived and been answered.
  void answer_read(uint64_t inode, ByteRange range) {
    InodeRef of = at(inode);
    PageTraffic::Read read(of->traffic(), range);
  }
  Task<void> read(InodeId inode, ByteRange range) {
    co_await notifier_->read_may_begin(inodes_.get(inode), range);
    ++reads_;
  }

  Task<void> forget_owner_of(InodeId inode);
  Task<void> others_go_on();
  Task<void> forget_unknown();
  Task<void> forget_attributes_on_their_way();
  Task<void> read_during_passes();
  Task<void> read_while_attributes_go();
  Task<void> read_that_the_pass_waits_for();
  Task<void> read_under_way_at_the_end();
  Task<void> forget_pages_around_a_write();
  Task<void> forget_pages_while_a_write_comes();
  Task<void> forget_names();
  Task<void> forget_name_while_changing();
  Task<void> forget_name_and_a_change_comes();
  Task<void> forget_name_under_way_listing();
  Task<void> begin_to_drop_two_names();
  Task<void> forget_all();

  SimulatedLoop loop_;
  World& world_;
  TwinKernel kernel_;
  KernelInodes inodes_;
  OpenDirectories directories_;
  std::unique_ptr<Notifier> notifier_;
  int gave_up_ = 0;
  int done_ = 0;
  int reads_ = 0;
  TaskGroup tasks_;
};

// ---- pages and attributes

Task<void> NotifierTest::others_go_on() {
  kernel_.hold({"pages 2"});
  tasks_.spawn(forget_pages(InodeId(2)));
  tasks_.spawn(forget_pages(InodeId(2)));
  for (uint64_t i = 3; i < 10; ++i)
    co_await notifier_->forget_pages(InodeId(i));
  EXPECT_EQ(0, done_);
  kernel_.let_go();
  co_await until([this] { return done_ == 2; });
}

TEST_F(NotifierTest, OneThatBlocksHoldsBackItsInodeOnly) {
  make();
  run(others_go_on());
  EXPECT_EQ(1, kernel_.most_at_once());
  EXPECT_EQ(0, gave_up_);
}

Task<void> NotifierTest::forget_unknown() {
  co_await notifier_->forget_pages(InodeId(77));
  co_await notifier_->forget_attributes(InodeId(77));
  co_await notifier_->forget_name(InodeId(77), "x");
}

TEST_F(NotifierTest, WhatTheKernelDoesNotKnowIsNotAskedAbout) {
  make();
  run(forget_unknown());
  EXPECT_EQ(Calls{}, kernel_.calls());
}

Task<void> NotifierTest::forget_attributes_on_their_way() {
  // The kernel has not processed the reply with this inode yet, so "unknown" may mean "not yet".
  kernel_.answer(-ENOENT);
  tasks_.spawn(notifier_->forget_attributes(InodeId(2)));
  co_await until([this] { return kernel_.calls().size() >= 3; });
  EXPECT_EQ(0ns, at(2)->attribute_time(1s));
  kernel_.answer(0);
  co_await until([this] { return notifier_->under_way() == 0; });
  EXPECT_EQ(1s, at(2)->attribute_time(1s));
  kernel_.forget_calls();
  co_await notifier_->forget_attributes(InodeId(2));  // none have been sent since
}

TEST_F(NotifierTest, AttributesThatAreOnTheirWayAreForgottenOnceTheyArrive) {
  make();
  run(forget_attributes_on_their_way());
  EXPECT_EQ(Calls{}, kernel_.calls());
}

Task<void> NotifierTest::read_during_passes() {
  ByteRange first{0, 4096}, other{65'536, 69'632};
  kernel_.hold({"pages 2"});
  tasks_.spawn(forget_pages(InodeId(2)));
  for (size_t pass = 1; pass <= 2; ++pass) {
    co_await until([this, pass] { return kernel_.count("pages 2 0..end") == pass; });
    EXPECT_FALSE(at(2)->traffic().holds(first));
    answer_read(2, first);
    kernel_.let_go();
    kernel_.hold({pass == 1 ? "pages 2" : "pages 2 0..4096"});
  }
  // The third pass is the last one, and covers only the ranges that were read. New READs wait for it.
  co_await until([this] { return kernel_.count("pages 2 0..4096") == 1; });
  tasks_.spawn(read(InodeId(2), other));
  EXPECT_EQ(0, reads_);
  EXPECT_EQ(0, done_);
  kernel_.let_go();
  co_await until([this] { return done_ == 1 && reads_ == 1; });
}

TEST_F(NotifierTest, PagesThatAreReadMeanwhileAreDroppedAgainAndAtLastReadsWait) {
  make();
  run(read_during_passes());
  EXPECT_EQ((Calls{"pages 2 0..end", "pages 2 0..end", "pages 2 0..4096"}), kernel_.calls());
}

Task<void> NotifierTest::read_while_attributes_go() {
  co_await notifier_->forget_pages(InodeId(2));  // from now on, the kernel has no pages
  at(2)->told({.inode = InodeId(2)}, 1h);
  kernel_.forget_calls();
  kernel_.hold({"attributes 2"});
  tasks_.spawn(forget_pages(InodeId(2)));
  co_await until([this] { return kernel_.count("attributes 2") == 1; });
  at(2)->pages_given();
  answer_read(2, {0, 4096});
  kernel_.let_go();
  co_await until([this] { return done_ == 1; });
}

TEST_F(NotifierTest, PagesThatAreReadWhileOnlyAttributesGoAreDroppedToo) {
  make();
  run(read_while_attributes_go());
  EXPECT_EQ((Calls{"attributes 2", "pages 2 0..end"}), kernel_.calls());
}

Task<void> NotifierTest::read_that_the_pass_waits_for() {
  ByteRange first{0, 4096};
  kernel_.hold({"pages 2"});
  tasks_.spawn(forget_pages(InodeId(2)));
  for (size_t pass = 1; pass <= 2; ++pass) {
    co_await until([this, pass] { return kernel_.count("pages 2 0..end") == pass; });
    answer_read(2, first);
    kernel_.let_go();
    kernel_.hold({pass == 1 ? "pages 2" : "pages 2 0..4096"});
  }
  co_await until([this] { return kernel_.count("pages 2 0..4096") == 1; });
  tasks_.spawn(read(InodeId(2), first));
  // The notification does not return, because the kernel may be waiting for this READ.
  co_await until([this] { return reads_ == 1; });
  EXPECT_EQ(0, done_);
  kernel_.let_go();
  co_await until([this] { return done_ == 1; });
}

TEST_F(NotifierTest, AReadThatThePassMayBeWaitingForIsLetThrough) {
  make();
  run(read_that_the_pass_waits_for());
}

Task<void> NotifierTest::read_under_way_at_the_end() {
  InodeRef inode = at(2);
  std::optional<PageTraffic::Read> under_way;
  under_way.emplace(inode->traffic(), ByteRange{8192, 10'000});
  tasks_.spawn(forget_pages(InodeId(2)));
  // The pass may have been past this page when the READ arrived, so the page may contain old data.
  co_await until([this] { return kernel_.count("pages 2 8192..12288") > 0; });
  EXPECT_EQ(0, done_);
  under_way.reset();
  co_await until([this] { return done_ == 1; });
}

TEST_F(NotifierTest, AReadThatIsUnderWayAtTheEndOfAPassCounts) {
  make();
  run(read_under_way_at_the_end());
}

Task<void> NotifierTest::forget_pages_around_a_write() {
  InodeRef inode = at(2);
  PageTraffic::Write write(inode->traffic(), {4096, 8192 + 10}, world_.clock().now(), PageTraffic::WriteWay::kPages);
  kernel_.hold({"pages 2 8192..12288"});  // the kernel waits for a page that is not up to date
  co_await notifier_->forget_pages(InodeId(2));
  EXPECT_EQ((Calls{"pages 2 0..8192", "pages 2 12288..end", "pages 2 8192..12288"}), kernel_.calls());
}

TEST_F(NotifierTest, APageUnderAnOwnUnansweredWriteIsNotWaitedFor) {
  make();
  run(forget_pages_around_a_write());
  EXPECT_EQ(0, gave_up_);
}

class FolioTest : public NotifierTest {
 protected:
  FolioTest() : NotifierTest({.page_bytes = 4096, .folio_bytes_max = 16'384}) {}

  Task<void> forget_pages_around_a_folio() {
    InodeRef inode = at(2);
    PageTraffic::Write write(inode->traffic(), {0, 4096}, world_.clock().now(), PageTraffic::WriteWay::kPages);
    kernel_.hold({"pages 2 4096..8192", "pages 2 0..4096"});  // one folio
    co_await notifier_->forget_pages(InodeId(2));
    EXPECT_EQ((Calls{"pages 2 16384..end", "pages 2 8192..16384", "pages 2 4096..8192", "pages 2 0..4096"}),
              kernel_.calls());
  }

  // The kernel can hold a page after the answer to its READ, until the program that reads it runs again.
  Task<void> forget_pages_beside_one_that_is_held() {
    InodeRef inode = at(2);
    PageTraffic::Write part(inode->traffic(), {4096, 5000}, world_.clock().now(), PageTraffic::WriteWay::kPages);
    kernel_.hold({"pages 2 0..4096"});
    tasks_.spawn(forget_pages(InodeId(2)));
    co_await until([this] { return kernel_.count("pages 2 4096..8192") == 1; });
    (void)co_await tasks_.sleep_for(10ms);  // longer than the notifier's patience
    EXPECT_EQ(0, done_);
    kernel_.let_go();
    co_await until([this] { return done_ == 1; });
  }

  // One WRITE can hold two pages: the first and the last that it fills. It may wait for this recall.
  Task<void> forget_pages_around_two_that_a_write_holds() {
    InodeRef inode = at(2);
    PageTraffic::Write write(inode->traffic(), {6000, 9000}, world_.clock().now(), PageTraffic::WriteWay::kPages);
    kernel_.hold({"pages 2 8192..16384", "pages 2 4096..8192", "pages 2 8192..12288", "pages 2 0..8192"});
    co_await notifier_->forget_pages(InodeId(2));
    EXPECT_GE(kernel_.count("pages 2 0..4096"), 1u);
    EXPECT_GE(kernel_.count("pages 2 12288..16384"), 1u);
  }

  // Found by seed 20001501 with --kernel.
  Task<void> forget_pages_beside_one_written_back() {
    InodeRef inode = at(2);
    const TimePoint now = world_.clock().now();
    PageTraffic::Write part(inode->traffic(), {4096, 5000}, now, PageTraffic::WriteWay::kPages);
    PageTraffic::Write stored(inode->traffic(), {0, 4096}, now, PageTraffic::WriteWay::kMapped);
    kernel_.hold({"pages 2 0..4096"});
    tasks_.spawn(forget_pages(InodeId(2)));
    (void)co_await tasks_.sleep_for(20ms);  // longer than the notifier's patience
    stored.answered();
    kernel_.let_go();
    co_await until([this] { return done_ == 1; });
    EXPECT_EQ(1u, kernel_.count("pages 2 4096..8192"));
  }
};

TEST_F(FolioTest, APageBesideOneThatIsWrittenBackIsDropped) {
  make({.patience = 1ms});
  run(forget_pages_beside_one_written_back());
}

TEST_F(FolioTest, APageBesideOneThatIsHeldForAnotherReasonIsDropped) {
  make({.patience = 1ms});
  run(forget_pages_beside_one_that_is_held());
}

TEST_F(FolioTest, PagesAroundTwoThatAWriteHoldsAreDropped) {
  make({.patience = 1ms});
  run(forget_pages_around_two_that_a_write_holds());
  EXPECT_EQ(0, gave_up_);
}

TEST_F(FolioTest, UnderAnOwnUnansweredWriteIsNotWaitedForAndTheRestIsDropped) {
  make();
  run(forget_pages_around_a_folio());
  EXPECT_EQ(0, gave_up_);
}

Task<void> NotifierTest::forget_pages_while_a_write_comes() {
  kernel_.hold({"pages 2"});
  tasks_.spawn(forget_pages(InodeId(2)));
  co_await until([this] { return kernel_.calls().size() == 1; });
  InodeRef inode = at(2);
  PageTraffic::Write write(inode->traffic(), {100, 200}, world_.clock().now(), PageTraffic::WriteWay::kPages);
  co_await until([this] { return kernel_.calls().size() == 2; });
  EXPECT_EQ("pages 2 4096..end", kernel_.calls().back());
  EXPECT_EQ(0, done_);
  kernel_.let_go();
  co_await until([this] { return done_ == 1; });
  EXPECT_EQ(1u, kernel_.count("pages 2 0..4096"));
}

TEST_F(NotifierTest, ANotificationBehindAWriteThatCameIsLeftAlone) {
  make();
  run(forget_pages_while_a_write_comes());
}

TEST_F(NotifierTest, OneThatIsStuckEndsTheConnectionOnce) {
  make({.log_after = 10ms, .give_up_after = 50ms});
  kernel_.hold({"pages 2"});
  run(forget_pages(InodeId(2)));
  EXPECT_EQ(1, gave_up_);
}

// ---- names

Task<void> NotifierTest::forget_names() {
  at(2)->name_time(10s);
  co_await notifier_->forget_name(InodeId(3), "x");  // the kernel has no names of this directory
  EXPECT_EQ(Calls{"attributes 3"}, kernel_.calls());
  co_await notifier_->forget_name(InodeId(2), "x");
  EXPECT_EQ((Calls{"attributes 3", "attributes 2", "entry 2 x"}), kernel_.calls());
  // After a conflict, names get no timeout for a while.
  EXPECT_EQ(0ns, at(2)->name_time(10s));
}

TEST_F(NotifierTest, ANameIsForgottenIfTheKernelMayHoldIt) {
  make();
  run(forget_names());
}

TEST_F(NotifierTest, AllNamesOfADirectoryAreForgottenByTheEpoch) {
  make();
  at(2)->name_time(10s);
  run(notifier_->forget_names(InodeId(2)));
  EXPECT_EQ(1u, kernel_.count("epoch"));
}

Task<void> NotifierTest::forget_name_while_changing() {
  at(2)->name_time(10s);
  OwnChange change(at(2));
  TimePoint until = at(2)->names_until();
  co_await notifier_->forget_name(InodeId(2), "x");
  EXPECT_EQ(0u, kernel_.count("entry 2 x"));
  if (kernel_.count("epoch") == 0) EXPECT_GE(world_.clock().now(), until);
}

TEST_F(NotifierTest, WhileAnOwnChangeIsUnderWayNamesAreForgottenByTheEpoch) {
  make();
  run(forget_name_while_changing());
  EXPECT_EQ(1u, kernel_.count("epoch"));
}

TEST_F(NotifierTest, WithoutAnEpochTheTimeoutsThatWereGivenAreWaitedFor) {
  kernel_.has_epoch(false);
  make();
  run(forget_name_while_changing());  // without an epoch, names get at most 250 ms
  EXPECT_EQ(0u, kernel_.count("epoch"));
}

Task<void> NotifierTest::forget_name_and_a_change_comes() {
  at(2)->name_time(10s);
  kernel_.hold({"entry 2"});
  tasks_.spawn(forget_name(InodeId(2), "x"));
  co_await until([this] { return kernel_.count("entry 2 x") == 1; });
  EXPECT_EQ(0, done_);
  std::optional<OwnChange> change(at(2));
  co_await until([this] { return done_ == 1; });
  EXPECT_EQ(1u, kernel_.count("epoch"));
  // Later notifications must not wait for the one that is stuck.
  change.reset();
  EXPECT_EQ(0u, kernel_.count("entry 2 y"));
  co_await notifier_->forget_name(InodeId(2), "y");
  EXPECT_EQ(0u, kernel_.count("entry 2 y"));
}

TEST_F(NotifierTest, ANotificationBehindAChangeThatCameIsLeftAlone) {
  make();
  run(forget_name_and_a_change_comes());
}

Task<void> NotifierTest::begin_to_drop_two_names() {
  kernel_.hold({"entry 2"});
  co_await notifier_->forget_name(InodeId(2), "x");
  co_await notifier_->forget_name(InodeId(2), "y");
  co_await until([this] { return kernel_.count("entry 2 x") == 1; });
}

// Another mount may have removed a name when this one no longer had a lease on the directory. Found by simulation seed
// 20019989 with --kernel --names.
TEST_F(NotifierTest, ARemovedFileIsDroppedUnderAllNamesThatTheKernelMayHave) {
  make();
  Attributes file{.inode = InodeId(3), .nlink = 2};
  for (const char* name : {"a", "b", "a", "b"})
    at(3)->named(file, InodeId(2), name);
  file.nlink = 1;
  at(3)->named(file, InodeId(2), "c");
  kernel_.answer(-EINVAL);  // the kernel cannot drop inodes
  run(notifier_->drop_removed({InodeId(3)}));
  EXPECT_EQ((Calls{"inodes 1", "entry 2 a", "entry 2 b", "entry 2 c"}), kernel_.calls());
}

// As in a simulated crash. Found by simulation seed 20013439 with --kernel --names.
TEST_F(NotifierTest, MayBeDestroyedWhileOneNameWaitsForAnother) {
  kernel_.has_epoch(false);
  make();
  loop_.run(begin_to_drop_two_names());
  notifier_.reset();
}

Task<void> NotifierTest::forget_name_under_way_listing() {
  std::shared_ptr<OpenDirectory> open = directories_.find(directories_.open(at(2)));
  at(2)->name_time(10s);
  open->plus_given(world_.clock().now());
  OwnChange change(at(2));
  co_await notifier_->forget_name(InodeId(2), "x");
  EXPECT_EQ(2u, kernel_.count("epoch"));
  EXPECT_TRUE(open->plus_taken());
  EXPECT_FALSE(open->plus_taken());
}

TEST_F(NotifierTest, NamesOfAListingThatTheKernelMayStillTakeInAreForgottenAfterIt) {
  make();
  run(forget_name_under_way_listing());
}

// The kernel knows inode 4 under two names, and others under one.
Task<void> NotifierTest::forget_owner_of(InodeId inode) {
  Attributes file{.inode = inode, .nlink = 2};
  inodes_.get(inode)->named(file, InodeId(2), "a");
  if (inode == InodeId(4)) inodes_.get(inode)->named(file, InodeId(2), "b");
  at(2)->name_time(300ms);
  TimePoint until = at(2)->names_until();
  co_await notifier_->forget_owner(inode);
  if (kernel_.count("epoch") == 0 && kernel_.calls().size() == 1) EXPECT_GE(world_.clock().now(), until);
  EXPECT_TRUE(inodes_.get(inode)->owner_changed());
}

TEST_F(NotifierTest, WhoseOwnerChangesIsLookedUpAgain) {
  make();
  run(forget_owner_of(InodeId(3)));
  EXPECT_EQ((Calls{"attributes 3", "expire 2 a"}), kernel_.calls());
}

TEST_F(NotifierTest, WhoseOwnerChangesAndHasSeveralNamesIsLookedUpAgainByAnyOfThem) {
  make();
  run(forget_owner_of(InodeId(4)));
  EXPECT_EQ((Calls{"attributes 4", "epoch"}), kernel_.calls());
}

TEST_F(NotifierTest, WhoseOwnerChangesAndWasRenamedIsLookedUpAgainByTheEpoch) {
  make();
  at(3)->attributes_forgotten();
  kernel_.answer(-ENOENT);
  run(forget_owner_of(InodeId(3)));
  EXPECT_EQ((Calls{"expire 2 a", "epoch"}), kernel_.calls());
}

TEST_F(NotifierTest, WithoutAnEpochTheNamesOfWhoseOwnerChangesAreWaitedFor) {
  kernel_.has_epoch(false);
  make();
  run(forget_owner_of(InodeId(4)));
  EXPECT_EQ(Calls{"attributes 4"}, kernel_.calls());
}

Task<void> NotifierTest::forget_all() {
  for (uint64_t i = 3; i < 10; ++i)
    at(i)->attributes_forgotten();
  at(4)->name_time(300ms);
  TimePoint until = inodes_.all_names_until();
  co_await notifier_->forget_everything();
  if (kernel_.count("epoch") == 0) EXPECT_GE(world_.clock().now(), until);
  Calls calls = kernel_.calls();
  std::erase(calls, "epoch");
  std::ranges::sort(calls);
  Calls expected;
  for (uint64_t i = 2; i < 10; ++i)
    expected.push_back("pages " + std::to_string(i) + " 0..end");
  EXPECT_EQ(expected, calls);
}

TEST_F(NotifierTest, EverythingIsForgottenOnce) {
  make();
  run(forget_all());
  EXPECT_EQ(1u, kernel_.count("epoch"));
}

TEST_F(NotifierTest, EverythingIsForgottenWithoutAnEpochToo) {
  kernel_.has_epoch(false);
  make();
  run(forget_all());
}

}  // namespace
}  // namespace cairn
