// If there are exports, a file's record names a directory that contains the file (InodeRecord::parent), or none, but
// never a wrong one.
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

class StoredParents : public MachineTest {
 protected:
  // Without the index of names, which gives all files a parent.
  void SetUp() override {
    leader.make_old_cluster();
    session = leader.open_session();
  }
  InodeId make(InodeId parent, const std::string& name, FileType type = FileType::kRegular) {
    return create(parent, name, type, 0755)->attributes.inode;
  }
  void set_export(InodeId directory, bool remove = false) {
    SetExport set;
    set.rule = open_to_all();
    set.rule.directory = directory;
    set.remove = remove;
    ASSERT_TRUE(leader.tell(set));
  }
  InodeId parent_of(InodeId inode) { return leader.machine().inode(inode, ReadMode::kMayBlock)->parent; }
};

TEST_F(StoredParents, FollowAFilesNames) {
  const InodeId a = make(kRootInode, "a", FileType::kDirectory);
  const InodeId b = make(kRootInode, "b", FileType::kDirectory);
  const InodeId old = make(a, "old");
  EXPECT_EQ(parent_of(old), InodeId{}) << "without exports, parents are not recorded";
  set_export(a);
  const InodeId file = make(a, "file");
  EXPECT_EQ(parent_of(file), a);
  ASSERT_TRUE(mutate(RenameOp{.parent = a, .name = "file", .new_parent = b, .new_name = "moved", .holders = {}}));
  EXPECT_EQ(parent_of(file), b);
  ASSERT_TRUE(mutate(LinkOp{.inode = file, .new_parent = a, .new_name = "linked"}));
  ASSERT_TRUE(mutate(UnlinkOp{.parent = b, .name = "moved", .holders = {}}));
  EXPECT_EQ(parent_of(file), a);
  ASSERT_TRUE(mutate(LinkOp{.inode = file, .new_parent = a, .new_name = "twin"}));
  ASSERT_TRUE(mutate(UnlinkOp{.parent = a, .name = "twin", .holders = {}}));
  EXPECT_EQ(parent_of(file), InodeId{}) << "the directory of the other name is not known";
  KnowParents know;
  know.files = {{.inode = file, .parent = b, .name = "moved"}, {.inode = old, .parent = a, .name = "old"}};
  ASSERT_TRUE(leader.tell(know));
  EXPECT_EQ(parent_of(file), InodeId{}) << "this name no longer exists";
  EXPECT_EQ(parent_of(old), a);
}

TEST_F(StoredParents, ExchangedFilesExchangeThem) {
  set_export(kRootInode);
  const InodeId a = make(kRootInode, "a", FileType::kDirectory);
  const InodeId b = make(kRootInode, "b", FileType::kDirectory);
  const InodeId file = make(a, "f");
  const InodeId other = make(b, "g", FileType::kDirectory);
  ASSERT_TRUE(
      mutate(RenameOp{.parent = a, .name = "f", .new_parent = b, .new_name = "g", .exchange = true, .holders = {}}));
  EXPECT_EQ(parent_of(file), b);
  EXPECT_EQ(parent_of(other), a);
}

TEST_F(StoredParents, TheFirstExportStandsBesideTheOpenRoot) {
  EXPECT_EQ(leader.machine().exports(), nullptr);
  const InodeId a = make(kRootInode, "a", FileType::kDirectory);
  set_export(a);
  ASSERT_EQ(leader.machine().exports()->size(), 2u);
  set_export(kRootInode, true);
  leader.restart();
  ASSERT_EQ(leader.machine().exports()->size(), 1u);
  EXPECT_EQ(leader.machine().exports()->front().directory, a);
  SetExport again;
  again.rule = open_to_all();
  again.remove = true;
  EXPECT_TRUE(leader.tell(again).failed_with(ErrorCode::kNotFound));
  set_export(a, true);
  ASSERT_NE(leader.machine().exports(), nullptr) << "without rules, clients may access nothing, not everything";
  EXPECT_TRUE(leader.machine().exports()->empty());
}

}  // namespace
}  // namespace cairn
