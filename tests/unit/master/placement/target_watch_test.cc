// Which changes of the chunkservers are a reason to look for misplaced chunks.
#include "master/placement/target_watch.h"

#include <functional>
#include <gtest/gtest.h>

#include "tests/unit/master/placement/views.h"

namespace cairn {
namespace {

using Trouble = std::function<void(ServerView&)>;

void go_down(ServerView& one) {
  one.health = ServerHealth::kSilent;
}

// Whether the end of the first server's trouble is noticed.
bool notices_the_end_of(const Trouble& trouble, const std::vector<ServerView>& all) {
  TargetWatch watch{ClusterView(all)};
  std::vector<ServerView> troubled = all;
  trouble(troubled.front());
  EXPECT_FALSE(watch.has_new_target(ClusterView(troubled)));
  const bool noticed = watch.has_new_target(ClusterView(all));
  EXPECT_FALSE(watch.has_new_target(ClusterView(all)));
  return noticed;
}

TEST(TargetWatch, NoticesEachWayInWhichAServerBecomesATarget) {
  std::vector<ServerView> all = servers(6);
  all.front().total_bytes = 100 * kGiB;
  all.front().several_disks = true;
  EXPECT_TRUE(notices_the_end_of(go_down, all));
  EXPECT_TRUE(notices_the_end_of([](ServerView& one) { one.accepts_chunks = false; }, all));
  EXPECT_TRUE(notices_the_end_of([](ServerView& one) { one.free_bytes = 3 * kGiB; }, all));
  EXPECT_TRUE(notices_the_end_of([](ServerView& one) { one.slow = true; }, all));
  EXPECT_TRUE(notices_the_end_of([](ServerView& one) { one.several_disks = false; }, all));
}

TEST(TargetWatch, InALargeClusterOnlyAScarceDomainOrLabelCounts) {
  std::vector<ServerView> all = servers(30);
  for (ServerView& one : all)
    one.domain = Domain("room" + std::to_string(one.server.value % 2));
  EXPECT_FALSE(notices_the_end_of(go_down, all));
  all.front().labels = 1U << 3;
  EXPECT_TRUE(notices_the_end_of(go_down, all));
  all.front() = server(1, "room2");
  EXPECT_TRUE(notices_the_end_of(go_down, all));
}

}  // namespace
}  // namespace cairn
