#include "master/trees/snapshot_readers.h"

#include <gtest/gtest.h>
#include <vector>

namespace cairn {
namespace {

class SparedSnapshots : public ::testing::Test {
 protected:
  using Epochs = std::vector<uint64_t>;
  void read(uint16_t slot) { readers_.hear({{.slot = slot}}, now_); }
  Epochs deleted_of(Epochs expired) {
    readers_.forget_idle(now_);
    readers_.spare(expired, {{.for_ms = 86'400'000, .every_ms = 1000}}, now_);
    return expired;
  }

  SnapshotReaders readers_;
  TimePoint now_;
};

TEST_F(SparedSnapshots, AReaderMayPauseForTenMinutes) {
  read(2);
  now_ += 599s;
  EXPECT_EQ(deleted_of({1, 2}), Epochs{1});
  now_ += 2s;
  EXPECT_EQ(deleted_of({2}), Epochs{2});
}

TEST_F(SparedSnapshots, ACrawlerKeepsOnlyAFewAndDoesNotDisplaceABackup) {
  read(10);
  EXPECT_EQ(deleted_of({10}), Epochs());
  now_ += 3s;
  for (uint16_t slot = 1; slot < 10; ++slot)
    read(slot);
  EXPECT_EQ(deleted_of({1, 2, 3, 4, 5, 6, 7, 8, 9, 10}), (Epochs{8, 9}));
}

TEST_F(SparedSnapshots, NoReaderKeepsOneForMoreThanAWeek) {
  for (int day = 0; day < 9; ++day, now_ += std::chrono::days(1)) {
    read(1);
    EXPECT_EQ(deleted_of({1}).empty(), day < 7);
  }
}

}  // namespace
}  // namespace cairn
