// Permission checks of a client's local changes if its export maps users. Each entry of the journal is checked in the
// state that the entries before it leave.
#include "master/access/judge.h"

#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr uint32_t kAlice = 1000, kNobody = ExportRule::kNobodyId;

class JudgeTest : public MachineTest {
 protected:
  void SetUp() override {
    MachineTest::SetUp();
    d_ = make(kRootInode, "d", FileType::kDirectory, 0777, 0);
    rule_ = {.directory = d_, .path = "/d", .client = "guest", .squash = ExportRule::Squash::kRoot, .groups = {}};
    ASSERT_TRUE(leader.tell(SetExport{.rule = rule_}));
    next_ = mutate(GrantInodesOp{100})->first_inode;
  }

  InodeId make(InodeId parent, std::string name, FileType type, uint32_t mode, uint32_t owner) {
    CreateOp create{.parent = parent, .name = std::move(name), .type = type, .mode = mode, .uid = owner, .gid = owner};
    return mutate(std::move(create))->attributes.inode;
  }
  // Creates an inode as the client's root user, with a number that is reserved for the session.
  CreateOp own(InodeId parent, std::string name, FileType type = FileType::kRegular) {
    CreateOp create{.parent = parent, .name = std::move(name), .type = type, .mode = 0755, .inode = next_};
    ++next_.value;
    return create;
  }

  JudgedJournal judge(std::vector<MetaOp> ops) {
    JournalOp journal;
    for (MetaOp& op : ops)
      journal.entries.push_back({.at = 1, .op = std::move(op)});
    ClientAccess access({rule_}, {.certificate = "guest", .host = ""});
    return judge_journal(machine(), ReadMode::kMayBlock, access, session, {}, std::move(journal)).value();
  }
  std::vector<size_t> refused(std::vector<MetaOp> ops) {
    std::vector<size_t> out;
    const JudgedJournal judged = judge(std::move(ops));
    const JournalOp& journal = judged.journal;
    for (size_t i = 0; i < journal.entries.size(); ++i) {
      if (std::holds_alternative<ReleaseOrphansOp>(journal.entries[i].op)) out.push_back(i);
      EXPECT_EQ(judged.refused.contains(i), std::holds_alternative<ReleaseOrphansOp>(journal.entries[i].op)) << i;
    }
    return out;
  }

  InodeId d_;  // exported
  ExportRule rule_;

 private:
  InodeId next_;
};

TEST_F(JudgeTest, WhatRootMakesIsNotRoots) {
  const JournalOp journal = judge({own(d_, "f")}).journal;
  EXPECT_EQ(std::get<CreateOp>(journal.entries[0].op).uid, kNobody);
  EXPECT_EQ(std::get<CreateOp>(journal.entries[0].op).gid, kNobody);
}

TEST_F(JudgeTest, ItMayWorkInWhatItHasJustMade) {
  const CreateOp sub = own(d_, "sub", FileType::kDirectory), f = own(sub.inode, "f");
  EXPECT_THAT(refused({sub, f, SetAttributesOp{.inode = f.inode, .mode = 0600},
                       RenameOp{.parent = sub.inode, .name = "f", .new_parent = d_, .new_name = "f"},
                       UnlinkOp{.parent = d_, .name = "f"}, RmdirOp{.parent = d_, .name = "sub"}}),
              IsEmpty());
}

TEST_F(JudgeTest, ItCannotGiveRootWhatItHasMade) {
  const CreateOp f = own(d_, "f");
  EXPECT_THAT(refused({f, SetAttributesOp{.inode = f.inode, .mode = 04755, .uid = 0},
                       SetXattrOp{.inode = f.inode, .name = "security.capability", .value = "all"},
                       own(d_, "device", FileType::kBlockDevice)}),
              ElementsAre(1, 2, 3));
}

TEST_F(JudgeTest, WhatIsRootsStaysAsItIs) {
  const InodeId closed = make(d_, "closed", FileType::kDirectory, 0755, 0);
  const InodeId roots = make(d_, "roots", FileType::kRegular, 0644, 0);
  const InodeId alices = make(d_, "alices", FileType::kRegular, 0600, kAlice);
  EXPECT_THAT(refused({own(closed, "f"), SetAttributesOp{.inode = roots, .mode = 0666}, CommitOp{.inode = roots},
                       SetAttributesOp{.inode = alices, .mode = 0666}, CommitOp{.inode = alices}}),
              ElementsAre(0, 1, 2));
}

TEST_F(JudgeTest, WhatIsRootsIsNotTakenOutOfAStickyDirectory) {
  const InodeId sticky = make(d_, "sticky", FileType::kDirectory, 01777, 0);
  make(sticky, "roots", FileType::kRegular, 0666, 0);
  make(sticky, "alices", FileType::kRegular, 0600, kAlice);
  const CreateOp f = own(sticky, "f");
  EXPECT_THAT(refused({UnlinkOp{.parent = sticky, .name = "roots"}, UnlinkOp{.parent = sticky, .name = "alices"}, f,
                       RenameOp{.parent = sticky, .name = "f", .new_parent = sticky, .new_name = "roots"},
                       UnlinkOp{.parent = sticky, .name = "f"}}),
              ElementsAre(0, 3));
}

// The journal claims to create inodes that already exist and belong to other users.
TEST_F(JudgeTest, AnothersNumberGivesNoRight) {
  const InodeId roots = make(d_, "roots", FileType::kRegular, 0644, 0);
  const InodeId outside = make(kRootInode, "outside", FileType::kRegular, 0666, kAlice);
  CreateOp first = own(d_, "a"), second = own(d_, "b");
  first.inode = roots;
  second.inode = outside;
  EXPECT_THAT(refused({first, SetAttributesOp{.inode = roots, .mode = 0666}, second,
                       SetAttributesOp{.inode = outside, .mode = 0666}}),
              ElementsAre(1, 3));
}

TEST_F(JudgeTest, NothingIsMadeOutsideOfTheExport) {
  const InodeId other = make(kRootInode, "other", FileType::kDirectory, 0777, 0);
  const CreateOp f = own(d_, "f");
  EXPECT_THAT(refused({own(kRootInode, "f"), own(other, "f"), f,
                       LinkOp{.inode = f.inode, .new_parent = other, .new_name = "f"}}),
              ElementsAre(0, 1, 3));
}

TEST_F(JudgeTest, WhereItMayOnlyReadNothingIsChanged) {
  rule_.read_only = true;
  EXPECT_THAT(refused({own(d_, "f")}), ElementsAre(0));
  EXPECT_EQ(judge({own(d_, "f")}).refused.at(0).code, ErrorCode::kReadOnly);
}

// The file's record leads to the export through one of its names. If that name is removed and the other one stays, it
// must still be known that the file is in the export.
TEST_F(JudgeTest, AFileThatGetsAnotherNameIsRemembered) {
  const CreateOp f = own(d_, "f"), g = own(d_, "g");
  const JudgedJournal judged =
      judge({f, g, LinkOp{.inode = f.inode, .new_parent = d_, .new_name = "h"}, UnlinkOp{.parent = d_, .name = "f"}});
  EXPECT_TRUE(judged.refused.empty());
  EXPECT_THAT(judged.admitted, ElementsAre(std::pair(f.inode, d_)));
}

TEST_F(JudgeTest, AProgramGetsSetGroupIdOnlyForAGroupOfTheClient) {
  for (const auto& [group, mode] : {std::pair(0u, 0755u), std::pair(kAlice, 02755u)}) {
    CreateOp f = own(make(d_, std::to_string(group), FileType::kDirectory, 02777, group), "f");
    f.mode = 02755;
    const JournalOp journal = judge({f, SetAttributesOp{.inode = f.inode, .mode = 02755}}).journal;
    EXPECT_EQ(std::get<CreateOp>(journal.entries[0].op).mode, mode);
    EXPECT_EQ(std::get<SetAttributesOp>(journal.entries[1].op).mode, mode);
  }
}

}  // namespace
}  // namespace cairn
