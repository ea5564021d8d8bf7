// The single rules of snapshots. random_trees_test.cc compares their contents.
#include "common/base/crc32c.h"
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using Snapshots = TreesTest;

TEST_F(Snapshots, AreInADirectoryThatListingsDoNotShow) {
  EXPECT_FALSE(find(d, kSnapshotsName));
  const InodeId f = file(d, "f");
  const InodeId top = snapshot(d, "one");
  snapshot(d, "two");
  EXPECT_THAT(names(d), ElementsAre("f"));
  EXPECT_THAT(names(find(d, kSnapshotsName)), ElementsAre("one", "two"));
  EXPECT_EQ(find(find(top, ".."), ".."), d);
  EXPECT_NE(find(top, "f"), f);
  EXPECT_FALSE(find(top, kSnapshotsName));
}

TEST_F(Snapshots, NeedAFreeAndValidName) {
  snapshot(d, "s");
  EXPECT_ERROR(mutate(SnapshotOp{.directory = d, .name = "s", .user = kAdmin}), ErrorCode::kExists);
  for (const char* name : {"", "..", "a/b"})
    EXPECT_ERROR(mutate(SnapshotOp{.directory = d, .name = name, .user = kAdmin}), ErrorCode::kInvalid);
  EXPECT_ERROR(delete_snapshot(d, "other"), ErrorCode::kNotFound);
  file(kRootInode, ".snapshots");
  EXPECT_ERROR(mutate(SnapshotOp{.directory = kRootInode, .name = "s", .user = kAdmin}), ErrorCode::kExists);
}

TEST_F(Snapshots, AreForOwnersOnlyWhereRootAllowsIt) {
  const InodeId sub = directory(d, "sub");
  EXPECT_ERROR(mutate(SnapshotOp{.directory = sub, .name = "s", .user = kOwner}), ErrorCode::kPermission);
  EXPECT_ERROR(mutate(SetTreeOp{.directory = sub, .schedule = Schedule{1000}, .user = kOwner}), ErrorCode::kPermission);
  EXPECT_ERROR(mutate(SetTreeOp{.directory = d, .owner_snapshots = true, .user = kOwner}), ErrorCode::kPermission);
  ASSERT_TRUE(mutate(SetTreeOp{.directory = d, .owner_snapshots = true, .user = kAdmin}));
  EXPECT_ERROR(mutate(SnapshotOp{.directory = sub, .name = "s", .user = kStranger}), ErrorCode::kPermission);
  EXPECT_TRUE(mutate(SnapshotOp{.directory = sub, .name = "s", .user = kOwner}));
  EXPECT_ERROR(mutate(SnapshotOp{sub, "s", true, kStranger}), ErrorCode::kPermission);
  EXPECT_TRUE(mutate(SnapshotOp{sub, "s", true, kOwner}));
}

TEST_F(Snapshots, AreReadOnly) {
  const InodeId live = written(d, "f");
  const InodeId top = snapshot(d, "s"), f = find(top, "f"), list = find(d, kSnapshotsName);
  const std::vector<MetaOp> changes{CreateOp{.parent = top, .name = "new"},
                                    CreateOp{.parent = list, .name = "new"},
                                    CreateOp{.parent = top, .open = true, .unnamed = true},
                                    UnlinkOp{top, "f"},
                                    RmdirOp{list, "s"},
                                    LinkOp{f, d, "new"},
                                    RenameOp{top, "f", d, "new"},
                                    RenameOp{d, "f", top, "new"},
                                    SetAttributesOp{.inode = f, .size = 0},
                                    SetAttributesOp{.inode = f, .mtime_now = true},
                                    SetXattrOp{f, "user.a", "1"},
                                    RemoveXattrOp{f, "user.a"},
                                    SetGoalOp{f, 1},
                                    CommitOp{.inode = f, .size_at_least = 9000},
                                    CloneRangeOp{live, 0, f, 0, 4096},
                                    SnapshotOp{top, "s", false, kAdmin},
                                    CloneTreeOp{top, "new", d, kAdmin},
                                    SetTreeOp{.directory = top, .trash_ms = 1, .user = kAdmin},
                                    SetQuotaOp{.directory = top, .user = kAdmin}};
  for (const MetaOp& change : changes)
    EXPECT_EQ(mutate(change).code(), ErrorCode::kReadOnly) << "operation " << change.index();
}

TEST_F(Snapshots, KeepTheirDirectoryFromBeingRemoved) {
  snapshot(d, "s");
  directory(kRootInode, "other");
  EXPECT_ERROR(rmdir(kRootInode, "d"), ErrorCode::kBusy);
  EXPECT_ERROR(rename(kRootInode, "other", kRootInode, "d"), ErrorCode::kBusy);
  ASSERT_TRUE(delete_snapshot(d, "s"));
  EXPECT_TRUE(rmdir(kRootInode, "d"));
}

TEST_F(Snapshots, WaitForAMountThatHasJustStarted) {
  const uint64_t frozen_below = leader.open_session().value;
  EXPECT_ERROR(mutate(SnapshotOp{d, "s", false, kAdmin, frozen_below}), ErrorCode::kAgain);
  EXPECT_TRUE(mutate(SnapshotOp{d, "s", false, kAdmin, frozen_below + 1}));
}

TEST_F(Snapshots, KeepWritersFromTheirChunks) {
  const InodeId f = written(d, "f");
  const ChunkId id = first_chunk(f).id;
  snapshot(d, "s");
  EXPECT_TRUE(first_chunk(f).frozen);
  EXPECT_ERROR(leader.tell(raise(id, {1, 2, 3})), ErrorCode::kConflict);
  EXPECT_ERROR(leader.tell(PassChunk{id, 1, session, session}), ErrorCode::kConflict);
  EXPECT_ERROR(commit(f, 0, {.chunk = id, .version = 1}), ErrorCode::kStale);
  ASSERT_TRUE(delete_snapshot(d, "s"));
  EXPECT_TRUE(leader.tell(raise(id, {1, 2, 3})));
}

TEST_F(Snapshots, CostNothingOutsideTheirTree) {
  const InodeId outside = written(kRootInode, "outside");
  snapshot(d, "s");
  EXPECT_FALSE(first_chunk(outside).frozen);
  ASSERT_TRUE(resize(outside, 100));
  ASSERT_TRUE(unlink(kRootInode, "outside"));
  EXPECT_EQ(count_records(machine(), "Kk"), 0u);
}

TEST_F(Snapshots, KeepWhatWasMovedOutOfTheirTree) {
  const InodeId sub = directory(d, "sub");
  written(sub, "f");
  const TreeCopy before = copy_of(d);
  const InodeId top = snapshot(d, "s");
  ASSERT_TRUE(rename(d, "sub", kRootInode, "sub"));
  ASSERT_TRUE(unlink(sub, "f"));
  EXPECT_EQ(difference(before, copy_of(top)), "");
}

TEST_F(Snapshots, PassTheirVersionsOnAndAreDeletedInSteps) {
  constexpr size_t kFiles = 300;  // three versions each
  create_many(d, kFiles);
  written(d, "data");
  const TreeCopy before = copy_of(d);
  const InodeId older = snapshot(d, "older"), newer = snapshot(d, "newer");
  mutate_many(kFiles, [&](size_t i) { return UnlinkOp{d, std::to_string(i)}; });
  ASSERT_TRUE(unlink(d, "data"));
  ASSERT_TRUE(delete_snapshot(d, "newer"));
  EXPECT_ERROR(machine().get_attributes(newer, ReadMode::kMayBlock), ErrorCode::kStale);
  EXPECT_EQ(tend(), 2);
  EXPECT_EQ(difference(before, copy_of(older)), "");
  EXPECT_EQ(read([&](auto& records) { return read_tree_info(records, {.directory = d}); })->snapshots.at(0).kept_bytes,
            4096u);
  ASSERT_TRUE(delete_snapshot(d, "older"));
  tend();
  EXPECT_EQ(count_records(machine(), "KkStc"), 0u);
}

TEST_F(Snapshots, SkipUsedSlotsWhenTheEpochsWrap) {
  const InodeId first = snapshot(d, "first");
  file(d, "f");
  CounterRecord changed = machine().counters();
  changed.trees.last_epoch = kSnapshotSlots - 2;
  WriteBatch batch;
  batch.put(keys::counters(), encode(changed));
  ASSERT_TRUE(leader.store().write(batch, false));
  leader.restart();
  EXPECT_EQ(snapshot_slot(snapshot(d, "last")), kSnapshotSlots - 1);
  file(d, "g");
  const InodeId wrapped = snapshot(d, "wrapped");
  EXPECT_EQ(snapshot_slot(wrapped), 2u);
  ASSERT_TRUE(unlink(d, "f"));
  EXPECT_THAT(names(first), ElementsAre());
  EXPECT_THAT(names(wrapped), ElementsAre("f", "g"));
  EXPECT_THAT(names(find(d, kSnapshotsName)), ElementsAre("first", "last", "wrapped"));
}

TEST_F(Snapshots, KeepAFileWithMoreNamesThanItsRecordLists) {
  const InodeId f = written(kRootInode, "f");
  mutate_many(1030, [&](size_t i) { return LinkOp{f, kRootInode, std::to_string(i)}; });
  ASSERT_TRUE(link(f, d, "unlisted"));
  const TreeCopy before = copy_of(d);
  const InodeId top = snapshot(d, "s");
  ASSERT_TRUE(resize(f, 0));
  EXPECT_EQ(difference(before, copy_of(top)), "");
  mutate_many(1030, [&](size_t i) { return UnlinkOp{kRootInode, std::to_string(i)}; });
  ASSERT_TRUE(unlink(kRootInode, "f"));
  const TreeCopy later = copy_of(d);
  const InodeId second = snapshot(d, "second");
  ASSERT_TRUE(resize(f, 5));
  EXPECT_EQ(difference(later, copy_of(second)), "");
}

TEST_F(Snapshots, ShowInodesFromAfterARecovery) {
  ASSERT_TRUE(leader.tell(BeginRestore{.first = (uint64_t{1} << 52) - 1}));
  ASSERT_TRUE(leader.tell(FinishRestore{}) && leader.tell(AcceptRestore{}));
  session = leader.open_session();
  const InodeId sub = directory(d, "sub");
  file(sub, "in the next block");
  const TreeCopy before = copy_of(sub);
  const InodeId top = snapshot(sub, "s");
  ASSERT_TRUE(unlink(sub, "in the next block"));
  leader.restart();
  EXPECT_EQ(difference(before, copy_of(top)), "");
  EXPECT_EQ(count_records(machine(), "N"), 2u);
}

TEST_F(Snapshots, OfAnAdministratorCannotBeDeletedByTheOwner) {
  ASSERT_TRUE(mutate(SetTreeOp{.directory = d, .owner_snapshots = true, .user = kAdmin}));
  const auto schedule = [&](const User& user, uint64_t every_ms) {
    return mutate(
        SetTreeOp{.directory = d, .schedule = Schedule{.every_ms = every_ms, .by_admin = true}, .user = user});
  };
  const auto remove = [&](const char* name) {
    return mutate(SnapshotOp{.directory = d, .name = name, .remove = true, .user = kOwner});
  };
  snapshot(d, "as in 0.3.0");
  EXPECT_FALSE(counters().needs_level_10);
  for (const User& user : {kOwner, kAdmin}) {
    const std::string name = user.admin ? "root" : "owner";
    ASSERT_TRUE(mutate(SnapshotOp{.directory = d, .name = name, .user = user, .extended = true}));
    ASSERT_TRUE(schedule(user, 1000) && leader.ask<MutationReply>(MakeSnapshots{{d}, "auto-" + name}));
  }
  ASSERT_TRUE(mutate(SetTreeOp{.directory = d, .schedule = Schedule{2000}, .user = kAdmin}));  // an older command
  leader.restart();
  EXPECT_TRUE(remove("as in 0.3.0") && remove("owner") && remove("auto-owner"));
  for (const Result<MutationReply>& reply : {remove("root"), remove("auto-root"), schedule(kOwner, 0)})
    EXPECT_TRUE(reply.failed_with(ErrorCode::kPermission));
  EXPECT_TRUE(delete_snapshot(d, "root") && schedule(kAdmin, 0) && schedule(kOwner, 1000));
}

TEST_F(Snapshots, ShowTheSameNumbersUnderTheSameNameButNeverThoseOfAnother) {
  const auto number = [&](const std::string& name) {
    const Attributes top = attributes(find(find(d, kSnapshotsName), name));
    return shown_number(top.inode, top.shown_slot);
  };
  const auto take = [&](const std::string& name) {
    EXPECT_TRUE(mutate(SnapshotOp{.directory = d, .name = name, .user = kAdmin, .extended = true}));
    return number(name);
  };
  std::vector<std::string> names;  // both want the slot of the third snapshot
  for (int i = 0; names.size() < 2; ++i) {
    if (crc32c(to_string(d) + '/' + std::to_string(i)) % kSnapshotSlots == 3) names.push_back(std::to_string(i));
  }
  const uint64_t first = take(names[0]), second = take(names[1]);
  ASSERT_TRUE(mutate(SetTreeOp{.directory = d, .schedule = Schedule{1000}, .user = kAdmin}));
  ASSERT_TRUE(leader.ask<MutationReply>(MakeSnapshots{{d}, "third"}));
  EXPECT_EQ((std::set{d.value, first, second, number("third")}).size(), 4u);
  leader.restart();
  ASSERT_TRUE(delete_snapshot(d, names[0]));
  EXPECT_EQ(number(names[1]), second);
  EXPECT_EQ(take(names[0]), first);
}

TEST_F(Snapshots, KeepAChunkThatARescueReplaces) {
  const InodeId live = written(d, "f");
  const ChunkId old = first_chunk(live).id, found{machine().counters().next_chunk};
  snapshot(d, "s");
  ASSERT_TRUE(leader.command(BeginRestore{.taken_ns = 1, .first = 1ull << 40}));
  ASSERT_TRUE(leader.command(AttachFound{.inode = live, .chunk = found, .length = 4096, .allocated_bytes = 4096}));
  const AdoptReplicas::Item held{.chunk = found, .version = 1, .complete = 1, .verified = 1, .length = 4096};
  ASSERT_TRUE(leader.command(AdoptReplicas{.server = ServerId{1}, .chunks = {held}}));
  EXPECT_EQ(first_chunk(live).id, found);
  EXPECT_TRUE(machine().chunk(old, ReadMode::kMayBlock));
}

TEST_F(Snapshots, OfAScheduleFailOneByOne) {
  const InodeId other = directory(kRootInode, "other"), unscheduled = directory(kRootInode, "unscheduled");
  for (InodeId top : {d, other})
    ASSERT_TRUE(mutate(SetTreeOp{.directory = top, .schedule = Schedule{1000}, .user = kAdmin}));
  snapshot(d, "noon");
  const MutationReply reply = leader.ask<MutationReply>(MakeSnapshots{{unscheduled, d, other}, "noon"}).value();
  ASSERT_EQ(reply.refusals.size(), 1u);
  EXPECT_EQ(reply.refusals[0].entry, 1u);
  EXPECT_TRUE(attributes(other).has_snapshots);
  EXPECT_FALSE(attributes(unscheduled).has_snapshots);
}

}  // namespace
}  // namespace cairn
