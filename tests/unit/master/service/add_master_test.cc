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

// A master of 0.6.0 that waits to be added. It counts its invitations, and refuses them.
struct OlderMaster {
  explicit OlderMaster(World& world) : server(world, {.hello = {.program = "cairn-master 0.6.0"}}) {
    server.handle(Method<MasterStatusRequest>::kId, "master_status", [](RpcRequest) { return status(); });
    server.handle(kJoinGroupMethod, "join_group", [this](RpcRequest) { return join(); });
    CHECK(server.listen(*parse_address("old:9400")));
  }
  static Task<Result<RpcMessage>> status() {
    co_return RpcMessage{.message = encode(MasterStatusReply{.joining = true})};
  }
  Task<Result<RpcMessage>> join() {
    ++invitations;
    co_return ErrorCode::kNoSpace;
  }

  int invitations = 0;
  RpcServer server;
};

TEST(AddMaster, InvitesAnOlderMasterOnlyUntilTheClusterIsFinalized) {
  testing::SimMaster master(1, {.begin_finalized = false});
  testing::SimClient command(master, "command", "");
  SimNode& old = master.add_client("old");
  old.start([](World& world) { return std::make_shared<OlderMaster>(world); });
  const AddMasterRequest request{.address = "old:9400"};
  EXPECT_TRUE(command.ask(request).failed_with(ErrorCode::kNoSpace));
  ASSERT_TRUE(command.ask(FinalizeRequest{}));
  const Result<AddMasterReply> refused = command.ask(request);
  ASSERT_TRUE(refused.failed_with(ErrorCode::kInvalid));
  EXPECT_TRUE(refused.error().context.contains("runs cairn-master 0.6.0")) << refused.error().context;
  EXPECT_EQ(old.program<OlderMaster>()->invitations, 1);
  EXPECT_EQ(master.server()->log().members().size(), 1u);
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
