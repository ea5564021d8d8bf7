// Which directories a chunkserver uses when a disk is missing.
#include "chunkserver/store/data_folders.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "chunkserver/store/identity.h"
#include "common/base/log.h"
#include "common/sim/memory_disk.h"

namespace cairn {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class DataFolders : public testing::Test {
 protected:
  DataFolders() { set_log_level(LogLevel::kOff); }
  ~DataFolders() override { set_log_level(LogLevel::kInfo); }

  // Does what a chunkserver does when it starts.
  Result<ChosenFolders> start() {
    Result<ChosenFolders> chosen = choose_data_folders(disk, folders, rules);
    if (!chosen) return chosen;
    std::vector<KnownFolder> in_use;
    for (const std::string& folder : chosen->usable) {
      std::optional<StoreIdentity> identity = read_identity(disk, folder).value();
      if (!identity) {
        identity = StoreIdentity{ClusterId(1), ServerId(2), ++next_store};
        EXPECT_TRUE(write_identity(disk, folder, *identity));
      }
      in_use.push_back({identity->store_id, folder});
    }
    remember_data_folders(disk, in_use, chosen->known);
    return chosen;
  }
  void make(const std::string& folder) { ASSERT_TRUE(disk.make_folder(folder)); }

  MemoryDisk disk;
  std::vector<std::string> folders = {"/disk1/cairn", "/disk2/cairn"};
  FolderRules rules{.make_missing = false, .unmounted = {}};
  uint64_t next_store = 0;
};

TEST_F(DataFolders, NewOnesAreUsedWhenTheyAreThere) {
  Result<ChosenFolders> none = start();
  ASSERT_TRUE(none.failed_with(ErrorCode::kNotFound));
  EXPECT_THAT(none.error().message(), HasSubstr("install -d /disk1/cairn"));
  make("/disk1/cairn");
  make("/disk2/cairn/lost+found");
  Result<ChosenFolders> chosen = start();
  ASSERT_TRUE(chosen) << chosen.error().message();
  EXPECT_EQ(chosen->usable, folders);
  EXPECT_THAT(chosen->left_out, IsEmpty());
}

TEST_F(DataFolders, OneThatGoesToAnotherServerSaysWhoseItWas) {
  make("/disk1/cairn");
  const auto now = [&] { return read_identity(disk, "/disk1/cairn").value().value(); };
  ASSERT_TRUE(write_identity(disk, "/disk1/cairn", {.cluster = ClusterId(1), .server = ServerId(2), .store_id = 3}));
  Result<StoreIdentity> taken =
      reconcile_identity("/disk1/cairn", now(), {.cluster = ClusterId(1), .server = ServerId(5)});
  ASSERT_TRUE(taken);
  ASSERT_TRUE(write_identity(disk, "/disk1/cairn", *taken));
  EXPECT_EQ(now().server, ServerId(5));
  EXPECT_THAT(now().formerly, ElementsAre(ServerId(2)));
  ASSERT_TRUE(leave_server(disk, {"/disk1/cairn", "/disk2/cairn"}));
  EXPECT_EQ(now().server, ServerId());
  EXPECT_EQ(now().store_id, 3u);
  EXPECT_THAT(now().formerly, ElementsAre(ServerId(2), ServerId(5)));
  StoreIdentity back = now();
  hand_over(back, ServerId(2));
  EXPECT_THAT(back.formerly, ElementsAre(ServerId(5)));
  for (uint64_t i = 10; i < 40; ++i)
    hand_over(back, ServerId(i));
  EXPECT_EQ(back.formerly.size(), kFormerServersMax);
  EXPECT_TRUE(
      reconcile_identity("/disk1/cairn", now(), {.cluster = ClusterId(9)}).failed_with(ErrorCode::kWrongCluster));
}

TEST_F(DataFolders, OneThatIsMissingOrEmptyNowIsLeftOutAndTheOthersServe) {
  make("/disk1/cairn");
  make("/disk2/cairn");
  ASSERT_TRUE(start());
  // The disk is not mounted.
  ASSERT_TRUE(disk.rename("/disk2", "/elsewhere"));
  for (int times = 0; times < 2; ++times) {
    Result<ChosenFolders> chosen = start();
    ASSERT_TRUE(chosen);
    EXPECT_THAT(chosen->usable, ElementsAre("/disk1/cairn"));
    EXPECT_THAT(chosen->left_out, ElementsAre(HasSubstr("/disk2/cairn: does not exist, but contained chunks before")));
  }
  make("/disk2/cairn");
  Result<ChosenFolders> chosen = start();
  ASSERT_TRUE(chosen);
  EXPECT_THAT(chosen->usable, ElementsAre("/disk1/cairn"));
  EXPECT_THAT(chosen->left_out, ElementsAre(HasSubstr("/disk2/cairn: is empty, but contained chunks before")));
  // The disk is mounted again.
  ASSERT_TRUE(disk.remove_tree("/disk2") && disk.rename("/elsewhere", "/disk2"));
  EXPECT_EQ(start()->usable, folders);
}

TEST_F(DataFolders, ANewDiskInTheirPlaceIsUsedWhenSomebodySaysSo) {
  make("/disk1/cairn");
  make("/disk2/cairn");
  ASSERT_TRUE(start());
  ASSERT_TRUE(disk.remove_tree("/disk2"));
  EXPECT_EQ(start()->usable.size(), 1u);
  ASSERT_TRUE(prepare_data_folder(disk, "/disk2/cairn", 77));
  EXPECT_EQ(start()->usable, folders);
  EXPECT_TRUE(prepare_data_folder(disk, "/disk2/cairn", 78).failed_with(ErrorCode::kExists));
  make("/home/me");
  EXPECT_TRUE(prepare_data_folder(disk, "/home", 79).failed_with(ErrorCode::kNotEmpty));
}

TEST_F(DataFolders, ADiskThatIsMountedElsewhereNowIsNotMissing) {
  make("/disk1/cairn");
  make("/disk2/cairn");
  ASSERT_TRUE(start());
  ASSERT_TRUE(disk.rename("/disk2", "/disk3"));
  make("/disk2/cairn");
  folders.push_back("/disk3/cairn");
  Result<ChosenFolders> chosen = start();
  ASSERT_TRUE(chosen);
  EXPECT_EQ(chosen->usable, folders);
}

TEST_F(DataFolders, OneWithoutItsDiskIsNotTakenForNewEvenTheFirstTime) {
  make("/disk1");
  make("/disk2");
  folders = {"/disk1", "/disk2"};
  rules.unmounted = [](const std::string& folder) {
    return folder == "/disk2" ? std::optional<std::string>("/disk2") : std::nullopt;
  };
  Result<ChosenFolders> chosen = start();
  ASSERT_TRUE(chosen);
  EXPECT_THAT(chosen->usable, ElementsAre("/disk1"));
  EXPECT_THAT(chosen->left_out, ElementsAre(HasSubstr("nothing is mounted at /disk2")));
  folders = {"/disk2"};
  EXPECT_TRUE(start().failed_with(ErrorCode::kNotFound));
}

// Earlier versions did not write the file DIRECTORIES.
TEST_F(DataFolders, StoresWithoutAListAreUsedAndOthersMayBeNew) {
  make("/disk1/cairn");
  make("/disk2/cairn");
  ASSERT_TRUE(write_identity(disk, "/disk1/cairn", {ClusterId(1), ServerId(2), 5}));
  EXPECT_EQ(start()->usable, folders);
  ASSERT_TRUE(write_file(disk, "/disk1/cairn/DIRECTORIES", "rubbish"));
  EXPECT_EQ(start()->usable, folders);
}

TEST_F(DataFolders, AMissingIdentityIsNotTakenForAMissingDisk) {
  make("/disk1/cairn");
  make("/disk2/cairn");
  ASSERT_TRUE(start());
  make("/disk2/cairn/log");
  ASSERT_TRUE(disk.remove("/disk2/cairn/IDENTITY"));
  EXPECT_THAT(start().value().left_out, ElementsAre(HasSubstr("write that file again")));
  EXPECT_THAT(check_is_new(disk, "/disk2/cairn").error().message(), HasSubstr("write that file again"));
  make("/var/log");
  EXPECT_THAT(check_is_new(disk, "/var").error().message(), HasSubstr("not a data directory"));
}

}  // namespace
}  // namespace cairn
