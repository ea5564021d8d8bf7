#include "common/runtime/causes.h"

#include <gtest/gtest.h>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "tests/unit/common/runtime/manual_loop.h"

namespace cairn {
namespace {

class CausesOfWaits : public testing::Test {
 protected:
  Task<void> wait_for(WaitKind kind, Duration time) {
    const NamedWait wait(loop_.causes(), loop_);
    (void)co_await tasks_.sleep_for(time);
    wait.end(kind);
  }
  Task<void> sync_and_commit() {
    co_await wait_for(WaitKind::kDisk, 30ms);
    co_await wait_for(WaitKind::kLog, 10ms);
    done_.notify_all();
  }
  Task<void> call_that_waits_for_it() {
    const TimePoint began = loop_.now();
    co_await done_.wait();
    waits_ = loop_.causes().explain(began, loop_.now());
  }
  Task<void> call_that_sleeps() {
    const TimePoint began = loop_.now();
    (void)co_await tasks_.sleep_for(50ms);
    waits_ = loop_.causes().explain(began, loop_.now());
  }
  std::vector<Wait> explain(Causes::Event event, Duration since = {}) {
    const TimePoint begin = event.begin + since;
    const TimePoint end = event.end;
    const Causes::Scope scope(loop_.causes(), loop_.causes().add(std::move(event)));
    return loop_.causes().explain(begin, end);
  }
  Causes::Event remote_call(uint32_t remote_us, std::string reported) const {
    return {.begin = loop_.now(),
            .end = loop_.now() + 1000us,
            .kind = WaitKind::kNetwork,
            .name = std::make_shared<std::string>("head"),
            .remote_us = remote_us,
            .reported = std::move(reported)};
  }

  ManualLoop loop_;
  Condition done_{loop_};
  std::vector<Wait> waits_;
  TaskGroup tasks_{loop_, loop_};
};

TEST_F(CausesOfWaits, ACallGetsTheStepsOfABackgroundTaskSinceItBegan) {
  tasks_.spawn(sync_and_commit());
  loop_.advance(5ms);
  tasks_.spawn(call_that_waits_for_it());
  loop_.advance(1s);
  EXPECT_EQ(waits_, (std::vector<Wait>{{.kind = WaitKind::kDisk, .time_us = 25'000},
                                       {.kind = WaitKind::kLog, .time_us = 10'000}}));
}

TEST_F(CausesOfWaits, UnrelatedWorkIsNotBlamed) {
  tasks_.spawn(sync_and_commit());
  tasks_.spawn(call_that_sleeps());
  loop_.advance(1s);
  EXPECT_EQ(waits_, (std::vector<Wait>{{.kind = WaitKind::kOther, .time_us = 50'000}}));
}

TEST_F(CausesOfWaits, ForgottenEventsCountAsOther) {
  tasks_.spawn(sync_and_commit());
  tasks_.spawn(call_that_waits_for_it());
  loop_.advance(35ms);
  for (size_t i = 0; i < Causes::kEventsMax; ++i)
    loop_.causes().add({.begin = loop_.now() - 1s, .end = loop_.now(), .kind = WaitKind::kLock});
  loop_.advance(1s);
  EXPECT_EQ(waits_, (std::vector<Wait>{{.kind = WaitKind::kOther, .time_us = 30'000},
                                       {.kind = WaitKind::kLog, .time_us = 10'000}}));
}

TEST_F(CausesOfWaits, ARemoteCallIsDividedAsItsServerReports) {
  const std::string reported =
      encode_waits({{.kind = WaitKind::kDisk, .server = "tail", .object = "/b", .time_us = 800}});
  EXPECT_EQ(explain(remote_call(860, reported), 500us),
            (std::vector<Wait>{{.kind = WaitKind::kDisk, .server = "tail", .object = "/b", .time_us = 400},
                               {.kind = WaitKind::kNetwork, .server = "head", .time_us = 70},
                               {.kind = WaitKind::kServer, .server = "head", .time_us = 30}}));
}

TEST_F(CausesOfWaits, AServerCannotReportMoreTimeThanTheCallTook) {
  const std::string reported = encode_waits({{.kind = WaitKind{200}, .time_us = 9000}}) + "\x01\x02";
  const std::vector<Wait> waits = explain(remote_call(5000, reported));
  ASSERT_EQ(waits.size(), 1U);
  EXPECT_EQ(waits[0].time_us, 1000U);
  EXPECT_EQ(describe(waits[0]), "head: other");
}

}  // namespace
}  // namespace cairn
