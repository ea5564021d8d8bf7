// A store that compresses its closed segments. store_crash_test.cc and store_random_test.cc add random work.
#include <map>

#include "chunkserver/store/identity.h"
#include "common/base/log.h"
#include "tests/support/repetitions.h"
#include "tests/unit/chunkserver/store/leak_check.h"

namespace cairn {
namespace {

// Segments have 1 MiB.
class CompressingStore : public StoreUnderTest {
 public:
  explicit CompressingStore(OpenKv kv = open_memory_store) : StoreUnderTest({.kv = kv}) {
    options.clean_bytes_per_second = 0;
    open();
  }
  void restart(bool compress) {
    options.compress = compress;
    reopen();
  }
  // `bits`: random ones in each byte.
  Result<void> add(uint64_t id, size_t bytes, unsigned bits = 2) {
    const Buffer data = compressible_bytes(*random_, bytes, bits);
    Result<WriteResult> done = write(ChunkId(id), 1, 1, 0, data);
    if (done) done = sync(ChunkId(id), 1, 1);
    if (!done) return done.error();
    contents_[id] = data.view();
    return {};
  }
  void add_many(uint64_t count, size_t bytes, unsigned bits = 2) {
    for (uint64_t id = 1; id <= count; ++id)
      ASSERT_TRUE(add(id, bytes, bits));
  }
  void drop(uint64_t id) {
    ASSERT_TRUE(remove(ChunkId(id), 1));
    contents_.erase(id);
  }
  void clone(uint64_t from, uint64_t to) {
    ASSERT_TRUE(seal(ChunkId(from), 1, 1));
    ASSERT_TRUE(world->wait(store->clone(ChunkId(from), 1, ChunkId(to), 1, {})));
    contents_[to] = contents_.at(from);
  }
  size_t unreadable() {
    return static_cast<size_t>(std::ranges::count_if(contents_, [this](const auto& chunk) {
      const auto length = static_cast<uint32_t>(chunk.second.size());
      return read(ChunkId(chunk.first), 1, 0, length).value_or("") != chunk.second;
    }));
  }
  size_t files(std::string_view ending) {
    const std::vector<std::string> names = disk().list(log()).value();
    return static_cast<size_t>(std::ranges::count_if(names, [&](const auto& name) { return name.ends_with(ending); }));
  }
  std::string log() const { return options.folder + "/log"; }
  std::string compressed(uint32_t segment) const { return segment_path(log(), segment, SegmentForm::kCompressed); }

 private:
  std::unique_ptr<Random> random_ = make_seeded_random(7);
  std::map<uint64_t, std::string> contents_;
};

class Compression : public testing::Test {
 protected:
  void SetUp() override { set_log_level(LogLevel::kOff); }
  void compress_existing(uint64_t count, size_t bytes, unsigned bits = 2) {
    t_.add_many(count, bytes, bits);
    t_.restart(true);
    t_.world->run_for(10s);
  }
  void fill_disk(uint64_t free_bytes) {
    t_.options.reserve_bytes = kMiB;
    t_.memory().set_capacity(t_.used_bytes() + free_bytes);
  }

  CompressingStore t_;
};

TEST_F(Compression, ExistingDataShrinksAndTheDiskThenRests) {
  compress_existing(16, 512 * kKiB);
  EXPECT_EQ(t_.files(".zlog"), 8U);
  EXPECT_EQ(t_.files(".log"), 0U);
  EXPECT_LT(t_.used_bytes(), 3 * kMiB);
  EXPECT_NEAR(static_cast<double>(t_.store->space().saved_bytes + t_.used_bytes()), 8 * kMiB, kMiB / 4);
  EXPECT_EQ(t_.unreadable(), 0U);
  t_.restart(true);
  const DiskCounters before = t_.memory().counters();
  t_.world->run_for(3600s);
  EXPECT_EQ(t_.memory().counters().writes, before.writes);
  EXPECT_EQ(t_.memory().counters().reads, before.reads);
  EXPECT_TRUE(t_.bad.empty());
}

TEST_F(Compression, IncompressibleDataIsTriedOnceAndNeverRewritten) {
  t_.add_many(8, kMiB, 8);
  t_.restart(true);
  const uint64_t written = t_.memory().counters().bytes_written;
  t_.world->run_for(10s);
  EXPECT_EQ(t_.files(".log"), 8U);
  EXPECT_LT(t_.memory().counters().bytes_written - written, 64 * kKiB);
  t_.restart(true);
  const uint64_t reads = t_.memory().counters().reads;
  t_.world->run_for(60s);
  EXPECT_EQ(t_.memory().counters().reads, reads);
  EXPECT_EQ(t_.store->disk_reports().at(0).uncompressed_bytes, 0U);
}

TEST_F(Compression, NewDataWaitsUnlessItTakesAHundredthOfTheDisk) {
  t_.memory().set_capacity(1000 * kMiB);
  t_.options.compress_delay = 600s;
  t_.restart(true);
  t_.add_many(5, kMiB);
  t_.world->run_for(590s);
  EXPECT_EQ(t_.files(".zlog"), 0U);
  EXPECT_EQ(t_.store->disk_reports().at(0).uncompressed_bytes, 4 * kMiB);
  t_.world->run_for(20s);
  EXPECT_EQ(t_.files(".zlog"), 4U);
  for (uint64_t id = 6; id <= 20; ++id)
    ASSERT_TRUE(t_.add(id, kMiB));
  t_.world->run_for(10s);
  EXPECT_EQ(t_.files(".zlog"), 9U);
}

TEST_F(Compression, OlderReleasesAreLockedOutOnlyOnceItWasOn) {
  const auto format_line = [this] {
    return read_file(t_.disk(), t_.options.folder + "/IDENTITY").value().substr(18, 8);
  };
  EXPECT_EQ(format_line(), "format 1");
  t_.restart(true);
  t_.restart(false);
  EXPECT_EQ(format_line(), "format 3");
  for (const std::string index : {"", "/flash/index"}) {
    ASSERT_TRUE(write_identity(t_.disk(), t_.log(), {.formerly = {ServerId(4)}, .index = index, .compressed = true}));
    const StoreIdentity found = read_identity(t_.disk(), t_.log()).value().value_or(StoreIdentity());
    EXPECT_TRUE(found.compressed && found.index == index && found.formerly.size() == 1);
  }
}

TEST_F(Compression, DeletedLargeChunksFreeTheirSpaceWithoutARewrite) {
  t_.options.segment_size_bytes = 8 * kMiB;
  t_.reopen();
  compress_existing(8, kMiB - 20 * kKiB);
  const uint64_t used = t_.used_bytes(), written = t_.memory().counters().bytes_written;
  for (const uint64_t id : {2U, 4U, 6U})
    t_.drop(id);
  t_.world->run_for(10s);
  EXPECT_GT(used - t_.used_bytes(), used * 3 / 8 * 85 / 100);
  EXPECT_LT(t_.memory().counters().bytes_written - written, 64 * kKiB);
  EXPECT_EQ(t_.unreadable(), 0U);
}

TEST_F(Compression, HalfDeadSegmentsAreRewrittenAlsoAfterItWasTurnedOff) {
  compress_existing(128, 32 * kKiB);
  t_.clone(1, 1000);
  t_.restart(false);
  const uint64_t size = t_.disk().file_size(t_.compressed(1)).value();
  for (uint64_t id = 1; id <= 128; ++id) {
    if (id % 3 != 0) t_.drop(id);
  }
  t_.world->run_for(30s);
  EXPECT_LT(t_.disk().file_size(t_.compressed(1)).value(), size / 2);
  EXPECT_EQ(t_.unreadable(), 0U);
  t_.restart(false);
  EXPECT_EQ(t_.unreadable(), 0U);
}

TEST_F(Compression, AFullDiskCompressesItselfAndThenFreesSmallChunks) {
  t_.add_many(256, 32 * kKiB);
  fill_disk(kMiB);
  t_.restart(false);
  ASSERT_TRUE(t_.add(1000, 32 * kKiB).failed_with(ErrorCode::kNoSpace));
  t_.restart(true);
  t_.world->run_for(30s);
  EXPECT_EQ(t_.files(".zlog"), 8U);
  EXPECT_GT(t_.store->space().free_bytes, 3 * kMiB);
  fill_disk(2 * kMiB);
  const uint64_t used = t_.used_bytes();
  for (uint64_t id = 4; id <= 256; id += 4)
    t_.drop(id);
  t_.world->run_for(30s);
  EXPECT_GT(used - t_.used_bytes(), used / 8);
  EXPECT_EQ(t_.unreadable(), 0U);
}

TEST_F(Compression, AFullDiskFreesScatteredSmallChunksButNotEachOne) {
  constexpr uint64_t kChunks = uint64_t{16} * 51;  // 51 in each segment
  compress_existing(kChunks, 20 * kKiB);
  fill_disk(2 * kMiB);
  t_.restart(true);
  const uint64_t used = t_.used_bytes();
  const uint64_t written = t_.memory().counters().bytes_written;
  t_.drop(7);
  t_.world->run_for(30s);
  EXPECT_LT(t_.memory().counters().bytes_written - written, 64 * kKiB);
  for (uint64_t id = 7 + 51; id <= kChunks; id += 51)
    t_.drop(id);
  t_.world->run_for(30s);
  EXPECT_GT(t_.memory().counters().bytes_written - written, kMiB);
  EXPECT_LT(t_.used_bytes(), used);
}

TEST_F(Compression, TheCleanerDoesNotExpandTheRestOfASegment) {
  compress_existing(8, 128 * kKiB);
  t_.options.clean_bytes_per_second = 100 * kMiB;
  t_.restart(false);
  for (uint64_t id = 2; id <= 8; ++id)
    t_.drop(id);
  t_.world->run_for(60s);
  EXPECT_EQ(t_.files(".log"), 0U);
  EXPECT_EQ(t_.unreadable(), 0U);
}

TEST_F(Compression, ACopyThatTheDiskHasChangedDoesNotReplaceTheOriginal) {
  t_.add_many(2, 256 * kKiB);
  t_.slow_disk = true;
  t_.restart(true);
  const std::string making = unfinished_segment_path(t_.log());
  for (int steps = 0; !t_.memory().flip_byte(making, 2 * kBlockSizeBytes); ++steps) {
    ASSERT_LT(steps, 10'000);
    (void)t_.world->step();
  }
  t_.world->run_for(5s);
  EXPECT_EQ(t_.files(".zlog"), 0U);
  t_.world->run_for(60s);
  EXPECT_EQ(t_.files(".zlog"), 1U);
  EXPECT_EQ(t_.unreadable(), 0U);
}

TEST_F(Compression, ADiskWithoutRoomForOneFileIsLeftAloneUntilItHasSome) {
  t_.add_many(4, kMiB);
  fill_disk(400 * kKiB);
  t_.restart(true);
  t_.world->run_for(10s);
  const DiskCounters before = t_.memory().counters();
  t_.world->run_for(600s);
  EXPECT_EQ(t_.memory().counters().reads, before.reads);
  EXPECT_EQ(t_.files(".log"), 4U);
  EXPECT_EQ(t_.store->space().freeing_bytes, 0U) << "writers would wait in vain";
  t_.drop(1);
  t_.world->run_for(10s);
  EXPECT_EQ(t_.files(".zlog"), 3U);
}

TEST_F(Compression, ADamagedUnitCostsOnlyItsChunk) {
  compress_existing(8, 256 * kKiB);
  ASSERT_TRUE(t_.memory().flip_byte(t_.compressed(1), kBlockSizeBytes));
  EXPECT_EQ(t_.unreadable(), 1U);
  ASSERT_EQ(t_.bad.size(), 1U);
  EXPECT_EQ(t_.bad[0].first, ChunkId(1));
  EXPECT_FALSE(t_.store->failed());
}

TEST_F(Compression, DamageThatARewriteFindsIsReported) {
  compress_existing(32, 32 * kKiB);
  ASSERT_TRUE(t_.memory().flip_byte(t_.compressed(1), kBlockSizeBytes));
  for (uint64_t id = 2; id <= 32; id += 4)
    t_.drop(id);
  t_.world->run_for(5s);
  ASSERT_EQ(t_.bad.size(), 1U);
  EXPECT_EQ(t_.bad[0].first, ChunkId(1));
  t_.world->run_for(1500s);  // the pause grows, and must end with its cause
  t_.drop(1);
  const uint64_t size = t_.disk().file_size(t_.compressed(1)).value();
  t_.world->run_for(30s);
  EXPECT_LT(t_.disk().file_size(t_.compressed(1)).value(), size);
}

TEST_F(Compression, AReadThatFindsBothTablesDamagedReportsTheWholeSegment) {
  compress_existing(4, 256 * kKiB);
  ASSERT_TRUE(t_.memory().flip_byte(t_.compressed(1), 8));
  ASSERT_TRUE(t_.memory().flip_byte(t_.compressed(1), t_.disk().file_size(t_.compressed(1)).value() - 4090));
  t_.restart(true);
  ASSERT_FALSE(t_.read(ChunkId(1), 1, 0, 100));
  t_.world->run_for(15s);
  EXPECT_TRUE(std::ranges::any_of(t_.bad, [](const auto& one) { return one.first == ChunkId(4); }));
}

TEST_F(Compression, ALostOrTruncatedFileIsReportedWithoutAReader) {
  compress_existing(8, 256 * kKiB);
  t_.close();
  ASSERT_TRUE(t_.disk().remove(t_.compressed(1)));
  const uint64_t size = t_.disk().file_size(t_.compressed(2)).value();
  ASSERT_TRUE(t_.disk().open(t_.compressed(2), {}).value()->truncate(size * 6 / 10));
  t_.new_world();
  t_.open();
  t_.world->run_for(5s);
  std::set<uint64_t> reported;
  for (const auto& [chunk, code] : t_.bad)
    reported.insert(chunk.value);
  EXPECT_EQ(reported, (std::set<uint64_t>{1, 2, 3, 4, 7, 8}));
}

TEST_F(Compression, ACompressedFileThatIsPutBackUnderThePlainNameGetsNoHoles) {
  compress_existing(16, 128 * kKiB);
  t_.drop(1);
  t_.world->run_for(2s);
  t_.close();
  const std::string aside = t_.options.folder + "/aside";
  ASSERT_TRUE(t_.disk().rename(t_.compressed(1), aside));
  t_.new_world();
  t_.open();
  t_.close();
  ASSERT_TRUE(t_.disk().rename(aside, segment_path(t_.log(), 1)));
  t_.new_world();
  t_.open();
  EXPECT_EQ(t_.unreadable(), 0U);
  EXPECT_TRUE(t_.disk().exists(t_.compressed(1)).value());
}

TEST_F(Compression, APlainBackupReplacesATruncatedFile) {
  t_.add_many(8, 256 * kKiB);
  const std::string backup = read_file(t_.disk(), segment_path(t_.log(), 1)).value();
  t_.restart(true);
  t_.world->run_for(10s);
  t_.close();
  ASSERT_TRUE(t_.disk().open(t_.compressed(1), {}).value()->truncate(64 * kKiB));
  const auto file = t_.disk().open(segment_path(t_.log(), 1), {.create = true});
  ASSERT_TRUE(file.value()->write(0, Buffer::copy_of(backup).span()));
  t_.new_world();
  t_.open();
  EXPECT_EQ(t_.unreadable(), 0U);
  EXPECT_EQ(t_.files(".incomplete"), 1U);
}

TEST_F(Compression, AnOpenFileThatWasRemovedIsPutBack) {
  compress_existing(2, kMiB);
  ASSERT_EQ(t_.unreadable(), 0U);
  ASSERT_TRUE(t_.disk().remove(t_.compressed(1)));
  t_.world->run_for(30s);
  t_.restart(true);
  EXPECT_EQ(t_.unreadable(), 0U);
}

// Each step of a rewrite takes simulated time here. The chunks die, or pass their blocks to clones, at each of them.
TEST(CompressionRace, ChunksAreClonedDeletedAndReadDuringARewrite) {
  set_log_level(LogLevel::kOff);
  for (int steps = 0; steps < 40; steps += sampled(5, 1)) {
    SCOPED_TRACE(steps);
    CompressingStore t;
    t.add_many(8, 128 * kKiB);
    t.slow_disk = true;
    t.restart(true);
    for (int again = 0; again < 2; ++again) {
      for (int i = 0; i < steps; ++i)
        (void)t.world->step();
      const uint64_t first = 1 + 4 * static_cast<uint64_t>(again);
      t.clone(first, first + 100);
      for (uint64_t id = first; id < first + 3; ++id)
        t.drop(id);
      ASSERT_EQ(t.unreadable(), 0U);
    }
    t.world->run_for(60s);
    EXPECT_EQ(t.unreadable(), 0U);
    EXPECT_TRUE(t.bad.empty());
    EXPECT_EQ(t.files(".zlog"), 1U);
    EXPECT_LT(t.used_bytes(), 4 * 128 * kKiB / 3 + 64 * kKiB) << "the space of the deleted chunks is free";
    t.close();
    expect_records_agree(t);
  }
}

// A hole in the original would make the comparison fail, and the work would be repeated after a pause.
TEST(CompressionRace, DeletionsDoNotSpoilARewrite) {
  constexpr uint64_t kChunks = 12;
  CompressingStore t;
  t.add_many(kChunks, 256 * kKiB);
  t.restart(true);
  while (t.files("making") == 0)
    ASSERT_TRUE(t.world->step());
  t.world->hold_pool("store-compress");
  for (uint64_t id = 1; id <= kChunks; id += 2)
    t.drop(id);
  t.world->run_for(10s);
  ASSERT_EQ(t.files("making"), 1U);
  t.world->hold_pool({});
  t.world->release();
  while (t.files("making") > 0)
    ASSERT_TRUE(t.world->step());
  EXPECT_TRUE(t.disk().exists(t.compressed(1)).value());
  EXPECT_EQ(t.unreadable(), 0U);
}

// The first compression, and a rewrite of its result.
TEST(CompressionCrash, EitherFileHasAllDataAtEachOperation) {
  set_log_level(LogLevel::kOff);
  const auto keep = make_seeded_random(3);
  for (const bool again : {false, true}) {
    for (uint64_t operation = 0;; ++operation) {
      SCOPED_TRACE(std::to_string(operation) + (again ? " of the rewrite" : ""));
      CompressingStore t;
      t.add_many(12, 32 * kKiB);
      t.restart(true);
      if (again) t.world->run_for(10s);
      for (uint64_t id = 1; again && id <= 12; ++id) {
        if (id % 3 != 0) t.drop(id);
      }
      t.memory().fail_after(operation, static_cast<MemoryDisk::LastOperation>(keep->below(2)));
      t.world->run_for(10s);
      if (!t.memory().failing()) {
        EXPECT_GT(operation, 3U);
        break;
      }
      t.power_cut(operation % 2 == 0 ? keep.get() : nullptr);
      t.open();
      ASSERT_EQ(t.unreadable(), 0U);
      t.world->run_for(10s);
      EXPECT_EQ(t.disk().list(t.log()).value(), std::vector<std::string>{"00000001.zlog"});
      ASSERT_EQ(t.unreadable(), 0U);
      EXPECT_TRUE(t.bad.empty());
    }
  }
}

TEST(CompressedIndex, OldTablesAreWrittenAgainOnce) {
  CompressingStore t(kLevelDb);
  const auto table_bytes = [&t] {
    uint64_t bytes = 0;
    for (const std::string& name : t.disk().list(t.options.folder + "/kv").value())
      bytes += name.ends_with(".ldb") ? t.disk().file_size(t.options.folder + "/kv/" + name).value() : 0;
    return bytes;
  };
  std::string text;
  while (text.size() < 12 * kKiB)
    text += "line " + std::to_string(text.size()) + " of a small file\n";
  for (uint64_t id = 1; id <= 100; ++id)
    ASSERT_TRUE(t.write(ChunkId(id), 1, 1, 0, Buffer::copy_of(text)) && t.sync(ChunkId(id), 1, 1));
  t.restart(false);
  const uint64_t plain = table_bytes();
  t.restart(true);
  t.world->run_for(10s);
  t.restart(true);
  EXPECT_LT(table_bytes(), plain / 2);
  const uint64_t writes = t.memory().counters().writes;
  t.world->run_for(10s);
  EXPECT_EQ(t.memory().counters().writes, writes);
  EXPECT_EQ(t.read(ChunkId(50), 1, 0, static_cast<uint32_t>(text.size())).value(), text);

  // After it is turned off, new tables are compressed too: merges would otherwise expand the old ones.
  t.restart(false);
  for (uint64_t id = 101; id <= 200; ++id)
    ASSERT_TRUE(t.write(ChunkId(id), 1, 1, 0, Buffer::copy_of(text)) && t.sync(ChunkId(id), 1, 1));
  t.restart(false);
  EXPECT_LT(table_bytes(), plain);
}

}  // namespace
}  // namespace cairn
