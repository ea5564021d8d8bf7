// Chunks that share blocks keep sharing them when repair, a drain or rebalancing copies them to another chunkserver.
#include <gtest/gtest.h>
#include <map>
#include <set>
#include <string>

#include "common/base/units.h"
#include "tests/sim/repair_fixture.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr uint32_t kFileBytes = 2 * kMiB;
constexpr uint32_t kChangeBytes = 68 * kKiB;  // too long to be stored inline
constexpr uint32_t kGenerations = 20;
constexpr double kFamilyBytes = kFileBytes + kGenerations * kChangeBytes;

Task<Result<void>> write_durably(FS& fs, FS::HandleId handle, uint64_t offset, std::string text) {
  Result<void> done = co_await fs.write(handle, offset, Buffer::copy_of(text));
  if (done) done = co_await fs.fsync(handle, false);
  co_return done;
}

class Sharing : public RepairFixture {
 protected:
  void start(SimClusterOptions options, uint8_t goal = 3, uint64_t seed = 71) {
    options.master.chunks.repair_delay_ms = 15'000;
    cluster_.emplace(seed, options);
    ASSERT_TRUE(cluster_->start());
    run<void>([&](FS&) { return set_goal_of_root(cluster_->mount_node(0), goal); });
  }
  template <class T>
  T run(std::function<Task<Result<T>>(FS&)> operation) {
    return cluster_->run<Result<T>>(0, std::move(operation)).value().value();
  }
  OpenFile clone(OpenFile from, const std::string& name) {
    OpenFile to = run<OpenFile>([&](FS& fs) { return make_open_file(fs, name); });
    run<uint64_t>([&](FS& fs) { return fs.copy_range(from.handle, 0, to.handle, 0, kFileBytes, [] { return true; }); });
    return to;
  }
  // Each generation clones the current file. With `chain`, the clone is written next; otherwise the original.
  // Returns the file that was written last.
  OpenFile make_family(bool chain = false) {
    OpenFile current = run<OpenFile>([](FS& fs) { return make_open_file(fs, "0"); });
    std::string content(kFileBytes, '.');
    for (uint32_t at = 0; at < kFileBytes; at += kMiB)
      run<void>([&](FS& fs) { return write_durably(fs, current.handle, at, content.substr(at, kMiB)); });
    for (uint32_t i = 1; i <= kGenerations; ++i) {
      OpenFile kept = clone(current, std::to_string(i));
      if (chain) std::swap(current, kept);
      contents_[kept.inode] = content;
      const std::string change(kChangeBytes, static_cast<char>('a' + i));
      content.replace(i * kChangeBytes, kChangeBytes, change);
      run<void>([&](FS& fs) { return write_durably(fs, current.handle, i * kChangeBytes, change); });
    }
    contents_[current.inode] = content;
    cluster_->simulator().run_for(5s);
    return current;
  }
  ChunkEntry chunk_of(InodeId inode) {
    FileChunk part = cluster_->master_server()->machine().layout(inode, 0, 1, ReadMode::kMayBlock)->at(0);
    return {part.id, part.chunk};
  }
  // The numbers of the servers with a member of the family.
  std::set<size_t> holders() {
    std::set<size_t> found;
    for (const auto& [inode, content] : contents_) {
      for (size_t i = 0; i < cluster_->servers(); ++i) {
        ChunkServer* server = cluster_->chunk_server(i);
        if (server && chunk_of(inode).chunk.replica_on(server->server())) found.insert(i);
      }
    }
    return found;
  }
  double fetched_bytes() {
    double bytes = 0;
    for (size_t i = 0; i < cluster_->servers(); ++i) {
      if (cluster_->chunk_server(i))
        bytes += cluster_->server(i).metrics().counter("cairn_chunkserver_copied_bytes_total", "").value();
    }
    return bytes;
  }
  // Stops the servers that had the family at first, so that only the copies can be read.
  void expect_intact_without(const std::set<size_t>& servers) {
    for (size_t i : servers) {
      if (cluster_->chunk_server(i)) cluster_->server(i).crash(Crash::kProcess);
    }
    cluster_->mount_node(0).crash(Crash::kProcess);
    cluster_->start_mount(0);
    ASSERT_TRUE(cluster_->wait_for_mount(0));
    for (const auto& [inode, content] : contents_) {
      for (uint32_t at = 0; at < kFileBytes; at += kMiB) {
        Payload data = run<Payload>([&](FS& fs) { return read_range(fs, inode, at, kMiB); });
        EXPECT_TRUE(flatten(data).view() == content.substr(at, kMiB)) << "inode " << inode.value;
      }
    }
  }
  void expect_repair_to_keep_sharing() {
    const std::set<size_t> before = holders();
    lose_server(*cluster_, *before.begin());
    cluster_->simulator().run_for(60s);
    EXPECT_EQ(short_of(*cluster_, 3), 0u);
    EXPECT_EQ(holders().size(), 3u);
    EXPECT_LE(fetched_bytes(), kFamilyBytes);
    expect_intact_without(before);
  }
  // Puts the family and smaller files on one server, and then adds another one.
  void rebalance(bool all_shared) {
    SimClusterOptions options{.chunkservers = 2, .chunkserver_disk_bytes = 256 * kMiB};
    options.server.store.reserve_bytes = kMiB;
    start(options, 1);
    cluster_->server(1).crash(Crash::kProcess);
    cluster_->simulator().run_for(5s);
    const OpenFile current = make_family();
    if (all_shared) clone(current, "last");
    run<void>([&](FS& fs) { return close_file(fs, current.handle); });
    for (int i = 0; i < 60; ++i)
      write(*cluster_, "small" + std::to_string(i), kMiB);
    ASSERT_EQ(holders(), std::set<size_t>{0});
    cluster_->start_server(1);
    cluster_->simulator().run_for(60s);
    ASSERT_GT(fetched_bytes(), 10.0 * kMiB);
  }

  std::optional<SimCluster> cluster_;
  std::map<InodeId, std::string> contents_;
};

TEST_F(Sharing, RepairCopiesTheVersionsOfAFileToOneServerAndEachBlockOnce) {
  start({.chunkservers = 7});
  make_family();
  expect_repair_to_keep_sharing();
}

TEST_F(Sharing, RepairDoesTheSameForClonesOfClones) {
  // Relatives are found by samples. In about one of twenty orders, one clone is copied whole.
  start({.chunkservers = 7}, 3, 1);
  make_family(/*chain=*/true);
  expect_repair_to_keep_sharing();
}

class SharingWithFaults : public Sharing, public testing::WithParamInterface<uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, SharingWithFaults, testing::Range<uint64_t>(1, sampled(3, 9)));

TEST_P(SharingWithFaults, CopiesAreRightIfTheFileIsWrittenAndTheTargetLosesPower) {
  start({.chunkservers = 4}, 3, GetParam());
  const OpenFile current = make_family();
  const std::set<size_t> before = holders();
  size_t target = 0;
  while (before.contains(target))
    ++target;
  const ServerId drained = cluster_->chunk_server(*before.begin())->server();
  ask(*cluster_, "master:9400", CareForServerRequest{.server = drained, .care = ServerCare::kDrain});
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return fetched_bytes() > 0; }, 60s));
  for (uint32_t i = 0; i < 40; ++i) {
    const std::string change(5000, static_cast<char>('A' + i));
    contents_[current.inode].replace(i * 50'000, change.size(), change);
    run<void>([&](FS& fs) { return write_durably(fs, current.handle, i * 50'000, change); });
    if (i != 3 * GetParam()) continue;
    cluster_->server(target).crash(Crash::kPower);
    cluster_->start_server(target);
  }
  run<void>([&](FS& fs) { return close_file(fs, current.handle); });
  cluster_->simulator().run_for(120s);
  EXPECT_FALSE(holders().contains(*before.begin()));
  EXPECT_LE(fetched_bytes(), 3 * kFamilyBytes) << "since the restart; without sharing it is 12 times";
  expect_intact_without(before);
}

TEST_F(Sharing, ADrainMovesTheOnlyCopiesTogether) {
  start({.chunkservers = 5}, 1);
  const OpenFile current = make_family();
  run<void>([&](FS& fs) { return close_file(fs, current.handle); });
  const std::set<size_t> before = holders();
  const ServerId drained = cluster_->chunk_server(*before.begin())->server();
  ask(*cluster_, "master:9400", CareForServerRequest{.server = drained, .care = ServerCare::kDrain});
  cluster_->simulator().run_for(60s);
  EXPECT_EQ(holders().size(), 1u);
  EXPECT_LE(fetched_bytes(), kFamilyBytes);
  expect_intact_without(before);
}

TEST_F(Sharing, RebalancingMovesSharedChunksLast) {
  rebalance(/*all_shared=*/true);
  EXPECT_EQ(holders(), std::set<size_t>{0});
}

TEST_F(Sharing, RebalancingMovesTheOlderVersionsWithAFilesCurrentChunk) {
  rebalance(/*all_shared=*/false);
  EXPECT_EQ(holders(), std::set<size_t>{1});
  expect_intact_without({0});
}

}  // namespace
}  // namespace cairn
