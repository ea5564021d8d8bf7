// tests/sim/known_size_test.cc compares the class with a simulated kernel.
#include "fs/fuse/caches/kernel_size.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

using namespace std::chrono_literals;

class KernelSizeTest : public ::testing::Test {
 protected:
  static constexpr KernelPages kPages{};
  static constexpr ByteRange kFirstPage{0, 4096};
  static constexpr TimePoint kNow = TimePoint() + 1h;
  static constexpr LateAnswer kSetattr{.size = 100, .until = kNow + 200ms};
  static constexpr LateAnswer kLink{.size = 100, .until = kNow + 200ms, .directory = InodeId(7)};

  KernelSizeTest() { size_.told(100, kPages); }

  KernelSize size_;
};

TEST_F(KernelSizeTest, TheKernelMayIgnoreAnAnswerButNotANotice) {
  size_.told(200, kPages);
  EXPECT_TRUE(size_.may_end_before(200));
  size_.set_extending(true);
  size_.set(200);
  EXPECT_TRUE(size_.may_end_before(200));
  size_.set_extending(false);
  EXPECT_FALSE(size_.may_end_before(200));
}

TEST_F(KernelSizeTest, AShortReadLeavesTheSizeKnownOnlyIfItCannotChangeIt) {
  size_.read_answered(kFirstPage, 200);
  EXPECT_EQ(size_.last(), 100U);
  size_.read_answered(kFirstPage, 50);
  EXPECT_FALSE(size_.last());
  size_.written(8192, 1);
  size_.told(100, kPages);  // the kernel may ignore this smaller size
  size_.read_answered(kFirstPage, 200);
  EXPECT_FALSE(size_.last());
}

TEST_F(KernelSizeTest, TheLastPageHasDataPastTheSizeUntilATruncation) {
  size_.read_answered(kFirstPage, 200);
  size_.told(100, kPages);
  size_.write_arrived({0, 100}, true, kPages);
  EXPECT_EQ(size_.cleared_end(), 200U);
  size_.cleared_page_dropped(200);
  size_.write_arrived({100, 110}, false, kPages);  // leaves no gap
  EXPECT_EQ(size_.cleared_end(), 0U);
  size_.set(50);
  size_.tail_cleared(kFileEnd);
  EXPECT_EQ(size_.cleared_end(), 0U);
}

TEST_F(KernelSizeTest, TheAnswerToALinkClearsWhatAReadHasBroughtMeanwhile) {
  KernelSize size;
  size.set(300);
  size.told(100, KernelPages());  // ignored, perhaps
  size.will_be_replaced();
  size.read_answered(kFirstPage, 400);
  EXPECT_EQ(size.cleared_end(), 100U);
}

// Found by `cairn_sim --kernel --elections --restarts --seed 987172565`.
TEST_F(KernelSizeTest, ASecondSuccessorLearnsOfDataPastTheSize) {
  KernelSize inherited(200);
  EXPECT_FALSE(inherited.has_hidden_tail());
  inherited.read_answered(kFirstPage, 200);
  EXPECT_TRUE(inherited.has_hidden_tail());
  inherited.pages_dropped();
  EXPECT_FALSE(inherited.has_hidden_tail());
}

TEST_F(KernelSizeTest, AWriteBackLeavesOutTheKernelsZerosUntilThePageIsReadAgain) {
  const auto left_out = [this](const std::string& stored) {
    const ByteRange range = size_.cleared_in(0, stored + std::string(4096 - stored.size(), '\0'));
    return range.begin < range.end ? std::to_string(range.begin) + "-" + std::to_string(range.end) : "";
  };
  size_.read_answered(kFirstPage, 200);
  size_.told(100, kPages);
  EXPECT_EQ(left_out("x"), "");
  size_.tail_cleared(kFileEnd);
  size_.set(150);
  size_.write_arrived({0, 150}, true, kPages);  // the kernel has cleared the page before it got that size
  EXPECT_EQ(left_out("x"), "100-200");
  EXPECT_EQ(left_out(std::string(150, 'x')), "150-200");
  EXPECT_EQ(left_out(std::string(300, 'x')), "");
  size_.read_answered(kFirstPage, 4096);
  EXPECT_EQ(left_out("x"), "");
}

TEST_F(KernelSizeTest, AnAnswerWithAnotherSizeMayClearWhatALaterReadBrings) {
  for (const uint64_t told : {50, 150}) {
    KernelSize size = size_;
    size.told(told, kPages);
    size.read_answered(kFirstPage, 200);
    EXPECT_EQ(size.cleared_end(), told);
  }
  size_.read_answered(kFirstPage, 200);
  EXPECT_EQ(size_.cleared_end(), 0U);
}

TEST_F(KernelSizeTest, GrowthWaitsForAReadOnlyAfterAnAnswerWithAnotherSize) {
  size_.grows_during_read(5000, kPages);
  EXPECT_EQ(size_.cleared_end(), 0U);
  size_.told(150, kPages);
  size_.grows_during_read(150, kPages);
  EXPECT_EQ(size_.cleared_end(), 0U);
  size_.grows_during_read(5000, kPages);
  EXPECT_EQ(size_.cleared_end(), 150U);
}

TEST_F(KernelSizeTest, OnlyTheWritingThreadKnowsThatItsCallHasEnded) {
  size_.written(200, 7);
  EXPECT_FALSE(size_.is_being_written_to(200, 7));
  EXPECT_TRUE(size_.is_being_written_to(200, 8));
  size_.set(200);
  size_.written(50, 7);
  EXPECT_FALSE(size_.is_being_written_to(200, 8));
}

TEST_F(KernelSizeTest, ASetattrDelaysOnlyALargerSizeOfAFileThatMayBeMapped) {
  size_.answered_late(kSetattr);
  EXPECT_EQ(size_.late_before(101, true, kNow), kSetattr);
  EXPECT_FALSE(size_.late_before(101, false, kNow));
  EXPECT_FALSE(size_.late_before(100, true, kNow));
  EXPECT_FALSE(size_.late_before(101, true, kSetattr.until));
}

TEST_F(KernelSizeTest, ALinkDelaysEveryOtherSize) {
  size_.answered_late(kLink);
  size_.read_answered(kFirstPage, 50);
  EXPECT_EQ(size_.late_before(50, false, kNow), kLink);
  EXPECT_EQ(size_.late_before(101, false, kNow), kLink);
  EXPECT_FALSE(size_.late_before(100, false, kNow));
}

TEST_F(KernelSizeTest, OnlyTheFilesLockOrAWaitForThatAnswerProvesItApplied) {
  size_.answered_late(kLink);
  size_.write_arrived(kFirstPage, true, kPages);
  size_.applied(kSetattr);
  EXPECT_EQ(size_.late_before(101, true, kNow), kLink);
  size_.write_arrived(kFirstPage, false, kPages);
  EXPECT_FALSE(size_.late_before(101, true, kNow));
}

TEST_F(KernelSizeTest, ARollbackFollowsTheLastPartOfAFailedWrite) {
  size_.o_direct_write_ended(kNow, true, kNow + 1s);
  size_.o_direct_write_ended(kNow, false, kNow + 1min);
  EXPECT_TRUE(size_.take_o_direct_failure(kNow + 1min));
  size_.o_direct_write_ended(kNow + 1min, false, kNow + 1min);
  EXPECT_FALSE(size_.take_o_direct_failure(kNow + 1min));
}

TEST_F(KernelSizeTest, OnlyANoticeOutlastsTheKernelsInode) {
  size_.set_extending(true);
  size_.forgotten();
  EXPECT_TRUE(size_.extending());
  EXPECT_FALSE(size_.last());
}

}  // namespace
}  // namespace cairn
