// Segments that vanish or shrink, while the store is closed or open. No test reads a chunk before it is reported.
#include <set>

#include "chunkserver/store/log/value_log.h"
#include "common/base/part_id.h"
#include "tests/unit/chunkserver/store/store_fixture.h"

namespace cairn {
namespace {

class LostSegment : public testing::Test {
 protected:
  static constexpr uint32_t kBytes = 256 * kKiB;
  static constexpr ChunkId kClone{103}, kLater{104};

  // The first segment has kA, the part, and kB with its clone.
  LostSegment() {
    t_.options.clean_bytes_per_second = 0;
    t_.open();
    for (const ChunkId chunk : {kA, part_, kB})
      put(chunk);
    EXPECT_TRUE(t_.world->wait(t_.store->clone(kB, 1, kClone, 1, {})));
  }
  void put(ChunkId chunk) {
    const Buffer data = filled(kBytes, 'd');
    ASSERT_TRUE(t_.world->wait(t_.store->begin_install(chunk, 1, 1, {})));
    ASSERT_TRUE(t_.world->wait(t_.store->fill(chunk, 1, 0, {data}, piece_checksums(0, data.span()))));
    ASSERT_TRUE(t_.world->wait(t_.store->finish_install(chunk, 1, kBytes, Installed::kSealed)));
  }
  void shorten() { ASSERT_TRUE(t_.disk().open(path_, {}).value()->truncate(3 * kBytes - 1)); }
  std::set<ChunkId> reported_within(Duration time) {
    t_.world->run_for(time);
    std::set<ChunkId> chunks;
    for (const auto& [chunk, code] : std::exchange(t_.bad, {}))
      chunks.insert(chunk);
    return chunks;
  }

  StoreUnderTest t_{StoreParam{}};
  const ChunkId part_ = part_id(ChunkId(7), 2);
  const std::string path_ = segment_path("/store/log", 1);
};

TEST_F(LostSegment, AllItsChunksAreReportedFromTheStartUntilTheyAreReplaced) {
  t_.reopen();
  put(kLater);
  t_.close();
  ASSERT_TRUE(t_.disk().remove(path_));
  t_.open();
  EXPECT_EQ(reported_within(0s), (std::set{kA, kB, kClone, part_}));
  put(kA);
  ASSERT_TRUE(t_.remove(kB, 1));
  EXPECT_EQ(reported_within(30s), (std::set{kClone, part_}));
  put(kClone);
  put(part_);
  t_.reopen();
  EXPECT_TRUE(reported_within(30s).empty());
}

TEST_F(LostSegment, AFileThatIsPutBackServesItsChunksAgain) {
  t_.close();
  ASSERT_TRUE(t_.disk().rename(path_, "/aside"));
  t_.open();
  EXPECT_FALSE(reported_within(30s).empty());
  ASSERT_TRUE(t_.disk().rename("/aside", path_));
  t_.reopen();
  EXPECT_TRUE(reported_within(30s).empty());
  EXPECT_TRUE(t_.read(kClone, 1, 0, kBytes));
}

TEST_F(LostSegment, AFileThatIsPutBackAfterTheRepairIsRemoved) {
  t_.reopen();
  put(kLater);
  t_.close();
  const std::string second = segment_path("/store/log", 2);
  ASSERT_TRUE(t_.disk().rename(second, "/aside"));
  t_.open();
  put(kLater);
  t_.world->wait_idle();
  ASSERT_TRUE(t_.disk().rename("/aside", second));
  t_.reopen();
  EXPECT_FALSE(t_.disk().exists(second).value());
}

TEST_F(LostSegment, AShortenedOneWithHolesLosesOnlyTheChunksAtItsEnd) {
  ASSERT_TRUE(t_.remove(kA, 1));
  EXPECT_TRUE(reported_within(30s).empty());
  t_.close();
  shorten();
  t_.open();
  EXPECT_EQ(reported_within(0s), (std::set{kB, kClone}));
}

TEST_F(LostSegment, TheActiveOneIsNotExtendedAfterItWasShortened) {
  shorten();
  EXPECT_EQ(reported_within(11s), (std::set{kB, kClone}));
  put(kLater);
  EXPECT_EQ(reported_within(30s), (std::set{kB, kClone}));
}

TEST_F(LostSegment, OneThatVanishesWhileItIsOpenIsPutBack) {
  for (int life = 0; life < 2; ++life) {  // the active one, and then one that was only read
    ASSERT_TRUE(t_.disk().remove(path_) && t_.disk().sync_folder("/store/log"));
    EXPECT_TRUE(reported_within(11s).empty());
    t_.power_cut();
    t_.open();
    for (const ChunkId chunk : {kA, kB, kClone})
      ASSERT_TRUE(t_.read(chunk, 1, 0, kBytes));
  }
}

TEST_F(LostSegment, WritesAreDurableAfterTheActiveOneWasReplaced) {
  ASSERT_TRUE(write_file(t_.disk(), path_, read_file(t_.disk(), path_).value()));
  put(kLater);
  t_.power_cut();
  t_.open();
  EXPECT_TRUE(t_.read(kA, 1, 0, kBytes));
  EXPECT_TRUE(t_.read(kLater, 1, 0, kBytes));
}

TEST_F(LostSegment, AnOutdatedCopyOfTheSameSizeIsSetAside) {
  const std::string outdated = read_file(t_.disk(), path_).value();
  put(kLater);
  ASSERT_TRUE(write_file(t_.disk(), path_, outdated));
  EXPECT_TRUE(reported_within(11s).empty());
  t_.reopen();
  EXPECT_TRUE(t_.read(kLater, 1, 0, kBytes));
  EXPECT_TRUE(t_.disk().exists(path_ + ".replaced").value());
}

TEST_F(LostSegment, OneThatCannotBePutBackIsNeitherReadNorWritten) {
  ASSERT_TRUE(t_.disk().make_folder(path_ + ".new/obstacle"));
  ASSERT_TRUE(t_.disk().remove(path_));
  EXPECT_EQ(reported_within(11s), (std::set{kA, kB, kClone, part_}));
  EXPECT_TRUE(t_.world->wait(t_.store->verify(kB, 1, 0, kBytes)).failed_with(ErrorCode::kIo));
  put(kA);
  EXPECT_EQ(reported_within(30s), (std::set{kB, kClone, part_}));
  EXPECT_FALSE(t_.store->failed());
  t_.reopen();
  EXPECT_TRUE(t_.read(kA, 1, 0, kBytes));
}

TEST_F(LostSegment, AnEndThatTheStoreHasCutOffIsNotALoss) {
  ASSERT_TRUE(t_.remove(kB, 1) && t_.remove(kClone, 1));
  t_.world->wait_idle();
  t_.power_cut();
  t_.open();
  ASSERT_EQ(t_.disk().file_size(path_).value(), 2 * kBytes);
  EXPECT_TRUE(reported_within(30s).empty());
}

TEST_F(LostSegment, AStoreFailsIfTheWholeDirectoryVanishes) {
  ASSERT_TRUE(t_.disk().remove_tree("/store/log"));
  EXPECT_TRUE(reported_within(11s).empty());
  EXPECT_TRUE(t_.store->failed());
}

}  // namespace
}  // namespace cairn
