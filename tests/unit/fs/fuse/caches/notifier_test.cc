#include "fs/fuse/caches/notifier.h"

#include <algorithm>
#include <cerrno>
#include <deque>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>
#include <utility>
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
    notifier_ = std::make_unique<Notifier>(world_, kernel_, inodes_, [this] { give_up(); }, options);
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

  Task<void> others_go_on();
  Task<void> forget_unknown();
  Task<void> forget_attributes_on_their_way();
  Task<void> read_during_passes();
  Task<void> read_while_attributes_go();
  Task<void> read_that_the_pass_waits_for();
  Task<void> read_without_pause();
  Task<void> read_under_way_at_the_end();
  Task<void> forget_pages_around_a_write();
  Task<void> forget_pages_while_a_write_comes();
  Task<void> work_beside_many_writes();
  Task<void> drop_behind_a_slow_read();

  SimulatedLoop loop_;
  World& world_;
  TwinKernel kernel_;
  KernelInodes inodes_;
  std::unique_ptr<Notifier> notifier_;
  int gave_up_ = 0;
  int done_ = 0;
  int reads_ = 0;
  bool is_blocked_ = false;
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

// In each pass, two pages are read. Then the program asks for the first one again, and the kernel holds that page.
Task<void> NotifierTest::read_without_pause() {
  kernel_.hold({"pages 2"});
  tasks_.spawn(forget_pages(InodeId(2)));
  for (size_t pass = 1; pass <= 3; ++pass) {
    co_await until([this, pass] { return kernel_.calls().size() == pass; });
    answer_read(2, {0, 8192});
    kernel_.let_go();
    kernel_.hold({"pages 2 0.."});
  }
  tasks_.spawn(read(InodeId(2), {0, 4096}));
  co_await until([this] { return done_ == 1 && reads_ == 1; });
}

TEST_F(NotifierTest, AProgramThatKeepsReadingDoesNotProlongThePasses) {
  make();
  run(read_without_pause());
  EXPECT_EQ((Calls{"pages 2 0..end", "pages 2 0..end", "pages 2 0..8192", "pages 2 4096..8192"}), kernel_.calls());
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

// Each of these files has a WRITE that fills a page in part, and waits for another mount.
Task<void> NotifierTest::work_beside_many_writes() {
  constexpr uint64_t kFirst = 100, kFiles = 3 * kNotificationsAtOnce;
  std::deque<InodeRef> files;
  std::deque<PageTraffic::Write> writes;
  Calls held;
  for (uint64_t i = kFirst; i < kFirst + kFiles; ++i) {
    const InodeRef& file = files.emplace_back(at(i));
    inodes_.looked_up(*file, FileType::kRegular);
    file->pages_given();
    writes.emplace_back(file->traffic(), ByteRange{100, 200}, world_.clock().now(), PageTraffic::WriteWay::kPages);
    held.push_back("pages " + std::to_string(i) + " 0..4096");
  }
  kernel_.hold(held);
  for (const InodeRef& file : files)
    tasks_.spawn(forget_pages(file->id()));
  co_await until([&] { return std::cmp_equal(done_, kFiles); });
  for (const std::string& call : held)
    EXPECT_EQ(1u, kernel_.count(call)) << "the kernel does not hold a page that is up to date";
  const bool extended = co_await notifier_->sizes().extend(at(2), 10'000);
  EXPECT_TRUE(extended);
  EXPECT_EQ("size 2 10000", kernel_.calls().back());
}

TEST_F(NotifierTest, AnyNumberOfBlockedOnesSuppressesNoOther) {
  make();
  run(work_beside_many_writes());
}

Task<void> NotifierTest::drop_behind_a_slow_read() {
  const InodeRef inode = at(2);
  const PageTraffic::Read read(inode->traffic(), {0, 4096});
  kernel_.hold({"pages 2"});
  tasks_.spawn(notifier_->drop_range(inode, {0, 8192}));
  (void)co_await tasks_.sleep_for(3s);
  EXPECT_EQ(1u, notifier_->under_way());
  EXPECT_TRUE(is_blocked_);
  kernel_.let_go();
  co_await until([this] { return notifier_->under_way() == 0 && !is_blocked_; });
}

TEST_F(NotifierTest, OneForARangeOutwaitsAReadAndReportsThatItBlocks) {
  make({.awaits_handover = [](InodeId) { return true; },
        .tell_blocked = [this](bool is_blocked) { is_blocked_ = is_blocked; }});
  run(drop_behind_a_slow_read());
}

TEST_F(NotifierTest, OneThatIsStuckEndsTheConnectionOnce) {
  make({.log_after = 10ms, .give_up_after = 50ms});
  kernel_.hold({"pages 2"});
  run(forget_pages(InodeId(2)));
  EXPECT_EQ(1, gave_up_);
}

TEST_F(NotifierTest, OnlyAHandoverOfItsOwnFileExcusesOneThatIsStuck) {
  const TimePoint began = world_.clock().now();
  const auto awaits = [&](InodeId inode) { return inode == InodeId(3) || world_.clock().now() < began + 1s; };
  make({.log_after = 10ms, .give_up_after = 50ms, .awaits_handover = awaits});
  kernel_.hold({"pages 2"});
  run(forget_pages(InodeId(2)));
  EXPECT_EQ(1, gave_up_);
  EXPECT_GT(world_.clock().now() - began, 1s);
}

// ---- names

class NameRecallsTest : public NotifierTest {
 protected:
  static constexpr InodeId kDirectory{2}, kFile{3};

  // The kernel receives a name with a timeout. Returns when that ends.
  TimePoint give(const std::string& name, InodeId inode = kFile, bool renews = false, Duration time = 250ms) {
    inodes_.get(inode)->named({.inode = inode, .nlink = 2}, kDirectory, name);
    at(2)->name_timed(name, time, renews);
    at(2)->attributes_forgotten();
    return at(2)->names().timeout_of(name).until;
  }
  TimePoint now() { return world_.clock().now(); }

  Task<void> recall_while_a_change_comes() {
    const TimePoint until = give("x");
    give("y");
    kernel_.hold({"expire 2"});
    tasks_.spawn(forget_name(kDirectory, "x"));
    co_await this->until([this] { return kernel_.count("expire 2 x") == 1; });
    std::optional<OwnChange> change(at(2));
    co_await this->until([this] { return done_ == 1; });
    EXPECT_GE(now(), until);
    change.reset();
    // Later notifications must not wait for the one that is stuck.
    give("y");
    co_await notifier_->forget_name(kDirectory, "y");
    EXPECT_EQ(0u, kernel_.count("expire 2 y"));
  }
  Task<void> begin_to_recall_two_names() {
    kernel_.hold({"expire 2"});
    for (const char* name : {"x", "y"}) {
      give(name);
      tasks_.spawn(forget_name(kDirectory, name));
    }
    co_await until([this] { return kernel_.count("expire 2 x") == 1; });
  }
  // Runs a recall, and returns how long it has taken.
  Duration recall(Task<void> work) {
    const TimePoint before = now();
    loop_.run(std::move(work));
    return now() - before;
  }
  void SetUp() override { make(); }
  void TearDown() override {
    run(until([] { return true; }));
  }
};

TEST_F(NameRecallsTest, OnlyANameWithARunningTimeoutNeedsANotification) {
  give("x");
  EXPECT_EQ(0s, recall(notifier_->forget_name(kDirectory, "new")));
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(0s, recall(notifier_->forget_name(kDirectory, "x")));
  EXPECT_EQ(Calls{"expire 2 x"}, kernel_.calls());
  EXPECT_EQ(0ns, at(2)->name_time(10s));  // for a while after a conflict
}

TEST_F(NameRecallsTest, AnOldKernelGetsNoNotificationAndTheTimeoutIsAwaited) {
  kernel_.can_expire(false);
  const TimePoint until = give("x");
  recall(notifier_->forget_name(kDirectory, "x"));
  EXPECT_EQ(until, now());
  EXPECT_EQ(Calls{}, kernel_.calls());
}

TEST_F(NameRecallsTest, ANotificationWaitsUntilTheKernelHasRenewedTheName) {
  give("x", kFile, true);
  EXPECT_EQ(KernelInode::kTakenWithin, recall(notifier_->forget_name(kDirectory, "x")));
  EXPECT_EQ(Calls{"expire 2 x"}, kernel_.calls());
}

TEST_F(NameRecallsTest, ANameThatTheKernelMayBeAboutToAddIsRecalledAgain) {
  give("x");
  kernel_.answer(-ENOENT);
  EXPECT_EQ(KernelInode::kTakenWithin, recall(notifier_->forget_name(kDirectory, "x")));
  EXPECT_EQ(2u, kernel_.count("expire 2 x"));
}

TEST_F(NameRecallsTest, DuringAnOwnChangeTheTimeoutIsAwaited) {
  const TimePoint until = give("x");
  const OwnChange change(at(2));
  recall(notifier_->forget_name(kDirectory, "x"));
  EXPECT_EQ(until, now());
  EXPECT_EQ(Calls{}, kernel_.calls());
}

TEST_F(NameRecallsTest, ANotificationBehindAChangeThatCameIsLeftAlone) {
  recall(recall_while_a_change_comes());
}

TEST_F(NameRecallsTest, AllNamesOfADirectoryAreRecalledOneByOne) {
  give("x", kFile, false, 5s);
  give("y", InodeId(4), false, 5s);
  EXPECT_EQ(0s, recall(notifier_->forget_names(kDirectory)));
  EXPECT_EQ((Calls{"expire 2 x", "expire 2 y"}), kernel_.calls());
}

TEST_F(NameRecallsTest, AllNamesOfAFileAreRecalledWhenItsOwnerChanges) {
  give("x");
  give("y");
  give("other", InodeId(4));
  EXPECT_EQ(0s, recall(notifier_->forget_owner(kFile)));
  EXPECT_EQ((Calls{"attributes 3", "expire 2 x", "expire 2 y"}), kernel_.calls());
  EXPECT_TRUE(at(3)->owner_changed());
}

TEST_F(NameRecallsTest, NamesThatAreNotStoredAreAwaitedWhenTheOwnerChanges) {
  const TimePoint until = give("first");
  for (size_t i = 0; i <= KernelInode::kEarlierNamesMax; ++i)
    at(3)->named({.inode = kFile, .nlink = 9}, kDirectory, std::to_string(i));
  recall(notifier_->forget_owner(kFile));
  EXPECT_EQ(until, now());
}

// Another mount may have removed a name when this one no longer had a lease on the directory. Found by simulation seed
// 20019989 with --kernel --names.
TEST_F(NameRecallsTest, ARemovedFileIsDroppedUnderAllNamesThatStillBelongToIt) {
  for (const char* name : {"a", "b", "reused", "a", "b", "c"})
    give(name);
  give("reused", InodeId(4));
  kernel_.answer(-EINVAL);  // the kernel cannot drop inodes
  recall(notifier_->drop_removed({kFile}));
  EXPECT_EQ((Calls{"inodes 1", "entry 2 a", "entry 2 b", "entry 2 c"}), kernel_.calls());
}

TEST_F(NameRecallsTest, EverythingIsForgottenOnceAndNoNameIsDropped) {
  for (uint64_t i = 3; i < 10; ++i)
    at(i)->attributes_forgotten();
  const TimePoint until = give("x");
  recall(notifier_->forget_everything());
  EXPECT_EQ(until, now());
  Calls calls = kernel_.calls(), expected;
  std::ranges::sort(calls);
  for (uint64_t i = 2; i < 10; ++i)
    expected.push_back("pages " + std::to_string(i) + " 0..end");
  EXPECT_EQ(expected, calls);
}

TEST_F(NameRecallsTest, LongTimeoutsAreEndedWhenEverythingIsForgotten) {
  give("x", kFile, false, 5s);
  EXPECT_EQ(0s, recall(notifier_->forget_everything()));
  EXPECT_EQ(1u, kernel_.count("expire 2 x"));
}

// As in a simulated crash. Found by simulation seed 20013439 with --kernel --names.
class NameRecallsCrashTest : public NameRecallsTest {
  void TearDown() override {}
};
TEST_F(NameRecallsCrashTest, MayBeDestroyedWhileOneNameWaitsForAnother) {
  loop_.run(begin_to_recall_two_names());
  EXPECT_EQ(0, done_);
}

}  // namespace
}  // namespace cairn
