#include "master/access/file_paths.h"

#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

class FilePaths : public MachineTest {
 protected:
  InodeId add(InodeId parent, std::string name, FileType type) {
    return mutate(CreateOp{.parent = parent, .name = std::move(name), .type = type, .mode = 0755})->attributes.inode;
  }
  std::string path_of(InodeId inode, TimePoint now = {}) {
    const std::vector<LockedFile> found = search_paths(machine(), {inode}, memory_, now);
    return found.empty() ? "" : found.front().path;
  }

  PathMemory memory_;
};

TEST_F(FilePaths, ADirectoryIsSearchedAgainOnlyIfTheFileHasAnotherName) {
  const InodeId directory = add(kRootInode, "d", FileType::kDirectory);
  const InodeId file = add(directory, "f", FileType::kRegular);
  EXPECT_EQ(path_of(file), "/d/f");
  ASSERT_TRUE(mutate(RenameOp{.parent = kRootInode, .name = "d", .new_parent = kRootInode, .new_name = "e"}));
  EXPECT_EQ(path_of(file), "/e/f");
  EXPECT_EQ(memory_.entries_searched, 1U);

  ASSERT_TRUE(mutate(RenameOp{.parent = directory, .name = "f", .new_parent = directory, .new_name = "g"}));
  add(directory, "f", FileType::kRegular);
  EXPECT_EQ(path_of(file), "/e/g");
}

TEST_F(FilePaths, AFailedSearchIsRepeatedAfterAPause) {
  const InodeId file = add(kRootInode, "f", FileType::kRegular);
  memory_.files[file] = {};
  EXPECT_EQ(path_of(file), "");
  EXPECT_EQ(path_of(file, TimePoint() + kSearchPathAgain), "/f");
}

}  // namespace
}  // namespace cairn
