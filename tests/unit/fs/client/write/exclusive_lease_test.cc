#include "fs/client/write/exclusive_lease.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/fs/client/write/file_cluster.h"

namespace cairn {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class ExclusiveLeaseTest : public testing::Test {
 protected:
  Result<void> take() { return parts_.run(lease_.take(parts_.shared.deadline())); }
  // A recall arrives, and is being handled until finish_recall().
  void begin_recall() {
    cluster_.inode().recalls = std::make_unique<PendingRecalls>();
    cluster_.inode().recalls->going = true;
    cluster_.inode().recalls->newest = 1;
    parts_.shared.leases.tell_news();
  }
  void finish_recall() {
    parts_.shared.leases.lower(cluster_.inode());
    cluster_.inode().recalls.reset();
    parts_.shared.leases.tell_news();
  }
  static Task<bool> finish_batch(ExclusiveLease* lease) {
    co_await lease->finish_batch();
    co_return true;
  }

  FileCluster cluster_;
  FileParts parts_{cluster_};
  ExclusiveLease lease_{parts_.shared, cluster_.inode(), parts_.pending, parts_.changes, parts_.errors, parts_.tasks};
};

TEST_F(ExclusiveLeaseTest, OnlyTheFirstWriteAsksForIt) {
  EXPECT_FALSE(lease_.may_write());
  EXPECT_TRUE(take());
  EXPECT_TRUE(lease_.may_write());
  EXPECT_TRUE(take());
  EXPECT_THAT(cluster_.seen(), ElementsAre("lease"));
}

TEST_F(ExclusiveLeaseTest, AWriteWaitsForTheEndOfARecall) {
  EXPECT_TRUE(take());
  begin_recall();
  EXPECT_FALSE(lease_.may_write());
  auto taken = FileCluster::begin(parts_.tasks, lease_.take(parts_.shared.deadline()));
  cluster_.simulator.run_for(1s);
  EXPECT_FALSE(*taken);
  finish_recall();
  cluster_.simulator.run_for(1s);
  EXPECT_TRUE(*taken);
}

TEST_F(ExclusiveLeaseTest, DirtyPagesAreWrittenDuringTheRecall) {
  EXPECT_TRUE(take());
  begin_recall();
  EXPECT_TRUE(lease_.may_write_pages());
  EXPECT_TRUE(parts_.run(lease_.take_for_pages(parts_.shared.deadline(), parts_.errors.now())));
}

TEST_F(ExclusiveLeaseTest, PagesDoNotAskForALeaseThatIsBeingLowered) {
  cluster_.script.refuses_slots = true;
  cluster_.inode().lease.lowering = true;
  begin_recall();
  (void)FileCluster::begin(parts_.tasks, lease_.take_for_pages(parts_.shared.deadline(), parts_.errors.now()));
  cluster_.simulator.run_for(1s);
  EXPECT_THAT(cluster_.seen(), IsEmpty());
  cluster_.inode().lease.lowering = false;
  parts_.shared.leases.tell_news();
  cluster_.simulator.run_for(1s);
  EXPECT_THAT(cluster_.seen(), testing::Contains("lease"));
}

TEST_F(ExclusiveLeaseTest, ABusyWriterKeepsANewLeaseForAFewMilliseconds) {
  EXPECT_TRUE(take());
  const TimePoint began = cluster_.simulator.now();
  begin_recall();
  const ExclusiveLease::Writing writing(lease_);
  auto finished = FileCluster::begin(parts_.tasks, finish_batch(&lease_));
  while (!*finished && cluster_.simulator.now() < began + 1s) {
    EXPECT_TRUE(lease_.may_write());
    cluster_.simulator.run_for(500us);
  }
  EXPECT_LE(cluster_.simulator.now() - began, 12ms);
  EXPECT_GE(cluster_.simulator.now() - began, 5ms);
  EXPECT_FALSE(lease_.may_write());
}

// A write with a chunk's old version would be refused for good.
TEST_F(ExclusiveLeaseTest, ARecallWaitsUntilTheOpenChunksAreCheckedAndTheGrantIsUsed) {
  ASSERT_TRUE(parts_.write(0, 10) && parts_.send_all());
  parts_.pending.clean();
  ++cluster_.script.version;
  auto taken = FileCluster::begin(parts_.tasks, lease_.take(parts_.shared.deadline()));
  ASSERT_TRUE(cluster_.simulator.run_until([&] { return parts_.shared.leases.exclusive(cluster_.inode()); }, 1s));
  begin_recall();
  auto finished = FileCluster::begin(parts_.tasks, finish_batch(&lease_));
  ASSERT_TRUE(cluster_.simulator.run_until([&] { return lease_.may_write() || lease_.may_write_pages(); }, 1s));
  EXPECT_TRUE(parts_.chunks.empty());
  ASSERT_TRUE(cluster_.simulator.run_until([&] { return finished->has_value(); }, 1s));
  EXPECT_TRUE(*taken && **taken);
  EXPECT_EQ(lease_.grants(), 1u);
}

TEST_F(ExclusiveLeaseTest, ARecallWaitsForAStuckCallOnlyForAPartOfTheSessionsTime) {
  const ExclusiveLease::Waiting stuck(lease_);
  EXPECT_TRUE(take());
  const TimePoint began = cluster_.simulator.now();
  begin_recall();
  EXPECT_TRUE(parts_.run(finish_batch(&lease_)));
  EXPECT_GT(cluster_.simulator.now() - began, 1s);
  EXPECT_LT(cluster_.simulator.now() - began, 3s);
}

TEST_F(ExclusiveLeaseTest, AnIdleWriterGivesItUpAtOnce) {
  EXPECT_TRUE(take());
  const TimePoint began = cluster_.simulator.now();
  EXPECT_TRUE(parts_.run(finish_batch(&lease_)));
  EXPECT_LE(cluster_.simulator.now() - began, 2ms);
}

TEST_F(ExclusiveLeaseTest, WithoutAMasterItFailsAtTheDeadline) {
  cluster_.cut_off_master();
  const TimePoint began = cluster_.simulator.now();
  EXPECT_FALSE(take());
  EXPECT_LE(cluster_.simulator.now() - began, parts_.shared.patience.timeout() + 1s);
  EXPECT_THAT(cluster_.seen(), IsEmpty());
}

}  // namespace
}  // namespace cairn
