#include "chunkserver/agent/disks_below.h"

#include <fstream>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include "common/runtime/storage_below.h"

namespace cairn {
namespace {

// A tree like /sys/devices.
class DisksBelowTest : public testing::Test {
 protected:
  DisksBelowTest() {
    std::string name = testing::TempDir() + "cairn-sysfs-XXXXXX";
    top = ::mkdtemp(name.data());
  }
  ~DisksBelowTest() override { std::filesystem::remove_all(top); }

  void add_device(const std::string& name, const std::vector<std::string>& on = {}) {
    std::filesystem::create_directories(top / name / "slaves");
    for (const std::string& below : on)
      std::filesystem::create_symlink(top / below, top / name / "slaves" / (top / below).filename());
  }
  void add_partition(const std::string& path) {
    std::filesystem::create_directories(top / path);
    std::ofstream(top / path / "partition") << "1\n";
  }
  void add_mapped(const std::string& name, const std::string& uuid, const std::vector<std::string>& on) {
    add_device(name, on);
    std::filesystem::create_directory(top / name / "dm");
    std::ofstream(top / name / "dm/uuid") << uuid << "\n";
  }
  std::filesystem::path top;
};

TEST_F(DisksBelowTest, PartitionsVolumesAndArraysLeadToTheirWholeDisks) {
  for (const char* disk : {"sda", "sdb", "loop0"})
    add_device(disk);
  for (const char* partition : {"sda/sda1", "sda/sda2", "sdb/sdb1", "md0/md0p1"})
    add_partition(partition);
  add_device("dm-0", {"sda/sda2"});
  add_device("dm-1", {"dm-0"});
  add_device("md0", {"sda/sda1", "sdb/sdb1"});
  EXPECT_THAT(physical_disks(top / "sda/sda1").names, testing::ElementsAre("sda"));
  EXPECT_THAT(physical_disks(top / "dm-1").names, testing::ElementsAre("sda"));
  EXPECT_THAT(physical_disks(top / "md0/md0p1").names, testing::ElementsAre("sda", "sdb"));
  EXPECT_THAT(physical_disks(top / "loop0").names, testing::ElementsAre("loop0"));
}

TEST_F(DisksBelowTest, AVolumeIsEncryptedIfEachPathDownPassesDmCrypt) {
  for (const char* disk : {"sda", "sdb", "sdc"})
    add_device(disk);
  for (const char* partition : {"sda/sda1", "sda/sda2"})
    add_partition(partition);
  add_mapped("luks", "CRYPT-LUKS2-0123-disk1", {"sda/sda1"});
  add_mapped("random-key", "CRYPT-PLAIN-swap", {"sdb"});
  add_mapped("integrity", "CRYPT-INTEGRITY-disk3", {"sdc"});
  add_mapped("volume-on-both", "LVM-a", {"luks", "random-key"});
  add_mapped("volume-on-one", "LVM-b", {"luks", "sda/sda2"});
  add_device("raid", {"sdb", "sdc"});
  add_device("half-raid", {"luks", "sdc"});
  add_mapped("luks-on-raid", "CRYPT-LUKS1-4567-big", {"raid"});
  add_device("unknown", {"luks", "gone"});
  for (const char* device : {"luks", "random-key", "volume-on-both", "luks-on-raid"})
    EXPECT_TRUE(physical_disks(top / device).encrypted) << device;
  for (const char* device : {"sda/sda1", "integrity", "volume-on-one", "raid", "half-raid", "unknown"})
    EXPECT_FALSE(physical_disks(top / device).encrypted) << device;
}

TEST_F(DisksBelowTest, OnlyRealDisksThatRotateAreHardDisks) {
  const auto is_hard = [this](const std::string& path, int rotational, const std::string& vendor) {
    std::filesystem::create_directories(top / path / "queue");
    std::filesystem::create_directories(top / path / "device");
    std::ofstream(top / path / "queue/rotational") << rotational << "\n";
    std::ofstream(top / path / "device/vendor") << vendor << "\n";
    return is_hard_disk(top / path);
  };
  EXPECT_TRUE(is_hard("pci0000:00/ata1/block/sda", 1, "ATA     "));
  EXPECT_TRUE(is_hard("virtual/block/loop0", 1, ""));
  EXPECT_FALSE(is_hard("pci0000:00/ata2/block/sdb", 0, "ATA     "));
  EXPECT_FALSE(is_hard("pci0000:00/virtio1/block/vda", 1, "0x1af4"));
  EXPECT_FALSE(is_hard("pci0000:00/host2/block/sdc", 1, "VMware  "));
  EXPECT_FALSE(is_hard("platform/host4/session2/target4:0:0/block/sdd", 1, "NETAPP  "));
  EXPECT_FALSE(is_hard("pci0000:00/host5/rport-5:0-1/target5:0:0/block/sde", 1, "HITACHI "));
  EXPECT_TRUE(is_hard("pci0000:00/host6/port-6:0/end_device-6:0/block/sdf", 1, "SEAGATE "));
  EXPECT_FALSE(is_hard_disk(top / "none"));
}

TEST_F(DisksBelowTest, TheNamespacesOfAnNvmeDeviceAreOneDisk) {
  for (const char* disk : {"nvme1n1", "nvme1n12", "nvme11n1"})
    add_device(disk);
  add_partition("nvme1n12/nvme1n12p1");
  EXPECT_EQ(physical_disks(top / "nvme1n12/nvme1n12p1").names, physical_disks(top / "nvme1n1").names);
  EXPECT_NE(physical_disks(top / "nvme11n1").names, physical_disks(top / "nvme1n1").names);
}

TEST_F(DisksBelowTest, OneUnreadableDeviceMakesAllUnknown) {
  add_device("sda");
  add_device("md0", {"sda", "gone"});
  add_device("dm-0", {"dm-0"});
  for (const char* device : {"md0", "dm-0", "none"})
    EXPECT_THAT(physical_disks(top / device).names, testing::IsEmpty()) << device;
}

TEST_F(DisksBelowTest, DirectoriesOfOneFilesystemHaveItsName) {
  add_device("sda");
  EXPECT_EQ(find_disks_below(top).filesystem, find_disks_below(top / "sda").filesystem);
  EXPECT_NE(find_disks_below(top).filesystem, find_disks_below("/proc").filesystem);
  EXPECT_THAT(find_disks_below("/proc").devices, testing::IsEmpty());
  EXPECT_EQ(find_disks_below(top / "none").filesystem, "");
}

}  // namespace
}  // namespace cairn
