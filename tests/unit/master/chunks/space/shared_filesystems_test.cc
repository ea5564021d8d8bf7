#include "master/chunks/space/shared_filesystems.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

// Each filesystem has 1200 bytes, of which 600 are free.
SpaceReport report_of_filesystems(const std::vector<uint64_t>& filesystems, uint32_t shared_by = 1) {
  SpaceReport report{.shared_by = shared_by};
  for (const uint64_t filesystem : filesystems) {
    report.disks.push_back({.total_bytes = 1200, .free_bytes = 600, .state = "ok", .filesystem = filesystem});
    report.total_bytes += 1200 / shared_by;
    report.free_bytes += 600 / shared_by;
  }
  return report;
}

TEST(SharedFilesystems, EachServerGetsItsShareOnce) {
  SharedFilesystems shared;
  const auto all = [](ServerId) { return true; };
  EXPECT_EQ(shared.share_of(ServerId(1), report_of_filesystems({7, 0}), all).total_bytes, 2400U);
  const SpaceReport second = shared.share_of(ServerId(2), report_of_filesystems({7, 8, 0}), all);
  EXPECT_EQ(second.total_bytes, 600U + 1200 + 1200);
  EXPECT_EQ(second.free_bytes, 300U + 600 + 600);
  EXPECT_EQ(shared.share_of(ServerId(3), report_of_filesystems({7}, 3), all).total_bytes, 400U);
  EXPECT_EQ(shared.share_of(ServerId(3), report_of_filesystems({7}, 2), all).total_bytes, 400U);
  EXPECT_EQ(shared.share_of(ServerId(3), report_of_filesystems({7}, 4), all).total_bytes, 300U);
}

TEST(SharedFilesystems, ServersThatHaveLeftGetNoShare) {
  SharedFilesystems shared;
  const auto not_second = [](ServerId id) { return id != ServerId(2); };
  for (uint64_t id = 1; id <= 4; ++id)
    shared.share_of(ServerId(id), report_of_filesystems({7}), not_second);
  shared.forget(ServerId(3));
  shared.share_of(ServerId(4), report_of_filesystems({8}), not_second);
  EXPECT_EQ(shared.share_of(ServerId(1), report_of_filesystems({7}), not_second).total_bytes, 1200U);
}

}  // namespace
}  // namespace cairn
