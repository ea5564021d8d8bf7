// Calls in lanes. In the real worlds, I/O threads serve both ends of their connections.
#include <gtest/gtest.h>

#include "common/base/crc32c.h"
#include "tests/unit/common/rpc/rpc_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class Lanes : public RpcTest {
 protected:
  Task<Result<RpcMessage>> call_in(uint64_t lane, MethodId method, RpcMessage request) {
    return client->call(method, std::move(request), {.deadline = much_later(), .lane = lane});
  }
  double connections() { return metric("cairn_rpc_server_connections"); }

  Task<void> echo(uint64_t lane, size_t size) {
    RpcMessage request = with_payload(pattern(size));
    request.message = std::to_string(size);
    const Result<RpcMessage> answer = co_await call_in(lane, kEcho, std::move(request));
    EXPECT_TRUE(answer) << answer.error().message();
    if (!answer) co_return;
    const Buffer data = flatten(answer->payload);
    EXPECT_EQ(answer->message, std::to_string(size));
    EXPECT_EQ(data.size(), size);
    EXPECT_TRUE(is_pattern(data.span()));
    const bool on_thread = !test_world->simulated() && server_options.connections_max > 4;
    if (on_thread) EXPECT_EQ(answer->checksums, block_checksums(data.span()));
  }

  // More data than the queues between the threads hold.
  Task<void> many_at_once() {
    TaskGroup calls(world.executor(), world.clock());
    for (size_t i = 0; i < 64; ++i)
      calls.spawn(echo(i, i % 3 == 0 ? i : i * 20'001));
    co_await calls.stop();
    EXPECT_EQ(connections(), client_options.lanes);
  }

  Task<void> hold(uint64_t lane, ErrorCode expected) {
    RpcMessage request = with_payload(pattern(kMiB));
    const Result<RpcMessage> answer = co_await call_in(lane, kHold, std::move(request));
    EXPECT_TRUE(answer.failed_with(expected));
  }

  enum class End : uint8_t { kDrop, kStop, kServerDies };
  Task<void> ends_during_calls(End end) {
    co_await echo(0, 1);  // a lane that is dropped while it connects refuses calls for a moment
    TaskGroup calls(world.executor(), world.clock());
    for (uint64_t lane = 0; lane < 16; ++lane)
      calls.spawn(hold(lane, end == End::kStop ? ErrorCode::kCancelled : ErrorCode::kUnavailable));
    co_await service.wait_for_started(3);
    if (end == End::kDrop) client->drop("the test says so");
    if (end == End::kStop) co_await client->stop();
    if (end == End::kServerDies) server.reset();
    co_await calls.stop();
    service.release();
    if (end == End::kDrop) co_await echo(0, kMiB);
  }

  Task<void> beyond_the_servers_limit() {
    for (uint64_t lane = 0; lane < 4; ++lane)
      co_await echo(lane, kMiB);
    EXPECT_EQ(connections(), 4);  // three lanes and the main connection
  }

  Task<void> idle() {
    TaskGroup time(world.executor(), world.clock());
    co_await echo(1, kMiB);
    (void)co_await time.sleep_for(50s);
    EXPECT_EQ(connections(), 1);
    (void)co_await time.sleep_for(15s);
    EXPECT_EQ(connections(), 0);
    co_await echo(1, kMiB);
  }
};

TEST_P(Lanes, ManyCallsOfAllSizesGetTheirOwnAnswers) {
  run(many_at_once());
}
TEST_P(Lanes, DroppingTheClientEndsAllLanes) {
  run(ends_during_calls(End::kDrop));
}
TEST_P(Lanes, StoppingTheClientEndsAllLanes) {
  run(ends_during_calls(End::kStop));
}
TEST_P(Lanes, CallsFailWhenTheServerDies) {
  run(ends_during_calls(End::kServerDies));
}
TEST_P(Lanes, ABusyServerKeepsRoomForMainConnections) {
  server_options.connections_max = 4;
  run(beyond_the_servers_limit());
}
CAIRN_RPC_WORLDS(Lanes);
INSTANTIATE_TEST_SUITE_P(Tls, Lanes, testing::Values(make_tls_test_world));

class SimulatedLanes : public Lanes {};
TEST_P(SimulatedLanes, CloseAfterAMinuteWithoutCalls) {
  run(idle());
}
INSTANTIATE_TEST_SUITE_P(Simulated, SimulatedLanes, testing::Values(make_sim_test_world));

}  // namespace
}  // namespace cairn
