#include "fs/fuse/kernel_mount.h"

#include <gtest/gtest.h>
#include <unistd.h>

namespace cairn {
namespace {

TEST(KernelMounts, AreThoseOfCairnWithTheirNamesUnescaped) {
  std::vector<KernelMount> mounts = parse_mountinfo(
      "22 27 0:20 / /proc rw,nosuid - proc proc rw\n"
      "42 27 0:39 / /mnt/my\\040files rw,relatime shared:7 master:1 - fuse.cairn cairn\\043a:9400,b:9400 rw,user_id=0\n"
      "43 27 0:40 / /mnt/other ro,relatime - fuse.cairn cairn#[::1]:9400 ro,user_id=1000,group_id=7\n"
      "44 27 0:41 / /mnt/third rw - fuse.sshfs cairn#fake rw\n"
      "45 27 8:1 / /readable\\134 roomy - fuse.cairn cairn#x rw");
  ASSERT_EQ(3u, mounts.size());
  EXPECT_EQ("/mnt/my files", mounts[0].mountpoint);
  EXPECT_EQ("cairn#a:9400,b:9400", mounts[0].source);
  EXPECT_EQ(39u, mounts[0].device_number);
  EXPECT_EQ(0u, mounts[0].user);
  EXPECT_FALSE(mounts[0].read_only);
  EXPECT_EQ("[::1]:9400", masters_of_source(mounts[1].source));
  EXPECT_EQ(1000u, mounts[1].user);
  EXPECT_TRUE(mounts[1].read_only);
  EXPECT_EQ("/readable\\", mounts[2].mountpoint);
  EXPECT_FALSE(mounts[2].read_only);
}

TEST(KernelMounts, AMountOnAGateDoesNotShareItsNumberWithAnother) {
  const std::vector<KernelMount> mounts = parse_mountinfo(
      "42 27 7:0 / /a rw - fuseblk.cairn cairn#a:1 rw,user_id=0,blksize=4096\n"
      "43 27 7:39 / /b rw - fuseblk.cairn cairn#a:1 rw,user_id=0,blksize=4096\n"
      "44 27 0:39 / /c rw - fuse.cairn cairn#a:1 rw,user_id=0\n"
      "45 27 7:1 / /ntfs rw - fuseblk /dev/loop1 rw,user_id=0\n");
  ASSERT_EQ(3U, mounts.size());
  EXPECT_EQ(7'340'032U, mounts[0].device_number);  // its name in /sys/fs/fuse/connections
  EXPECT_EQ("7:39", device_text(mounts[1].device_number));
  EXPECT_TRUE(is_gate_device(mounts[1].device_number));
  EXPECT_FALSE(is_gate_device(mounts[2].device_number));
}

TEST(KernelMounts, BrokenLinesAreLeftOut) {
  EXPECT_TRUE(parse_mountinfo("").empty());
  EXPECT_TRUE(parse_mountinfo("\n\n42 27\n- fuse.cairn").empty());
  EXPECT_TRUE(parse_mountinfo("42 27 nonsense / /mnt rw - fuse.cairn cairn#a rw").empty());
}

TEST(KernelMounts, ABoundForRequestsIsTold) {
  EXPECT_EQ("", request_timeout_warning("", ""));
  EXPECT_EQ("", request_timeout_warning("0\n", "0\n"));
  EXPECT_NE(std::string::npos, request_timeout_warning("60\n", "30\n").find("60 s, "));
  EXPECT_NE(std::string::npos, request_timeout_warning("0\n", "30\n").find("fs.fuse.default_request_timeout=0"));
}

TEST(KernelMounts, AKernelThatPanicsAtHungTasksGetsAWarning) {
  EXPECT_EQ("", hung_task_warning(""));
  EXPECT_EQ("", hung_task_warning("0\n"));
  EXPECT_NE(std::string::npos, hung_task_warning("1\n").find("kernel.hung_task_panic=0"));
}

TEST(KernelMounts, ASourceNamesItsMasters) {
  EXPECT_EQ("a:1,b:2", masters_of_source("cairn#a:1,b:2"));
  EXPECT_EQ("", masters_of_source("a:1"));
  EXPECT_EQ("", masters_of_source(""));
}

}  // namespace
}  // namespace cairn
