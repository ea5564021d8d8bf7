// Which changes an ordinary user and a restricted client see. The fixture's files belong to kOwner.
#include "common/base/random.h"
#include "master/changes/directory_path.h"
#include "tests/support/listed_tree.h"
#include "tests/unit/master/changes/changes_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Tops = ExportedTops::value_type;

class ChangeViews : public ChangesTest {
 protected:
  void SetUp() override {
    ChangesTest::SetUp();
    secret = create(d, "private", FileType::kDirectory, 0700)->attributes.inode;
    stranger = reader_of(d, kStranger);
  }

  InodeId secret;
  ReadChangesRequest stranger;
};

TEST_F(ChangeViews, HideTheOtherHalfOfAMove) {
  ReadChangesRequest owner = reader_of(d, kOwner);
  file(secret, "plan");
  ASSERT_TRUE(rename(secret, "plan", d, "news"));
  ASSERT_TRUE(rename(d, "news", secret, "withdrawn"));
  EXPECT_THAT(lines(stranger), ElementsAre("created news +", "removed news"));
  EXPECT_FALSE(encode(last).contains("plan") || encode(last).contains("withdrawn"));
  EXPECT_EQ(lines(owner).size(), 3U);
}

TEST_F(ChangeViews, NeedThePermissionThenAndNow) {
  file(secret, "then-hidden");
  set_mode(secret, 0755);
  const InodeId open = directory(d, "open");
  file(open, "now-hidden");
  set_mode(open, 0711);
  file(directory(open, "unlisted"), "below");
  file(secret, "visible");
  EXPECT_THAT(lines(stranger),
              ElementsAre("created private +", "created open", "attributes open", "created private/visible"));
}

// As `cp -a` does.
TEST_F(ChangeViews, AnnounceADirectoryThatIsOpenedAfterItWasFilled) {
  ReadChangesRequest owner = reader_of(d, kOwner);
  ReadChangesRequest pod = reader_of(directory(secret, "volume"), kStranger);
  set_mode(secret, 0755);
  set_mode(secret, 0775);
  EXPECT_THAT(lines(stranger), ElementsAre("created private +", "attributes private"));
  EXPECT_THAT(lines(pod), ElementsAre("created . +"));
  EXPECT_THAT(lines(owner), ElementsAre("created private/volume", "attributes private", "attributes private"));
}

TEST_F(ChangeViews, RefuseAReaderWhoWouldSeeNothing) {
  set_mode(secret, 0744);
  ReadChangesRequest refused = reader_of(secret, kStranger);
  EXPECT_THAT(lines(refused), ElementsAre(::testing::HasSubstr("needs the permission")));
}

TEST_F(ChangeViews, HideWhatTheMountsKernelMayRefuse) {
  set_mode(secret, 0705);
  ReadChangesRequest in_any_group = reader_of(d, kStranger);
  in_any_group.groups_unknown = true;
  ReadChangesRequest mapped = reader_of(d, kOwner);
  mapped.local_user = {.uid = 12, .gid = kOwner.gid};
  file(secret, "f");
  EXPECT_THAT(lines(stranger), ElementsAre("created private +", "created private/f"));
  EXPECT_THAT(lines(in_any_group), IsEmpty());
  EXPECT_THAT(lines(mapped), IsEmpty());
}

TEST_F(ChangeViews, ShowASquashedMountWhatAnyUserExceptRootMaySee) {
  const InodeId roots = directory(d, "roots");
  ASSERT_TRUE(mutate(SetAttributesOp{.inode = roots, .mode = 0700, .uid = 0, .gid = 0}));
  ReadChangesRequest mount = reader_of(d, kStranger);
  mount.for_all_users = true;
  file(secret, "f");
  file(roots, "g");
  EXPECT_THAT(lines(mount), ElementsAre("created private/f"));
}

TEST_F(ChangeViews, TellAPathOnlyToAReaderWhoMayListItsNames) {
  const ExportedTops unrestricted;
  const auto path_for = [&](const ReadChangesRequest& user, InodeId directory, InodeId top) {
    const Result<ChangeListsReply> found = machine().read(ReadMode::kMayBlock, [&](const RecordReader& records) {
      return find_directory_path(records, {.directory = directory, .path_below = top},
                                 ReaderRights(user, unrestricted));
    });
    return found ? found->path : "none";
  };
  const InodeId inner = directory(secret, "inner");
  EXPECT_EQ(path_for(reader_of(d, kOwner), inner, d), "private/inner/");
  EXPECT_EQ(path_for(stranger, inner, d), "none");
  EXPECT_EQ(path_for(stranger, secret, d), "private/");
  EXPECT_EQ(path_for(reader_of(d), secret, inner), "none");
}

TEST_F(ChangeViews, DoNotPublishThePastOfAMovedDirectory) {
  const InodeId inner = directory(secret, "inner");
  ReadChangesRequest watcher = reader_of(inner, kStranger);
  file(inner, "then-hidden");
  ASSERT_TRUE(rename(secret, "inner", d, "inner"));
  file(inner, "visible");
  ReadChangesRequest later = stranger;
  EXPECT_THAT(lines(watcher), ElementsAre("created . +", "created visible"));
  ASSERT_TRUE(rename(d, "inner", secret, "inner"));
  EXPECT_THAT(lines(later), ElementsAre("created inner +", "removed inner"));
}

// As a pod does, through a bind mount.
TEST_F(ChangeViews, ServeAReaderBelowADirectoryThatIsStillClosed) {
  const InodeId volume = directory(secret, "volume");
  ReadChangesRequest pod = reader_of(volume, kStranger);
  file(volume, "f");
  snapshot(secret, "hidden");
  EXPECT_THAT(lines(pod), ElementsAre("created f"));
}

TEST_F(ChangeViews, ShowOnlyOwnChangesInARemovedDirectory) {
  ReadChangesRequest owner = reader_of(d, kOwner);
  const InodeId gone = create(d, "gone", FileType::kDirectory, 0777)->attributes.inode;
  file(gone, "f");
  mutate_from(UnlinkOp{gone, "f"}, {.uid = kStranger.uid});
  ASSERT_TRUE(rmdir(d, "gone"));
  EXPECT_THAT(lines(stranger), ElementsAre("created gone", "removed gone/f", "removed gone"));
  EXPECT_EQ(lines(owner).size(), 4U);
}

TEST_F(ChangeViews, AnnounceWhatHasLeftARemovedDirectory) {
  const InodeId batch = create(d, "batch", FileType::kDirectory, 0777)->attributes.inode;
  file(directory(batch, "photos"), "f");
  mutate_from(RenameOp{batch, "photos", d, "photos"}, {.uid = kStranger.uid});
  ASSERT_TRUE(rmdir(d, "batch"));
  EXPECT_THAT(lines(stranger), ElementsAre("created batch", "created photos +", "removed batch"));
}

TEST_F(ChangeViews, FollowAcls) {
  // u::rwx, u:11:r-x, g::---, m::r-x, o::---
  std::string acl("\2\0\0\0", 4);
  for (const auto& [tag, permissions] : {std::pair<char, char>{1, 7}, {2, 5}, {4, 0}, {16, 5}, {32, 0}})
    acl += std::string{tag, 0, permissions, 0} + (tag == 2 ? std::string{11, 0, 0, 0} : std::string(4, '\xff'));
  file(secret, "before");
  ASSERT_TRUE(mutate(SetXattrOp{.inode = secret, .value = acl, .acl = AclKind::kAccess}));
  ReadChangesRequest member = reader_of(d, {.uid = 12, .gid = kOwner.gid});
  file(secret, "after");
  EXPECT_THAT(lines(stranger), ElementsAre("created private +", "created private/after"));
  EXPECT_THAT(lines(member), IsEmpty());
}

TEST_F(ChangeViews, HideWhatHappenedOutsideOfTheExports) {
  const InodeId exported = directory(d, "exported");
  const InodeId inner = directory(d, "inner");
  ReadChangesRequest client = reader_of(inner);
  file(inner, "then-hidden");
  ASSERT_TRUE(rename(d, "inner", exported, "inner"));
  file(inner, "visible");
  snapshot(d, "hidden");
  EXPECT_THAT(lines(client, Tops{{exported, {kAdmin}}}), ElementsAre("created . +", "created visible"));
}

TEST_F(ChangeViews, MapTheReaderByEachExport) {
  const InodeId squashed = directory(d, "squashed");
  const InodeId closed = create(squashed, "closed", FileType::kDirectory, 0700)->attributes.inode;
  const InodeId leaving = directory(squashed, "leaving");
  const auto reader_for = [this](InodeId watched) {
    ReadChangesRequest request = reader_of(watched);
    request.user = {.uid = kUnknownUser, .gid = kUnknownUser};
    return request;
  };
  ReadChangesRequest root = reader_for(d), mount = root, refused = reader_for(closed);
  file(secret, "a");
  file(squashed, "b");
  file(closed, "c");
  file(leaving, "d");
  ASSERT_TRUE(rename(squashed, "leaving", closed, "left"));
  ExportedTops exports = Tops{{d, {kAdmin}}, {squashed, {kStranger}}};
  EXPECT_THAT(lines(root, exports), ElementsAre("created private/a", "created squashed/b", "removed squashed/leaving"));
  EXPECT_THAT(lines(refused, exports), ElementsAre(::testing::HasSubstr("user 11 needs the permission")));
  exports->at(squashed).for_all_users = true;
  EXPECT_EQ(lines(mount, exports).size(), 5U);
}

// Each name is used once, so a name identifies the change that has made it.
class RandomChanges : public ChangesTest {
 protected:
  // The names that the stranger can list.
  void add_listable(InodeId directory, std::set<std::string>& found) {
    if ((attributes(directory).mode & 5) != 5) return;
    for (const std::string& name : names(directory)) {
      found.insert(name);
      const InodeId inode = find(directory, name);
      if (attributes(inode).type == FileType::kDirectory) add_listable(inode, found);
    }
  }
  void change(Random& random, std::vector<InodeId>& directories, const std::string& name) {
    const InodeId one = directories[random.below(directories.size())];
    const InodeId other = directories[random.below(directories.size())];
    if (!machine().get_attributes(one, ReadMode::kMayBlock)) return;
    const std::vector<std::string> entries = names(one);
    const std::string entry = entries.empty() ? name : entries[random.below(entries.size())];
    constexpr std::array<uint32_t, 5> kModes{0755, 0755, 0700, 0711, 0744};
    const uint64_t choice = random.below(8);
    if (choice < 2) directories.push_back(directory(one, name));
    if (choice == 2) file(one, name);
    if (choice == 3 && one != d) set_mode(one, kModes.at(random.below(kModes.size())));
    if (choice == 4 || choice == 5) (void)rename(one, entry, other, name);
    if (choice == 6 && !unlink(one, entry)) (void)rmdir(one, entry);
    if (choice == 7)
      (void)mutate(RenameOp{one, entry, one, entries.empty() ? name : entries.front(), false, random.chance(1, 2)});
  }
};

TEST_F(RandomChanges, RebuildTheTreeAndNeverShowAHiddenName) {
  const auto random = make_seeded_random(5);
  std::vector<InodeId> directories{d};
  const ReadChangesRequest start = reader_of(d, kStranger);
  std::set<std::string> ever_listable;
  for (int i = 0; i < 600; ++i) {
    change(*random, directories, "n" + std::to_string(i) + ';');
    add_listable(d, ever_listable);
    if (i % 100 != 99) continue;
    ReadChangesRequest stranger = start;
    const Lines found = lines(stranger);
    ASSERT_FALSE(found.empty());
    for (const std::string& line : found) {
      for (size_t at = line.find(" n"); at != std::string::npos; at = line.find_first_of('n', line.find(';', at))) {
        at = line.find('n', at);
        ASSERT_TRUE(ever_listable.contains(line.substr(at, line.find(';', at) + 1 - at))) << line;
      }
    }
  }
  EXPECT_EQ(check_change_list(machine(), d), "");
}

}  // namespace
}  // namespace cairn
