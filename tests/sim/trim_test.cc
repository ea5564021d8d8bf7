// A truncation inside a chunk frees the space past the new end, and nothing that a file still shows.
#include "tests/sim/coded_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

Task<Result<AttributesView>> set_size(FS& fs, InodeId file, uint64_t size) {
  FS::Changes changes;
  changes.size = size;
  return fs.set_attributes(file, changes);
}

Task<Result<uint64_t>> copy_to_new_file(FS& fs, InodeId source, std::string name) {
  const Result<FS::Opened> from = co_await fs.open(source, {.read = true});
  if (!from) co_return from.error();
  const Result<OpenFile> to = co_await make_open_file(fs, std::move(name));
  if (!to) co_return to.error();
  const Result<uint64_t> copied = co_await fs.copy_range(from->handle, 0, to->handle, 0, from->attributes.size, {});
  co_await fs.release(from->handle);
  co_await fs.release(to->handle);
  co_return copied;
}

class Trim : public CodedTest {
 protected:
  static constexpr size_t kKept = 1000;

  void SetUp() override {
    SimClusterOptions options = quickly(3);
    options.mounts = 2;
    options.client.names_local = true;
    start(options);
    make("f");
  }
  Attributes resize(const std::string& name, uint64_t size) {
    File& file = files_.at(name);
    file.content.resize(size);
    return on_mount<AttributesView>([&](FS& fs) { return set_size(fs, file.inode, size); }).value().attributes;
  }
  bool is_freed() {
    return soon([&] { return stored_bytes() < 64 * kKiB; });
  }
};

TEST_F(Trim, FreesTheRestOfTheChunkAndKeepsTheTimes) {
  const Attributes cut = resize("f", kKept);
  EXPECT_TRUE(is_freed());
  const auto later = cluster().run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes(cut.inode); });
  const Attributes& now = later.value().value().attributes;
  EXPECT_EQ(std::tuple(now.size, now.mtime, now.ctime), std::tuple(cut.size, cut.mtime, cut.ctime));
  EXPECT_EQ(chunk_of("f").chunk.state, ChunkState::kSealed);
  resize("f", kOddBytes);
  expect_intact();
}

TEST_F(Trim, NoticesASeriesOfSmallTruncations) {
  for (size_t size = kOddBytes; size > kMiB; size -= 10'000)
    resize("f", size);
  EXPECT_TRUE(soon([&] { return stored_bytes() < 3 * (kMiB + 128 * kKiB); }));
  expect_intact();
}

TEST_F(Trim, LeavesSnapshotsAndClonesWhole) {
  const File whole = files_.at("f");
  const auto snapshot = [&](bool remove) {
    const MetaOp op = SnapshotOp{.name = "s", .remove = remove};
    return on_mount<MutationReply>([&](FS& fs) { return change_trees(fs, kRootInode, op); });
  };
  ASSERT_TRUE(snapshot(false));
  ASSERT_TRUE(on_mount<uint64_t>([&](FS& fs) { return copy_to_new_file(fs, whole.inode, "clone"); }));
  resize("f", kKept);
  pass(2min);
  expect_content(".snapshots/s/f", whole.content);
  expect_content("clone", whole.content);
  ASSERT_TRUE(snapshot(true));
  ASSERT_TRUE(on_mount<void>([](FS& fs) { return fs.unlink(kRootInode, "clone"); }));
  EXPECT_TRUE(is_freed());
  expect_intact();
}

TEST_F(Trim, DecodesAChunkOnlyIfItsCopiesAreSmallerThanItsParts) {
  ASSERT_NO_FATAL_FAILURE(code_all());
  resize("f", kMiB);
  pass(10s);
  EXPECT_EQ(machine().layout(files_.at("f").inode, 0, 1, ReadMode::kMayBlock).value().at(0).limit, kMiB);
  resize("f", kKept);
  EXPECT_TRUE(is_freed());
  expect_intact();
}

TEST_F(Trim, WaitsForChunkserversWithoutFailingAnything) {
  const InodeId file = files_.at("f").inode;
  const FS::HandleId handle =
      on_mount<FS::Opened>([&](FS& fs) { return fs.open(file, {.write = true}); }).value().handle;
  pass(2min);
  for (size_t server = 0; server < 3; ++server)
    kill(server);
  const TimePoint began = cluster().simulator().now();
  resize("f", kKept);
  EXPECT_LT(cluster().simulator().now() - began, 1s);
  pass(30s);
  for (size_t server = 0; server < 3; ++server)
    revive(server);
  EXPECT_TRUE(is_freed());
  EXPECT_TRUE(on_mount<void>([&](FS& fs) { return fs.fsync(handle, false); }));
  expect_intact();
}

// The commit of a trim lifts the chunk's limit, so it must not come after a shorter truncation.
TEST_F(Trim, DoesNotUndoLaterChangesOfAnyMount) {
  for (int round = 0; round < 60; ++round) {
    SCOPED_TRACE(round);
    const std::string name = std::to_string(round);
    make(name, 100 * kKiB);
    File& file = files_.at(name);
    resize(name, 2 * kKept);
    pass(round / 4 * 300us);
    const size_t mount = round % 2;
    if (round % 4 < 2) {
      ASSERT_TRUE(
          *cluster().run<Result<AttributesView>>(mount, [&](FS& fs) { return set_size(fs, file.inode, kKept); }));
      file.content.resize(kKept);
    } else {
      ASSERT_TRUE(
          *cluster().run<Result<void>>(mount, [&](FS& fs) { return write_durably(fs, file.inode, 3000, "x"); }));
      file.content.resize(3000);
      file.content += 'x';
    }
    pass(1s);
    resize(name, 100 * kKiB);
    expect_content(name, file.content);
  }
}

TEST_F(Trim, DelaysAnotherMountsTruncationWhileItOpensTheChunk) {
  make("slow", 100 * kKiB);
  File& file = files_.at("slow");
  const FS::HandleId handle =
      on_mount<FS::Opened>([&](FS& fs) { return fs.open(file.inode, {.write = true}); }).value().handle;
  pass(2min);
  for (size_t server = 0; server < cluster().servers(); ++server)
    cluster().hang_disk(server, 0, 1s);
  resize("slow", 2 * kKept);
  pass(200ms);
  ASSERT_TRUE(*cluster().run<Result<AttributesView>>(1, [&](FS& fs) { return set_size(fs, file.inode, kKept); }));
  file.content.resize(kKept);
  pass(10s);
  EXPECT_TRUE(on_mount<void>([&](FS& fs) { return fs.fsync(handle, false); }));
  resize("slow", 100 * kKiB);
  expect_content("slow", file.content);
}

}  // namespace
}  // namespace cairn
