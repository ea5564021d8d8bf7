// Adding a master that does not answer.
#include <gtest/gtest.h>

#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Does what add_master does after the new master has answered the invitation.
Task<void> add_as_spare(ReplicatedLog* log, TimePoint deadline) {
  const Result<void> added = co_await log->add_member(MasterId(7), "tcp:new:9400", deadline);
  EXPECT_TRUE(added.failed_with(ErrorCode::kTimeout));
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
