// Cold goals and parts in the state machine (ops/parts.cc, ops/adopt_parts.cc).
#include "common/base/part_id.h"
#include "master/namespace/cold/cold_goals.h"
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class PartsTest : public TreesTest {
 protected:
  static constexpr Goal kCode = kFourPlusTwo.number;

  void SetUp() override {
    TreesTest::SetUp();
    ASSERT_TRUE(leader.tell(MarkCold{}));
    f = written(d, "f");
    id = first_chunk(f).id;
    make_cold(f, kCode);
  }
  void make_cold(InodeId inode, Goal goal) {
    ASSERT_TRUE(mutate(SetGoalOp{.inode = inode, .sets_cold = true, .cold_goal = goal, .cold_now = true}));
    leader.finish_work();
  }
  Result<RaiseBegun> begin_parts(std::initializer_list<uint64_t> on = {1, 1, 2, 3, 4, 5}) {
    return leader.ask<RaiseBegun>(BeginParts{id, chunk(id).version, kFourPlusTwo.number, 4096, servers(on)});
  }
  uint64_t code() {
    const uint64_t version = begin_parts().value().version;
    EXPECT_TRUE(leader.tell(FinishParts{id, version}));
    return version;
  }
  std::vector<ChunkId> due_on(uint64_t server) {
    leader.tick(1);
    return garbage_among(*machine().due_garbage(ServerId{server}, leader.log_time_ms() + kGraceMs, 100));
  }
  static std::vector<ChunkId> garbage_among(const GarbagePage& page) {
    std::vector<ChunkId> ids(page.chunks.size());
    std::ranges::transform(page.chunks, ids.begin(), &GarbageEntry::chunk);
    return ids;
  }
  void adopt(uint64_t server, uint8_t number, uint64_t version) {
    const uint64_t sequence = PartLayout::of(kFourPlusTwo.number, 4096).value().as_sequence();
    ASSERT_TRUE(leader.tell(AdoptParts{ServerId{server}, {{part_id(id, number), version, sequence}}}));
  }
  void begin_restore() { ASSERT_TRUE(leader.tell(BeginRestore{.taken_ns = 1, .first = uint64_t{1} << 40})); }
  ServerId holder(size_t number) { return chunk(id).pieces().at(number).server; }

  InodeId f;
  ChunkId id;
};

TEST_F(PartsTest, TheCopiesCountUntilAllPartsAreFinished) {
  const uint64_t version = begin_parts().value().version;
  EXPECT_GT(version, chunk(id).version);
  EXPECT_EQ(chunk(id).replicas.size(), 3U);
  EXPECT_THAT(due_on(1), IsEmpty());
  ASSERT_TRUE(leader.tell(AddGarbage{ServerId{1}, {{part_id(id, 0), version}}}));
  EXPECT_THAT(due_on(1), IsEmpty()) << "an unfinished part is not garbage";
  ASSERT_TRUE(leader.tell(FinishParts{id, version}));
  EXPECT_TRUE(chunk(id).is_coded() && chunk(id).replicas.empty());
  EXPECT_THAT(garbage_of(1), IsEmpty()) << "readers get the time to finish";
  EXPECT_THAT(due_on(1), ElementsAre(id));
  EXPECT_EQ(machine().stored_on(ServerId{1}, {}, 10, ChunkId{UINT64_MAX}).value().size(), 2U);
}

TEST_F(PartsTest, EachAttemptHasAVersionOfItsOwn) {
  const uint64_t first = begin_parts().value().version;
  const uint64_t second = begin_parts({5, 5, 2, 3, 4, 1}).value().version;
  EXPECT_GT(second, first);
  EXPECT_ERROR(leader.tell(FinishParts{id, first}), ErrorCode::kConflict);
  ASSERT_TRUE(leader.tell(AbandonParts{id, second}));
  EXPECT_ERROR(leader.tell(FinishParts{id, second}), ErrorCode::kConflict);
  EXPECT_THAT(due_on(4), ElementsAre(part_id(id, 4)));
}

TEST_F(PartsTest, AWriterWinsOverTheConversion) {
  const uint64_t version = begin_parts().value().version;
  EXPECT_ERROR(leader.tell(PassChunk{.chunk = id, .version = 1, .from = session, .to = session}), ErrorCode::kConflict);
  const uint64_t writers = begin(raise(id, {1, 2, 3}));
  EXPECT_GT(writers, version);
  EXPECT_ERROR(leader.tell(FinishParts{id, version}), ErrorCode::kConflict);
  ASSERT_TRUE(leader.tell(FinishRaise{.chunk = id, .version = writers, .replicas = specs({1, 2, 3})}));
  ASSERT_TRUE(leader.tell(SealChunk{.chunk = id, .version = writers, .length = 4096, .allocated_bytes = 4096}));
  EXPECT_EQ(cold_form(chunk(id)), ColdForm::kWarm);
  make_cold(f, kCode);
  EXPECT_ERROR(leader.tell(FinishParts{id, version}), ErrorCode::kConflict);
}

TEST_F(PartsTest, ALostPartOrANewGoalStopsTheConversion) {
  uint64_t version = begin_parts().value().version;
  ASSERT_TRUE(leader.tell(
      MarkReplicas{.server = ServerId{4}, .state = ReplicaState::kBad, .chunks = {{part_id(id, 4), version}}}));
  EXPECT_ERROR(leader.tell(FinishParts{id, version}), ErrorCode::kConflict);
  version = begin_parts().value().version;
  make_cold(f, {});
  EXPECT_ERROR(leader.tell(FinishParts{id, version}), ErrorCode::kConflict);
}

TEST_F(PartsTest, NoServerGetsThreeParts) {
  EXPECT_ERROR(begin_parts({1, 1, 1, 2, 3, 4}), ErrorCode::kInvalid);
  EXPECT_ERROR(begin_parts({1, 2, 3, 4, 5}), ErrorCode::kInvalid);
  const uint64_t version = code();
  EXPECT_ERROR(leader.tell(SetPart{id, version, 5, ServerId{1}}), ErrorCode::kInvalid);
}

TEST_F(PartsTest, ACodedChunkIsWrittenOnlyThroughNewCopies) {
  const uint64_t version = code();
  EXPECT_FALSE(leader.tell(PassChunk{.chunk = id, .version = version, .from = session, .to = session}));
  EXPECT_FALSE(leader.tell(raise(id, {1, 2, 3})));
  EXPECT_ERROR(leader.tell(SetReplicas{.chunk = id, .expected_version = version, .replicas = specs({1, 2, 3})}),
               ErrorCode::kConflict);
  const uint64_t copies = begin(raise(id, {}, {2, 3, 4}));
  EXPECT_TRUE(chunk(id).is_coded());
  EXPECT_ERROR(leader.tell(FinishRaise{
                   .chunk = id, .version = copies, .replicas = specs({2}), .seal = FinishRaise::Seal{4096, 4096}}),
               ErrorCode::kTooFewReplicas);
  ASSERT_TRUE(leader.tell(FinishRaise{.chunk = id, .version = copies, .replicas = specs({2, 3})}));
  EXPECT_FALSE(chunk(id).parts);
  EXPECT_THAT(due_on(5), ElementsAre(part_id(id, 5)));
}

TEST_F(PartsTest, AMovedPartLeavesGarbageUnlessItsDiskHasMoved) {
  const uint64_t version = code();
  ASSERT_TRUE(leader.tell(SetPart{id, version, 5, ServerId{2}}));
  EXPECT_THAT(due_on(5), ElementsAre(part_id(id, 5)));
  EXPECT_ERROR(leader.tell(SetPart{id, version, 5, ServerId{5}}), ErrorCode::kConflict);
  for (const auto& [from, to] : {std::pair(4U, 5U), std::pair(5U, 4U)}) {
    ASSERT_TRUE(leader.tell(
        MoveReplicas{.from = ServerId{from}, .to = ServerId{to}, .chunks = {{part_id(id, 4), version, 1}}}));
    EXPECT_EQ(holder(4), ServerId{to});
  }
  EXPECT_THAT(due_on(4), IsEmpty());
}

TEST_F(PartsTest, GarbageIsKeptWhileTooFewPartsAreOnRunningServers) {
  ASSERT_TRUE(leader.tell(SetPart{id, code(), 5, ServerId{2}}));
  const auto due_without = [&](uint64_t down) {
    const auto is_up = [down](ServerId server) { return server.value != down; };
    return garbage_among(*machine().due_garbage(ServerId{5}, UINT64_MAX, 100, {}, is_up));
  };
  EXPECT_THAT(due_without(3), ElementsAre(part_id(id, 5)));
  EXPECT_THAT(due_without(2), IsEmpty());
}

TEST_F(PartsTest, AReusedPartChangesPlacesWithTheRecordedOne) {
  const uint64_t version = code();
  const uint64_t sequence = chunk(id).parts.value().layout().as_sequence();
  const ChunkId part = part_id(id, 5);
  ASSERT_TRUE(leader.tell(SetPart{id, version, 5, ServerId{2}}));
  ASSERT_TRUE(leader.tell(AddGarbage{ServerId{1}, {{part, version}}}));
  for (const ReuseGarbage& skipped : {ReuseGarbage{ServerId{5}, {{part, version - 1, sequence}}},
                                      ReuseGarbage{ServerId{5}, {{part, version, sequence + 1}}},
                                      ReuseGarbage{ServerId{4}, {{part, version, sequence}}},   // not its garbage
                                      ReuseGarbage{ServerId{1}, {{part, version, sequence}}},   // a third part
                                      ReuseGarbage{ServerId{3}, {{id, version, sequence}}}}) {  // an old copy
    ASSERT_TRUE(leader.tell(skipped));
    EXPECT_EQ(holder(5), ServerId{2});
    EXPECT_THAT(chunk(id).replicas, IsEmpty());
  }
  ASSERT_TRUE(leader.tell(ReuseGarbage{ServerId{5}, {{part, version, sequence}}}));
  EXPECT_EQ(holder(5), ServerId{5});
  EXPECT_THAT(due_on(5), IsEmpty());
  EXPECT_TRUE(machine().garbage(ServerId{2}, part));
}

TEST_F(PartsTest, GoWithTheirFileOrTheirServer) {
  code();
  ASSERT_TRUE(leader.tell(DropServer{ServerId{1}}));
  leader.finish_work();
  EXPECT_EQ(chunk(id).redundancy().survivable_losses(), 0U);
  EXPECT_EQ(errors(), "");
  ASSERT_TRUE(unlink(d, "f"));
  leader.finish_work();
  EXPECT_THAT(due_on(4), ElementsAre(part_id(id, 4)));
  EXPECT_EQ(machine().counters().cold, ColdCounters());
}

TEST_F(PartsTest, ASharedChunkFollowsTheMostCarefulWishThatIsLeft) {
  const InodeId copy = clone(d, "copy");
  fill();
  const InodeId g = find(copy, "f");
  EXPECT_EQ(chunk(id).cold_goal(), kCode);
  for (const auto& [wish, result] : std::vector<std::pair<Goal, Goal>>{{2, kCode}, {3, 3}, {{}, {}}}) {
    make_cold(g, wish);
    EXPECT_EQ(chunk(id).cold_goal(), result);
  }
  ASSERT_TRUE(unlink(copy, "f"));
  leader.finish_work();
  EXPECT_EQ(chunk(id).cold_goal(), kCode);
}

TEST_F(PartsTest, NewFilesInheritTheColdGoalWhichMustBeValid) {
  make_cold(d, 2);
  EXPECT_EQ(first_chunk(written(directory(d, "below"), "g")).chunk.cold_goal(), Goal(2));
  EXPECT_ERROR(mutate(SetGoalOp{.inode = d, .sets_cold = true, .cold_goal = 11}), ErrorCode::kInvalid);
  EXPECT_ERROR(mutate(SetGoalOp{.inode = d, .goal = kCode}), ErrorCode::kInvalid);
}

// ---- after a recovery of the metadata

TEST_F(PartsTest, AnyFourOfOneVersionAreTheChunk) {
  begin_restore();
  adopt(1, 0, 5);
  adopt(1, 1, 5);
  for (const uint8_t number : {uint8_t{2}, uint8_t{3}, uint8_t{4}})
    adopt(number, number, 7);
  adopt(5, 5, 5);
  EXPECT_EQ(chunk(id).replicas.size(), 3U) << "versions do not mix";
  adopt(5, 5, 7);
  EXPECT_TRUE(chunk(id).is_coded());
  EXPECT_EQ(chunk(id).version, 7U);
  adopt(1, 0, 7);
  EXPECT_EQ(chunk(id).redundancy().survivable_losses(), 1U);
}

TEST_F(PartsTest, LatePartsCountOnlyForAChunkThatLacksThem) {
  begin_restore();
  ASSERT_TRUE(leader.tell(FinishRestore{}));
  const auto report = [this] {
    for (uint8_t number = 2; number < kPartsMax; ++number)
      adopt(number, number, 7);
  };
  report();
  EXPECT_FALSE(chunk(id).parts);
  for (const ServerId server : servers({1, 2, 3})) {
    ASSERT_TRUE(leader.tell(
        MarkReplicas{.server = server, .state = ReplicaState::kMissing, .chunks = {{id, chunk(id).version}}}));
  }
  report();
  EXPECT_TRUE(chunk(id).is_coded() && chunk(id).redundancy().is_readable());
  adopt(1, 0, 7);
  adopt(1, 2, 7);
  EXPECT_EQ(chunk(id).redundancy().survivable_losses(), 1U);
  EXPECT_EQ(holder(2), ServerId{2});
}

TEST_F(PartsTest, PartsThatTheDumpHasDiscardedDoNotReturn) {
  const uint64_t abandoned = begin_parts().value().version;
  ASSERT_TRUE(leader.tell(AbandonParts{id, abandoned}));
  begin_restore();
  for (uint8_t number = 2; number < kPartsMax; ++number)
    adopt(number, number, abandoned);
  EXPECT_FALSE(chunk(id).parts);
}

TEST_F(PartsTest, AReplacedPartDoesNotDisplaceItsSuccessor) {
  const uint64_t version = code();
  ASSERT_TRUE(leader.tell(SetPart{id, version, 5, ServerId{2}}));
  begin_restore();
  adopt(5, 5, version);
  EXPECT_EQ(holder(5), ServerId{2});
}

}  // namespace
}  // namespace cairn
