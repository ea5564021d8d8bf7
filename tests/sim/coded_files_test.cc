// Programs notice nothing: they read, write, truncate, clone and snapshot coded files.
#include "tests/sim/coded_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Where data and holes begin, in turn.
Task<Result<std::vector<uint64_t>>> edges_of(FS& fs, InodeId file) {
  const Result<FS::Opened> opened = co_await fs.open(file, {.read = true});
  if (!opened) co_return opened.error();
  std::vector<uint64_t> edges;
  Result<uint64_t> next = 0;
  while (next) {
    next = co_await fs.seek(opened->handle, *next, edges.size() % 2 == 0);
    if (next) edges.push_back(*next);
  }
  co_await fs.release(opened->handle);
  if (!next.failed_with(ErrorCode::kBeyondEnd)) co_return next.error();
  co_return edges;
}

Task<Result<InodeId>> clone_file(FS& fs, InodeId source, std::string name) {
  const Result<FS::Opened> from = co_await fs.open(source, {.read = true});
  const Result<OpenFile> to = co_await make_open_file(fs, std::move(name));
  if (!from || !to) co_return from ? to.error() : from.error();
  const Result<uint64_t> copied = co_await fs.copy_range(from->handle, 0, to->handle, 0, from->attributes.size, {});
  co_await fs.release(from->handle);
  co_await fs.release(to->handle);
  if (!copied) co_return copied.error();
  co_return to->inode;
}

class CodedFiles : public CodedTest {
 protected:
  void SetUp() override { start(quickly(6)); }
  void change(const MetaOp& op) {
    const Result<MutationReply> reply =
        on_mount<MutationReply>([&](FS& fs) { return change_trees(fs, kRootInode, op); });
    ASSERT_TRUE(reply) << reply.error().message();
  }
  void truncate(uint64_t size) {
    ASSERT_TRUE(on_mount<AttributesView>([&](FS& fs) { return fs.set_attributes(files_["f"].inode, {.size = size}); }));
    files_["f"].content.resize(size);
  }
  void clone(const std::string& name) {
    const Result<InodeId> made = on_mount<InodeId>([&](FS& fs) { return clone_file(fs, files_["f"].inode, name); });
    ASSERT_TRUE(made) << made.error().message();
    files_[name] = {*made, files_["f"].content};
  }
  void remove(const std::string& name) {
    ASSERT_TRUE(on_mount<void>([&](FS& fs) { return fs.unlink(kRootInode, name); }));
    files_.erase(name);
  }
  uint64_t used_bytes() {
    uint64_t bytes = 0;
    for (size_t server = 0; server < cluster().servers(); ++server) {
      const StoreSpace space = store(server).space();
      bytes += space.total_bytes - space.free_bytes;
    }
    return bytes;
  }
};

TEST_F(CodedFiles, OfAnyLengthAreReadWithoutTwoServers) {
  for (const size_t size : {1U, 4095U, 4096U, 4097U, 12'288U, 16'384U, 16'385U, 65'537U, 4'194'305U})
    make(std::to_string(size), size);
  ASSERT_NO_FATAL_FAILURE(code_all());
  EXPECT_EQ(user().check_parts(false).value(), files_.size());
  kill(0);
  kill(1);
  expect_intact();
}

TEST_F(CodedFiles, KeepTheirHoles) {
  make("f", 8192);
  ASSERT_TRUE(write("f", 3 * kMiB, random_text(kMiB, 1)));
  ASSERT_TRUE(write("f", 6 * kMiB, "end"));
  const auto edges = [&] {
    return on_mount<std::vector<uint64_t>>([&](FS& fs) { return edges_of(fs, files_["f"].inode); }).value();
  };
  const std::vector<uint64_t> before = edges();
  ASSERT_EQ(before.size(), 6U);
  ASSERT_NO_FATAL_FAILURE(code_all());
  EXPECT_LT(stored_bytes(), 3 * kMiB + 200 * kKiB);
  EXPECT_EQ(edges(), before);
  const std::array parities = {holder("f", 4), holder("f", 5)};
  for (const size_t server : parities)
    cluster().server(server).pause();
  pass(5s);
  EXPECT_EQ(edges(), before);
  for (const size_t server : parities)
    cluster().server(server).resume();
  kill(holder("f", 1));
  set_cold_goal("f", {});
  ASSERT_TRUE(soon([&] { return all_are(std::nullopt); }));
  EXPECT_EQ(edges(), before);
  expect_intact();
}

TEST_F(CodedFiles, AreWrittenAndTruncated) {
  make("f");
  ASSERT_NO_FATAL_FAILURE(code_all());
  const ChunkId id = chunk_of("f").id;
  ASSERT_TRUE(write("f", 5000, "in the middle"));
  EXPECT_EQ(chunk_of("f").id, id);
  expect_intact();
  ASSERT_NO_FATAL_FAILURE(code_all());
  truncate(400'001);
  truncate(kMiB);
  expect_intact();
  kill(holder("f", 1));
  expect_intact();
  ASSERT_TRUE(write("f", 2 * kMiB, "beyond the end"));
  ASSERT_NO_FATAL_FAILURE(code_all());
  expect_intact();
  remove("f");
  EXPECT_TRUE(soon([&] { return user().chunks().empty() && is_tidy(); }));
}

TEST_F(CodedFiles, AreReadThroughOneHandleWhileTheyAreConverted) {
  make("f", 3 * kMiB);
  const FS::HandleId handle =
      on_mount<FS::Opened>([&](FS& fs) { return fs.open(files_["f"].inode, {.read = true}); }).value().handle;
  const auto expect_read = [&](uint64_t offset) {
    const Result<Payload> data = on_mount<Payload>([&](FS& fs) { return fs.read(handle, offset, 100); });
    EXPECT_EQ(data ? text_of(*data) : data.error().message(), files_["f"].content.substr(offset, 100));
  };
  expect_read(kMiB / 2);
  ASSERT_NO_FATAL_FAILURE(code_all());
  expect_read(5 * kMiB / 2);
  set_cold_goal("f", {});
  ASSERT_TRUE(soon([&] { return all_are(std::nullopt) && is_tidy(); }));
  expect_read(3 * kMiB / 2);
}

TEST_F(CodedFiles, AreReadAndWrittenThroughTheHandleOfTheirLastWriter) {
  SimClusterOptions options = quickly(6);
  options.mounts = 2;
  for (const bool reads_first : {true, false}) {
    start(options);
    const OpenFile file = on_mount<OpenFile>([](FS& fs) { return make_open_file(fs, "f"); }).value();
    const auto write_synced = [&](uint64_t offset, const std::string& data) {
      ASSERT_TRUE(on_mount<void>([&](FS& fs) { return fs.write(file.handle, offset, Buffer::copy_of(data)); }));
      ASSERT_TRUE(on_mount<void>([&](FS& fs) { return fs.fsync(file.handle, false); }));
    };
    files_["f"] = {file.inode, random_text(kMiB, 1)};
    write_synced(0, files_["f"].content);
    // A clone on another mount seals the chunk.
    ASSERT_TRUE(cluster().run<Result<InodeId>>(1, [&](FS& fs) { return clone_file(fs, file.inode, "clone"); }).value());
    pass(1s);
    remove("clone");
    ASSERT_NO_FATAL_FAILURE(code_all());
    if (reads_first) expect_intact();
    write_synced(kMiB, "more");
    files_["f"].content += "more";
    expect_intact();
  }
}

TEST_F(CodedFiles, SmallChangesBetweenSnapshotsTakeNoMoreThanCopies) {
  make("f", 2 * kMiB);
  ASSERT_NO_FATAL_FAILURE(code_all());
  const std::string first = files_["f"].content;
  for (uint64_t i = 0; i < 4; ++i) {
    change(SnapshotOp{.name = std::to_string(i)});
    ASSERT_TRUE(write("f", i * 8192, "changed"));
    ASSERT_TRUE(soon([&] { return all_are(ColdForm::kPostponed) && is_tidy(); }));
  }
  const ChunkEntry newest = chunk_of("f");
  const size_t server = holder("f", 0);
  const uint32_t shared = on_server(server, store(server).shared_bytes(newest.id, newest.chunk.version)).value();
  EXPECT_GE(shared, 2 * kMiB - 64 * kKiB);
  expect_content(".snapshots/0/f", first);
  expect_intact();
}

TEST_F(CodedFiles, ClonesThatAreWrittenShareTheirBlocks) {
  make("f", 2 * kMiB);
  ASSERT_NO_FATAL_FAILURE(code_all());
  ASSERT_TRUE(user().set_cold_goal(kRootInode, kFourPlusTwo.number));
  for (const char* name : {"a", "b"}) {
    clone(name);
    ASSERT_TRUE(write(name, 0, name));
  }
  EXPECT_TRUE(soon([&] { return all_are(ColdForm::kPostponed) && is_tidy(); }));
  expect_intact();
}

TEST_F(CodedFiles, VersionsWithoutCommonBlocksAreAllCoded) {
  make("f");
  ASSERT_NO_FATAL_FAILURE(code_all());
  const std::string before = files_["f"].content;
  change(SnapshotOp{.name = "s"});
  ASSERT_TRUE(write("f", 0, random_text(kOddBytes, 7)));
  EXPECT_TRUE(soon([&] { return all_are(ColdForm::kCoded) && is_tidy(); }));
  EXPECT_EQ(user().chunks().size(), 2U);
  expect_content(".snapshots/s/f", before);
  expect_intact();
}

TEST_F(CodedFiles, AChunkThatSnapshotsHoldUnchangedIsCodedOnce) {
  make("f");
  for (int i = 0; i < 3; ++i)
    change(SnapshotOp{.name = std::to_string(i)});
  ASSERT_NO_FATAL_FAILURE(code_all());
  EXPECT_EQ(user().chunks().size(), 1U);
  expect_content(".snapshots/1/f", files_["f"].content);
}

TEST_F(CodedFiles, FiftyVersionsThatShareTheirBlocksStayInCopies) {
  SimClusterOptions options = quickly(6);
  options.master.chunks.cold_after_ms = 120'000;
  start(options);
  make("f", 2 * kMiB);
  set_cold_goal("f");
  pass(2s);
  for (uint64_t i = 0; i < 50; ++i) {
    change(SnapshotOp{.name = std::to_string(i)});
    ASSERT_TRUE(write("f", i * 8192, "changed"));
  }
  ASSERT_TRUE(all_are(ColdForm::kWarm));
  const uint64_t before = used_bytes();
  pass(2min);
  ASSERT_TRUE(soon([&] { return all_are(ColdForm::kPostponed); }));
  EXPECT_LE(used_bytes(), before + 64 * kKiB);
  for (int i = 0; i < 50; ++i)
    change(SnapshotOp{.name = std::to_string(i), .remove = true});
  pass(2min);
  EXPECT_TRUE(soon([&] { return all_are(ColdForm::kCoded); }));
  expect_intact();
}

TEST_F(CodedFiles, AreNotMadeInTheTrash) {
  SimClusterOptions options = quickly(6);
  options.master.chunks.cold_after_ms = 30'000;
  start(options);
  change(SetTreeOp{.trash_ms = 3'600'000});
  make("f");
  set_cold_goal("f");
  remove("f");
  EXPECT_TRUE(soon([&] { return all_are(ColdForm::kPostponed); }));
}

TEST_F(CodedFiles, ASharedChunkFollowsTheMostCarefulFile) {
  make("f", 3 * kMiB);
  ASSERT_NO_FATAL_FAILURE(code_all());
  for (size_t i = 0; i < cluster().servers(); ++i)
    cluster().server(i).downlink().bytes_per_second = kMiB;
  clone("careful");
  ASSERT_TRUE(cluster().simulator().run_until([&] { return chunk_of("f").chunk.pending.has_value(); }, 1min));
  clone("during the decoding");
  ASSERT_TRUE(soon([&] { return all_are(std::nullopt) && is_tidy(); }));
  EXPECT_EQ(chunk_of("f").chunk.refs, 3U);
  expect_intact();
  remove("careful");
  remove("during the decoding");
  EXPECT_TRUE(soon([&] { return all_are(ColdForm::kCoded); }));
  expect_intact();
}

}  // namespace
}  // namespace cairn
