// How much an RpcClient keeps in memory for a server that does not read, and how it stops while calls are in flight, in
// each TestWorld.
#include <algorithm>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/units.h"
#include "played_server.h"

namespace cairn {
namespace {

using testing::HasSubstr;

class RpcClientStop : public PlayedServerTest {
 protected:
  // These servers are silent for a long time.
  RpcClientStop() { client_options.keep_alive = 0ms; }

  Task<void> echo_briefly_into(RpcMessage request, Duration time, std::optional<Result<RpcMessage>>* out) {
    Result<RpcMessage> answer = co_await call_briefly(kEcho, std::move(request), time);
    *out = std::move(answer);
    changed.notify_all();
  }

  Task<void> memory_in_flight() {
    TaskGroup group(world.executor(), world.clock());
    std::optional<Result<RpcMessage>> results[6];
    for (auto& result : results)
      group.spawn(call_into(kHold, with_payload(pattern(500'000)), {.deadline = soon()}, &result));
    co_await service.wait_for_started(2);
    co_await round_trips(10);
    EXPECT_EQ(service.started, 2u);  // 1 MB is in flight, and the other calls wait
    // A call that waits for memory can time out. It then leaves the queue.
    Result<RpcMessage> answer = co_await call_briefly(kHold, with_payload(pattern(500'000)), 20ms);
    EXPECT_TRUE(answer.failed_with(ErrorCode::kTimeout));
    EXPECT_THAT(answer.error().context, HasSubstr("no memory free"));
    service.release();
    for (auto& result : results) {
      co_await wait_for(&result);
      EXPECT_TRUE(result->has_value());
    }
    EXPECT_EQ(service.started, 6u);
    co_await group.stop();
  }

  // Calls that time out before they are sent still count against the memory limit. Otherwise, a server that does not
  // read could make the client use more and more memory.
  Task<void> server_that_does_not_read() {
    co_await become_the_server();
    client_options.memory_in_flight_bytes = 32 * kMiB;
    client_options.keep_alive = 0ms;  // the server may stay silent
    start_client();
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kEcho, text("there?"), {.deadline = soon()}, &second));
    BareStream bare = co_await accept_greeted();
    Result<BareStream::Frame> greeting = co_await bare.receive();
    EXPECT_TRUE(greeting);
    Result<void> answered = co_await bare.send(answer_bytes(*greeting, "yes", ""));
    EXPECT_TRUE(answered);
    co_await wait_for(&second);

    std::optional<Result<RpcMessage>> results[40];
    const RpcMessage large = with_payload(pattern(2 * kMiB));
    for (auto& result : results)
      group.spawn(echo_briefly_into(large, 300ms, &result));
    size_t waited_for_memory = 0;
    for (auto& result : results) {
      co_await wait_for(&result);
      EXPECT_TRUE(result->failed_with(ErrorCode::kTimeout));
      if (result->error().context.starts_with("no memory")) ++waited_for_memory;
    }
    EXPECT_GE(waited_for_memory, 10u);  // the others fitted, because the sockets' buffers took some data
    // All calls have ended, but their memory is still in use. Real sockets may take a few more MiB only now.
    std::string reason;
    for (int i = 0; i < (test_world->simulated() ? 1 : 4) && !reason.contains("no memory free"); ++i) {
      Result<RpcMessage> answer = co_await call_briefly(kEcho, with_payload(pattern(4 * kMiB)), 20ms);
      EXPECT_TRUE(answer.failed_with(ErrorCode::kTimeout));
      if (!answer) reason = answer.error().context;
    }
    EXPECT_THAT(reason, HasSubstr("no memory free"));
    // When the server reads, memory becomes free.
    RpcMessage last = with_payload(pattern(4 * kMiB));
    last.message = "last";
    group.spawn(call_into(kEcho, std::move(last), {.deadline = soon()}, &first));
    Result<BareStream::Frame> request = co_await bare.receive();
    while (request && request->message != "last")
      request = co_await bare.receive();
    EXPECT_TRUE(request) << request.error().message();
    if (request) {
      Result<void> sent = co_await bare.send(answer_bytes(*request, "at last", ""));
      EXPECT_TRUE(sent);
    }
    co_await wait_for(&first);
    EXPECT_TRUE(*first && (*first)->message == "at last");
    co_await group.stop();
    listener.reset();
  }

  Task<void> stop_in_flight() {
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kHold, text("1"), {.deadline = much_later()}, &first));
    co_await service.wait_for_started(1);
    co_await client->stop();
    co_await wait_for(&first);
    EXPECT_TRUE(first->failed_with(ErrorCode::kCancelled));
    Result<RpcMessage> answer = co_await call(kEcho, text("x"));
    EXPECT_TRUE(answer.failed_with(ErrorCode::kCancelled));
    co_await group.stop();
  }

  Task<void> stop_with_a_server_that_does_not_read() {
    co_await become_the_server();
    TaskGroup group(world.executor(), world.clock());
    std::optional<Result<RpcMessage>> results[12];
    for (auto& result : results)
      group.spawn(call_into(kEcho, with_payload(pattern(4 * kMiB)), {.deadline = much_later()}, &result));
    BareStream bare = co_await accept_greeted();
    Result<BareStream::Frame> request = co_await bare.receive();
    EXPECT_TRUE(request);
    TimePoint begin = world.clock().now();
    co_await client->stop();
    EXPECT_LT(world.clock().now() - begin, patience(3s));
    for (auto& result : results) {
      co_await wait_for(&result);
      EXPECT_TRUE(result->failed_with(ErrorCode::kCancelled));
    }
    co_await group.stop();
    listener.reset();
  }

  Task<void> destroyed_in_flight() {
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kHold, text("1"), {.deadline = much_later()}, &first));
    co_await service.wait_for_started(1);
    client.reset();
    co_await wait_for(&first);
    EXPECT_TRUE(first->failed_with(ErrorCode::kCancelled));
    co_await group.stop();
  }

  // If the task of a caller is destroyed, its call is cancelled, and others continue.
  Task<void> callers_vanish() {
    {
      TaskGroup vanishing(world.executor(), world.clock());
      vanishing.spawn(call_into(kHold, text("1"), {.deadline = much_later()}, &first));
      vanishing.spawn(call_into(kHold, text("2"), {.deadline = much_later()}, &second));
      co_await service.wait_for_started(2);
    }
    service.release();
    Result<RpcMessage> answer = co_await call(kEcho, text("x"));
    EXPECT_TRUE(answer);
    EXPECT_FALSE(first || second);
    EXPECT_EQ(metric("cairn_rpc_client_in_flight"), 0);
    EXPECT_TRUE(client->connected());
  }
};

TEST_P(RpcClientStop, WhatIsInFlightIsBounded) {
  client_options.memory_in_flight_bytes = 1'010'000;
  run(memory_in_flight());
}
TEST_P(RpcClientStop, WhatIsNotWrittenStaysCounted) {
  run(server_that_does_not_read());
}
TEST_P(RpcClientStop, StopEndsCallsInFlight) {
  run(stop_in_flight());
}
TEST_P(RpcClientStop, StopDoesNotWaitForAServerThatDoesNotRead) {
  run(stop_with_a_server_that_does_not_read());
}
TEST_P(RpcClientStop, TheEndOfTheClientEndsCallsInFlight) {
  run(destroyed_in_flight());
}
TEST_P(RpcClientStop, CallersMayVanish) {
  run(callers_vanish());
}

CAIRN_RPC_WORLDS(RpcClientStop);

}  // namespace
}  // namespace cairn
