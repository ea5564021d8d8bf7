#include "fs/fuse/replay/replay_rules.h"

#include <gtest/gtest.h>
#include <linux/fuse.h>
#include <set>

#include "fs/fuse/replay/ghosts.h"

namespace cairn {
namespace {

class ReplayRulesTest : public ::testing::Test {
 protected:
  using Kind = ReplayCall::Kind;
  using Finds = ReplayName::Finds;
  using Verdict = ReplayVerdict::Kind;
  using Outcome = ReplayRules::Outcome;
  static constexpr InodeId kFile{7};
  static constexpr ReplayVerdict kRefused{.kind = Verdict::kResult, .error = EPERM};
  static constexpr ReplayVerdict kDone{.kind = Verdict::kResult};

  struct StillClock : Clock {
    TimePoint now() const override { return {}; }
    WallTime wall() const override { return {}; }
    TimerId call_at(TimePoint /*when*/, std::move_only_function<void()> /*callback*/) override { return 1; }
    void cancel(TimerId /*timer*/) override {}
  };

  // A program looks up "f" in the root.
  void tell(InodeId id, FileType type = FileType::kRegular) {
    const InodeRef inode = inodes.get(id);
    inodes.looked_up(*inode, type);
    inode->named({.inode = id, .type = type, .nlink = 1}, kRootInode, "f");
  }
  static ReplayName named(Finds finds, const char* name = "f") {
    return {.directory = kRootInode, .name = name, .finds = finds, .inode = kFile};
  }
  ReplayVerdict ask(uint32_t opcode, const char* name = "f", InodeId inode = kRootInode) {
    return rules.judge({.opcode = opcode, .number = 2, .inode = inode, .name = name}, {});
  }

  StillClock clock;
  KernelInodes inodes{clock, {}};
  bool is_writing = false;
  ReplayRules rules{inodes, [this](InodeId /*inode*/) { return is_writing; }};
};

TEST_F(ReplayRulesTest, OnlyReadsAndTheKernelsOwnRequestsReachTheOperations) {
  const std::set<uint32_t> passing{FUSE_LOOKUP,       FUSE_GETATTR,   FUSE_GETXATTR, FUSE_FORGET,
                                   FUSE_BATCH_FORGET, FUSE_INTERRUPT, FUSE_RELEASE,  FUSE_DESTROY};
  for (uint32_t opcode = 0; opcode < 100; ++opcode)
    EXPECT_EQ(ask(opcode), passing.contains(opcode) ? ReplayVerdict() : kRefused) << opcode;
  EXPECT_EQ(rules.judge({.opcode = FUSE_WRITE, .inode = kFile, .writes_back = true}, {}), ReplayVerdict());
}

TEST_F(ReplayRulesTest, OnlyTheAnnouncedCallSucceeds) {
  rules.announce({.kind = Kind::kRemoveFile, .at = named(Finds::kGhostFile)});
  EXPECT_TRUE(is_ghost(ask(FUSE_LOOKUP).inode));
  EXPECT_EQ(ask(FUSE_UNLINK, "other"), kRefused);
  EXPECT_EQ(ask(FUSE_RMDIR), kRefused);
  EXPECT_EQ(ask(FUSE_UNLINK), kDone);
  EXPECT_EQ(rules.finish(), Outcome::kRaised);
  EXPECT_EQ(ask(FUSE_UNLINK), kRefused);
}

TEST_F(ReplayRulesTest, ACallNeedsItsOwnLookups) {
  const ReplayRequest rename{
      .opcode = FUSE_RENAME, .inode = kRootInode, .name = "f", .new_directory = kRootInode, .new_name = "g"};
  for (const char* asked : {"f", "g"}) {
    rules.announce({.kind = Kind::kMove, .at = named(Finds::kGhostFile), .to = named(Finds::kNothing, "g")});
    ask(FUSE_LOOKUP, asked);
    EXPECT_EQ(rules.judge(rename, {}), kRefused);
    EXPECT_EQ(rules.finish(), Outcome::kOvertaken);
  }
}

TEST_F(ReplayRulesTest, ANameIsHiddenOnlyWhileItIsOutdated) {
  tell(kFile);
  rules.announce({.kind = Kind::kCreateFile, .at = named(Finds::kNothing)});
  EXPECT_EQ(ask(FUSE_LOOKUP).inode, kFile);
  EXPECT_EQ(ask(FUSE_MKNOD), kRefused);

  ReplayName outdated = named(Finds::kNothing);
  outdated.outdated = kFile;
  outdated.outdated_lookups = 1;
  rules.announce({.kind = Kind::kCreateFile, .at = outdated});
  EXPECT_EQ(ask(FUSE_LOOKUP).error, ENOENT);
  tell(kFile);
  EXPECT_EQ(ask(FUSE_LOOKUP).inode, kFile);
}

TEST_F(ReplayRulesTest, ALiveDirectoryIsHiddenOnlyWhileItIsAside) {
  const std::string aside = aside_name(kFile);
  const auto announce = [this] {
    ReplayName live = named(Finds::kNothingIfAside);
    live.outdated = kFile;
    live.outdated_lookups = inodes.find(kFile)->lookups();
    rules.announce({.kind = Kind::kCreateDirectory, .at = live});
  };
  const auto move_aside = [&] {
    EXPECT_EQ(ask(FUSE_LOOKUP, aside.c_str()).inode, kFile);
    EXPECT_TRUE(rules.confirm_aside());
    inodes.looked_up(*inodes.find(kFile), FileType::kDirectory);
  };
  tell(kFile, FileType::kDirectory);
  announce();
  EXPECT_EQ(ask(FUSE_LOOKUP).inode, kFile);

  announce();
  tell(kFile, FileType::kDirectory);  // a program may have entered it
  EXPECT_EQ(ask(FUSE_LOOKUP, aside.c_str()).error, ENOMEM);

  announce();
  EXPECT_EQ(ask(FUSE_LOOKUP, aside.c_str()).inode, kFile);
  tell(kFile, FileType::kDirectory);  // while the answer waits for the masters
  EXPECT_FALSE(rules.confirm_aside());
  EXPECT_EQ(ask(FUSE_LOOKUP).inode, kFile);

  announce();
  move_aside();
  tell(kFile, FileType::kDirectory);  // a program has brought it back
  EXPECT_EQ(ask(FUSE_LOOKUP).inode, kFile);
  EXPECT_EQ(ask(FUSE_MKDIR), kRefused);

  announce();
  move_aside();
  EXPECT_EQ(ask(FUSE_LOOKUP).error, ENOENT);
  EXPECT_TRUE(is_ghost(ask(FUSE_MKDIR).inode));
  EXPECT_EQ(ask(FUSE_LOOKUP).inode, kFile);
  EXPECT_EQ(rules.finish(), Outcome::kRaised);
}

TEST_F(ReplayRulesTest, NoMoveReplacesADirectoryThatHasReturned) {
  tell(kFile, FileType::kDirectory);
  ReplayName live = named(Finds::kNothingIfAside);
  live.outdated = kFile;
  live.outdated_lookups = 1;
  rules.announce({.kind = Kind::kMove, .at = named(Finds::kGhostDirectory, "g"), .to = live});
  ASSERT_TRUE(rules.confirm_aside());
  inodes.looked_up(*inodes.find(kFile), FileType::kDirectory);
  ask(FUSE_LOOKUP, "g");
  EXPECT_EQ(ask(FUSE_LOOKUP).error, ENOENT);
  ask(FUSE_LOOKUP, "g");
  EXPECT_EQ(ask(FUSE_LOOKUP).inode, kFile);
  const ReplayRequest rename{
      .opcode = FUSE_RENAME, .inode = kRootInode, .name = "g", .new_directory = kRootInode, .new_name = "f"};
  EXPECT_EQ(rules.judge(rename, {}), kRefused);
}

TEST_F(ReplayRulesTest, ALaterChangeOnThisMountHasTheLastEvent) {
  rules.announce({.kind = Kind::kCreateFile, .at = named(Finds::kNothing)});
  EXPECT_EQ(rules.judge_other({.opcode = FUSE_UNLINK, .inode = kRootInode, .name = "f"}, {}), ReplayVerdict());
  ask(FUSE_LOOKUP);
  EXPECT_EQ(ask(FUSE_MKNOD), kRefused);
  EXPECT_TRUE(rules.changed_here(kRootInode, "f"));
}

TEST_F(ReplayRulesTest, AFileThatIsOpenForWritingGetsOnlyAttrib) {
  for (const bool writes : {false, true}) {
    is_writing = writes;
    rules.announce({.kind = Kind::kModify, .at = named(Finds::kTruth)});
    EXPECT_EQ(ask(FUSE_SETATTR, "", kFile).kind, writes ? Verdict::kResult : Verdict::kAttributes);
    rules.announce({.kind = Kind::kAttributes, .at = named(Finds::kTruth)});
    EXPECT_EQ(ask(FUSE_SETXATTR, "", kFile), kDone);
  }
}

TEST_F(ReplayRulesTest, ADirectoryOnTheWayStaysWhereTheKernelHasIt) {
  tell(kFile, FileType::kDirectory);
  EXPECT_EQ(ask(FUSE_LOOKUP), (ReplayVerdict{.kind = Verdict::kEntry, .inode = kFile}));
  rules.announce({.kind = Kind::kAttributes, .at = named(Finds::kTruth)});
  EXPECT_EQ(ask(FUSE_LOOKUP).kind, Verdict::kEntry);
}

TEST_F(ReplayRulesTest, TheOldNameOfADirectoryIsNotDeniedBeforeTheKernelHasMovedIt) {
  tell(kFile, FileType::kDirectory);
  inodes.get(kFile)->named({.inode = kFile, .type = FileType::kDirectory, .nlink = 2}, kRootInode, "g");
  rules.announce({.kind = Kind::kRemoveDirectory, .at = named(Finds::kGhostDirectory)});
  EXPECT_EQ(ask(FUSE_LOOKUP).error, ENOMEM);
  EXPECT_EQ(rules.finish(), Outcome::kOvertaken);
  const ReplayRequest lookup{.opcode = FUSE_LOOKUP, .inode = kRootInode, .name = "f"};
  EXPECT_EQ(rules.judge(lookup, clock.now() + KernelInode::kTakenWithin), ReplayVerdict());
}

TEST_F(ReplayRulesTest, TheReplayersHandleIsKnownWithoutItsProcess) {
  EXPECT_EQ(rules.judge_other({.opcode = FUSE_RELEASE, .inode = kFile, .handle = kReplayHandle}, {}), kDone);
  EXPECT_EQ(rules.judge_other({.opcode = FUSE_RELEASE, .inode = kFile, .handle = 5}, {}), ReplayVerdict());
}

}  // namespace
}  // namespace cairn
