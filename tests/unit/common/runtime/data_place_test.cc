#include "common/runtime/data_place.h"

#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string>

namespace cairn {
namespace {

TEST(DataPlace, IsRefusedOnNetworkFilesystems) {
  for (uint64_t type : {uint64_t{NFS_SUPER_MAGIC}, uint64_t{0xFF534D42}, uint64_t{0xFE534D42}}) {
    Result<void> checked = check_filesystem_type(type, "/data/cairn");
    ASSERT_TRUE(checked.failed_with(ErrorCode::kNotSupported)) << type;
    EXPECT_TRUE(checked.error().message().contains("/data/cairn")) << checked.error().message();
  }
  // As statfs() returns it where the type is a signed 32-bit number.
  EXPECT_FALSE(check_filesystem_type(static_cast<uint64_t>(static_cast<int32_t>(0xFF534D42)), "/d"));
  for (uint64_t type : {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, TMPFS_MAGIC, OVERLAYFS_SUPER_MAGIC})
    EXPECT_TRUE(check_filesystem_type(type, "/data/cairn")) << type;
  EXPECT_TRUE(check_data_place(testing::TempDir() + "not/there/yet"));
}

TEST(DataPlace, ALineOfFstabWithoutAMountIsSeen) {
  std::string folder = testing::TempDir() + "cairn-place-XXXXXX";
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  std::ofstream(folder + "/fstab") << "# disks\nUUID=1 / ext4 defaults 0 1\nUUID=2 /disk1 ext4 nofail 0 2\n"
                                      "UUID=3 /disk\\0402/ xfs nofail 0 2\nUUID=4 none swap sw 0 0\n";
  std::ofstream(folder + "/mounts") << "/dev/sda / ext4 rw 0 0\n/dev/sdb /disk1 ext4 rw 0 0\n";
  auto above = [&](const std::string& path) { return unmounted_above(path, folder + "/fstab", folder + "/mounts"); };
  EXPECT_EQ(above("/disk1/cairn"), std::nullopt);
  EXPECT_EQ(above("/disk 2/cairn"), "/disk 2");
  EXPECT_EQ(above("/disk 2"), "/disk 2");
  EXPECT_EQ(above("/var/lib/cairn"), std::nullopt);
  EXPECT_EQ(unmounted_above("/disk 2", folder + "/none", folder + "/mounts"), std::nullopt);
  std::filesystem::remove_all(folder);
}

TEST(DataPlace, ALineOfFstabMayLeadThroughASymbolicLink) {
  std::string top = testing::TempDir() + "cairn-linked-XXXXXX";
  ASSERT_NE(::mkdtemp(top.data()), nullptr);
  top = std::filesystem::canonical(top);
  std::filesystem::create_directories(top + "/var/srv/disk1");
  std::filesystem::create_directory_symlink("var/srv", top + "/srv");
  std::ofstream(top + "/fstab") << "UUID=1 " << top << "/srv/disk1 ext4 nofail 0 2\n";
  const auto above = [&] { return unmounted_above(top + "/srv/disk1/cairn", top + "/fstab", top + "/mounts"); };
  std::ofstream(top + "/mounts") << "/dev/sda " << top << "/var ext4 rw 0 0\n";
  EXPECT_EQ(above(), top + "/srv/disk1");
  EXPECT_EQ(unmounted_above(top + "/var/srv/disk1/cairn", top + "/fstab", top + "/mounts"), top + "/srv/disk1");
  std::ofstream(top + "/mounts") << "/dev/sdb " << top << "/var/srv/disk1 ext4 rw 0 0\n";
  EXPECT_EQ(above(), std::nullopt);
  std::filesystem::remove_all(top);
}

TEST(DataPlace, TheFilesystemIsThatOfTheLastMountAbove) {
  const std::string mounts = testing::TempDir() + "cairn-filesystems";
  std::ofstream(mounts) << "/dev/sda / ext4 rw 0 0\n/dev/sdb /pool xfs rw 0 0\ntank /pool zfs rw 0 0\n"
                           "/dev/sdc /pool/a btrfs rw 0 0\n/dev/sdd /pool/b btrfs rw,nodatacow 0 0\n";
  EXPECT_EQ(filesystem_of("/pools", mounts), "ext4");
  EXPECT_EQ(filesystem_of("/pool/cairn", mounts), "zfs");
  EXPECT_EQ(filesystem_of("/pool/a", mounts), "btrfs");
  EXPECT_EQ(filesystem_of("/pool/b/cairn", mounts), "btrfs (nodatacow)");
  std::filesystem::remove(mounts);
  EXPECT_EQ(filesystem_of("/pool", mounts), "");
}

TEST(DataPlace, WhatTheUnitHidesIsNamed) {
  const std::string mounts = testing::TempDir() + "cairn-mountinfo";
  std::ofstream(mounts) << "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
                           "90 22 8:2 / /home rw - ext4 /dev/sda2 rw\n"
                           "91 90 0:23 /systemd/inaccessible/dir /home ro,nosuid - tmpfs tmpfs rw,mode=755\n"
                           "92 22 8:1 /tmp/systemd-private-1f-cairn.service-Xy/tmp /tmp rw - ext4 /dev/sda1 rw\n"
                           "93 22 8:3 / /root rw - ext4 /dev/sda3 rw\n";
  auto hidden = [&](const std::string& folder) {
    std::optional<HiddenPlace> place = place_units_hide(folder);
    return place && is_hidden(*place, mounts);
  };
  EXPECT_TRUE(hidden("/home/disk/cairn"));
  EXPECT_TRUE(hidden("/tmp/cairn"));
  EXPECT_FALSE(hidden("/root/cairn"));
  EXPECT_FALSE(hidden("/var/tmp/cairn"));
  EXPECT_EQ(place_units_hide("/homes/disk"), std::nullopt);
  EXPECT_EQ(place_units_hide("/srv/../home/disk"), (HiddenPlace{"/home", "ProtectHome"}));
  std::filesystem::remove(mounts);
}

}  // namespace
}  // namespace cairn
