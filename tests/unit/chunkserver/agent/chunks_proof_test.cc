// A chunkserver keeps its proof only while it cannot have lost chunks.
#include "chunkserver/agent/chunks_proof.h"

#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <vector>

#include "chunkserver/store/disks/store_set.h"
#include "tests/unit/chunkserver/store/parts_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// A running process with the proof 77.
class ChunksProofTest : public ::testing::Test {
 protected:
  ChunksProofTest() {
    start();
    proof_->heard(77, 0);
  }
  ~ChunksProofTest() override {
    world_.drop_everything();
    store_.reset();
  }
  void start() {
    std::vector<StoreOptions> options;
    options.reserve(folders_.size());
    for (const std::string& name : folders_)
      options.push_back({.folder = name, .open_kv = open_memory_store, .segment_size_bytes = kMiB, .reserve_bytes = 0});
    store_ = world_.wait(StoreSet::open_set(world_, options, kTestIdentity)).value();
    proof_ = std::make_unique<ChunksProof>(*store_, ++incarnation_);
  }
  void restart(bool leave_proof = true) {
    if (leave_proof) proof_->leave();
    world_.wait(store_->close());
    store_.reset();
    start();
  }

  MemoryDisk disk_;
  LocalWorld world_{disk_, 5};
  std::vector<std::string> folders_ = {"/a", "/b", "/c"};
  uint64_t incarnation_ = 0;
  std::unique_ptr<ChunkStore> store_;
  std::unique_ptr<ChunksProof> proof_;
};

TEST_F(ChunksProofTest, PassesOnlyToTheNextProcess) {
  restart();
  EXPECT_EQ(proof_->value(), 77U);
  restart(false);
  EXPECT_EQ(proof_->value(), 0U);
}

TEST_F(ChunksProofTest, IsUselessAfterAProcessOfAnEarlierRelease) {
  ++incarnation_;
  restart();
  EXPECT_NE(proof_->value(), 77U);
}

TEST_F(ChunksProofTest, IsLostWithADirectory) {
  folders_.pop_back();
  restart();
  EXPECT_NE(proof_->value(), 77U);
}

TEST_F(ChunksProofTest, IsNotPassedOnAfterDamage) {
  proof_->found_bad(true);
  EXPECT_EQ(proof_->value(), 77U);
  restart();
  EXPECT_EQ(proof_->value(), 0U);
}

TEST_F(ChunksProofTest, IsLostIfTheMachineWentBackInTime) {
  const TimePoint now = world_.now();
  proof_->heard_time(1000, now);
  proof_->heard_time(602'000, now + 600s);
  EXPECT_EQ(proof_->value(), 77U);
  proof_->heard_time(700'000, now + 601s);
  EXPECT_EQ(proof_->value(), 0U);
}

}  // namespace
}  // namespace cairn
