// Clones of trees, and how they are filled.
#include "master/namespace/trees/name_places.h"
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {
namespace {

using TreeClones = TreesTest;

// The source has one file with the names a/x and b/y. In the clone, only `a` is filled, by the rules of 0.3.0.
class LinksInClones : public TreesTest {
 protected:
  void SetUp() override {
    TreesTest::SetUp();
    const InodeId original = written(directory(d, "a"), "x");
    ASSERT_TRUE(link(original, directory(d, "b"), "y"));
    top = clone(d, "clone");
    fill(top);
    a = find(top, "a");
    b = find(top, "b");
    fill(a);
    x = find(a, "x");
  }
  InodeId top, a, b, x;
};

TEST_F(TreeClones, ShowTheInstantAtWhichTheyWereMade) {
  const InodeId f = written(d, "f");
  create_many(d, 1100);
  const ChunkId data = first_chunk(f).id;
  const InodeId copy = clone(d, "clone");
  ASSERT_TRUE(unlink(d, "f"));
  ASSERT_TRUE(leader.tell(FillDirectory{copy}));
  EXPECT_EQ(counters().unfilled, 1u) << "one command copies a limited number of entries";
  EXPECT_EQ(errors(), "");
  fill();
  EXPECT_EQ(names(copy).size(), 1101u);
  EXPECT_EQ(first_chunk(find(copy, "f")).id, data);
  tend();
  EXPECT_EQ(count_records(machine(), "KkStf"), 0u) << "the hidden snapshot is gone";
}

TEST_F(TreeClones, RefuseChangesOfNamesUntilTheyAreFilled) {
  file(d, "f");
  const InodeId copy = clone(d, "clone");
  EXPECT_ERROR(create(copy, "f"), ErrorCode::kBusy);
  EXPECT_ERROR(rename(d, "f", copy, "g"), ErrorCode::kBusy);
  EXPECT_ERROR(mutate(CloneTreeOp{copy, "inner", d, kAdmin}), ErrorCode::kBusy);
  EXPECT_ERROR(rmdir(kRootInode, "clone"), ErrorCode::kNotEmpty);
  fill();
  EXPECT_ERROR(create(copy, "f"), ErrorCode::kExists);
}

TEST_F(TreeClones, KeepTheirSnapshotUntilTheyAreFilled) {
  file(d, "f");
  clone(snapshot(d, "s"), "clone");
  EXPECT_ERROR(delete_snapshot(d, "s"), ErrorCode::kBusy);
  fill();
  EXPECT_TRUE(delete_snapshot(d, "s"));
}

TEST_F(TreeClones, OutliveTheirSource) {
  file(d, "f");
  const InodeId copy = clone(d, "clone");
  ASSERT_TRUE(unlink(d, "f") && rmdir(kRootInode, "d"));
  EXPECT_EQ(errors(), "");
  fill();
  EXPECT_TRUE(find(copy, "f"));
}

TEST_F(TreeClones, NeedTheRightsOfTheirUser) {
  const InodeId own = directory(kRootInode, "own");
  EXPECT_ERROR(mutate(CloneTreeOp{own, "c", d, kOwner}), ErrorCode::kPermission);
  ASSERT_TRUE(mutate(SetTreeOp{.directory = kRootInode, .owner_snapshots = true, .user = kAdmin}));
  EXPECT_ERROR(mutate(CloneTreeOp{own, "c", d, kStranger}), ErrorCode::kAccess);
  EXPECT_TRUE(mutate(CloneTreeOp{own, "c", d, kOwner}));
  set_quota(own, {.hard = {.files = 100}});
  EXPECT_ERROR(mutate(CloneTreeOp{own, "limited", d, kOwner}), ErrorCode::kPermission);
}

TEST_F(LinksInClones, StayLinksAfterTheLeaderHasRecalledTheFile) {
  EXPECT_EQ(leader.ask<MutationReply>(FillDirectory{b})->attributes.inode, x);
  EXPECT_FALSE(find(b, "y"));
  fill();
  EXPECT_EQ(find(b, "y"), x);
  EXPECT_EQ(attributes(x).nlink, 2u);
  tend();
  EXPECT_EQ(count_records(machine(), "j"), 0u);
}

TEST_F(LinksInClones, AreInTheSnapshotOfADirectoryThatIsFilledLater) {
  const InodeId old = snapshot(b, "s");
  ASSERT_TRUE(resize(x, 0));
  fill();
  ASSERT_TRUE(find(old, "y"));
  EXPECT_EQ(attributes(find(old, "y")).size, 4096u);
  EXPECT_EQ(attributes(find(b, "y")).size, 0u);
}

TEST_F(LinksInClones, AreInASnapshotFromWhileTheFileWasInTheTrash) {
  set_trash(top, 10'000);
  ASSERT_TRUE(unlink(a, "x"));
  const InodeId old = snapshot(b, "s");
  ASSERT_TRUE(mutate(RestoreTrashOp{top, x, a, "x", kAdmin}));
  fill();
  EXPECT_TRUE(find(old, "y"));
}

TEST_F(LinksInClones, StayLinksInTheCloneOfAnUnfilledClone) {
  const InodeId second = clone(top, "second");
  fill(second);
  fill(find(second, "a"));
  fill();
  EXPECT_EQ(find(find(second, "a"), "x"), find(find(second, "b"), "y"));
}

TEST_F(LinksInClones, StayLinksIfTheMastersAreUpgradedMeanwhile) {
  upgrade();
  leader.restart();
  const InodeId second = clone(top, "second");
  fill(second);
  fill(find(second, "a"));
  EXPECT_EQ(attributes(find(find(second, "a"), "x")).nlink, 2u);
  fill();
  EXPECT_EQ(find(b, "y"), x);
}

TEST_F(TreeClones, ShowAFileOnlyWithAllItsLinks) {
  upgrade();
  const InodeId original = written(directory(d, "a"), "x");
  file(directory(d, "unrelated"), "f");
  InodeId deep = d;
  for (int i = 0; i < 40; ++i)
    deep = directory(deep, "deep");
  ASSERT_TRUE(link(original, deep, "y") && link(original, kRootInode, "outside"));
  const InodeId top = clone(d, "clone");
  fill(top);
  ASSERT_TRUE(rename(top, "deep", kRootInode, "deep"));
  const InodeId a = find(top, "a");
  fill(a);
  const InodeId x = find(a, "x");
  EXPECT_EQ(attributes(x).nlink, 2u);
  EXPECT_FALSE(find(find(top, "unrelated"), "f")) << "other directories can wait";
  ASSERT_TRUE(resize(x, 7) && unlink(a, "x"));
  EXPECT_EQ(errors(), "");
  fill();
  deep = kRootInode;
  for (int i = 0; i < 40; ++i)
    deep = find(deep, "deep");
  EXPECT_EQ(attributes(find(deep, "y")).size, 7u);
  tend();
  EXPECT_EQ(count_records(machine(), "fj"), 0u);
}

TEST_F(TreeClones, FindTheLinksThatAFileDoesNotList) {
  upgrade();
  const InodeId original = file(directory(d, "a"), "x");
  mutate_many(kNamePlacesMax, [&](size_t i) { return LinkOp{original, kRootInode, std::to_string(i)}; });
  ASSERT_TRUE(link(original, directory(directory(d, "b"), "c"), "y"));
  const InodeId top = clone(d, "clone");
  fill(top);
  fill(find(top, "a"));
  EXPECT_EQ(attributes(find(find(top, "a"), "x")).nlink, 2u);
}

}  // namespace
}  // namespace cairn
