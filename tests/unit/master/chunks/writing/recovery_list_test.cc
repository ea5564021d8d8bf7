#include "master/chunks/writing/recovery_list.h"

#include <chrono>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <vector>

#include "master/chunks/retry_times.h"
#include "master/chunks/writing/raise_pace.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

class Recoveries : public ::testing::Test {
 protected:
  void ended(std::vector<SessionId> sessions) { list_.set_ended(sessions, now_); }
  static ChunkEntry chunk(uint64_t id, uint64_t inode, uint64_t session = 1, uint32_t refs = 1) {
    return {.id = ChunkId{id}, .chunk = {.session = SessionId{session}, .refs = refs, .owner = InodeId{inode}}};
  }
  void read(std::vector<ChunkEntry> page, bool last) { list_.add(*list_.to_read(), page, last, now_); }
  std::vector<uint64_t> take_all() {
    std::vector<uint64_t> taken;
    while (std::optional<ChunkId> next = list_.take(now_))
      taken.push_back(next->value);
    return taken;
  }

  RecoveryList list_;
  TimePoint now_ = TimePoint{} + 1h;
};

TEST_F(Recoveries, NothingIsKnownToBeRecoveredBeforeEverySessionIsReadToItsEnd) {
  EXPECT_TRUE(list_.complete());
  ended({SessionId{1}, SessionId{2}});
  EXPECT_FALSE(list_.complete());
  read({chunk(10, 5), chunk(11, 5, 1, 0)}, false);  // the second one was granted, but belongs to no file
  EXPECT_EQ(list_.to_read()->after, ChunkId{11});
  read({chunk(12, 6)}, true);
  EXPECT_FALSE(list_.complete());
  read({}, true);
  EXPECT_TRUE(list_.complete());
  EXPECT_FALSE(list_.to_read());
  EXPECT_TRUE(list_.has(InodeId{5}));
  EXPECT_EQ(list_.size(), 2u);
  EXPECT_THAT(take_all(), ElementsAre(10, 12));
  list_.done(ChunkId{10});
  EXPECT_FALSE(list_.has(InodeId{5}));
  EXPECT_TRUE(list_.has(InodeId{6}));
}

TEST_F(Recoveries, AFileHasFailedUntilAServerComes) {
  ended({SessionId{1}});
  read({chunk(1, 1), chunk(2, 1), chunk(3, 2)}, true);
  take_all();
  list_.again_at(ChunkId{1}, now_ + 1s);  // waiting is not a failure
  EXPECT_FALSE(list_.has_failed(InodeId{1}));
  list_.failed(ChunkId{2}, now_ + 32s);
  EXPECT_TRUE(list_.has_failed(InodeId{1}));
  EXPECT_FALSE(list_.has_failed(InodeId{2}));
  EXPECT_FALSE(list_.has_failed(InodeId{3}));
  list_.all_at(now_);
  EXPECT_FALSE(list_.has_failed(InodeId{1}));
  EXPECT_THAT(take_all(), ElementsAre(1, 2));
}

TEST_F(Recoveries, WhatFailsGoesBehindTheOthersAndWhatSomebodyWaitsForComesFirst) {
  ended({SessionId{1}});
  read({chunk(1, 1), chunk(2, 2), chunk(3, 3), chunk(4, 4)}, true);
  list_.hurry(InodeId{3}, now_);
  EXPECT_EQ(list_.take(now_), ChunkId{3});
  EXPECT_EQ(list_.take(now_), ChunkId{1});
  list_.again_at(ChunkId{1}, now_ + 32s);
  EXPECT_THAT(take_all(), ElementsAre(2, 4));
  list_.all_at(now_);  // a chunkserver has returned
  EXPECT_THAT(take_all(), ElementsAre(1));
  list_.again_at(ChunkId{1}, now_ + 32s);
  list_.hurry(InodeId{1}, now_);
  EXPECT_THAT(take_all(), ElementsAre());
  now_ += 2s;
  EXPECT_THAT(take_all(), ElementsAre(1));
}

TEST_F(Recoveries, ChunkThatAReaderWaitsForNeedsNoList) {
  ended({SessionId{1}});
  const ChunkEntry wanted = chunk(9, 9);
  list_.hurry(wanted.id, wanted.chunk, now_);
  EXPECT_THAT(take_all(), ElementsAre(9));
  read({chunk(9, 9)}, true);  // it is already being recovered
  EXPECT_THAT(take_all(), ElementsAre());
  list_.done(ChunkId{9});
  EXPECT_EQ(list_.size(), 0u);
}

TEST_F(Recoveries, SessionThatStaysWithoutChunksIsReadAgain) {
  ended({SessionId{1}});
  read({}, true);
  ended({SessionId{1}});
  EXPECT_FALSE(list_.to_read());
  now_ += 61s;
  ended({SessionId{1}});
  EXPECT_TRUE(list_.to_read());
  EXPECT_TRUE(list_.complete());
  ended({});
  EXPECT_FALSE(list_.to_read());
}

TEST(RetryTimes, GrowWithEachFailureUntilSomethingHasChanged) {
  RetryTimes<ChunkId> times;
  const ChunkId chunk{1};
  const TimePoint now = TimePoint{} + 1h;
  std::vector<int64_t> pauses;
  for (int i = 0; i < 6; ++i)
    pauses.push_back((times.failed(chunk, now) - now) / 1s);
  EXPECT_THAT(pauses, ElementsAre(2, 4, 8, 16, 32, 32));
  EXPECT_TRUE(times.waits(chunk, now));
  times.all_at(now);
  EXPECT_FALSE(times.waits(chunk, now));
  times.succeeded(chunk);
  EXPECT_EQ(times.failed(chunk, now), now + 2s);
}

TEST(RaisePace, WriterThatWritesNothingHasItsChunkRaisedEverMoreSeldom) {
  RaisePace pace;
  const ChunkId chunk{1};
  const TimePoint begin = TimePoint{} + 1h;
  TimePoint now = begin;
  int raises = 0;
  for (; now < begin + 60s; ++raises) {
    pace.begun(chunk, now);
    pace.finished(chunk, 7, now);
    now = std::max(now + 200ms, pace.next(chunk));
  }
  EXPECT_LE(raises, 17);
  pace.begun(chunk, now);
  EXPECT_GT(pace.next(chunk), now);
  pace.finished(chunk, 8, now);  // the writer has written something
  EXPECT_EQ(pace.next(chunk), now);
}

}  // namespace
}  // namespace cairn
