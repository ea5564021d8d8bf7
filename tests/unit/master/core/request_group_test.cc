#include "master/core/request_group.h"

#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <vector>

#include "common/runtime/task_group.h"
#include "tests/unit/common/runtime/manual_loop.h"

namespace cairn {
namespace {

class RequestGroupTest : public ::testing::Test {
 protected:
  Task<int> request(Future<int> value) {
    const Result<int> arrived = co_await std::move(value);
    ++continued_;
    co_return arrived.value_or(-1);
  }
  Task<void> call(Future<int> value) {
    const std::optional<int> answer = co_await group_->run(request(std::move(value)));
    answers_.push_back(answer);
  }

  ManualLoop loop_;
  Promise<int> value_{loop_};
  int continued_ = 0;
  std::vector<std::optional<int>> answers_;
  std::unique_ptr<RequestGroup> group_ = std::make_unique<RequestGroup>(loop_);
  std::unique_ptr<TaskGroup> callers_ = std::make_unique<TaskGroup>(loop_, loop_);
};

TEST_F(RequestGroupTest, RequestThatDoesNotWaitIsAnsweredImmediately) {
  value_.set(7);
  callers_->spawn(call(value_.future()));
  EXPECT_EQ(answers_, std::vector{std::optional(7)});
}

TEST_F(RequestGroupTest, RequestDoesNotContinueAfterTheGroupEvenIfItWasAlreadyWoken) {
  callers_->spawn(call(value_.future()));
  value_.set(7);
  group_.reset();
  EXPECT_TRUE(answers_.empty());  // the destructor runs no caller
  loop_.drain();
  EXPECT_EQ(continued_, 0);
  EXPECT_EQ(answers_, std::vector{std::optional<int>()});
}

TEST_F(RequestGroupTest, CallerMayBeDestroyedBeforeTheGroup) {
  callers_->spawn(call(value_.future()));
  callers_.reset();
  group_.reset();
  loop_.drain();
  EXPECT_TRUE(answers_.empty());
}

TEST_F(RequestGroupTest, CallerMayBeDestroyedBeforeItLearnsOfTheEnd) {
  callers_->spawn(call(value_.future()));
  group_.reset();
  callers_.reset();
  loop_.drain();
  EXPECT_TRUE(answers_.empty());
}

}  // namespace
}  // namespace cairn
