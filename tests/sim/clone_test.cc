// Files that share chunks, in a complete cluster: writing to one must not change the other, even if a server dies at
// that moment, and no unused chunks may remain.
#include <algorithm>
#include <chrono>
#include <gtest/gtest.h>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kSourceBytes = 2 * kMiB;

Task<Result<void>> write_filled_file(FS& fs, std::string name, char fill) {
  Result<OpenFile> file = co_await make_open_file(fs, name);
  if (!file) co_return file.error();
  Result<void> done;
  for (uint64_t at = 0; done && at < kSourceBytes; at += kMiB)
    done = co_await fs.write(file->handle, at, Buffer::copy_of(std::string(kMiB, fill)));
  co_await fs.release(file->handle);
  co_return done;
}

Task<Result<FS::Opened>> open_file(FS& fs, std::string name) {
  Result<Entry> entry = co_await fs.lookup(kRootInode, name);
  if (!entry) co_return entry.error();
  Result<FS::Opened> opened = co_await fs.open(entry->attributes.inode, {.read = true, .write = true});
  co_return opened;
}

Task<Result<uint64_t>> clone_file(FS& fs, std::string from, std::string to, bool wanted = true) {
  Result<OpenFile> target = co_await make_open_file(fs, to);
  if (!target) co_return target.error();
  Result<FS::Opened> source = co_await open_file(fs, from);
  if (!source) co_return source.error();
  Result<uint64_t> copied =
      co_await fs.copy_range(source->handle, 0, target->handle, 0, kSourceBytes, [=] { return wanted; });
  co_await fs.release(source->handle);
  co_await fs.release(target->handle);
  co_return copied;
}

Task<Result<void>> change(FS& fs, std::string name, uint64_t offset, std::string text) {
  Result<FS::Opened> opened = co_await open_file(fs, name);
  if (!opened) co_return opened.error();
  Result<void> done = co_await fs.write(opened->handle, offset, Buffer::copy_of(text));
  if (done) done = co_await fs.fsync(opened->handle, false);
  co_await fs.release(opened->handle);
  co_return done;
}

// The file's content as one byte per run of equal bytes.
Task<Result<std::string>> runs_of(FS& fs, std::string name) {
  Result<FS::Opened> opened = co_await open_file(fs, name);
  if (!opened) co_return opened.error();
  std::string runs;
  for (uint64_t at = 0; at < opened->attributes.size; at += kMiB) {
    Result<Payload> data = co_await fs.read(opened->handle, at, kMiB);
    if (!data) co_return data.error();
    for (char byte : flatten(*data).view()) {
      if (runs.empty() || runs.back() != byte) runs.push_back(byte);
    }
  }
  co_await fs.release(opened->handle);
  co_return runs;
}

class Clone : public testing::Test {
 protected:
  template <class T>
  static void expect_done(const std::optional<Result<T>>& done, const std::string& what) {
    ASSERT_TRUE(done.has_value()) << what << " did not end";
    ASSERT_TRUE(done->has_value()) << what << ": " << done->error().message();
  }
  static void make_both(SimCluster& cluster) {
    expect_done(cluster.run<Result<void>>(0, [](FS& fs) { return write_filled_file(fs, "a", 'a'); }), "write");
    auto cloned = cluster.run<Result<uint64_t>>(0, [](FS& fs) { return clone_file(fs, "a", "b"); });
    expect_done(cloned, "clone");
    EXPECT_EQ(**cloned, kSourceBytes);
    EXPECT_EQ(cluster.machine().counters().chunks, 1u) << "data was copied";
  }
  static void write(SimCluster& cluster, size_t mount, const std::string& name, uint64_t offset,
                    const std::string& text) {
    expect_done(cluster.run<Result<void>>(mount, [&](FS& fs) { return change(fs, name, offset, text); }), "change");
  }
  static void expect_runs(SimCluster& cluster, size_t mount, const std::string& name, const std::string& expected) {
    auto runs = cluster.run<Result<std::string>>(mount, [&](FS& fs) { return runs_of(fs, name); });
    expect_done(runs, "read");
    EXPECT_EQ(**runs, expected) << name << " on mount " << mount;
  }
  // Total of all chunkservers.
  static uint64_t chunks_held(SimCluster& cluster) {
    uint64_t chunks = 0;
    for (size_t i = 0; i < cluster.servers(); ++i)
      chunks += cluster.chunk_server(i)->store().space().chunks;
    return chunks;
  }
};

TEST_F(Clone, EachFileGoesItsOwnWayOnAllMounts) {
  SimCluster cluster(41, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  make_both(cluster);
  expect_runs(cluster, 1, "b", "a");
  write(cluster, 0, "a", 5, "x");
  write(cluster, 1, "b", 7, "y");
  for (size_t mount : {0, 1}) {
    expect_runs(cluster, mount, "a", "axa");
    expect_runs(cluster, mount, "b", "aya");
  }
}

TEST_F(Clone, TheFirstWriteNeedsOneOrderPerReplica) {
  SimCluster cluster(45, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  make_both(cluster);
  const auto orders = [&cluster] {
    double count = 0;
    for (const char* method : {"clone_chunk", "seal_chunk", "raise_version"})
      count += cluster.server(0).metrics().counter("cairn_rpc_server_requests_total", "", {{"method", method}}).value();
    return count;
  };
  const double before = orders();
  write(cluster, 0, "b", 7, "y");
  EXPECT_EQ(orders(), before + 1);
  expect_runs(cluster, 1, "a", "a");
  expect_runs(cluster, 1, "b", "aya");
}

// The audit took the finished copies for garbage. Found by `cairn_sim --copies --seed 3002`.
TEST_F(Clone, ItsCopiesAreKeptWhileTheLeaderWaitsForADiskThatHangs) {
  SimClusterOptions options{.mounts = 2};
  options.master.chunks.audit_period_ms = 1000;
  options.master.delete_grace = 2s;
  SimCluster cluster(42, options);
  ASSERT_TRUE(cluster.start());
  make_both(cluster);
  cluster.hang_disk(0, 0, 15s);
  write(cluster, 0, "b", 7, "y");
  expect_runs(cluster, 1, "b", "aya");
}

TEST_F(Clone, APrivateCopyNeedsNoMoreCopiesThanItsGoal) {
  SimCluster cluster(44, {});
  ASSERT_TRUE(cluster.start());
  expect_done(cluster.run<Result<void>>(0, [](FS& fs) { return write_filled_file(fs, "a", 'a'); }), "write");
  ColdUser user(cluster);
  ASSERT_TRUE(user.set_goal({.inode = kRootInode, .goal = 1}));
  expect_done(cluster.run<Result<uint64_t>>(0, [](FS& fs) { return clone_file(fs, "a", "b"); }), "clone");
  write(cluster, 0, "b", 7, "y");
  const auto chunks = cluster.master_server()->machine().chunks(ChunkId(), 100);
  std::multiset<int> minimums;
  for (const ChunkEntry& entry : *chunks) {
    if (entry.chunk.length == kSourceBytes) minimums.insert(entry.chunk.min_copies);
  }
  EXPECT_EQ(minimums, (std::multiset{1, 2}));
}

TEST_F(Clone, WhoWasLetGoChangesNothingAnyMore) {
  SimCluster cluster(43, {});
  ASSERT_TRUE(cluster.start());
  expect_done(cluster.run<Result<void>>(0, [](FS& fs) { return write_filled_file(fs, "a", 'a'); }), "write");
  auto cloned = cluster.run<Result<uint64_t>>(0, [](FS& fs) { return clone_file(fs, "a", "b", false); });
  ASSERT_TRUE(cloned.has_value());
  EXPECT_TRUE(cloned->failed_with(ErrorCode::kInterrupted));
  expect_runs(cluster, 0, "b", "");
}

TEST_F(Clone, AWriterWithoutEnoughServersGetsItsCopyElsewhere) {
  SimCluster cluster(42, {.chunkservers = 4});
  ASSERT_TRUE(cluster.start());
  make_both(cluster);
  const std::vector<ChunkEntry> chunks = *cluster.master_server()->machine().chunks(ChunkId{}, 10);
  auto shared = std::ranges::find_if(chunks, [](const ChunkEntry& entry) { return entry.chunk.shared; });
  ASSERT_NE(shared, chunks.end());
  int killed = 0;
  for (size_t i = 0; i < cluster.servers() && killed < 2; ++i) {
    if (shared->chunk.replica_on(cluster.chunk_server(i)->server()) == nullptr) continue;
    cluster.server(i).crash(Crash::kProcess);
    ++killed;
  }
  write(cluster, 0, "b", 5, "x");
  expect_runs(cluster, 0, "a", "a");
  expect_runs(cluster, 0, "b", "axa");
}

// Leaves less free space than the server's reserve.
void fill_disk(SimNode& server) {
  Result<DiskSpace> space = server.memory_disk().space("/");
  ASSERT_TRUE(space);
  server.memory_disk().set_capacity(space->total_bytes - space->free_bytes + 128 * kMiB);
}

TEST_F(Clone, AWriterWhoseServersAreFullGetsItsCopyElsewhere) {
  SimCluster cluster(43, {.chunkservers = 5});
  ASSERT_TRUE(cluster.start());
  make_both(cluster);
  const std::vector<ChunkEntry> chunks = *cluster.master_server()->machine().chunks(ChunkId{}, 10);
  auto shared = std::ranges::find_if(chunks, [](const ChunkEntry& entry) { return entry.chunk.shared; });
  ASSERT_NE(shared, chunks.end());
  for (size_t i = 0; i < cluster.servers(); ++i) {
    if (shared->chunk.replica_on(cluster.chunk_server(i)->server()) != nullptr) fill_disk(cluster.server(i));
  }
  cluster.simulator().run_for(3s);  // until the master has received the next heartbeats
  write(cluster, 0, "b", 5, "x");
  expect_runs(cluster, 0, "a", "a");
  expect_runs(cluster, 0, "b", "axa");
}

TEST_F(Clone, WhereNoServerHasRoomTheWriterIsToldAndBothFilesStayAsTheyAre) {
  SimCluster cluster(44, {.chunkservers = 4});
  ASSERT_TRUE(cluster.start());
  make_both(cluster);
  for (size_t i = 0; i < cluster.servers(); ++i)
    fill_disk(cluster.server(i));
  cluster.simulator().run_for(3s);
  auto written = cluster.run<Result<void>>(0, [](FS& fs) { return change(fs, "b", 5, "x"); });
  ASSERT_TRUE(written.has_value()) << "it does not end";
  EXPECT_TRUE(written->failed_with(ErrorCode::kNoSpace)) << (*written ? "it succeeded" : written->error().message());
  expect_runs(cluster, 0, "a", "a");
  expect_runs(cluster, 0, "b", "a");
}

// The parameter spreads the crashes over the whole first write to a file that shares its chunk (20 ms). The master
// dies, or a chunkserver.
class CloneCrash : public Clone, public testing::WithParamInterface<int> {};

TEST_P(CloneCrash, NothingIsLostAndNothingIsLeftBehind) {
  SimClusterOptions options;
  options.simulator.latency_max = 1ms;
  options.master.chunks.audit_period_ms = 60'000;  // finds the clones that a dead master did not log
  SimCluster cluster(50 + static_cast<uint64_t>(GetParam()), options);
  ASSERT_TRUE(cluster.start());
  make_both(cluster);
  cluster.simulator().run_for(1s);
  const Duration moment = GetParam() / 2 * 2500us;
  SimNode& dies = GetParam() % 2 == 0 ? cluster.master() : cluster.server(static_cast<size_t>(GetParam()) % 3);
  cluster.simulator().after(moment, [&] { dies.crash(Crash::kPower); });
  cluster.simulator().after(moment + 500ms, [&] {
    if (&dies == &cluster.master()) cluster.start_master();
    for (size_t i = 0; i < cluster.servers(); ++i) {
      if (&dies == &cluster.server(i)) cluster.start_server(i);
    }
  });
  write(cluster, 0, "b", 5, "x");
  expect_runs(cluster, 0, "a", "a");
  expect_runs(cluster, 0, "b", "axa");
  cluster.simulator().run_for(150s);  // repaired, and unused clones are deleted
  EXPECT_EQ(cluster.master_server()->machine().counters().healthy, 2u);
  EXPECT_EQ(cluster.master_server()->machine().counters().garbage, 0u);
  EXPECT_EQ(chunks_held(cluster), 6u);
}

INSTANTIATE_TEST_SUITE_P(Moments, CloneCrash, testing::Range(0, 16));

}  // namespace
}  // namespace cairn
