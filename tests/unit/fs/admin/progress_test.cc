#include "fs/admin/progress.h"

#include <gtest/gtest.h>
#include <vector>

namespace cairn {
namespace {

TEST(Progress, QuickWorkShowsNothingAndLongWorkShowsTheTimeLeft) {
  std::vector<std::string> lines;
  {
    ProgressLine progress([&lines](std::string_view line) { lines.emplace_back(line); });
    const TimePoint began = TimePoint() + 100s;
    progress.update({.what = "copying", .done = 0, .total = 400}, began);
    progress.update({.what = "copying", .done = 1, .total = 400}, began + 100ms);
    progress.update({.what = "copying", .done = 100, .total = 400}, began + 9900ms);
    progress.update({.what = "copying", .done = 101, .total = 400}, began + 9901ms);
  }
  EXPECT_EQ(lines, (std::vector<std::string>{"copying [######                  ] 25 %, 100 of 400, 30s left", ""}));
}

TEST(Progress, WithoutATotalItShowsTheTimeSoFar) {
  EXPECT_EQ(progress_text({.what = "finding files", .done = 12}, 2500ms), "finding files: 12 in 3s");
}

}  // namespace
}  // namespace cairn
