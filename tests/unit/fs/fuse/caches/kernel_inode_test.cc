#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <unistd.h>

#include "common/base/error_detail.h"
#include "common/namespace/snapshot_inodes.h"
#include "fs/fuse/caches/kernel_inodes.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
constexpr InodeId kD(7), kOther(8);

class TwinClock : public Clock {
 public:
  TimePoint now() const override { return now_; }
  WallTime wall() const override { return {}; }
  TimerId call_at(TimePoint, std::move_only_function<void()>) override { return 1; }
  void cancel(TimerId) override {}
  TimePoint now_ = TimePoint{} + 1h;
};

Attributes file(InodeId inode, uint32_t nlink = 1) {
  return {.inode = inode, .type = FileType::kRegular, .mode = 0644, .nlink = nlink};
}
Attributes folder(InodeId inode) {
  return {.inode = inode, .type = FileType::kDirectory, .mode = 0755, .nlink = 2};
}

class KernelInodeTest : public ::testing::Test {
 protected:
  // Records that the kernel has received the inode and its attributes.
  InodeRef tell(const Attributes& attributes, Duration time = {}) {
    InodeRef inode = inodes_.get(attributes.inode);
    inodes_.looked_up(*inode, attributes.type);
    inode->told(attributes, time);
    return inode;
  }
  uint64_t lookups(InodeId inode) {
    KernelInode* found = inodes_.find(inode);
    return found ? found->lookups() : 0;
  }

  TwinClock clock_;
  KernelInodes inodes_{clock_, 5s};
};

// ---- what the kernel knows

TEST_F(KernelInodeTest, IsKnownUntilAllItsLookupsAreTakenBack) {
  for (int i = 0; i < 3; ++i)
    tell(file(kD));
  EXPECT_EQ(3u, lookups(kD));
  EXPECT_FALSE(inodes_.forget(kD, 2));
  EXPECT_EQ(1u, inodes_.known());
  EXPECT_TRUE(inodes_.forget(kD, 1));
  EXPECT_EQ(nullptr, inodes_.find(kD));
  EXPECT_EQ(0u, inodes_.known());
  EXPECT_FALSE(inodes_.forget(kD, 1));
}

TEST_F(KernelInodeTest, StaysWhileSomethingIsUnderWay) {
  auto inode = std::make_unique<InodeRef>(tell(file(kD), 1s));
  EXPECT_TRUE(inodes_.forget(kD, 1));
  EXPECT_EQ(TimePoint{}, (*inode)->attributes_until());  // the kernel has forgotten the inode
  EXPECT_NE(nullptr, inodes_.find(kD));
  inode.reset();
  EXPECT_EQ(nullptr, inodes_.find(kD));
}

TEST_F(KernelInodeTest, TheRootIsAlwaysKnown) {
  tell(folder(kRootInode));
  EXPECT_EQ(1u, lookups(kRootInode));
  EXPECT_FALSE(inodes_.forget(kRootInode, 5));
  EXPECT_EQ(1u, lookups(kRootInode));
  EXPECT_EQ(0u, inodes_.known());
  tell(file(kD));
  EXPECT_EQ((std::vector<InodeId>{kRootInode, kD}), inodes_.all());
}

TEST_F(KernelInodeTest, NamesTheLeastUsedOneAfterTheOther) {
  const InodeId five(5), six(6), seven(7), eight(8);
  for (InodeId inode : {five, six, seven, eight})
    tell(file(inode));
  tell(file(five));
  inodes_.find(six)->told(file(six), 1s);
  EXPECT_EQ(inodes_.least_used(2), (std::vector{seven, eight}));
  EXPECT_EQ(inodes_.least_used(9), (std::vector{five, six, seven, eight}));
  inodes_.forget(five, 2);
  EXPECT_EQ(inodes_.least_used(1), std::vector{six});
}

TEST_F(KernelInodeTest, WhatOthersChangedIsRememberedForAWhileAndNotForEver) {
  for (uint64_t i = 100; i < 200'000; ++i)
    inodes_.get(InodeId(i))->content_contended();
  EXPECT_LE(inodes_.size(), 70'000u);
  EXPECT_TRUE(inodes_.find(InodeId(199'999))->is_contended());
  clock_.now_ += 6s;
  inodes_.get(kD)->content_contended();
  EXPECT_EQ(2u, inodes_.size());
  clock_.now_ += 3s;
  inodes_.get(kD)->content_contended();
  clock_.now_ += 3s;
  inodes_.get(kOther)->content_contended();
  EXPECT_TRUE(inodes_.find(kD)->is_contended());
  clock_.now_ += 5s;
  EXPECT_FALSE(inodes_.get(kD)->is_contended());
}

// ---- attributes and pages

TEST_F(KernelInodeTest, KnowsUntilWhenTheKernelGoesByAttributes) {
  for (InodeId id : {kD, kRootInode}) {
    InodeRef inode = tell(folder(id), 5s);
    TimePoint until = clock_.now() + 5s + KernelInode::kTakenWithin;
    inode->told(folder(id), 1s);
    inode->told(folder(id), 0s);
    EXPECT_EQ(until, inode->attributes_until());
    inode->attributes_forgotten();
    EXPECT_EQ(TimePoint{}, inode->attributes_until());
  }
}

TEST_F(KernelInodeTest, KnowsWhichOwnerTheKernelHas) {
  auto owned = [](uint32_t uid) {
    Attributes attributes = file(kD);
    attributes.uid = uid;
    return attributes;
  };
  InodeRef inode = tell(owned(1));
  EXPECT_TRUE(inode->owners().known());
  inode->told(owned(2), 0s);  // the kernel may ignore this answer
  EXPECT_FALSE(inode->owners().known());
  EXPECT_EQ(2u, inode->owners().last->uid);
  EXPECT_EQ(1u, inode->owners().earlier.at(0).uid);
  inode->owner_applied();
  EXPECT_TRUE(inode->owners().known());
  // The kernel may apply an answer to CREATE after a later answer.
  inode->owner_applied_late(inodes_.late_answer(0));
  inode->told(owned(3), 0s);
  inode->owner_applied();
  EXPECT_FALSE(inode->owners().known());
  clock_.now_ += KernelInode::kTakenWithin;
  inode->owner_applied();
  EXPECT_TRUE(inode->owners().known());
  inodes_.forget(kD, 1);
  EXPECT_FALSE(inode->owners().known());
}

TEST_F(KernelInodeTest, ANewModeIsInDoubtUntilAnAnswerThatTheKernelCannotIgnore) {
  Attributes attributes = file(kD);
  const InodeRef inode = tell(attributes);
  EXPECT_TRUE(inode->has_permissions_of(attributes));
  attributes.mode = 0600;
  EXPECT_FALSE(inode->has_permissions_of(attributes));
  inode->told(attributes, 0s);
  EXPECT_FALSE(inode->has_permissions_of(attributes));
  inode->owner_applied();
  EXPECT_TRUE(inode->has_permissions_of(attributes));
  attributes.gid = 1;
  EXPECT_FALSE(inode->has_permissions_of(attributes));
}

TEST_F(KernelInodeTest, RemembersALimitedNumberOfEarlierOwners) {
  Attributes attributes = file(kD);
  InodeRef inode = tell(attributes);
  for (uint32_t i = 0; i < 200; ++i) {
    attributes.uid = i % 3;
    inode->told(attributes, 0s);
  }
  EXPECT_EQ(2u, inode->owners().earlier.size());
  EXPECT_FALSE(inode->owners().incomplete);
  for (attributes.uid = 0; attributes.uid < 200; ++attributes.uid)
    inode->told(attributes, 0s);
  EXPECT_EQ(KernelInode::Owners::kEarlierMax, inode->owners().earlier.size());
  EXPECT_TRUE(inode->owners().incomplete);
}

TEST_F(KernelInodeTest, KnowsWhatWasAskedBeforeAChange) {
  Moment before = inodes_.moment();
  EXPECT_FALSE(inodes_.attributes_changed_since(kD, before));
  inodes_.get(kD)->attributes_change();  // also if the kernel does not know the inode
  EXPECT_TRUE(inodes_.attributes_changed_since(kD, before));
  EXPECT_FALSE(inodes_.attributes_changed_since(kOther, before));
  EXPECT_FALSE(inodes_.attributes_changed_since(kD, inodes_.moment()));
  before = inodes_.moment();
  KernelInodes::RecallOfAll all(inodes_);
  EXPECT_TRUE(inodes_.attributes_changed_since(kOther, before));
  EXPECT_TRUE(inodes_.get(kOther)->names_changed_since(before));
}

TEST_F(KernelInodeTest, ADirectoryThatAnExportHidesWasNotRemoved) {
  const InodeRef directory = tell({.inode = kOther, .type = FileType::kDirectory, .nlink = 2});
  const Error stale(ErrorCode::kStale);
  EXPECT_TRUE(directory->was_removed(stale));
  EXPECT_FALSE(directory->was_removed(with_detail(stale, NotExported{})));
}

TEST_F(KernelInodeTest, ARemovedDirectoryIsAsItWasLessItsLinks) {
  EXPECT_FALSE(tell(file(kOther))->removed_directory());
  InodeRef directory = tell(folder(kD));
  ASSERT_TRUE(directory->removed_directory());
  EXPECT_EQ(0u, directory->removed_directory()->nlink);
  EXPECT_EQ(0755u, directory->removed_directory()->mode);
  inodes_.forget(kD, 1);
  EXPECT_FALSE(directory->removed_directory());
}

TEST_F(KernelInodeTest, PagesThatWereGivenWhileOthersWereDroppedAreThere) {
  InodeRef inode = tell(file(kD));
  EXPECT_FALSE(inode->may_have_pages());
  inode->pages_given();
  Moment before = inode->pages_given_last();
  inode->pages_given();
  inode->pages_dropped(before);
  EXPECT_TRUE(inode->may_have_pages());
  inode->pages_dropped(inode->pages_given_last());
  EXPECT_FALSE(inode->may_have_pages());
}

// ---- the inode's name

using Places = std::vector<KernelInode::Place>;

TEST_F(KernelInodeTest, KnowsUnderWhichNamesTheKernelWasGivenIt) {
  InodeRef inode = tell(file(kD)), directory = tell(folder(kOther));
  EXPECT_TRUE(inode->places().empty());
  inode->named(file(kD), kRootInode, "a");
  inode->named(file(kD), kOther, "b");  // renamed by another mount: it still has a single name
  EXPECT_EQ((Places{{kRootInode, "a"}, {kOther, "b"}}), inode->places());
  EXPECT_FALSE(inode->has_several_names());
  inode->named(file(kD, 2), kOther, "c");
  EXPECT_TRUE(inode->has_several_names());
  EXPECT_EQ(kD, directory->names().inode_of("b"));
  inodes_.forget(kD, 1);
  for (const char* name : {"b", "c"})
    EXPECT_FALSE(directory->names().inode_of(name));
}

TEST_F(KernelInodeTest, AnOwnRenameMovesTheNameWithItsTimeout) {
  InodeRef first = tell(file(kD)), second = tell(file(kOther));
  KernelInode& root = inodes_.root();
  first->named(file(kD), kRootInode, "a");
  second->named(file(kOther), kRootInode, "b");
  root.name_timed("a", 100ms, false);
  const TimePoint until = root.names().until();
  root.name_may_move("a", root, "b");
  EXPECT_EQ(until, root.names().timeout_of("b").until);
  inodes_.renamed({kRootInode, "a"}, {kRootInode, "b"}, true);
  EXPECT_EQ((Places{{kRootInode, "b"}}), first->places());
  EXPECT_EQ((Places{{kRootInode, "a"}}), second->places());
  EXPECT_EQ(until, root.names().timeout_of("b").until);
  inodes_.renamed({kRootInode, "a"}, {kRootInode, "b"}, false);
  EXPECT_FALSE(root.names().inode_of("a"));
  EXPECT_EQ(kOther, root.names().inode_of("b"));
}

TEST_F(KernelInodeTest, TheTargetOfARenameKeepsItsTimeoutIfItsOldInodeIsForgotten) {
  KernelInode& root = inodes_.root();
  tell(file(kOther))->named(file(kOther), kRootInode, "b");
  root.name_timed("a", 100ms, false);
  root.name_may_move("a", root, "b");
  inodes_.forget(kOther, 1);
  EXPECT_EQ(root.names().until(), root.names().timeout_of("b").until);
  inodes_.rename_ended({kRootInode, "a"}, {kRootInode, "b"});
  EXPECT_TRUE(root.names().timed(clock_.now()).empty());
}

TEST_F(KernelInodeTest, ARemovedNameKeepsItsTimeoutUntilTheKernelHasProcessedTheAnswer) {
  KernelInode& root = inodes_.root();
  tell(file(kOther))->named(file(kOther), kRootInode, "a");
  root.name_timed("a", 100ms, false);
  root.name_unlinked("a");
  EXPECT_EQ(clock_.now() + KernelInode::kTakenWithin, root.names().timeout_of("a").until);
  EXPECT_EQ(std::vector<std::string>{"a"}, root.names().timed(clock_.now()));
  inodes_.forget(kOther, 1);
  EXPECT_TRUE(root.names().timed(clock_.now()).empty());
}

TEST_F(KernelInodeTest, ANameThatItsInodeCoversDoesNotNeedTheDirectory) {
  const InodeRef moved = tell(file(kOther));
  const InodeRef to = tell(folder(kD));
  inodes_.root().name_timed("a", 100ms, false);
  inodes_.root().name_may_move("a", *to, "b", &*moved);
  EXPECT_TRUE(moved->covers_a_name());
  EXPECT_GT(to->names().timeout_of("b").until, clock_.now());
  EXPECT_TRUE(to->names().timed(clock_.now()).empty());
  clock_.now_ += 300ms;
  EXPECT_FALSE(moved->covers_a_name());
}

TEST_F(KernelInodeTest, TheTimeoutOfANameThatNoLongerFitsIsNotLost) {
  InodeRef inode = tell(file(kD));
  inode->named(file(kD, 9), kRootInode, "first");
  inodes_.root().name_timed("first", 100ms, false);
  for (size_t i = 0; i <= KernelInode::kEarlierNamesMax; ++i)
    inode->named(file(kD, 9), kRootInode, std::to_string(i));
  EXPECT_FALSE(inodes_.root().names().inode_of("first"));
  EXPECT_EQ(inodes_.all_names_until(), inode->unlisted_until());
  EXPECT_EQ(inodes_.all_names_until(), inodes_.root().names().unlisted().until);
}

// ---- timeouts

TEST_F(KernelInodeTest, NamesHaveAQuarterOfASecondAtMostWhereTheMountCanChangeThem) {
  InodeRef directory = tell(folder(kD));
  EXPECT_EQ(250ms, directory->name_time(10s));
  EXPECT_EQ(50ms, directory->name_time(50ms));
  EXPECT_EQ(10s, directory->attribute_time(10s));
  InodeRef snapshot = tell(folder(snapshot_inode(1, 2))), snapshots = tell(folder(snapshot_inode(0, 2)));
  EXPECT_EQ(250ms, snapshot->name_time(10s));
  inodes_.allow_long_names(false);
  EXPECT_EQ(5s, snapshot->name_time(10s));
  EXPECT_EQ(250ms, snapshots->name_time(10s));
  EXPECT_EQ(250ms, directory->name_time(10s));
  inodes_.allow_long_names(true);
  EXPECT_EQ(5s, directory->name_time(10s));
}

TEST_F(KernelInodeTest, NothingHasATimeoutWhileItIsRecalled) {
  InodeRef directory = tell(folder(kD)), other = tell(folder(kOther));
  {
    InodeRecall one(directory, InodeRecall::kAttributes);
    std::optional<InodeRecall> two;
    two.emplace(directory, InodeRecall::kAttributes);
    two.reset();
    EXPECT_EQ(0s, directory->attribute_time(1s));
    EXPECT_EQ(1s, other->attribute_time(1s));
    EXPECT_EQ(100ms, directory->name_time(100ms));
  }
  EXPECT_EQ(1s, directory->attribute_time(1s));
  {
    KernelInodes::RecallOfAll all(inodes_);
    EXPECT_EQ(0s, other->attribute_time(1s));
    EXPECT_EQ(0s, other->name_time(100ms));
  }
  EXPECT_EQ(100ms, other->name_time(100ms));
}

TEST_F(KernelInodeTest, NamesOfADirectoryHaveNoneForAWhileAfterAConflict) {
  InodeRef directory = tell(folder(kD)), other = tell(folder(kOther));
  std::optional<InodeRecall> recall;
  recall.emplace(directory, InodeRecall::kNames);
  EXPECT_EQ(0s, directory->name_time(100ms));
  recall.reset();
  EXPECT_EQ(0s, directory->name_time(100ms));
  EXPECT_EQ(100ms, other->name_time(100ms));
  clock_.now_ += 5s;
  EXPECT_EQ(100ms, directory->name_time(100ms));
}

TEST_F(KernelInodeTest, KnowsUntilWhenNamesMayBeInUse) {
  InodeRef directory = tell(folder(kD)), other = tell(folder(kOther));
  EXPECT_LE(directory->names().until(), clock_.now());
  directory->name_timed("a", 100ms, false);
  TimePoint until = clock_.now() + 100ms + KernelInode::kTakenWithin;
  directory->name_timed("a", 10ms, false);
  EXPECT_EQ(until, directory->names().timeout_of("a").until);
  EXPECT_EQ(until, inodes_.all_names_until());
  EXPECT_LE(other->names().until(), clock_.now());
  directory->name_may_move("a", *other, "b");
  EXPECT_EQ(until, other->names().until());
}

TEST_F(KernelInodeTest, TheNextProcessKnowsTheNamesOfDirectories) {
  const int fd = *StateMemory::create(kMiB);
  for (int process = 0; process < 3; ++process) {
    std::shared_ptr<StateMemory> memory = *StateMemory::open(fd, [](uint64_t) { return true; });
    KernelInodes inodes(clock_, 5s);
    inodes.keep_in(*memory);
    InodeRef directory = inodes.get(kD);
    if (process == 0) {
      inodes.root().told(folder(kRootInode), {});
      inodes.looked_up(*directory, FileType::kDirectory);
      directory->named(folder(kD), kRootInode, "home");
    }
    directory->told(folder(kD), {});
    EXPECT_EQ(kD, inodes.root().names().inode_of("home")) << process;
    memory->commit();
    memory->detach();  // the process dies
  }
  ::close(fd);
}

TEST_F(KernelInodeTest, TheNextProcessKnowsTheLatestTimeoutOfNames) {
  const int fd = *StateMemory::create(kMiB);
  auto open = [fd] { return *StateMemory::open(fd, [](uint64_t) { return true; }); };
  TimePoint until;
  for (int listings = 1; listings <= 8; ++listings) {
    std::shared_ptr<StateMemory> memory = open();
    KernelInodes inodes(clock_, 5s);
    inodes.keep_in(*memory);
    EXPECT_GE(inodes.root().names().unlisted().until, until) << listings;
    for (int i = 0; i < listings; ++i) {
      clock_.now_ += 30ms;
      inodes.root().name_timed("a", 200ms, false);
    }
    until = inodes.root().names().until();
    memory->commit();
    memory->detach();  // the process dies
  }
  ::close(fd);
}

TEST_F(KernelInodeTest, TheNextProcessWaitsOnlyForAnswersThatTheKernelMayApplyLate) {
  const int fd = *StateMemory::create(kMiB);
  const auto open = [fd] { return *StateMemory::open(fd, [](uint64_t) { return true; }); };
  const auto wait_after = [&](void (*answer)(KernelInodes&)) {
    clock_.now_ += 1s;
    const std::shared_ptr<StateMemory> memory = open();
    KernelInodes inodes(clock_, 5s);
    inodes.keep_in(*memory);
    answer(inodes);
    memory->commit();
    memory->detach();  // the process dies
    return std::max(open()->late_answers_until(), clock_.now_) - clock_.now_;
  };
  EXPECT_EQ(KernelInode::kTakenWithin, wait_after([](KernelInodes& inodes) { inodes.late_answer(0); }));
  EXPECT_EQ(0s, wait_after([](KernelInodes& inodes) { inodes.root().told(folder(kRootInode), 1s); }));

  constexpr off_t kCommittedOffset = 16;  // docs/internals/formats.md
  const uint64_t committed_by_older_release = 1000;
  ASSERT_EQ(8, ::pwrite(fd, &committed_by_older_release, 8, kCommittedOffset));
  EXPECT_EQ(kNever, open()->late_answers_until());
  ::close(fd);
}

TEST_F(KernelInodeTest, TheNextProcessKnowsTheSizeAndDropsAHiddenTail) {
  const int fd = *StateMemory::create(kMiB);
  const auto run_process = [&](void (*work)(KernelInodes&, KernelInode&)) {
    const std::shared_ptr<StateMemory> memory = *StateMemory::open(fd, [](uint64_t) { return true; });
    KernelInodes inodes(clock_, 5s);
    inodes.keep_in(*memory);
    work(inodes, *inodes.get(kD));
    memory->commit();
    memory->detach();  // the process dies
  };
  run_process([](KernelInodes& inodes, KernelInode& inode) {
    inodes.looked_up(inode, FileType::kRegular);
    inode.told(file(kD), 1s);
    inode.pages_given();
    inode.report(&KernelSize::written, 100, 1);
  });
  run_process([](KernelInodes&, KernelInode& inode) {
    EXPECT_EQ(100U, inode.size().last());
    inode.report(&KernelSize::set, 100);
    EXPECT_FALSE(inode.dropping());
    inode.report(&KernelSize::read_answered, ByteRange{0, 4096}, 200);
  });
  run_process([](KernelInodes&, KernelInode& inode) { EXPECT_TRUE(inode.dropping()); });
  ::close(fd);
}

TEST_F(KernelInodeTest, CountsChangesOfADirectory) {
  {
    OwnChange one(inodes_.get(kD)), two(inodes_.get(kD));
    EXPECT_TRUE(one->changing());
  }
  EXPECT_FALSE(inodes_.get(kD)->changing());
}

}  // namespace
}  // namespace cairn
