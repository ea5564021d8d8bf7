// Servers that lack descriptors or memory for a while, and copies that were marked as bad.
#include "tests/sim/coded_fixture.h"
#include "tests/sim/sleep_on.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class Shortages : public CodedTest {
 protected:
  using Kind = MemoryDisk::Shortage;

  void start_without_scrubs(size_t servers) {
    SimClusterOptions options = quickly(servers);
    options.server.scrubber.bytes_per_second = 0;
    options.server.store.clean_bytes_per_second = 0;  // the cleaner would open the segments, too
    options.server.store.segment_size_bytes = 2 * kMiB;
    options.master.chunks.audit_period_ms = 0;
    start(options);
  }
  void set_shortage(Kind kind) {
    for (size_t i = 0; i < cluster().servers(); ++i)
      cluster().server(i).memory_disk().set_shortage(kind);
  }
  Task<void> end_shortage(Duration after) {
    co_await sleep_on(cluster().mount_node(0), after);
    set_shortage(Kind::kNone);
  }
  void restart_servers() {
    for (size_t i = 0; i < cluster().servers(); ++i) {
      kill(i);
      revive(i);
    }
    pass(3s);
  }
  void make_sealed(size_t bytes) {
    make("f", bytes);
    ASSERT_TRUE(soon([&] { return chunk_of("f").chunk.state == ChunkState::kSealed; }));
  }
  auto marked() { return std::ranges::count(chunk_of("f").chunk.pieces(), ReplicaState::kBad, &ReplicaRecord::state); }
};

TEST_F(Shortages, FailedReadsMarkNoCopy) {
  for (const Kind kind : {Kind::kDescriptors, Kind::kMemory}) {
    start_without_scrubs(3);
    make_sealed(200'000);
    restart_servers();
    set_shortage(kind);
    EXPECT_FALSE(read("f"));
    pass(6s);
    EXPECT_EQ(marked(), 0);
    set_shortage(Kind::kNone);
    expect_intact();
  }
}

TEST_F(Shortages, AReadWaitsForTheEndOfAShortOne) {
  start_without_scrubs(3);
  make_sealed(200'000);
  restart_servers();
  set_shortage(Kind::kDescriptors);
  cluster().mount_node(0).spawn(end_shortage(10s));
  EXPECT_TRUE(read("f"));
}

TEST_F(Shortages, AnIdleMasterKeepsRunning) {
  start({.mounts = 0});
  pass(10s);
  cluster().master().memory_disk().set_shortage(Kind::kMemory);
  pass(3s);
  cluster().master().memory_disk().set_shortage(Kind::kNone);
  ASSERT_EQ(cluster().fatal(), "");
  EXPECT_TRUE(user().ask(StatusRequest{}));
}

class MarkedCopy : public Shortages {
 protected:
  // Damages the last block of each copy or part. A second call undoes that.
  void flip_all() {
    for (size_t i = 0; i < cluster().servers(); ++i) {
      MemoryDisk& disk = cluster().server(i).memory_disk();
      if (flipped_.size() == i) {
        const std::string path = "/data/log/" + disk.list("/data/log").value().back();
        flipped_.emplace_back(path, read_file(disk, path).value().find_last_not_of('\0'));
      }
      ASSERT_TRUE(disk.flip_byte(flipped_[i].first, flipped_[i].second));
    }
  }
  void damage_all() {
    flip_all();
    for (size_t i = 0; i < cluster().servers(); ++i)
      ASSERT_FALSE(on_server(i, store(i).verify(stored_on(i).at(0).chunk, kAnyVersion, 0, kChunkSizeBytes)));
    ASSERT_TRUE(soon([&] { return std::cmp_equal(marked(), cluster().servers()); }));
  }

 private:
  std::vector<std::pair<std::string, uint64_t>> flipped_;
};

TEST_F(MarkedCopy, CountsAgainWhenItIsIntact) {
  start_without_scrubs(3);
  make_sealed(256 * kKiB);
  ASSERT_NO_FATAL_FAILURE(damage_all());
  pass(10s);
  flip_all();
  EXPECT_TRUE(soon([&] { return is_tidy(); }));
  expect_intact();
}

TEST_F(MarkedCopy, CountsAgainWhileTheOtherCopiesAreDown) {
  start_without_scrubs(3);
  make_sealed(256 * kKiB);
  kill(1);
  kill(2);
  flip_all();
  ASSERT_FALSE(on_server(0, store(0).verify(chunk_of("f").id, kAnyVersion, 0, kChunkSizeBytes)));
  pass(10s);
  ASSERT_EQ(marked(), 1);
  EXPECT_TRUE(on_mount<Payload>([&](FS& fs) { return read_range(fs, files_.at("f").inode, 0, 100); }));
  flip_all();
  EXPECT_TRUE(soon([&] { return chunk_of("f").chunk.redundancy().is_in_order(); }));
}

TEST_F(MarkedCopy, APartCountsAgainWhenItIsIntact) {
  start_without_scrubs(6);
  make("f", 512 * kKiB);
  ASSERT_NO_FATAL_FAILURE(code_all());
  ASSERT_NO_FATAL_FAILURE(damage_all());
  flip_all();
  EXPECT_TRUE(soon([&] { return is_tidy(); }));
  expect_intact();
}

TEST_F(MarkedCopy, StaysMarkedWithOneWrongChecksumButServesItsOtherBlocks) {
  start_without_scrubs(3);
  make_sealed(kMiB + 256 * kKiB);
  ASSERT_NO_FATAL_FAILURE(damage_all());
  restart_servers();
  const auto is_trusted = [&] { return machine().counters().lost == 0; };
  EXPECT_FALSE(cluster().simulator().run_until(is_trusted, 20s));
  const File& file = files_.at("f");
  const Result<Payload> head = on_mount<Payload>([&](FS& fs) { return read_range(fs, file.inode, 0, 100); });
  EXPECT_EQ(text_of(head.value_or(Payload())), file.content.substr(0, 100));
}

TEST_F(MarkedCopy, StaysMarkedWithAnotherVersionOrWithoutItsLastWrite) {
  start_without_scrubs(3);
  make_sealed(256 * kKiB);
  ASSERT_NO_FATAL_FAILURE(damage_all());
  const ChunkEntry entry = chunk_of("f");
  const auto replace = [&](size_t server, uint64_t version, uint64_t sequence) {
    ASSERT_TRUE(on_server(server, store(server).begin_install(entry.id, version, sequence, {})));
    ASSERT_TRUE(on_server(server, store(server).finish_install(entry.id, version, 100, Installed::kSealed)));
  };
  replace(0, entry.chunk.version, entry.chunk.sequence - 1);
  replace(1, entry.chunk.version + 1, entry.chunk.sequence);
  pass(30s);
  EXPECT_EQ(marked(), 3);
}

}  // namespace
}  // namespace cairn
