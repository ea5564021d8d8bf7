// Directory listings on a real mount of an in-memory file system, while entries are added and removed.
#include <fcntl.h>
#include <map>
#include <unistd.h>

#include "tests/system/mount_fixture.h"

namespace cairn {
namespace {

class FuseListings : public FuseFiles {};
INSTANTIATE_TEST_SUITE_P(Kernel, FuseListings, ::testing::Bool(),
                         [](const auto& test) { return test.param ? "Masked" : "Full"; });

TEST_P(FuseListings, AListingIsWholeWhileEntriesAreRemovedAndMade) {
  constexpr int kFiles = 5000;
  std::string folder = path("many");
  ASSERT_EQ(0, ::mkdir(folder.c_str(), 0755));
  for (int i = 0; i < kFiles; ++i) {
    int fd = ::open((folder + "/" + std::to_string(i)).c_str(), O_CREAT | O_WRONLY | O_EXCL, 0644);
    ASSERT_GE(fd, 0) << i;
    ::close(fd);
  }
  EXPECT_EQ(kFiles + 2u, names_in(folder).size());
  DIR* open = ::opendir(folder.c_str());
  std::map<std::string, int> seen;
  int turn = 0;
  size_t removed = 0;
  while (dirent* entry = ::readdir(open)) {
    ++seen[entry->d_name];
    if (entry->d_name[0] != '.') EXPECT_EQ(DT_REG, entry->d_type);
    // Remove every second entry, before or after it was listed, and add others.
    if (turn < kFiles && turn % 2 == 0) {
      ASSERT_EQ(0, ::unlink((folder + "/" + std::to_string(kFiles - 1 - turn)).c_str()));
      ++removed;
    }
    if (turn == 1000) write_file_at(folder + "/new", "");
    ++turn;
  }
  ::closedir(open);
  for (auto& [name, count] : seen)
    EXPECT_EQ(1, count) << name;
  for (int i = 0; i < kFiles; i += 2)  // the remaining ones
    EXPECT_EQ(1u, seen.count(std::to_string(i))) << i;
  EXPECT_EQ(1u, seen.count(".") * seen.count(".."));
  EXPECT_GT(removed, 1000u);
  EXPECT_EQ(kFiles - removed + 3, names_in(folder).size());
}

TEST_P(FuseListings, AListingCanBeRewoundAndSoughtIn) {
  std::string folder = path("d");
  ASSERT_EQ(0, ::mkdir(folder.c_str(), 0755));
  for (int i = 0; i < 2500; ++i)
    ASSERT_EQ(0, ::mknod((folder + "/" + std::to_string(i)).c_str(), S_IFREG | 0644, 0));
  DIR* open = ::opendir(folder.c_str());
  std::vector<std::pair<long, std::string>> entries;  // position before the entry, name
  long position = ::telldir(open);
  while (dirent* entry = ::readdir(open)) {
    entries.emplace_back(position, entry->d_name);
    position = ::telldir(open);
  }
  ASSERT_EQ(2502u, entries.size());
  for (size_t i : {2000u, 3u, 1u, 0u, 2501u, 1234u}) {
    ::seekdir(open, entries[i].first);
    dirent* entry = ::readdir(open);
    ASSERT_NE(nullptr, entry) << i;
    EXPECT_EQ(entries[i].second, entry->d_name);
  }
  write_file_at(folder + "/new", "");
  ::rewinddir(open);
  bool found = false;
  while (dirent* entry = ::readdir(open))
    found = found || std::string_view(entry->d_name) == "new";
  EXPECT_TRUE(found);
  ::closedir(open);
}

TEST_P(FuseListings, DotDotIsTheParent) {
  ASSERT_EQ(0, ::mkdir(path("d").c_str(), 0755));
  ASSERT_EQ(0, ::mkdir(path("d/e").c_str(), 0755));
  DIR* open = ::opendir(path("d/e").c_str());
  std::map<std::string, ino_t> inodes;
  while (dirent* entry = ::readdir(open))
    inodes[entry->d_name] = entry->d_ino;
  ::closedir(open);
  EXPECT_EQ(stat_of(path("d/e")).st_ino, inodes["."]);
  EXPECT_EQ(stat_of(path("d")).st_ino, inodes[".."]);
  EXPECT_EQ(3u, stat_of(path("d")).st_nlink);
}

// The kernel reads a long listing in small parts; the later parts are as old as the first one.
class FuseLongListings : public FuseFiles {
 protected:
  static constexpr size_t kFiles = 900;
  std::string file(size_t i) const { return path("d/" + std::string(100, 'n') + std::to_string(i)); }
  void SetUp() override {
    FuseFiles::SetUp();
    ASSERT_EQ(0, ::mkdir(path("d").c_str(), 0755));
    for (size_t i = 0; i < kFiles; ++i)
      write_file_at(file(i), "1");
    listing_ = ::opendir(path("d").c_str());
    ASSERT_NE(nullptr, listing_);
    ASSERT_NE(nullptr, ::readdir(listing_));
  }
  void TearDown() override {
    if (listing_) ::closedir(listing_);
    FuseFiles::TearDown();
  }
  DIR* listing_ = nullptr;
};
INSTANTIATE_TEST_SUITE_P(Kernel, FuseLongListings, ::testing::Bool(),
                         [](const auto& test) { return test.param ? "Masked" : "Full"; });

TEST_P(FuseLongListings, DoNotTakeBackWhatWasDoneMeanwhile) {
  for (size_t i = 0; i < kFiles; ++i) {
    int fd = ::open(file(i).c_str(), O_WRONLY | O_APPEND);
    ASSERT_EQ(1, ::write(fd, "2", 1));
    ASSERT_EQ(0, ::close(fd));
    ASSERT_EQ(0, ::chmod(file(i).c_str(), 0600));
  }
  size_t seen = 0;
  while (dirent* entry = ::readdir(listing_)) {
    if (entry->d_name[0] == '.') continue;
    ++seen;
    struct stat now = stat_of(path("d/") + entry->d_name);
    EXPECT_EQ(2, now.st_size) << entry->d_name;
    EXPECT_EQ(0600u, now.st_mode & 07777u) << entry->d_name;
  }
  EXPECT_EQ(kFiles, seen);
}

TEST_P(FuseLongListings, DoNotBringBackNamesThatAreGone) {
  std::string renamed = file(kFiles - 1);
  std::string removed = file(kFiles - 2);
  ASSERT_EQ(0, ::rename(renamed.c_str(), path("moved").c_str()));
  ASSERT_EQ(0, ::unlink(removed.c_str()));
  while (dirent* entry = ::readdir(listing_)) {
    std::string name = path("d/") + entry->d_name;
    if (name != renamed && name != removed)
      stat_of(name);  // the kernel requests attributes with the names as long as programs use them
  }
  EXPECT_EQ(ENOENT, error_of(::access(renamed.c_str(), F_OK)));
  EXPECT_EQ(ENOENT, error_of(::access(removed.c_str(), F_OK)));
}

}  // namespace
}  // namespace cairn
