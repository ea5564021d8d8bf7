// Replicas: repair, restarts, garbage, and chunks whose writer has died (docs/internals/protocol.md, "Versions").
#include "common/base/units.h"
#include "tests/unit/master/namespace/chunk_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

using Replicas = ChunkTest;
using Garbage = ChunkTest;
using Recovery = ChunkTest;

TEST_F(Replicas, RepairReplacesOne) {
  const ChunkId id = sealed();
  ASSERT_TRUE(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({1, 2, 4})}));
  EXPECT_THAT(*machine().chunks_on(ServerId{4}, ChunkId{}, 10), SizeIs(1));
  EXPECT_THAT(*machine().chunks_on(ServerId{3}, ChunkId{}, 10), IsEmpty());
  EXPECT_EQ(machine().counters().healthy, 1u);
  leader.pass(kGraceMs);
  EXPECT_THAT(garbage_of(3), ElementsAre(id));
  // Server 3 still has to delete this version. It cannot get the chunk back before that.
  EXPECT_ERROR(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({1, 2, 3})}),
               ErrorCode::kConflict);
  ASSERT_TRUE(leader.tell(RemoveGarbage{ServerId{3}, {id}}));
  EXPECT_TRUE(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({1, 2, 3})}));
}

TEST_F(Replicas, WhatTheOperatorWantsOfAServerStaysWhenItRegistersAgain) {
  const SetServerCare care{.server = ServerId{2}, .draining = true, .maintenance_until_ms = 77};
  ASSERT_TRUE(leader.tell(SetServerCare(care)));
  leader.add_servers({2});
  EXPECT_TRUE(machine().server(ServerId{2})->draining);
  EXPECT_EQ(machine().server(ServerId{2})->maintenance_until_ms, 77u);
  EXPECT_ERROR(leader.tell(SetServerCare{.server = ServerId{99}}), ErrorCode::kNotFound);
}

TEST_F(Replicas, GoWithTheDiskThatWasMoved) {
  const ChunkId id = sealed();
  const auto move = [&](ChunkId chunk, uint64_t version, uint64_t from, uint64_t to) {
    EXPECT_TRUE(leader.tell(
        MoveReplicas{.from = ServerId{from}, .to = ServerId{to}, .incarnation = 5, .chunks = {{chunk, version, 1}}}));
  };
  move(id, 1, 1, 4);
  EXPECT_EQ(chunk(id).replica_on(ServerId{1}), nullptr);
  ASSERT_NE(chunk(id).replica_on(ServerId{4}), nullptr);
  EXPECT_EQ(chunk(id).replica_on(ServerId{4})->state, ReplicaState::kCurrent);
  EXPECT_EQ(machine().counters().healthy, 1u);
  // The old server has already reported that the replica is missing.
  ASSERT_TRUE(leader.tell(MarkReplicas{.server = ServerId{2}, .state = ReplicaState::kMissing, .chunks = {{id, 0}}}));
  EXPECT_EQ(machine().counters().healthy, 0u);
  move(id, 1, 2, 1);
  EXPECT_EQ(machine().counters().healthy, 1u);
  // None of these is moved: another version, a replica that the old server does not have, one to a server that already
  // has a replica, and a bad one.
  const std::vector<ReplicaRecord> before = chunk(id).replicas;
  move(id, 7, 4, 2);
  move(id, 1, 2, 5);
  move(id, 1, 4, 1);
  EXPECT_EQ(chunk(id).replicas, before);
  ASSERT_TRUE(leader.tell(MarkReplicas{.server = ServerId{4}, .chunks = {{id, 0}}}));
  move(id, 1, 4, 2);
  EXPECT_EQ(chunk(id).replica_on(ServerId{2}), nullptr);
}

TEST_F(Replicas, GoWithTheirDiskWhileAVersionBumpIsPending) {
  const ChunkId id = sealed();
  ASSERT_TRUE(leader.tell(NoteSequences{}));  // no master runs 0.4.0
  begin(raise(id, {1, 2}));
  ASSERT_TRUE(
      leader.tell(MoveReplicas{.from = ServerId{2}, .to = ServerId{4}, .incarnation = 1, .chunks = {{id, 1, 1}}}));
  EXPECT_EQ(chunk(id).replica_on(ServerId{2}), nullptr);
  EXPECT_NE(chunk(id).replica_on(ServerId{4}), nullptr);
}

TEST_F(Replicas, AreBackWithTheDiskThatWasAway) {
  const ChunkId id = sealed();
  for (uint64_t server : {1, 2, 3}) {
    ASSERT_TRUE(
        leader.tell(MarkReplicas{.server = ServerId{server}, .state = ReplicaState::kMissing, .chunks = {{id, 0}}}));
  }
  EXPECT_EQ(machine().counters().lost, 1u);
  ASSERT_TRUE(
      leader.tell(MoveReplicas{.from = ServerId{2}, .to = ServerId{2}, .incarnation = 1, .chunks = {{id, 1, 1}}}));
  EXPECT_EQ(machine().counters().lost, 0u);
  EXPECT_EQ(chunk(id).replica_on(ServerId{2})->state, ReplicaState::kCurrent);
}

TEST_F(Replicas, OfWhichAllWereOnFailedDisksAreBackWithTheFirst) {
  const ChunkId id = sealed();
  for (uint64_t server : {1, 2, 3})
    ASSERT_TRUE(leader.tell(MarkReplicas{.server = ServerId{server}, .chunks = {{id, 0}}}));
  for (uint64_t server : {2, 3}) {
    ASSERT_TRUE(leader.tell(
        MoveReplicas{.from = ServerId{server}, .to = ServerId{server}, .incarnation = 1, .chunks = {{id, 1, 1}}}));
  }
  EXPECT_EQ(chunk(id).replica_on(ServerId{2})->state, ReplicaState::kCurrent);
  EXPECT_EQ(chunk(id).replica_on(ServerId{3})->state, ReplicaState::kBad) << "it can be copied from the good one";
}

TEST_F(Replicas, NotForAnOpenChunkNorForAnotherVersion) {
  const ChunkGrant g = grant();
  ASSERT_TRUE(commit(file(kRootInode, "g"), 0, g));
  EXPECT_ERROR(leader.tell(SetReplicas{.chunk = g.chunk, .expected_version = 1, .replicas = specs({1, 2, 4})}),
               ErrorCode::kConflict);
  const ChunkId id = sealed();
  EXPECT_ERROR(leader.tell(SetReplicas{.chunk = id, .expected_version = 2, .replicas = specs({1, 2, 4})}),
               ErrorCode::kConflict);
  begin(raise(id, {1, 2}));
  EXPECT_ERROR(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({1, 2, 4})}),
               ErrorCode::kConflict);
}

TEST_F(Replicas, NeverFewerCopiesThanTheGoalAsksFor) {
  const ChunkId id = sealed();
  EXPECT_ERROR(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({1, 2})}),
               ErrorCode::kTooFewReplicas);
  EXPECT_ERROR(leader.tell(SetReplicas{.chunk = id, .expected_version = 1}), ErrorCode::kTooFewReplicas);
  ASSERT_TRUE(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({1, 2, 3, 4})}));
  EXPECT_EQ(machine().counters().over_goal, 1u);
  EXPECT_TRUE(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({2, 3, 4})}));
}

TEST_F(Replicas, BadOneIsMarkedAndHealed) {
  const ChunkId id = sealed();
  ASSERT_TRUE(leader.tell(
      MarkReplicas{.server = ServerId{2}, .state = ReplicaState::kBad, .chunks = {{id, 1}, {ChunkId{999}, 0}}}));
  EXPECT_EQ(machine().counters().under_goal, 1u);
  EXPECT_THAT(*machine().chunks_to_repair(ChunkId{}, 10), SizeIs(1));
  EXPECT_ERROR(leader.tell(MarkReplica{
                   .chunk = id, .expected_version = 1, .server = ServerId{2}, .expected = ReplicaState::kMissing}),
               ErrorCode::kConflict);
  ASSERT_TRUE(leader.tell(
      MarkReplica{.chunk = id, .expected_version = 1, .server = ServerId{2}, .expected = ReplicaState::kBad}));
  EXPECT_EQ(machine().counters().healthy, 1u);
  EXPECT_THAT(*machine().chunks_to_repair(ChunkId{}, 10), IsEmpty());
}

TEST_F(Replicas, ReportOfAnotherVersionIsSkipped) {
  const ChunkId id = sealed();
  ASSERT_TRUE(leader.tell(MarkReplicas{.server = ServerId{2}, .state = ReplicaState::kMissing, .chunks = {{id, 7}}}));
  EXPECT_EQ(machine().counters().healthy, 1u);
  EXPECT_ERROR(leader.tell(MarkReplicas{.server = ServerId{2}, .state = ReplicaState::kJoining, .chunks = {{id, 1}}}),
               ErrorCode::kInvalid);
}

TEST_F(Replicas, RebootMakesReplicasOfOpenChunksUnverified) {
  const ChunkGrant g = grant();
  ASSERT_TRUE(commit(file(kRootInode, "f"), 0, g));
  const ChunkId closed = sealed("g");
  auto verified = [&](ChunkId id, uint64_t server) {
    const ChunkRecord c = chunk(id);
    return replica_verified(c, *c.replica_on(ServerId{server}), *machine().server(ServerId{server}));
  };
  EXPECT_TRUE(verified(g.chunk, 1));
  const RegisterServerResult restarted = *leader.ask<RegisterServerResult>(Leader::registration(1, "boot", 2));
  EXPECT_TRUE(restarted.restarted && !restarted.rebooted && !restarted.is_new);
  EXPECT_TRUE(verified(g.chunk, 1));
  EXPECT_TRUE(leader.ask<RegisterServerResult>(Leader::registration(1, "boot2", 3))->rebooted);
  EXPECT_FALSE(verified(g.chunk, 1));
  EXPECT_TRUE(verified(g.chunk, 2));
  EXPECT_TRUE(verified(closed, 1));
  // A reply from before the reboot does not verify the replica. A reply of the current process does.
  const uint64_t version = begin(raise(g.chunk, {1, 2, 3}));
  std::vector<ReplicaSpec> replicas = specs({1, 2, 3});
  replicas[0].incarnation = 2;
  ASSERT_TRUE(leader.tell(FinishRaise{.chunk = g.chunk, .version = version, .replicas = replicas}));
  EXPECT_FALSE(verified(g.chunk, 1));
  ASSERT_TRUE(leader.tell(MarkReplica{.chunk = g.chunk,
                                      .expected_version = version,
                                      .server = ServerId{1},
                                      .expected = ReplicaState::kCurrent,
                                      .incarnation = 3}));
  EXPECT_TRUE(verified(g.chunk, 1));
}

TEST_F(Garbage, IsDueAfterTheGraceTime) {
  const ChunkId id = sealed();
  ASSERT_TRUE(unlink(kRootInode, "f"));
  EXPECT_EQ(machine().counters().garbage, 3u);
  leader.pass(kGraceMs - 1);
  EXPECT_THAT(garbage_of(1), IsEmpty());
  leader.pass(1);
  EXPECT_THAT(garbage_of(1), ElementsAre(id));
  ASSERT_TRUE(leader.tell(RemoveGarbage{ServerId{1}, {id}}));
  EXPECT_THAT(garbage_of(1), IsEmpty());
  EXPECT_THAT(garbage_of(2), ElementsAre(id));
  EXPECT_EQ(machine().counters().garbage, 2u);
}

// Removing a chunk does not search for garbage of its replicas, so a server that gets a replica must have none left.
TEST_F(Garbage, OfAServerThatCameBackIsNotCountedTwice) {
  const ChunkId id = sealed();
  ASSERT_TRUE(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({1, 2, 4})}));
  EXPECT_EQ(machine().counters().garbage, 1u);
  const uint64_t version = begin(raise(id, {1, 2, 4}, {3}));
  ASSERT_TRUE(leader.tell(FinishRaise{.chunk = id, .version = version, .replicas = specs({1, 2, 3, 4})}));
  EXPECT_EQ(machine().counters().garbage, 0u);
  ASSERT_TRUE(unlink(kRootInode, "f"));
  EXPECT_EQ(machine().counters().garbage, 4u);
  leader.pass(kGraceMs);
  for (uint64_t server : {1, 2, 3, 4}) {
    EXPECT_THAT(garbage_of(server), ElementsAre(id));
    ASSERT_TRUE(leader.tell(RemoveGarbage{ServerId{server}, {id}}));
  }
  EXPECT_EQ(machine().counters().garbage, 0u);
  EXPECT_EQ(machine().counters().work, 0u);
}

TEST_F(Garbage, ReportedChunksThatNoRecordNames) {
  const ChunkId id = sealed();
  const ChunkId unknown{id.value};
  ASSERT_TRUE(leader.tell(AddGarbage{.server = ServerId{4}, .chunks = {{unknown, 1}, {ChunkId{9999}, 1}}}));
  ASSERT_TRUE(leader.tell(AddGarbage{.server = ServerId{1}, .chunks = {{id, 1}}}));
  EXPECT_EQ(machine().counters().garbage, 1u);
  // Reporting a chunk again does not extend its grace time.
  leader.pass(kGraceMs);
  ASSERT_TRUE(leader.tell(AddGarbage{.server = ServerId{4}, .chunks = {{unknown, 1}}}));
  EXPECT_THAT(garbage_of(4), ElementsAre(id));
  EXPECT_ERROR(leader.tell(AddGarbage{.server = ServerId{77}}), ErrorCode::kNotFound);
}

TEST_F(Garbage, IsKeptWhileTheChunkHasTooFewCopies) {
  const ChunkId id = sealed();
  ASSERT_TRUE(leader.tell(AddGarbage{.server = ServerId{4}, .chunks = {{id, 1}}}));
  leader.pass(kGraceMs);
  EXPECT_THAT(garbage_of(4), ElementsAre(id));
  ASSERT_TRUE(leader.tell(MarkReplicas{.server = ServerId{1}, .chunks = {{id, 1}}}));
  ASSERT_TRUE(leader.tell(MarkReplicas{.server = ServerId{2}, .chunks = {{id, 1}}}));
  EXPECT_THAT(garbage_of(4), IsEmpty());
}

TEST_F(Garbage, ServerIsForgottenOnlyWhenItIsEmpty) {
  const ChunkId id = sealed();
  EXPECT_ERROR(leader.tell(RemoveServer{ServerId{1}}), ErrorCode::kNotEmpty);
  ASSERT_TRUE(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({4, 2, 3})}));
  EXPECT_TRUE(leader.tell(RemoveServer{ServerId{1}}));
  leader.finish_work();
  EXPECT_EQ(machine().counters().garbage, 0u);
  EXPECT_EQ(machine().counters().servers, 4u);
  EXPECT_ERROR(machine().server(ServerId{1}), ErrorCode::kNotFound);
  EXPECT_ERROR(leader.tell(RemoveServer{ServerId{1}}), ErrorCode::kNotFound);
}

TEST_F(Garbage, DroppedServerLeavesTheRecordsOfItsChunks) {
  const ChunkId id = sealed();
  const ChunkGrant open = grant();
  ASSERT_TRUE(commit(file(kRootInode, "open"), 0, open));
  const uint64_t servers = machine().counters().servers;
  ASSERT_THAT(*machine().chunks_on(ServerId{1}, ChunkId{}, 10), SizeIs(2));
  ASSERT_TRUE(leader.tell(AddGarbage{.server = ServerId{1}, .chunks = {{ChunkId{1'000'000}, 1}}}));
  EXPECT_TRUE(leader.tell(DropServer{ServerId{1}}));
  EXPECT_ERROR(machine().server(ServerId{1}), ErrorCode::kNotFound);
  leader.finish_work();
  EXPECT_EQ(machine().counters().servers, servers - 1);
  EXPECT_EQ(machine().counters().garbage, 0u) << "a dropped server has nothing to delete";
  EXPECT_THAT(*machine().chunks_on(ServerId{1}, ChunkId{}, 10), IsEmpty());
  EXPECT_EQ(chunk(id).replicas.size(), 2u);
  EXPECT_EQ(chunk(open.chunk).replicas.size(), 2u);
  // These chunks have too few replicas now, so repair must find them.
  EXPECT_THAT(*machine().chunks_to_repair(ChunkId{}, 10), SizeIs(2));
  EXPECT_ERROR(leader.tell(DropServer{ServerId{1}}), ErrorCode::kNotFound);
}

TEST_F(Garbage, ChunkWhoseOnlyServerIsDroppedIsLostAndCanBeRemoved) {
  const ChunkId id = sealed();
  for (uint64_t server : {1, 2, 3})
    ASSERT_TRUE(leader.tell(DropServer{ServerId{server}}));
  leader.finish_work();
  EXPECT_THAT(chunk(id).replicas, IsEmpty());
  EXPECT_EQ(machine().counters().lost, 1u);
  // If the server returns with its data, it is registered again. Its replica counts as garbage, but is kept as the last
  // copy.
  leader.add_servers({1});
  ASSERT_TRUE(leader.tell(AddGarbage{.server = ServerId{1}, .chunks = {{id, 1}}}));
  leader.pass(kGraceMs);
  EXPECT_THAT(garbage_of(1), IsEmpty());
  const uint64_t before = machine().counters().chunks;
  ASSERT_TRUE(unlink(kRootInode, "f"));
  leader.finish_work();
  EXPECT_EQ(machine().counters().chunks, before - 1);
  EXPECT_EQ(machine().counters().lost, 0u);
}

TEST_F(Garbage, DroppedServerThatRegistersAtOnceKeepsItsReplicas) {
  const ChunkId id = sealed();
  ASSERT_TRUE(leader.tell(DropServer{ServerId{1}}));
  leader.add_servers({1});
  leader.finish_work();
  EXPECT_EQ(chunk(id).replicas.size(), 3u);
}

TEST_F(Recovery, ChunksOfADeadWriterWaitForIt) {
  const ChunkGrant written = grant(), unused = grant();
  const InodeId f = file(kRootInode, "f");
  ASSERT_TRUE(commit(f, 0, written));
  leader.tick(kSessionMs);
  EXPECT_ERROR(machine().session(session), ErrorCode::kSessionEnded);
  EXPECT_THAT(machine().ended_sessions(), ElementsAre(session));
  const std::vector<ChunkEntry> waiting = *machine().open_chunks(session, ChunkId{}, 10);
  ASSERT_THAT(waiting, SizeIs(1));
  EXPECT_EQ(waiting[0].id, written.chunk);
  EXPECT_EQ(machine().counters().granted, 0u);
  EXPECT_ERROR(machine().chunk(unused.chunk, ReadMode::kMayBlock), ErrorCode::kNotFound);
  // No other session gets the chunk before its recovery.
  BeginRaise theirs = raise(written.chunk, {1, 2, 3});
  theirs.session = leader.open_session();
  EXPECT_ERROR(leader.ask<RaiseBegun>(theirs), ErrorCode::kBusy);

  BeginRaise recovery = raise(written.chunk, {2});
  recovery.session = SessionId{};
  const uint64_t version = begin(recovery);
  ASSERT_TRUE(leader.tell(FinishRaise{
      .chunk = written.chunk, .version = version, .replicas = specs({2}), .seal = FinishRaise::Seal{10, 4096}}));
  EXPECT_THAT(*machine().open_chunks(session, ChunkId{}, 10), IsEmpty());
  EXPECT_EQ(chunk(written.chunk).length, 10u);
  // The next tick removes the last record of the session.
  leader.tick();
  EXPECT_THAT(machine().sessions(), SizeIs(1));
  theirs = raise(written.chunk, {2}, {4});
  theirs.session = machine().sessions()[0].id;
  EXPECT_TRUE(leader.ask<RaiseBegun>(theirs));
}

TEST_F(Recovery, BytesThatAWriterNeverCommittedStayHiddenWhetherItsSessionLivesOrNot) {
  const ChunkGrant g = grant();
  const InodeId f = file(kRootInode, "f");
  ASSERT_TRUE(mutate(CommitOp{.inode = f,
                              .size_at_least = 100,
                              .chunks = {{.chunk = g.chunk, .version = 1, .allocated_bytes = 8192, .length = 100}}}));
  auto recover = [&](ChunkId id, uint32_t length) {
    BeginRaise recovery = raise(id, {1, 2, 3});
    recovery.session = SessionId{};
    const uint64_t version = begin(recovery);
    ASSERT_TRUE(leader.tell(FinishRaise{
        .chunk = id, .version = version, .replicas = specs({1, 2, 3}), .seal = FinishRaise::Seal{length, 8192}}));
  };
  // Another session has taken the lease. The writer's session is still alive, but it cannot commit its data any more.
  recover(g.chunk, 5000);
  EXPECT_EQ(machine().layout(f, 0, 1, ReadMode::kMayBlock)->at(0).limit, 100u);
  CommitOp late{.inode = f, .size_at_least = 5000, .chunks = {{.chunk = g.chunk, .version = 1, .length = 5000}}};
  EXPECT_ERROR(mutate(late), ErrorCode::kOldVersion);

  const ChunkGrant h = grant();
  const InodeId other = file(kRootInode, "g");
  ASSERT_TRUE(mutate(CommitOp{.inode = other,
                              .size_at_least = 100,
                              .chunks = {{.chunk = h.chunk, .version = 1, .allocated_bytes = 8192, .length = 100}}}));
  ASSERT_TRUE(leader.tell(EndSession{session}));
  recover(h.chunk, 5000);
  EXPECT_EQ(machine().layout(other, 0, 1, ReadMode::kMayBlock)->at(0).limit, 100u);
  EXPECT_EQ(attributes(other).allocated_bytes, 4096u);
}

TEST_F(Recovery, WhatAWriterLeftWithinTheFilesSizeCounts) {
  const ChunkGrant g = grant();
  const InodeId f = file(kRootInode, "f");
  ASSERT_TRUE(mutate(CommitOp{.inode = f,
                              .size_at_least = 100'000,
                              .chunks = {{.chunk = g.chunk, .version = 1, .allocated_bytes = 4096, .length = 100}}}));
  const uint64_t before = machine().counters().allocated_bytes;
  ASSERT_TRUE(leader.tell(EndSession{session}));
  BeginRaise recovery = raise(g.chunk, {1, 2, 3});
  recovery.session = SessionId{};
  const uint64_t version = begin(recovery);
  ASSERT_TRUE(leader.tell(FinishRaise{
      .chunk = g.chunk, .version = version, .replicas = specs({1, 2, 3}), .seal = FinishRaise::Seal{80'000, 40'960}}));
  EXPECT_EQ(attributes(f).allocated_bytes, 40'960u);
  EXPECT_EQ(machine().counters().allocated_bytes - before, 40'960u - 4096u);
}

TEST_F(Recovery, NothingIsHiddenOfAFileThatWasCommittedWhole) {
  const ChunkGrant g = grant();
  const InodeId f = file(kRootInode, "f");
  ASSERT_TRUE(commit(f, 0, g, 4096));
  ASSERT_TRUE(leader.tell(EndSession{session}));
  BeginRaise recovery = raise(g.chunk, {1, 2, 3});
  recovery.session = SessionId{};
  const uint64_t version = begin(recovery);
  ASSERT_TRUE(leader.tell(FinishRaise{
      .chunk = g.chunk, .version = version, .replicas = specs({1, 2, 3}), .seal = FinishRaise::Seal{4096, 4096}}));
  EXPECT_EQ(machine().layout(f, 0, 1, ReadMode::kMayBlock)->at(0).limit, UINT32_MAX);
}

}  // namespace
}  // namespace cairn
