// A store's index moves to another disk and back, and no step loses it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>
#include <string>

#include "chunkserver/store/identity.h"
#include "common/base/log.h"
#include "common/kv/folder.h"
#include "common/sim/mounted_disks.h"
#include "tests/unit/chunkserver/store/store_fixture.h"

namespace cairn {
namespace {

// A store of format 1 with an inline chunk and one in the value log.
struct FilledStore : StoreUnderTest {
  explicit FilledStore(StoreParam param = {.kv = kLevelDb, .hard_disk = true}) : StoreUnderTest(param) {
    set_log_level(LogLevel::kOff);
    EXPECT_TRUE(make_durable_folder(disk(), flash));
    open();
    add(1, 100);
    add(2, 100 * kKiB);
    close();
  }
  ~FilledStore() { set_log_level(LogLevel::kInfo); }
  FilledStore(const FilledStore&) = delete;
  FilledStore& operator=(const FilledStore&) = delete;

  void add(uint64_t id, size_t bytes) {
    content[id] = std::string(bytes, static_cast<char>('a' + id));
    ASSERT_TRUE(write(ChunkId(id), 1, 1, 0, Buffer::copy_of(content[id])));
    ASSERT_TRUE(seal(ChunkId(id), 1, 1));
  }
  // Starts with this setting, checks all chunks, adds one, and returns where the index is.
  std::string run_with(std::optional<std::string> indexes) {
    options.indexes = std::move(indexes);
    new_world();
    open();
    if (!store) return "not open";
    for (const auto& [id, bytes] : content)
      EXPECT_EQ(read(ChunkId(id), 1, 0, static_cast<uint32_t>(bytes.size())).value_or(""), bytes) << id;
    add(content.size() + 1, 100);
    const std::string home = index_home(options.folder, store->identity());
    close();
    return home;
  }
  bool has(const std::string& path) { return disk().exists(path).value(); }
  std::string identity() { return read_file(disk(), options.folder + "/IDENTITY").value(); }

  const std::string flash = options.folder + "-flash";
  std::map<uint64_t, std::string> content;
};

TEST(IndexPlace, MovesToFlashAndBack) {
  FilledStore t;
  const std::string before = t.identity();
  EXPECT_THAT(before, testing::HasSubstr("format 1\n"));
  const std::string home = t.run_with(t.flash);
  EXPECT_THAT(home, testing::StartsWith(t.flash + "/"));
  EXPECT_THAT(t.identity(), testing::HasSubstr("format 2\n"));
  EXPECT_FALSE(t.has("/store/kv"));
  EXPECT_EQ(t.run_with(std::nullopt), home);
  EXPECT_EQ(t.run_with(""), "/store");
  EXPECT_EQ(t.identity(), before);
  EXPECT_FALSE(t.has(home + "/kv"));
}

TEST(IndexPlace, ThePowerMayFailAtAnyStepOfAMove) {
  const auto random = make_seeded_random(1);
  bool moved = false;
  for (uint64_t step = 0; !moved; ++step) {
    SCOPED_TRACE(step);
    ASSERT_LT(step, 1000U);
    for (const bool goes_on : {true, false}) {
      FilledStore t({.hard_disk = true});
      t.options.indexes = t.flash;
      t.new_world();
      t.memory().fail_after(step, MemoryDisk::LastOperation::kTakesEffect);
      moved = t.try_open().has_value() && !t.memory().failing();
      t.power_cut(goes_on ? random.get() : nullptr);
      t.memory().heal();
      EXPECT_EQ(t.run_with(goes_on ? t.flash : "") == "/store", !goes_on);
    }
  }
}

TEST(IndexPlace, AnIndexThatCannotMoveStays) {
  FilledStore t;
  EXPECT_EQ(t.run_with("/missing"), "/store");
  EXPECT_FALSE(t.has("/missing"));
}

TEST(IndexPlace, WithoutItsFlashAStoreIsRefusedUntilThatIsBackUnderAnyName) {
  FilledStore t;
  const std::string home = t.run_with(t.flash);
  ASSERT_TRUE(t.disk().rename(t.flash, "/nvme"));
  ASSERT_TRUE(t.disk().make_folder(t.flash));
  for (const std::string& indexes : {t.flash, std::string()}) {
    t.options.indexes = indexes;
    EXPECT_THAT(t.try_open().error().message(), testing::HasSubstr(home + "/kv is missing"));
  }
  EXPECT_THAT(t.run_with("/nvme"), testing::StartsWith("/nvme/"));
}

TEST(IndexPlace, AnOutdatedCopyIsNotTakenForTheIndex) {
  FilledStore t({.kv = kLevelDb, .hard_disk = true});
  ASSERT_TRUE(t.disk().make_folder("/old"));
  for (const std::string& name : t.disk().list("/store/kv").value())
    ASSERT_TRUE(write_file(t.disk(), "/old/" + name, read_file(t.disk(), "/store/kv/" + name).value()));
  const std::string home = t.run_with(t.flash);
  ASSERT_TRUE(t.disk().rename("/old", "/store/kv"));
  ASSERT_TRUE(t.disk().rename(t.flash, "/away"));
  t.options.indexes = "";
  EXPECT_FALSE(t.try_open());
  ASSERT_TRUE(t.disk().rename("/away", t.flash));
  EXPECT_EQ(t.run_with(t.flash), home);
}

TEST(IndexPlace, AnOldCopyOfTheDirectoryNeitherReplacesNorUsesTheIndex) {
  FilledStore t({.disk = DiskKind::kPosix, .kv = kLevelDb, .hard_disk = true});
  const std::string original = t.options.folder;
  std::filesystem::copy(original, original + "-before", std::filesystem::copy_options::recursive);
  const std::string home = t.run_with(t.flash);
  std::filesystem::copy(original, original + "-after", std::filesystem::copy_options::recursive);
  (void)t.run_with(t.flash);
  (void)t.run_with(t.flash);
  t.options.folder = original + "-before";
  t.open();
  EXPECT_EQ(t.store->identity().index, "");
  t.close();
  t.options.folder = original + "-after";
  t.options.indexes = "";
  EXPECT_THAT(t.try_open().error().message(), testing::HasSubstr("is newer than the data"));
  t.options.folder = original;
  EXPECT_EQ(t.run_with(t.flash), home);
}

TEST(IndexPlace, AnotherNameOfTheSameDirectoryDeletesNothing) {
  FilledStore t({.disk = DiskKind::kPosix, .kv = kLevelDb, .hard_disk = true});
  (void)t.run_with(t.flash);
  std::filesystem::create_directory_symlink(t.flash, t.flash + "-link");
  EXPECT_THAT(t.run_with(t.flash + "-link"), testing::HasSubstr("-link/"));
}

TEST(IndexPlace, ADamagedIndexIsRebuiltOnItsFlash) {
  FilledStore t;
  const std::string home = t.run_with(t.flash);
  ASSERT_TRUE(write_file(t.disk(), home + "/kv/DAMAGED", ""));
  EXPECT_EQ(t.run_with(t.flash), home);
  EXPECT_TRUE(t.has(home + "/damaged-1/kv"));
}

TEST(IndexPlace, AFullIndexMakesTheStoreFull) {
  MountedDisks disks(100 * kGiB);
  MemoryDisk& flash = disks.mount("/flash", kGiB);
  ASSERT_TRUE(disks.make_folder("/flash/indexes"));
  LocalWorld world(disks, 1);
  const StoreOptions options{.folder = "/store", .open_kv = open_memory_store, .indexes = "/flash/indexes"};
  const auto store = world.wait(ChunkStore::open(world, options, kTestIdentity)).value();
  EXPECT_GT(store->space().free_bytes, 90 * kGiB);
  flash.set_capacity(options.reserve_bytes);
  for (int look = 0; look < 2; ++look) {
    world.run_for(2s);
    (void)store->space();
  }
  EXPECT_EQ(store->space().free_bytes, 0U);
  EXPECT_THAT(store->disk_reports().front().reason, testing::EndsWith("which is full"));
  const Buffer data = filled(kBlockSizeBytes, 'x');
  const Result<WriteResult> written = world.wait(store->write({.chunk = kA,
                                                               .version = 1,
                                                               .sequence = 1,
                                                               .length = kBlockSizeBytes,
                                                               .data = data,
                                                               .checksums = piece_checksums(0, data.span())},
                                                              kNever));
  ASSERT_TRUE(written.failed_with(ErrorCode::kNoSpace));
  EXPECT_THAT(written.error().message(), testing::HasSubstr("/flash/indexes/"));
  world.wait(store->close());
}

}  // namespace
}  // namespace cairn
