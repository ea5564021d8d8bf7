#include "fs/dashboard/history.h"

#include <algorithm>
#include <gtest/gtest.h>
#include <limits>

namespace cairn {
namespace {

constexpr uint64_t kHour = 3600;
constexpr uint64_t kStart = 500'000 * kHour;

ptrdiff_t known_steps(const History& history, size_t range, uint64_t now) {
  return std::ranges::count_if(history.read(range, now), [](const auto& sample) { return sample.has_value(); });
}

TEST(History, LongerRangesHaveMeansAndPausesAreGaps) {
  History history;
  history.add({10}, kStart);
  history.add({std::numeric_limits<float>::quiet_NaN()}, kStart + 5);
  history.add({40}, kStart + 15);
  const auto hour = history.read(0, kStart + 15);
  EXPECT_EQ(hour.back(), HistorySample{40});
  EXPECT_FALSE(hour[History::kSteps - 2]);
  EXPECT_EQ(history.read(1, kStart + 15).back(), HistorySample{20});
}

TEST(History, ARingDoesNotShowValuesOfItsPreviousRound) {
  History history;
  const size_t bytes = history.file().size();
  history.add({1}, kStart);
  EXPECT_EQ(known_steps(history, 0, kStart + kHour), 0);
  EXPECT_EQ(known_steps(history, 1, kStart + kHour), 1);
  EXPECT_EQ(known_steps(history, 2, kStart + (29 * kHour * 24)), 1);
  EXPECT_EQ(history.file().size(), bytes);
}

TEST(History, ChangesRebuildTheFileAndDamageIsAGap) {
  History history;
  std::string file = history.file();
  const std::vector<History::Change> changes = history.add({7}, kStart);
  for (const History::Change& change : changes)
    file.replace(change.offset, change.bytes.size(), change.bytes);
  EXPECT_EQ(History(file).read(0, kStart).back(), HistorySample{7});
  file[changes[0].offset + 14] ^= 1;
  EXPECT_EQ(known_steps(History(file), 0, kStart), 0);
  EXPECT_EQ(known_steps(History(file), 1, kStart), 1);
  EXPECT_EQ(known_steps(History(file.substr(0, 20)), 1, kStart), 0);
}

}  // namespace
}  // namespace cairn
