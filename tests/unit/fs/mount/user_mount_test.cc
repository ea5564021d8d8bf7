#include "fs/mount/user_mount.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(FuseConf, AllowsAllowOtherByALineOfItsOwn) {
  EXPECT_TRUE(allows_allow_other("user_allow_other"));
  EXPECT_TRUE(allows_allow_other("mount_max = 1000\n \tuser_allow_other  # for the media server\n"));
}

TEST(FuseConf, DoesNotAllowItOtherwise) {
  EXPECT_FALSE(allows_allow_other(""));
  EXPECT_FALSE(allows_allow_other("#user_allow_other\n"));
  EXPECT_FALSE(allows_allow_other("# user_allow_other - lets users\nuser_allow_others\nuser_allow_other = 1\n"));
}

}  // namespace
}  // namespace cairn
