// Adding a master that does not answer, or runs an older release.
#include <gtest/gtest.h>

#include "master/service/raft_peers.h"
#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Does what add_master does after the new master has answered the invitation.
Task<void> add_as_spare(ReplicatedLog* log, TimePoint deadline) {
  const Result<void> added = co_await log->add_member(MasterId(7), "tcp:new:9400", deadline);
  EXPECT_TRUE(added.failed_with(ErrorCode::kTimeout));
}

// A master with a lower apply level that waits to be added. It gets no invitation.
struct OlderMaster {
  OlderMaster(World& world, std::string program) : server(world, {.hello = {.program = std::move(program)}}) {
    server.handle(Method<MasterStatusRequest>::kId, "master_status", [](RpcRequest) { return status(); });
    CHECK(server.listen(*parse_address("old:9400")));
  }
  static Task<Result<RpcMessage>> status() {
    co_return RpcMessage{.message = encode(MasterStatusReply{.joining = true, .apply_level = kApplyLevel - 1})};
  }

  RpcServer server;
};

TEST(AddMaster, RefusesAnOlderMaster) {
  for (const auto& [program, remedy] : {std::pair{"cairn-master 0.6.0", "upgrade through 0.7.0"},
                                        std::pair{"cairn-master 0.7.0", "upgrade it to the release of the leader"}}) {
    testing::SimMaster master(1, {});
    testing::SimClient command(master, "command", "");
    master.add_client("old").start([program](World& world) { return std::make_shared<OlderMaster>(world, program); });
    const std::string refusal = command.ask(AddMasterRequest{.address = "old:9400"}).error().context;
    EXPECT_TRUE(refusal.contains(program) && refusal.contains(remedy)) << refusal;
    EXPECT_EQ(master.server()->log().members().size(), 1u);
  }
}

TEST(AddMaster, WaitsForAWhileForAMemberThatReopensItsState) {
  testing::SimMaster master(1, {});
  testing::SimClient command(master, "command", "");
  master.add_client("new");
  const AddMasterRequest request{.address = "new:9400"};
  EXPECT_TRUE(command.ask(request).failed_with(ErrorCode::kNotFound)) << "no master has ever answered there";
  master.node().spawn(add_as_spare(&master.server()->log(), master.node().clock().now() + 1s));
  master.simulator().run_for(2s);
  EXPECT_TRUE(command.ask(request).failed_with(ErrorCode::kOverload)) << "commands repeat the request after this";
  master.simulator().run_for(5min);
  EXPECT_TRUE(command.ask(request).failed_with(ErrorCode::kNotFound));
}

}  // namespace
}  // namespace cairn
