#include "fs/client/data/slow_servers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/units.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr TimePoint kBegin = TimePoint{} + 1h;

TEST(SlowServers, AReadWaitsByWhatTheFastestNeeds) {
  SlowServers servers;
  EXPECT_GE(servers.patience(4096), 1s) << "without measurements, it must be patient";
  for (int i = 0; i < 20; ++i) {
    servers.read("slow", 400ms, 4096);
    servers.read("quick", 10ms, 4096);
  }
  EXPECT_EQ(servers.patience(4096), 200ms);
  EXPECT_GT(servers.patience(kMiB), 1s);
  for (int i = 0; i < 200; ++i)
    servers.read("quick", 100us, 4096);
  EXPECT_EQ(servers.patience(4096), 100ms) << "there must be a minimum";
}

TEST(SlowServers, WhoOwesWhatOthersHaveAnsweredLongAgoIsALaggard) {
  SlowServers servers;
  for (const char* name : {"a", "b", "c"})
    servers.asked(name, kBegin);
  servers.answered("a", kBegin, kBegin + 5ms, true);
  servers.answered("b", kBegin, kBegin + 5ms, true);
  EXPECT_TRUE(servers.waits());
  EXPECT_THAT(servers.laggards(kBegin + 500ms), IsEmpty());
  EXPECT_THAT(servers.laggards(kBegin + 1300ms), ElementsAre("c"));
  servers.answered("c", kBegin, kBegin + 1400ms, true);
  EXPECT_THAT(servers.laggards(kBegin + 2s), IsEmpty());
  EXPECT_FALSE(servers.waits());
}

TEST(SlowServers, WhatTakesAllOfThemLongIsNobodysFault) {
  SlowServers servers;
  for (const char* name : {"a", "b"})
    servers.asked(name, kBegin);
  EXPECT_THAT(servers.laggards(kBegin + 3s), IsEmpty());
  EXPECT_TRUE(servers.in_doubt(kBegin + 3s));
  servers.answered("a", kBegin, kBegin + 3s, true);
  EXPECT_THAT(servers.laggards(kBegin + 4s), IsEmpty()) << "it is only a little slower than the other one";
  EXPECT_THAT(servers.laggards(kBegin + 16s), ElementsAre("b"));
}

TEST(SlowServers, OneThatTakesManyTimesAsLongEachTimeIsALaggard) {
  SlowServers servers;
  TimePoint now = kBegin;
  for (int i = 0; i < 10; ++i) {
    servers.asked("quick", now);
    servers.asked("slow", now);
    servers.answered("quick", now, now + 3ms, true);
    servers.answered("slow", now, now + 150ms, true);
    now += 200ms;
  }
  EXPECT_THAT(servers.laggards(now), ElementsAre("slow"));
  servers.mark("slow", now);
  EXPECT_THAT(servers.laggards(now), IsEmpty());
}

TEST(SlowServers, WhereOneOfARowTakesLongItIsNotKnownWhich) {
  SlowServers servers;
  servers.answered("first", kBegin, kBegin + 5ms, true, false);
  EXPECT_FALSE(servers.in_doubt(kBegin + 5ms));
  servers.answered("first", kBegin, kBegin + 200ms, true, false);
  EXPECT_TRUE(servers.in_doubt(kBegin + 200ms));
  EXPECT_THAT(servers.laggards(kBegin + 200ms), IsEmpty());
}

TEST(SlowServers, OneThatStaysSlowIsLeftAloneForLonger) {
  SlowServers servers;
  EXPECT_FALSE(servers.slow("a", kBegin));
  servers.mark("a", kBegin);
  EXPECT_TRUE(servers.slow("a", kBegin + 29s));
  EXPECT_FALSE(servers.slow("a", kBegin + 31s));
  servers.mark("a", kBegin + 32s);
  EXPECT_TRUE(servers.slow("a", kBegin + 90s));
  servers.mark("a", kBegin + 1h);
  EXPECT_FALSE(servers.slow("a", kBegin + 1h + 31s)) << "the pause must be short again";
}

TEST(SlowServers, TheMountsOwnQueueMakesNoLaggard) {
  SlowServers servers;
  for (TimePoint now = kBegin; now < kBegin + 10s; now += 2s) {
    servers.asked("first of a chain", now, 1s);
    servers.asked("other", now, 1s);
    servers.answered("other", now, now + 1ms, true);
    EXPECT_THAT(servers.laggards(now + 1300ms), IsEmpty());
    servers.answered("first of a chain", now, now + 1300ms, true);
  }
}

TEST(SlowServers, OldTimesOfAnIdleServerMakeNoLaggard) {
  SlowServers servers;
  for (int i = 0; i < 5; ++i) {
    servers.answered("idle", kBegin, kBegin + 1ms, true);
    servers.answered("used", kBegin + 1s, kBegin + 1200ms, true);
  }
  EXPECT_THAT(servers.laggards(kBegin + 2s), IsEmpty());
}

}  // namespace
}  // namespace cairn
