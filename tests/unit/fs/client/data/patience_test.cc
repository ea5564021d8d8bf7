#include "fs/client/data/patience.h"

#include <concepts>
#include <gtest/gtest.h>
#include <optional>

#include "tests/unit/common/runtime/manual_loop.h"

namespace cairn {
namespace {

static_assert(!std::constructible_from<TimePoint, Deadline> && !std::totally_ordered<Deadline>);

class PatienceTest : public testing::Test {
 protected:
  using Outcome = std::optional<Result<void>>;
  void begin_wait(Deadline deadline, Outcome* outcome) { tasks_.spawn(keep(hard_.wait(never_, deadline), outcome)); }

  ManualLoop loop_;
  Patience hard_{loop_, 60s, true};
  Condition never_{loop_};
  Mutex mutex_{loop_};
  Outcome first_, second_;
  std::optional<Result<Semaphore::Permit>> holder_, waiter_;
  TaskGroup tasks_{loop_, loop_};
};

TEST_F(PatienceTest, AWaitEndsWhenItsRequestIsAbandonedOrOneTimeoutAfterSoftening) {
  begin_wait(hard_.deadline(2), &first_);
  begin_wait(hard_.deadline(2).for_request(0), &second_);
  loop_.advance(1000s);
  EXPECT_FALSE(first_ || second_);
  hard_.abandon(2);
  loop_.advance(0s);
  EXPECT_TRUE(first_ && first_->failed_with(ErrorCode::kTimeout));
  hard_.soften();
  loop_.advance(59s);
  EXPECT_FALSE(second_);
  loop_.advance(1s);
  EXPECT_TRUE(second_ && second_->failed_with(ErrorCode::kTimeout));
}

TEST_F(PatienceTest, AnAbandonedRequestGetsAFreeMutexButDoesNotWaitForIt) {
  hard_.abandon(2);
  tasks_.spawn(keep(hard_.acquire(mutex_, 1, hard_.deadline(2)), &holder_));
  tasks_.spawn(keep(hard_.acquire(mutex_, 1, hard_.deadline(2)), &waiter_));
  loop_.advance(0s);
  EXPECT_TRUE(holder_ && holder_->has_value());
  EXPECT_TRUE(waiter_ && waiter_->failed_with(ErrorCode::kTimeout));
}

TEST_F(PatienceTest, OnlyATimeLimitsAPatientDeadline) {
  EXPECT_TRUE(hard_.deadline().at_most(kNever).is_patient());
  begin_wait(hard_.deadline().at_most(loop_.now() + 1s), &first_);
  loop_.advance(1s);
  EXPECT_TRUE(first_ && first_->failed_with(ErrorCode::kTimeout));
}

}  // namespace
}  // namespace cairn
