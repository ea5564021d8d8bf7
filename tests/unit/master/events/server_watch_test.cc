#include "master/events/server_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn {
namespace {

// The kinds of the events that so many looks at one server give.
std::string kinds_after(ServerWatch& watch, uint32_t looks, bool answers, uint64_t incarnation = 1) {
  std::string kinds;
  for (uint32_t i = 0; i < looks; ++i) {
    for (const ClusterEvent& event : watch.look({{.id = 7, .answers = answers, .incarnation = incarnation}}))
      kinds += event.kind + ";";
  }
  return kinds;
}

TEST(ServerWatch, ReportsEachChangeOnce) {
  ServerWatch watch({}, {});
  EXPECT_EQ(kinds_after(watch, 9, true), "joined;");
  EXPECT_EQ(kinds_after(watch, 9, true, 2), "restarted;");
  EXPECT_EQ(kinds_after(watch, 9, false, 2), "left;");
  EXPECT_EQ(kinds_after(watch, 9, true, 3), "returned;");
}

TEST(ServerWatch, ServerThatSoonFindsTheNewLeaderHasNotLeft) {
  ServerWatch watch({{.id = 7, .incarnation = 1}}, {});
  EXPECT_EQ(kinds_after(watch, kLooksUntilLeft - 1, false), "");
  EXPECT_EQ(kinds_after(watch, 1, true), "");
  EXPECT_EQ(kinds_after(watch, kLooksUntilLeft - 1, false), "");
}

TEST(ServerWatch, ServerThatLeftUnderAnEarlierLeaderOnlyReturns) {
  ServerWatch watch({{.id = 7, .incarnation = 1}}, {{.kind = "left", .server = 7}, {.kind = "election", .server = 7}});
  EXPECT_EQ(kinds_after(watch, 9, false), "");
  EXPECT_EQ(kinds_after(watch, 9, true), "returned;");
}

TEST(ServerWatch, ServerThatComesAndGoesHasFewEvents) {
  ServerWatch watch({{.id = 7, .incarnation = 1}}, {});
  std::string kinds;
  for (int round = 0; round < 100; ++round) {
    kinds += kinds_after(watch, 9, false);
    kinds += kinds_after(watch, 9, true);
  }
  EXPECT_EQ(kinds, "left;returned;left;returned;left;returned;left;returned;left;unstable;");
  EXPECT_EQ(kinds_after(watch, 2 * kLooksUntilStable, false), "left;");
  EXPECT_EQ(kinds_after(watch, 1, true), "returned;");
}

TEST(ServerWatch, ServerStaysUnstableUnderTheNextLeader) {
  ServerWatch watch({{.id = 7, .incarnation = 1}}, {{.kind = "unstable", .server = 7}});
  EXPECT_EQ(kinds_after(watch, 9, false), "");
  EXPECT_EQ(kinds_after(watch, kLooksUntilStable, true), "");
  EXPECT_EQ(kinds_after(watch, 1, true), "returned;");
}

}  // namespace
}  // namespace cairn
