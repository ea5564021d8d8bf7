#include "fs/client/master/master_link.h"

#include <gtest/gtest.h>

#include "tests/unit/fs/client/write/file_cluster.h"

namespace cairn {
namespace {

TEST(MasterLink, CallsDoNotWaitForANewSessionThatTheMastersRefuse) {
  for (ErrorCode refusal : {ErrorCode::kAccess, ErrorCode::kUnauthorized, ErrorCode::kWrongCluster}) {
    FileCluster cluster;
    FileParts parts(cluster);
    auto ask = [&] {
      return parts.run(cluster.client().master.ask(GetAttributesRequest{.inode = FileCluster::kFile}));
    };
    cluster.script.session_error = refusal;
    cluster.simulator.run_for(5s);
    const TimePoint began = cluster.simulator.now();
    EXPECT_TRUE(ask().failed_with(refusal));
    EXPECT_LT(cluster.simulator.now() - began, 1s);
    cluster.script.session_error = {};
    cluster.simulator.run_for(2s);
    EXPECT_TRUE(ask());
  }
}

}  // namespace
}  // namespace cairn
