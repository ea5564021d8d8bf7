// The classes that decide when to try again, whether to wait for free space, and how fast to copy: RetryTimes,
// RaisePace, FullReplicas, RoomNeed, CopyRate.
#include <gtest/gtest.h>

#include "master/chunks/repair/copy_rate.h"
#include "master/chunks/retry_times.h"
#include "master/chunks/space/full_replicas.h"
#include "master/chunks/space/room_need.h"
#include "master/chunks/writing/raise_pace.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr TimePoint kBegin = TimePoint{} + 24h;

TEST(RetryTimes, WaitTwiceAsLongEachTimeUpToALimit) {
  RetryTimes<int> retry;
  EXPECT_FALSE(retry.waits(1, kBegin));
  for (Duration pause : {2s, 4s, 8s, 16s, 32s, 32s}) {
    EXPECT_EQ(retry.failed(1, kBegin), kBegin + pause);
    EXPECT_TRUE(retry.waits(1, kBegin + pause - 1ms));
    EXPECT_FALSE(retry.waits(1, kBegin + pause));
  }
  EXPECT_FALSE(retry.waits(2, kBegin));
  retry.succeeded(1);
  EXPECT_EQ(retry.failed(1, kBegin), kBegin + 2s);
}

TEST(RetryTimes, AreOverWhereSomethingHasChanged) {
  RetryTimes<int> retry;
  for (int i = 0; i < 5; ++i)
    retry.failed(1, kBegin);
  retry.all_at(kBegin + 1s);
  EXPECT_TRUE(retry.waits(1, kBegin));
  EXPECT_FALSE(retry.waits(1, kBegin + 1s));
  EXPECT_EQ(retry.failed(1, kBegin + 1s), kBegin + 33s) << "the next failure must get the full pause";
  retry.forget_old(kBegin + 1min);
  EXPECT_EQ(retry.size(), 1u);
  retry.forget_old(kBegin + 1h);
  EXPECT_EQ(retry.size(), 0u);
}

TEST(FullReplicas, AreRetriedAfterGrowingPauses) {
  FullReplicas full;
  const ChunkId chunk(1);
  const ServerId server(2);
  EXPECT_FALSE(full.has_refused(chunk, server));
  TimePoint now = kBegin;
  uint64_t version = 1;
  for (Duration pause : {2s, 4s, 8s, 16s, 32s, 32s}) {
    full.refused(chunk, server, version, now);
    EXPECT_TRUE(full.waits(chunk, server, now + pause - 1ms));
    EXPECT_FALSE(full.waits(chunk, ServerId(3), now));
    now += pause;
    full.refused(chunk, server, version, now);  // the writer asks again
    EXPECT_FALSE(full.waits(chunk, server, now)) << "a repeated refusal must not count again";
    ++version;
  }
  full.forget_old(now + 1min);
  EXPECT_FALSE(full.has_refused(chunk, server));
}

TEST(FullReplicas, AreRetriedAsSoonAsTheirServerHasFreedSpace) {
  FullReplicas full;
  const ChunkId chunk(1);
  const ServerId server(2), other(3);
  for (uint64_t version = 1; version <= 5; ++version) {
    full.refused(chunk, server, version, kBegin);
    full.refused(chunk, other, version, kBegin);
  }
  full.freed(server, kBegin);
  EXPECT_FALSE(full.waits(chunk, server, kBegin));
  EXPECT_TRUE(full.waits(chunk, other, kBegin + 2s));
  full.refused(chunk, server, 6, kBegin + 2s);
  EXPECT_FALSE(full.waits(chunk, server, kBegin + 4s));
}

TEST(RoomNeed, WaitingIsInVainIfNothingIsFreed) {
  RoomNeed need;
  EXPECT_FALSE(need.somebody_waits(kBegin));
  TimePoint now = kBegin;
  for (; now < kBegin + 30s; now += 1s) {
    need.asked(now);
    EXPECT_FALSE(need.in_vain(now));
  }
  need.asked(now);
  EXPECT_TRUE(need.in_vain(now));
  need.freed(now);
  EXPECT_FALSE(need.in_vain(now + 29s));
  EXPECT_TRUE(need.in_vain(now + 30s));
  need.asked(now + 60s);  // a new wait after a pause
  EXPECT_FALSE(need.in_vain(now + 89s));
}

TEST(RaisePace, WhoWritesGoesOnAtOnce) {
  RaisePace pace;
  const ChunkId chunk(1);
  TimePoint now = kBegin;
  for (uint64_t sequence = 1; sequence <= 50; ++sequence) {
    EXPECT_LE(pace.next(chunk), now);
    pace.begun(chunk, now);
    pace.finished(chunk, sequence, now);
  }
}

TEST(RaisePace, WhoWritesNothingWaitsLongerEachTime) {
  RaisePace pace;
  const ChunkId chunk(1);
  TimePoint now = kBegin;
  Duration longest{};
  for (int i = 0; i < 12; ++i) {
    const Duration wait = std::max(Duration(), pace.next(chunk) - now);
    if (i < 4) EXPECT_EQ(wait, Duration()) << i;
    EXPECT_GE(wait, longest);
    longest = wait;
    now += wait;
    pace.begun(chunk, now);
    pace.finished(chunk, 7, now);
  }
  EXPECT_EQ(longest, 8s);
  pace.all_now(now);
  EXPECT_LE(pace.next(chunk), now) << "a chunkserver has come back";
}

TEST(CopyRate, GoesByTheLastMinute) {
  CopyRate rate;
  EXPECT_EQ(rate.bytes_per_second(kBegin), 0u);
  for (int second = 0; second < 600; ++second)
    rate.copied(1000, kBegin + second * 1s);
  const TimePoint end = kBegin + 600s;
  EXPECT_NEAR(static_cast<double>(rate.bytes_per_second(end)), 1000, 50);
  EXPECT_NEAR(static_cast<double>(rate.chunks_per_minute(end)), 60, 3);
  EXPECT_LT(rate.bytes_per_second(end + 30s), 600u);
  EXPECT_EQ(rate.bytes_per_second(end + 2min), 0u);
}

}  // namespace
}  // namespace cairn
