#include "fs/client/access_times.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

constexpr FileTime kHourNs = FileTime{3600} * 1'000'000'000;
constexpr FileTime kNow = 1'000'000 * kHourNs;

bool moves(AccessTimeRule rule, FileTime atime, FileTime mtime, FileTime ctime) {
  return read_moves_atime(rule, {.inode = InodeId(2), .atime = atime, .mtime = mtime, .ctime = ctime}, kNow);
}

TEST(Relatime, MovesOnceAfterEachChange) {
  const FileTime changed = kNow - 2 * kHourNs;
  EXPECT_TRUE(moves(AccessTimeRule::kRelative, changed, changed, changed));
  EXPECT_TRUE(moves(AccessTimeRule::kRelative, changed, changed - kHourNs, changed));
  EXPECT_TRUE(moves(AccessTimeRule::kRelative, changed, changed, changed - kHourNs));
  EXPECT_FALSE(moves(AccessTimeRule::kRelative, changed + 1, changed, changed));
}

TEST(Relatime, MovesOnceADay) {
  EXPECT_FALSE(moves(AccessTimeRule::kRelative, kNow - 24 * kHourNs + 1, 0, 0));
  EXPECT_TRUE(moves(AccessTimeRule::kRelative, kNow - 24 * kHourNs, 0, 0));
  EXPECT_TRUE(moves(AccessTimeRule::kRelative, INT64_MIN + 1, INT64_MIN, INT64_MIN));
}

TEST(AccessTimeRules, StrictMovesAlwaysNeverNever) {
  EXPECT_TRUE(moves(AccessTimeRule::kStrict, kNow - 1, 0, 0));
  EXPECT_FALSE(moves(AccessTimeRule::kNever, 0, kNow, kNow));
}

TEST(AccessTimeRules, ATimeInTheFutureStays) {
  EXPECT_FALSE(moves(AccessTimeRule::kRelative, kNow + kHourNs, kNow + 2 * kHourNs, kNow));
  EXPECT_FALSE(moves(AccessTimeRule::kStrict, kNow, 0, 0));
}

}  // namespace
}  // namespace cairn
