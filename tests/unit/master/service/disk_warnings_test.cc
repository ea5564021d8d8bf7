#include "master/service/disk_warnings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/units.h"
#include "common/proto/warnings.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

ServerStatus server(const std::string& address, uint64_t free_bytes, uint64_t total_bytes = 100 * kGiB) {
  ServerStatus status;
  status.address = address;
  status.alive = true;
  status.space.total_bytes = total_bytes;
  status.space.free_bytes = free_bytes;
  return status;
}

std::vector<std::string> disk_texts(const std::vector<ServerStatus>& servers) {
  std::vector<std::string> texts;
  for (const Warning& warning : disk_warnings(servers))
    texts.push_back(warning.text);
  return texts;
}

TEST(DiskWarnings, RoomOnEveryDiskIsNoNews) {
  EXPECT_THAT(disk_texts({server("a", 10 * kGiB), server("b", 50 * kGiB), server("c", 90 * kGiB)}), IsEmpty());
  EXPECT_THAT(disk_texts({}), IsEmpty());
}

TEST(DiskWarnings, DirectoriesOfOneServerOnOneDiskAreNamed) {
  ServerStatus a = server("a", 50 * kGiB), b = server("b", 50 * kGiB);
  a.space.disks = {{.folder = "/1", .device = 7}, {.folder = "/2", .device = 8}, {.folder = "/3"}, {.folder = "/4"}};
  b.space.disks = {{.folder = "/1", .device = 7}, {.folder = "/2", .state = "failed", .device = 7}};
  EXPECT_THAT(disk_texts({a, b}), IsEmpty());
  a.space.disks.push_back({.folder = "/5", .device = 7});
  EXPECT_THAT(disk_texts({a, b}), ElementsAre(HasSubstr("a has 2 data directories on one disk (/1, /5)")));
  EXPECT_EQ(disk_texts(std::vector(100, a)).size(), 6U);
}

TEST(DiskWarnings, HardDisksMayShareFlashForTheirIndexes) {
  ServerStatus a = server("a", 50 * kGiB);
  a.space.disks = {{.folder = "/1", .device = 7, .filesystem = 1, .members = {7, 8, 9}, .kind = "hdd"},
                   {.folder = "/2", .device = 7, .filesystem = 2, .members = {7, 8, 9}, .kind = "hdd"}};
  EXPECT_THAT(disk_texts({a, server("b", 50 * kGiB)}), IsEmpty());
}

TEST(DiskWarnings, AServerIsNamedBeforeItIsFull) {
  EXPECT_THAT(disk_texts({server("a", 9 * kGiB), server("b", 50 * kGiB)}),
              ElementsAre("chunkserver a is nearly full: 91 %, 9.0 GiB left"));
  // If less than a chunk is free, the chunkserver gets no new chunks.
  EXPECT_THAT(disk_texts({server("a", 63 * kMiB), server("b", 50 * kGiB), server("c", 50 * kGiB)}),
              ElementsAre(HasSubstr("chunkserver a is full")));
}

TEST(DiskWarnings, AThousandServersTakeOneLine) {
  std::vector<ServerStatus> servers;
  for (int i = 0; i < 1000; ++i)
    servers.push_back(server("s" + std::to_string(i), (i == 77 ? 2 : 5) * kGiB));
  EXPECT_THAT(disk_texts(servers),
              ElementsAre("1000 of 1000 chunkservers are nearly full; the fullest is s77: 98 %, 2.0 GiB left"));
}

TEST(DiskWarnings, FullServersTakeOneLine) {
  std::vector<ServerStatus> servers{server("a", 0), server("b", 0), server("c", 50 * kGiB)};
  EXPECT_THAT(disk_texts(servers), ElementsAre(HasSubstr("2 of 3 chunkservers are full")));
  // A chunkserver that is down has a warning of its own, and does not count as full.
  servers[0].alive = servers[1].alive = false;
  EXPECT_THAT(disk_texts(servers), IsEmpty());
}

TEST(DiskWarnings, AFailedDirectoryIsNamed) {
  ServerStatus broken = server("a", 50 * kGiB);
  broken.space.stores_failed = 1;
  EXPECT_THAT(disk_texts({broken}), ElementsAre(HasSubstr("a: 1 data directories have failed")));
  broken.space.failures = {"/srv/disk2: Input/output error"};
  EXPECT_THAT(disk_texts({broken}), ElementsAre(HasSubstr("a has a failed data directory: /srv/disk2: Input")));
}

TEST(DiskWarnings, ABadSmartVerdictIsAWarningUntilTheDiskIsEmpty) {
  const auto warnings = [](const char* state, const char* smart) {
    ServerStatus a = server("a", 50 * kGiB);
    a.space.disks = {{.folder = "/1", .state = state, .smart = smart}};
    return disk_warnings({a});
  };
  for (const char* smart : {"", "passed", "unknown!"})
    EXPECT_THAT(warnings("ok", smart), IsEmpty());
  EXPECT_THAT(warnings("ok", "failed!"), ElementsAre(Field(&Warning::code, "disk_failing")));
  EXPECT_THAT(warnings("draining", "hardware impending failure"), ElementsAre(Field(&Warning::text, HasSubstr("/1"))));
  EXPECT_THAT(warnings("empty", "failed!"), IsEmpty());
}

TEST(DiskWarnings, TheRemedyFitsTheSmartVerdict) {
  const auto sentence = [](const char* smart) {
    ServerStatus a = server("a", 50 * kGiB);
    a.space.disks = {{.folder = "/1", .state = "ok", .smart = smart}};
    return sentence_of(disk_warnings({a}).at(0));
  };
  const auto replaces = HasSubstr("replace the disk");
  EXPECT_THAT(sentence("failed! on sdy"), ::testing::AllOf(HasSubstr("sdy"), replaces));
  EXPECT_THAT(sentence("temperature out of range"), ::testing::AllOf(HasSubstr("cooling"), ::testing::Not(replaces)));
  EXPECT_THAT(sentence("index disk failed! on sdy"), HasSubstr("store.index"));
}

}  // namespace
}  // namespace cairn
