// Files that share chunks, and how writing, truncating and removing one of them affects the others (ops/clone.cc).
#include <algorithm>

#include "common/base/units.h"
#include "master/namespace/transaction.h"
#include "tests/unit/master/namespace/chunk_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

class CloneTest : public ChunkTest {
 protected:
  // Creates a file with `count` sealed chunks, each with 4096 bytes. The file's size is a multiple of the chunk size.
  InodeId sealed_file(const std::string& name, uint32_t count) {
    const InodeId inode = file_with_chunks(name, count);
    for (uint32_t index = 0; index < count; ++index) {
      EXPECT_TRUE(leader.tell(
          SealChunk{.chunk = chunk_at(inode, index), .version = 1, .length = 4096, .allocated_bytes = 4096}));
    }
    EXPECT_TRUE(resize(inode, count * kChunkSizeBytes));
    return inode;
  }
  std::vector<FileChunk> layout(InodeId inode) { return *machine().layout(inode, 0, 1000, ReadMode::kMayBlock); }
  ChunkId chunk_at(InodeId inode, uint32_t index) {
    for (const FileChunk& part : layout(inode)) {
      if (part.index == index) return part.id;
    }
    return {};
  }
  Result<MutationReply> clone(InodeId from, InodeId to, uint64_t length = kChunkSizeBytes, uint64_t from_offset = 0,
                              uint64_t to_offset = 0) {
    return mutate(CloneRangeOp{
        .source = from, .source_offset = from_offset, .target = to, .target_offset = to_offset, .length = length});
  }
  UnshareChunk unsharing(InodeId inode, uint32_t index = 0) {
    return {.inode = inode, .index = index, .chunk = chunk_at(inode, index)};
  }
  // Gives the file its own copy of a shared chunk, as the leader does before a write.
  Result<ChunkId> unshare(InodeId inode, std::initializer_list<uint64_t> on = {1, 2, 3}) {
    UnshareChunk command = unsharing(inode);
    Result<MutationReply> begun = leader.ask<MutationReply>(command);
    if (!begun) return begun.error();
    command.copy = begun->grants.at(0).chunk;
    command.replicas = specs(on);
    command.length = command.allocated_bytes = 4096;
    Result<void> done = leader.tell(command);
    if (!done) return done.error();
    return command.copy;
  }
  bool needs_repair(ChunkId id) {
    const std::vector<ChunkEntry> listed = *machine().chunks_to_repair(ChunkId{}, 100);
    return std::ranges::any_of(listed, [id](const ChunkEntry& entry) { return entry.id == id; });
  }
  // The garbage on server 1 that can be deleted after the grace time.
  std::vector<ChunkId> due_garbage() {
    std::vector<ChunkId> chunks;
    const GarbagePage due = *machine().due_garbage(ServerId{1}, leader.log_time_ms() + kGraceMs, 100);
    for (const GarbageEntry& entry : due.chunks)
      chunks.push_back(entry.chunk);
    return chunks;
  }
};

TEST_F(CloneTest, BothFilesHaveTheSameChunks) {
  const InodeId a = sealed_file("a", 3), b = file(kRootInode, "b");
  const Attributes before = attributes(b);
  const Attributes after = clone(a, b, 3 * kChunkSizeBytes)->attributes;
  EXPECT_EQ(after.size, 3 * kChunkSizeBytes);
  EXPECT_EQ(after.allocated_bytes, 3 * 4096u);
  EXPECT_GT(after.data_change, before.data_change);
  EXPECT_GT(after.mtime, before.mtime);
  for (uint32_t index = 0; index < 3; ++index) {
    EXPECT_EQ(chunk_at(a, index), chunk_at(b, index));
    EXPECT_EQ(chunk(chunk_at(a, index)).refs, 2u);
  }
  EXPECT_EQ(machine().counters().chunks, 3u);
  EXPECT_EQ(machine().counters().allocated_bytes, 6 * 4096u);
}

TEST_F(CloneTest, HolesAreHolesAndWhatWasThereGoes) {
  const InodeId a = file(kRootInode, "a"), b = sealed_file("b", 2);
  ASSERT_TRUE(resize(a, 2 * kChunkSizeBytes));
  const ChunkId gone = chunk_at(b, 0);
  ASSERT_TRUE(clone(a, b));
  EXPECT_FALSE(chunk_at(b, 0));
  EXPECT_TRUE(chunk_at(b, 1));
  EXPECT_EQ(attributes(b).allocated_bytes, 4096u);
  EXPECT_THAT(due_garbage(), ElementsAre(gone));
}

TEST_F(CloneTest, ARangeMayEndWhereTheTargetDoes) {
  const InodeId a = sealed_file("a", 2), b = sealed_file("b", 1);
  EXPECT_ERROR(clone(a, b, kChunkSizeBytes - 1), ErrorCode::kConflict);
  ASSERT_TRUE(clone(a, b, kChunkSizeBytes + 100));
  EXPECT_EQ(attributes(b).size, kChunkSizeBytes + 100);
  EXPECT_EQ(layout(b).at(1).limit, 100u);
  EXPECT_EQ(layout(a).at(1).limit, UINT32_MAX);
}

TEST_F(CloneTest, OtherRangesAreRefused) {
  const InodeId a = sealed_file("a", 4), b = file(kRootInode, "b"), d = directory(kRootInode, "d");
  EXPECT_ERROR(clone(a, b, 0), ErrorCode::kInvalid);
  EXPECT_ERROR(clone(a, b, kChunkSizeBytes, 4096), ErrorCode::kInvalid);
  EXPECT_ERROR(clone(a, b, kChunkSizeBytes, 0, 4096), ErrorCode::kInvalid);
  EXPECT_ERROR(clone(a, b, (kCloneChunksMax + 1) * kChunkSizeBytes), ErrorCode::kInvalid);
  EXPECT_ERROR(clone(a, b, 2 * kChunkSizeBytes, 3 * kChunkSizeBytes), ErrorCode::kConflict);
  EXPECT_ERROR(clone(a, b, kChunkSizeBytes, UINT64_MAX - kChunkSizeBytes + 1), ErrorCode::kConflict);
  EXPECT_ERROR(clone(a, b, kChunkSizeBytes, 0, UINT64_MAX - kChunkSizeBytes + 1), ErrorCode::kFileTooBig);
  EXPECT_ERROR(clone(a, a, 2 * kChunkSizeBytes, 0, kChunkSizeBytes), ErrorCode::kInvalid);
  EXPECT_ERROR(clone(a, d), ErrorCode::kInvalid);
  EXPECT_ERROR(clone(a, InodeId{99}), ErrorCode::kStale);
  EXPECT_EQ(attributes(b).size, 0u);
}

TEST_F(CloneTest, WithinAFileBothPlacesHaveTheChunk) {
  const InodeId a = sealed_file("a", 2);
  const ChunkId first = chunk_at(a, 0), second = chunk_at(a, 1);
  ASSERT_TRUE(clone(a, a, kChunkSizeBytes, 0, kChunkSizeBytes));
  EXPECT_EQ(chunk_at(a, 1), first);
  EXPECT_EQ(chunk(first).refs, 2u);
  ASSERT_TRUE(clone(a, a, kChunkSizeBytes, 0, kChunkSizeBytes)) << "repeating the clone must succeed";
  EXPECT_EQ(chunk(first).refs, 2u);
  EXPECT_EQ(attributes(a).allocated_bytes, 8192u);
  ASSERT_TRUE(unlink(kRootInode, "a"));
  leader.finish_work();
  EXPECT_THAT(due_garbage(), UnorderedElementsAre(first, second));
  EXPECT_EQ(machine().counters().chunks, 0u);
}

TEST_F(CloneTest, WhatIsBeingWrittenIsBusy) {
  const InodeId a = file_with_chunks("a", 1), b = file(kRootInode, "b");
  EXPECT_ERROR(clone(a, b, 4096), ErrorCode::kBusy);
  const InodeId c = sealed_file("c", 2);
  begin(raise(chunk_at(c, 1), {1, 2, 3}));
  EXPECT_ERROR(clone(c, b, 2 * kChunkSizeBytes), ErrorCode::kBusy);
  EXPECT_EQ(chunk(chunk_at(c, 0)).refs, 1u) << "a refused clone must change nothing";
}

TEST_F(CloneTest, NobodyGetsASharedChunkForWriting) {
  const InodeId a = sealed_file("a", 1), b = file(kRootInode, "b");
  const ChunkId shared = chunk_at(a, 0);
  ASSERT_TRUE(clone(a, b));
  EXPECT_ERROR(leader.ask<RaiseBegun>(raise(shared, {1, 2, 3})), ErrorCode::kConflict);
  EXPECT_ERROR(commit(a, 0, {.chunk = shared, .version = 1}), ErrorCode::kStale);
  ASSERT_TRUE(unlink(kRootInode, "b"));
  EXPECT_ERROR(leader.ask<RaiseBegun>(raise(shared, {1, 2, 3})), ErrorCode::kConflict);  // not even for the last file
}

TEST_F(CloneTest, AFileThatIsToBeWrittenGetsAChunkOfItsOwn) {
  const InodeId a = sealed_file("a", 1), b = file(kRootInode, "b");
  const ChunkId shared = chunk_at(a, 0);
  ASSERT_TRUE(clone(a, b, 1000));
  Result<ChunkId> own = unshare(b);
  ASSERT_TRUE(own) << own.error().message();
  EXPECT_EQ(chunk_at(b, 0), *own);
  EXPECT_EQ(layout(b).at(0).limit, 1000u);
  EXPECT_EQ(chunk_at(a, 0), shared);
  EXPECT_EQ(chunk(shared).refs, 1u);
  EXPECT_EQ(chunk(*own).owner, b);
  EXPECT_EQ(machine().counters().healthy, 2u);
  EXPECT_NE(begin(raise(*own, {1, 2, 3})), 0u);
  EXPECT_THAT(due_garbage(), IsEmpty());
  ASSERT_TRUE(unshare(a)) << "even the last file must get a copy";
  EXPECT_THAT(due_garbage(), ElementsAre(shared));
}

TEST_F(CloneTest, ACopyIsOnlyTakenForWhatIsStillThere) {
  const InodeId a = sealed_file("a", 1), b = file(kRootInode, "b");
  EXPECT_ERROR(unshare(a), ErrorCode::kConflict);  // its chunk is not shared
  ASSERT_TRUE(clone(a, b));
  UnshareChunk late = unsharing(b);
  late.copy = leader.ask<MutationReply>(late)->grants.at(0).chunk;
  late.replicas = specs({1, 2, 3});
  ASSERT_TRUE(unshare(b)) << "another leader was faster";
  EXPECT_ERROR(leader.tell(late), ErrorCode::kConflict);
  late = unsharing(a);
  late.copy = chunk_at(b, 0);
  late.replicas = specs({1, 2, 3});
  EXPECT_ERROR(leader.tell(late), ErrorCode::kInvalid);  // the chunk belongs to another file
  late.copy = ChunkId{machine().counters().next_chunk};
  EXPECT_ERROR(leader.tell(late), ErrorCode::kInvalid);  // no chunk has this id yet
}

TEST_F(CloneTest, ACopyIsOnEnoughServersThatMayKeepIt) {
  const InodeId a = sealed_file("a", 1), b = file(kRootInode, "b");
  ASSERT_TRUE(clone(a, b));
  EXPECT_ERROR(unshare(b, {1}), ErrorCode::kTooFewReplicas);
  EXPECT_ERROR(unshare(b, {1, 9}), ErrorCode::kNotFound);
  EXPECT_ERROR(unshare(b, {1, 1}), ErrorCode::kInvalid);
  UnshareChunk reported = unsharing(b);
  reported.copy = leader.ask<MutationReply>(reported)->grants.at(0).chunk;
  reported.replicas = specs({1, 2, 3});
  ASSERT_TRUE(leader.tell(AddGarbage{.server = ServerId{2}, .chunks = {{.chunk = reported.copy, .version = 1}}}));
  EXPECT_ERROR(leader.tell(reported), ErrorCode::kConflict);  // server 2 may delete it at any time
  Result<ChunkId> own = unshare(b, {1, 4});
  ASSERT_TRUE(own);
  EXPECT_TRUE(needs_repair(*own));
}

TEST_F(CloneTest, ACutIsTheFilesOwn) {
  const InodeId a = sealed_file("a", 2), b = file(kRootInode, "b");
  ASSERT_TRUE(clone(a, b, 2 * kChunkSizeBytes));
  ASSERT_TRUE(resize(b, 10));
  EXPECT_EQ(layout(b).at(0).limit, 10u);
  EXPECT_FALSE(chunk_at(b, 1));
  EXPECT_EQ(layout(a).at(0).limit, UINT32_MAX);
  EXPECT_EQ(chunk(chunk_at(a, 1)).refs, 1u);
  ASSERT_TRUE(clone(b, a, 10, 0, 2 * kChunkSizeBytes));
  EXPECT_EQ(layout(a).at(2).limit, 10u);
}

TEST_F(CloneTest, AChunkGoesWithTheLastFileThatHasIt) {
  for (const char* first : {"a", "b"}) {
    const InodeId a = sealed_file("a", 1), b = file(kRootInode, "b");
    const ChunkId shared = chunk_at(a, 0);
    ASSERT_TRUE(clone(a, b));
    ASSERT_TRUE(unlink(kRootInode, first));
    EXPECT_THAT(due_garbage(), ::testing::Not(::testing::Contains(shared)));
    EXPECT_EQ(chunk(shared).refs, 1u);
    ASSERT_TRUE(unlink(kRootInode, *first == 'a' ? "b" : "a"));
    EXPECT_THAT(due_garbage(), ::testing::Contains(shared));
    EXPECT_EQ(machine().counters().allocated_bytes, 0u);
  }
}

TEST_F(CloneTest, TheFileThatWantsMostCopiesDecides) {
  const InodeId a = sealed_file("a", 1), b = file(kRootInode, "b");
  ASSERT_TRUE(mutate(SetGoalOp{.inode = b, .goal = 4}));
  ASSERT_TRUE(clone(a, b));
  const ChunkId shared = chunk_at(a, 0);
  EXPECT_EQ(chunk(shared).goal, 4);
  ASSERT_TRUE(mutate(SetGoalOp{.inode = a, .goal = 2}));
  leader.finish_work();
  EXPECT_EQ(chunk(shared).goal, 4);
  ASSERT_TRUE(mutate(SetGoalOp{.inode = b, .goal = 5}));
  leader.finish_work();
  EXPECT_EQ(chunk(shared).goal, 5);
  ASSERT_TRUE(unlink(kRootInode, "a"));
  ASSERT_TRUE(mutate(SetGoalOp{.inode = b, .goal = 2}));
  leader.finish_work();
  EXPECT_EQ(chunk(shared).goal, 2);
}

TEST_F(CloneTest, RepairIsForAllItsFiles) {
  const InodeId a = sealed_file("a", 1), b = file(kRootInode, "b");
  ASSERT_TRUE(clone(a, b));
  const ChunkId shared = chunk_at(a, 0);
  ASSERT_TRUE(leader.tell(
      MarkReplicas{.server = ServerId{3}, .state = ReplicaState::kBad, .chunks = {{.chunk = shared, .version = 1}}}));
  EXPECT_TRUE(needs_repair(shared));
  ASSERT_TRUE(leader.tell(SetReplicas{.chunk = shared, .expected_version = 1, .replicas = specs({1, 2, 4})}));
  EXPECT_FALSE(needs_repair(shared));
  EXPECT_TRUE(chunk(shared).shared);
  EXPECT_EQ(layout(b).at(0).chunk.replica_on(ServerId{4})->state, ReplicaState::kCurrent);
}

// Both files had received their own chunks, but the recovered metadata is older.
TEST_F(CloneTest, AfterARescueTheCopiesOfItsWritersTakeItsPlace) {
  const InodeId a = sealed_file("a", 1), b = file(kRootInode, "b");
  ASSERT_TRUE(clone(a, b));
  const ChunkId shared = chunk_at(a, 0);
  const ChunkId one{machine().counters().next_chunk + 1}, two{machine().counters().next_chunk + 2};
  ASSERT_TRUE(leader.tell(BeginRestore{.source = RestoreSource::kRescue, .taken_ns = 1, .first = 1000}));
  ASSERT_TRUE(leader.tell(AttachFound{.inode = b, .chunk = one, .length = 10, .allocated_bytes = 4096}));
  EXPECT_EQ(chunk_at(b, 0), one);
  EXPECT_EQ(chunk_at(a, 0), shared);
  EXPECT_EQ(chunk(shared).refs, 1u);
  ASSERT_TRUE(leader.tell(AttachFound{.inode = a, .chunk = two, .length = 10, .allocated_bytes = 4096}));
  EXPECT_EQ(chunk_at(a, 0), two);
  EXPECT_EQ(machine().counters().chunks, 2u);
}

TEST_F(CloneTest, BehindALargeCutThatIsStillBeingWorkedOn) {
  const InodeId a = sealed_file("a", 1), b = file_with_chunks("b", 3);
  ASSERT_TRUE(resize(b, (kInlineRemovalsPerEntry + 10) * kChunkSizeBytes));
  ASSERT_TRUE(resize(b, 0));
  ASSERT_TRUE(clone(a, b, kChunkSizeBytes, 0, kChunkSizeBytes));
  leader.finish_work();
  EXPECT_EQ(chunk_at(b, 1), chunk_at(a, 0));
  EXPECT_EQ(layout(b).size(), 1u);
  EXPECT_EQ(attributes(b).allocated_bytes, 4096u);
  EXPECT_EQ(machine().counters().chunks, 1u);
}

TEST_F(CloneTest, FromLevel12OnAnUnchangedGoalReplacesThatOfARemovedClone) {
  const InodeId a = sealed_file("a", 1), b = file(kRootInode, "b");
  ASSERT_TRUE(mutate(SetGoalOp{.inode = b, .goal = 1}));
  ASSERT_TRUE(clone(a, b));
  ASSERT_TRUE(resize(a, 0));
  for (const int copies : {3, 1}) {
    ASSERT_TRUE(mutate(SetGoalOp{.inode = b, .goal = 1}));
    leader.finish_work();
    EXPECT_EQ(chunk(chunk_at(b, 0)).goal.copies(), copies);
    ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  }
}

TEST_F(CloneTest, FromLevel12OnAPrivateCopyHasTheMinCopiesOfItsFile) {
  const InodeId a = sealed_file("a", 1);
  ASSERT_TRUE(mutate(SetGoalOp{.inode = a, .goal = 1}));
  leader.finish_work();
  for (const int least : {1, 2}) {
    const InodeId b = file(kRootInode, std::to_string(least));
    ASSERT_TRUE(clone(a, b));
    EXPECT_EQ(chunk(unshare(b).value()).min_copies, least);
    ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  }
}

}  // namespace
}  // namespace cairn
