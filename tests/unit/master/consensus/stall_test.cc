// A master notices that it does not keep up with the log.
#include <gtest/gtest.h>

#include "master/consensus/stall_watch.h"
#include "tests/unit/master/consensus/test_group.h"

namespace cairn {
namespace {

TEST(StallWatch, OnlyWaitingEntriesWithoutProgressAreAStall) {
  const TimePoint start{};
  StallWatch watch(10);
  EXPECT_TRUE(watch.is_stalled(start)) << "no leader was heard yet";
  watch.expect(20, start);
  watch.on_applied(19, start);
  EXPECT_TRUE(watch.is_stalled(start)) << "it has not caught up since its start";
  watch.on_applied(20, start);
  watch.expect(30, start + 60s);
  EXPECT_FALSE(watch.is_stalled(start + 64s)) << "idle time does not count";
  watch.expect(31, start + 64s);
  EXPECT_TRUE(watch.is_stalled(start + 65s));
  watch.on_applied(21, start + 65s);
  EXPECT_FALSE(watch.is_stalled(start + 69s));
}

TEST(Stall, AFollowerWhoseDiskHangsReportsIt) {
  TestGroup group(3);
  ASSERT_TRUE(group.make(3));
  group.simulator.run_for(1s);
  EXPECT_FALSE(group.log(1)->status().stalled);
  group.node(1).memory_disk().set_speed({.sync = 20s});
  group.log(0)->add_tick();
  group.simulator.run_for(6s);
  EXPECT_TRUE(group.log(1)->status().stalled);
  EXPECT_FALSE(group.log(0)->status().stalled || group.log(2)->status().stalled);
  group.node(1).memory_disk().set_speed({});
  EXPECT_TRUE(group.wait([&] { return !group.log(1)->status().stalled; }));
}

TEST(Stall, ALeaderWhoseDiskHangsStepsAside) {
  TestGroup group(3);
  ASSERT_TRUE(group.make(3));
  group.simulator.run_for(1s);
  group.node(0).memory_disk().set_speed({.sync = 20s});
  group.log(0)->add_tick();
  ASSERT_TRUE(group.wait([&] { return group.leads(1) || group.leads(2); }, 8s));
  EXPECT_TRUE(group.propose(group.leads(1) ? 1 : 2, "a change"));
}

}  // namespace
}  // namespace cairn
