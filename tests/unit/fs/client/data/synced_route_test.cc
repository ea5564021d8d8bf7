#include "fs/client/data/synced_route.h"

#include <gtest/gtest.h>

#include "common/base/units.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// How many of 1,000 writes go to each replica.
int direct_writes(SyncedRoute& route, Duration direct, Duration chain) {
  int count = 0;
  for (int i = 0; i < 1000; ++i) {
    const bool chosen = route.choose_direct();
    route.note(chosen, chosen ? direct : chain, kMiB);
    count += chosen ? 1 : 0;
  }
  return count;
}

TEST(SyncedRoute, FollowsTheFasterRouteWhenTheNetworkChanges) {
  SyncedRoute route;
  EXPECT_GT(direct_writes(route, 6ms, 16ms), 970);
  EXPECT_LT(direct_writes(route, 120ms, 45ms), 40);
  EXPECT_GT(direct_writes(route, 6ms, 16ms), 900);
}

}  // namespace
}  // namespace cairn
