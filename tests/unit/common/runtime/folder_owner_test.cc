#include "common/runtime/folder_owner.h"

#include <filesystem>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <string>
#include <sys/resource.h>
#include <unistd.h>

namespace cairn {
namespace {

// The walk keeps one descriptor open per level, so it fails partway down.
TEST(FolderOwner, AnErrorInASubdirectoryIsReturned) {
  if (::geteuid() != 0) GTEST_SKIP() << "only root can give files away";
  constexpr int kLevels = 100;
  constexpr uid_t kNobody = 65534;
  const auto top = std::filesystem::temp_directory_path() / ("cairn_owner_" + std::to_string(::getpid()));
  std::filesystem::path deepest = top;
  for (int i = 0; i < kLevels; ++i)
    deepest /= "d";
  std::filesystem::create_directories(deepest);
  EXPECT_EQ(::chown(top.c_str(), kNobody, kNobody), 0);
  rlimit usual{};
  ::getrlimit(RLIMIT_NOFILE, &usual);
  const rlimit few{.rlim_cur = kLevels / 2, .rlim_max = usual.rlim_max};
  ::setrlimit(RLIMIT_NOFILE, &few);
  const Result<void> given = FolderOwner(top.string()).give();
  ::setrlimit(RLIMIT_NOFILE, &usual);
  std::filesystem::remove_all(top);
  ASSERT_FALSE(given);
  EXPECT_THAT(given.error().message(), testing::HasSubstr("reading " + top.string()));
}

}  // namespace
}  // namespace cairn
