#include "fs/mount/cache_folder.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>

namespace cairn {
namespace {

// Nothing is mounted at `mnt` yet.
class CacheFolderPlace : public testing::Test {
 protected:
  void SetUp() override {
    std::string name = testing::TempDir() + "cairn-cache-XXXXXX";
    ASSERT_NE(::mkdtemp(name.data()), nullptr);
    top_ = std::filesystem::canonical(name);
    std::filesystem::create_directory(top_ / "mnt");
  }
  void TearDown() override { std::filesystem::remove_all(top_); }

  void add_link(const char* name, const std::filesystem::path& target) {
    std::filesystem::create_symlink(target, top_ / name);
  }
  Result<std::string> open_cache(const char* path) { return CacheFolder(top_ / path, top_ / "mnt").open(); }

  std::filesystem::path top_;
};

TEST_F(CacheFolderPlace, RefusesALinkToADirectoryThatTheMountWillProvide) {
  add_link("relative", "mnt/cache");
  add_link("absolute", top_ / "relative/..");
  for (const char* path : {"relative", "relative/below/", "absolute/other"}) {
    const Result<std::string> opened = open_cache(path);
    ASSERT_FALSE(opened) << path;
    EXPECT_TRUE(opened.error().message().contains("inside the mount")) << opened.error().message();
  }
  EXPECT_TRUE(std::filesystem::is_empty(top_ / "mnt"));
}

TEST_F(CacheFolderPlace, FollowsALinkToAnotherPlace) {
  std::filesystem::create_directory(top_ / "mnt-disk");
  add_link("link", "mnt/../mnt-disk");
  EXPECT_TRUE(open_cache("link/cache"));
  EXPECT_FALSE(std::filesystem::is_empty(top_ / "mnt-disk/cache"));
}

TEST_F(CacheFolderPlace, WritesNothingWhileItsDiskIsNotMounted) {
  std::filesystem::create_directory(top_ / "disk");
  std::ofstream(top_ / "fstab") << "/dev/mapper/cache " << (top_ / "disk").string() << " ext4 nofail 0 2\n";
  CacheFolder folder(top_ / "disk/cache", top_ / "mnt", top_ / "fstab");
  EXPECT_TRUE(folder.open().failed_with(ErrorCode::kNotFound));
  EXPECT_TRUE(std::filesystem::is_empty(top_ / "disk"));
  std::filesystem::remove(top_ / "fstab");
  EXPECT_TRUE(folder.open());
}

TEST_F(CacheFolderPlace, FailsAtACycleOfLinks) {
  add_link("cycle", "cycle/cycle");
  EXPECT_FALSE(open_cache("cycle"));
}

}  // namespace
}  // namespace cairn
