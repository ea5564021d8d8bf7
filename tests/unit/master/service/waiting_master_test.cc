// A master that waits to be added to a group reports only its status, and refuses all other requests.
#include <gtest/gtest.h>

#include "common/rpc/rpc_typed.h"
#include "master/service/group_service.h"
#include "tests/unit/common/runtime/test_worlds.h"

namespace cairn {
namespace {

constexpr MethodId kOfALaterVersion = 4711;

class WaitingMaster : public ::testing::Test {
 protected:
  // Starts a server, sends it all kinds of requests, and stops it.
  Task<void> ask_everything() {
    RpcServer server(world_, {});
    add_waiting_handlers(server, [] { return std::string("m2:9400"); }, "cairn-master 1");
    Result<Address> address = server.listen(*parse_address(test_world_->listen_address()));
    CHECK(address);
    RpcClient client(world_, *address, {});
    RpcClient::CallOptions options{.deadline = world_.clock().now() + std::chrono::seconds(10)};
    auto status = co_await typed_call(client, MasterStatusRequest{}, options);
    EXPECT_TRUE(status && status->reply.joining && status->reply.address == "m2:9400");
    // There is no list of refused methods, so methods of later versions are refused, too.
    for (MethodId method : {Method<MutateRequest>::kId, Method<TakeRecallsRequest>::kId, Method<ListLocksRequest>::kId,
                            Method<CheckServerRequest>::kId, kOfALaterVersion}) {
      Result<RpcMessage> answer = co_await client.call(method, {}, options);
      EXPECT_TRUE(answer.failed_with(ErrorCode::kNotLeader)) << method;
    }
    Result<RpcMessage> pong = co_await client.call(kPingMethod, {}, options);
    EXPECT_TRUE(pong);
    co_await client.stop();
    co_await server.stop();
  }

  std::unique_ptr<TestWorld> test_world_ = make_sim_test_world();
  World& world_ = test_world_->world();
};

TEST_F(WaitingMaster, RefusesEveryMethodButItsStatus) {
  test_world_->run(ask_everything());
}

}  // namespace
}  // namespace cairn
