// The next writer gets a released chunk without a version bump.
#include <gtest/gtest.h>

#include "tests/unit/master/namespace/chunk_fixture.h"

namespace cairn {
namespace {

class Pass : public ChunkTest {
 protected:
  PassChunk to(SessionId next, ChunkId id) {
    const ChunkRecord c = chunk(id);
    return {.chunk = id, .version = c.version, .from = c.session, .to = next};
  }
};

TEST_F(Pass, OpensASealedChunkForTheNextWriter) {
  const ChunkId id = sealed();
  const SessionId next = leader.open_session();
  ASSERT_TRUE(leader.tell(to(next, id)));
  EXPECT_EQ(chunk(id).state, ChunkState::kOpen);
  EXPECT_EQ(chunk(id).session, next);
  EXPECT_EQ(chunk(id).version, 1u);
  EXPECT_EQ(machine().open_chunks(next, ChunkId{}, 10)->size(), 1u);
}

TEST_F(Pass, TakesAnOpenChunkFromWhoHadIt) {
  const ChunkGrant g = grant();
  ASSERT_TRUE(commit(file(kRootInode, "f"), 0, g));
  const SessionId next = leader.open_session();
  ASSERT_TRUE(leader.tell(to(next, g.chunk)));
  EXPECT_EQ(machine().open_chunks(next, ChunkId{}, 10)->size(), 1u);
  EXPECT_EQ(machine().open_chunks(session, ChunkId{}, 10)->size(), 0u);
}

TEST_F(Pass, OnlyFromTheLastWriterAtItsVersion) {
  const ChunkId id = sealed();
  const SessionId next = leader.open_session();
  PassChunk old = to(next, id);
  ASSERT_TRUE(leader.tell(old));
  EXPECT_ERROR(leader.tell(old), ErrorCode::kConflict);  // the chunk has another writer now
  PassChunk wrong = to(session, id);
  ++wrong.version;
  EXPECT_ERROR(leader.tell(wrong), ErrorCode::kConflict);
}

TEST_F(Pass, NotWhileARaiseIsPending) {
  const ChunkId id = sealed();
  begin(raise(id, {1, 2, 3}));
  EXPECT_ERROR(leader.tell(to(session, id)), ErrorCode::kConflict);
}

TEST_F(Pass, NotOfWhatNoFileHas) {
  const ChunkGrant g = grant();
  EXPECT_ERROR(leader.tell(to(leader.open_session(), g.chunk)), ErrorCode::kConflict);
}

TEST_F(Pass, NotWithAReplicaThatIsNoCopy) {
  const ChunkId id = sealed();
  ASSERT_TRUE(leader.tell(MarkReplicas{.server = ServerId{2}, .state = ReplicaState::kBad, .chunks = {{.chunk = id}}}));
  EXPECT_ERROR(leader.tell(to(session, id)), ErrorCode::kConflict);
}

TEST_F(Pass, NotToASessionThatHasEnded) {
  const ChunkId id = sealed();
  const SessionId next = leader.open_session();
  ASSERT_TRUE(leader.tell(EndSession{.session = next}));
  EXPECT_ERROR(leader.tell(to(next, id)), ErrorCode::kSessionEnded);
}

}  // namespace
}  // namespace cairn
