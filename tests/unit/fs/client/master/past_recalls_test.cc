#include "fs/client/master/past_recalls.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr InodeId kRecalled{10};
constexpr InodeId kOtherInode{11};
constexpr TimePoint kStart{1000s};

TEST(PastRecalls, CoverWhatWasGrantedBefore) {
  PastRecalls past;
  past.note(kRecalled, {.term = 5, .sequence = 7}, kStart);
  EXPECT_TRUE(past.covers(kRecalled, {.term = 5, .sequence = 6}));
  EXPECT_TRUE(past.covers(kRecalled, {.term = 5, .sequence = 7}));
  EXPECT_TRUE(past.covers(kRecalled, {.term = 4, .sequence = 9}));
  EXPECT_FALSE(past.covers(kRecalled, {.term = 5, .sequence = 8}));
  EXPECT_FALSE(past.covers(kRecalled, {.term = 6, .sequence = 1}));
  EXPECT_FALSE(past.covers(kOtherInode, {.term = 5, .sequence = 6}));
  EXPECT_EQ(past.last(kRecalled), 7u);
  EXPECT_EQ(past.last(kOtherInode), 0u);
}

TEST(PastRecalls, AreForgottenWhenNoAnswerCanBeThatLate) {
  PastRecalls past;
  past.note(kRecalled, {.term = 5, .sequence = 7}, kStart);
  past.note(kOtherInode, {.term = 5, .sequence = 8}, kStart + 1s);
  past.note(kRecalled, {.term = 5, .sequence = 9}, kStart + 2s);
  past.forget_before(kStart + 2s);
  EXPECT_TRUE(past.covers(kRecalled, {.term = 5, .sequence = 8}));
  EXPECT_FALSE(past.covers(kOtherInode, {.term = 5, .sequence = 7}));
  past.forget_before(kStart + 3s);
  EXPECT_FALSE(past.covers(kRecalled, {.term = 5, .sequence = 8}));
}

}  // namespace
}  // namespace cairn
