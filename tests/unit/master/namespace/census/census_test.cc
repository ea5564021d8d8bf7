// The census of chunks by their spread. `cairn fsck` counts them again, so its check is the oracle here.
#include "master/namespace/census/census.h"

#include "tests/support/check_machine.h"
#include "tests/unit/master/namespace/chunk_fixture.h"

namespace cairn {
namespace {

class CensusTest : public ChunkTest {
 protected:
  std::string errors() { return testing::errors_of(testing::check_machine(machine())); }
  uint64_t counted() {
    uint64_t chunks = 0;
    for (const auto& [spread, amount] : machine().census().amounts)
      chunks += amount.chunks;
    return chunks;
  }
  Spread weakest() { return Spread::unpack(machine().census().amounts.begin()->first); }
};

TEST_F(CensusTest, CountsAStoreThatHadNoneInStepsWhileItChanges) {
  const InodeId large = file_with_chunks("large", 1100);
  file_with_chunks("last", 1);
  ASSERT_TRUE(leader.tell(TakeCensus{.again = true}));
  EXPECT_EQ(counted(), 1024u);
  EXPECT_TRUE(machine().counters().needs_level_11);
  ASSERT_TRUE(resize(large, 1000 * kChunkSizeBytes));
  file_with_chunks("new", 2);
  leader.restart();
  EXPECT_EQ(errors(), "");
  ASSERT_TRUE(leader.tell(TakeCensus{}));
  EXPECT_EQ(machine().census().next, kCensusComplete);
  EXPECT_EQ(counted(), 1003u);
  EXPECT_EQ(errors(), "");
}

TEST_F(CensusTest, FollowsEachChangeOfAChunk) {
  ASSERT_TRUE(leader.tell(TakeCensus{.again = true}));
  const uint64_t taken = machine().applied_index();
  const ChunkId id = sealed();
  EXPECT_GT(machine().census().weakened_at.at(ServerId{3}), taken) << "its list of chunks has changed";
  EXPECT_EQ(weakest().fatal[Spread::kDomain], 3);
  RegisterServer beside = Leader::registration(6);
  beside.domain = "d1";
  ASSERT_TRUE(leader.tell(beside));
  ASSERT_TRUE(leader.tell(SetReplicas{.chunk = id, .expected_version = 1, .replicas = specs({1, 2, 6})}));
  EXPECT_EQ(weakest().fatal[Spread::kDomain], 2);
  EXPECT_EQ(weakest().fatal[Spread::kMachine], 1) << "all have the same boot id";
  EXPECT_EQ(machine().census().weakened_at.at(ServerId{1}), machine().applied_index());
  EXPECT_LT(machine().census().weakened_at.at(ServerId{3}), machine().applied_index());

  ASSERT_TRUE(leader.tell(DropServer{ServerId{2}}));
  leader.finish_work();
  EXPECT_EQ(weakest().fatal[Spread::kPiece], 2);
  EXPECT_FALSE(machine().census().places.contains(ServerId{2}));
  EXPECT_EQ(errors(), "");
  ASSERT_TRUE(unlink(kRootInode, "f"));
  EXPECT_TRUE(machine().census().amounts.empty());
}

TEST_F(CensusTest, IsVoidIfARemovedServerReturnsWithChunksThatWereCountedWithoutIt) {
  sealed();
  ASSERT_TRUE(leader.tell(DropServer{ServerId{2}}));
  ASSERT_TRUE(leader.tell(TakeCensus{.again = true}));
  ASSERT_TRUE(leader.tell(Leader::registration(2)));
  EXPECT_EQ(machine().census().next, kNoCensus);
}

TEST_F(CensusTest, AWrongCountIsFoundAndRepaired) {
  ASSERT_TRUE(leader.tell(TakeCensus{.again = true}));
  sealed();
  WriteBatch batch;
  batch.erase(keys::amount(weakest().packed()));
  ASSERT_TRUE(leader.store().write(batch, false));
  leader.restart();
  EXPECT_THAT(errors(), ::testing::HasSubstr("census"));
  ASSERT_TRUE(leader.tell(testing::check_machine(machine()).findings.at(0).repair.value_or(RepairMetadata())));
  EXPECT_EQ(machine().census().next, kNoCensus);
}

}  // namespace
}  // namespace cairn
