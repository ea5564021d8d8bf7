// A cluster behind a long and wide link: read-ahead, windows, round trips and the disk cache.
#include <gtest/gtest.h>
#include <map>

#include "tests/sim/end_to_end.h"
#include "tests/sim/sim_files.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Reads [from, to) in pieces, one at a time, as a program with O_DIRECT does.
Task<Result<void>> read_in_pieces(FS& fs, FS::HandleId handle, uint64_t from, uint64_t to) {
  for (; from < to; from += kMiB) {
    const Result<Payload> data = co_await fs.read(handle, from, kMiB);
    if (!data) co_return data.error();
  }
  co_return Result<void>();
}

Task<Result<void>> write_in_pieces(FS& fs, FS::HandleId handle, uint64_t from, uint64_t to) {
  const Buffer data = Buffer::zeros(kMiB);
  for (; from < to; from += kMiB) {
    const Result<void> written = co_await fs.write(handle, from, data);
    if (!written) co_return written;
  }
  co_return Result<void>();
}

// Returns the number of directories.
Task<Result<int>> walk_tree(FS& fs, InodeId directory) {
  const Result<FS::Listing> listing = co_await fs.read_directory(directory, 0, 1000, true);
  if (!listing) co_return listing.error();
  int directories = 1;
  for (const DirectoryEntry& entry : listing->entries) {
    const Result<int> below = co_await walk_tree(fs, entry.inode);
    if (!below) co_return below;
    directories += *below;
  }
  co_return directories;
}

void copy_files(Disk& from, Disk& to, const std::string& folder) {
  const std::vector<std::string> names = from.list(folder).value();
  for (const std::string& name : names) {
    const std::string path = folder + "/" + name;
    CHECK(to.remove_tree(path).has_value());
    if (from.list(path)) {
      CHECK(to.make_folder(path).has_value());
      copy_files(from, to, path);
    } else {
      CHECK(write_file(to, path, read_file(from, path).value()).has_value());
    }
  }
}

class FastNetwork : public testing::Test {
 protected:
  static constexpr size_t kWriting = 0;
  static constexpr size_t kReading = 1;
  static constexpr Duration kRoundTrip = 20ms;

  void start(ClientOptions client = {}, uint64_t seed = 5) {
    client.names_local = true;
    const SimOptions network{.latency_min = kRoundTrip / 2,
                             .latency_max = kRoundTrip / 2 + 10us,
                             .window_bytes = 64 * kMiB,
                             .delays_some = false};
    cluster_.emplace(
        seed, SimClusterOptions{.masters = masters_, .mounts = 2, .simulator = network, .client = std::move(client)});
    CHECK(cluster_->start());
    sim().run_for(1s);
  }
  void start_with_cache(uint64_t bytes = 64 * kMiB) { start({.disk_cache = {.folder = "/cache", .bytes = bytes}}); }
  Simulator& sim() { return cluster_->simulator(); }
  FS& fs(size_t mount) { return *cluster_->file_system(mount); }

  template <class T>
  T must(size_t mount, Task<Result<T>> call) {
    auto result = cluster_->run<Result<T>>(mount, [&call](FS&) { return std::move(call); });
    CHECK(result && *result);
    if constexpr (!std::is_void_v<T>) return std::move(**result);
  }
  template <class Work>
  double round_trips(Work work) {
    const TimePoint began = sim().now();
    work();
    return (sim().now() - began) * 1.0 / kRoundTrip;
  }
  InodeId make(const std::string& name, Buffer data) {
    return must(kWriting, write_file(fs(kWriting), name, data, true));
  }
  FS::HandleId open(InodeId file) { return must(kReading, fs(kReading).open(file, {.read = true})).handle; }
  std::string read(const std::string& name) { return text_of(must(kReading, read_file_of(fs(kReading), name))); }
  std::string read_at(FS::HandleId handle, uint64_t offset) {
    return text_of(must(kReading, fs(kReading).read(handle, offset, 3)));
  }
  // Leaves the file open, with the data synced.
  void change(InodeId file, uint64_t offset, std::string_view text) {
    const FS::HandleId handle = must(kWriting, fs(kWriting).open(file, {.write = true})).handle;
    must(kWriting, fs(kWriting).write(handle, offset, Buffer::copy_of(text)));
    must(kWriting, fs(kWriting).fsync(handle, true));
  }
  uint64_t served_bytes() {
    double bytes = 0;
    for (size_t i = 0; i < cluster_->servers(); ++i)
      bytes += cluster_->server(i).metrics().counter("cairn_chunkserver_read_bytes_total", "").value();
    return static_cast<uint64_t>(bytes);
  }
  void remount(size_t mount = kReading) {
    sim().run_for(1s);
    cluster_->mount_node(mount).crash(Crash::kProcess);
    cluster_->mount_node(mount).start();
    CHECK(sim().run_until([this, mount] { return cluster_->file_system(mount) != nullptr; }, 30s));
    sim().run_for(15s);  // the old session ends
  }

  // Stops all machines, calls `visit` with each server's disk, and starts them again.
  template <class Visit>
  void while_stopped(Visit visit) {
    sim().run_for(1s);
    std::vector<SimNode*> nodes;
    for (size_t i = 0; i < cluster_->masters(); ++i)
      nodes.push_back(&cluster_->master(i));
    for (size_t i = 0; i < cluster_->servers(); ++i)
      nodes.push_back(&cluster_->server(i));
    for (size_t i = 0; i < nodes.size(); ++i) {
      nodes[i]->crash(Crash::kProcess);
      visit(i, nodes[i]->memory_disk());
    }
    for (const size_t mount : {kWriting, kReading}) {
      nodes.push_back(&cluster_->mount_node(mount));
      nodes.back()->crash(Crash::kProcess);
    }
    for (SimNode* node : nodes)
      node->start();
    CHECK(cluster_->wait_for_mount(kWriting) && cluster_->wait_for_mount(kReading));
    sim().run_for(15s);  // the old sessions end
  }

  // Copies the cluster. Then twice: restores it, changes "file" by the same calls, and reads it through the cache.
  template <class Check>
  void write_twice_from_one_copy(InodeId file, Check check) {
    std::map<size_t, MemoryDisk> copies;
    while_stopped([&](size_t server, MemoryDisk& disk) { copy_files(disk, copies[server], ""); });
    for (const std::string text : {"two", "six"}) {
      while_stopped([&](size_t server, MemoryDisk& disk) { copy_files(copies[server], disk, ""); });
      change(file, 0, text);
      remount(kWriting);  // the chunk is sealed
      check();
      const uint64_t before = served_bytes();
      EXPECT_EQ(read("file"), text);
      EXPECT_EQ(read("file"), text);
      EXPECT_EQ(served_bytes(), before + text.size());
    }
  }

  // Scenes that count a mount's round trips use one, because the simulator would put the long link between masters,
  // too.
  size_t masters_ = 3;
  std::optional<SimCluster> cluster_;
};

TEST_F(FastNetwork, AStreamMovesAbout32MiBPerRoundTrip) {
  if (only_samples()) GTEST_SKIP() << "other cases move smaller streams";
  masters_ = 1;
  start({}, 2);
  const OpenFile file = must(kWriting, make_open_file(fs(kWriting), "large"));
  must(kWriting, write_in_pieces(fs(kWriting), file.handle, 0, 192 * kMiB));
  must(kWriting, fs(kWriting).fsync(file.handle, false));
  const double writing = round_trips([&] {
    must(kWriting, write_in_pieces(fs(kWriting), file.handle, 192 * kMiB, 416 * kMiB));
    must(kWriting, fs(kWriting).flush(file.handle));
  });
  must(kWriting, fs(kWriting).fsync(file.handle, false));
  const FS::HandleId handle = open(file.inode);
  must(kReading, read_in_pieces(fs(kReading), handle, 0, 128 * kMiB));
  const double reading =
      round_trips([&] { must(kReading, read_in_pieces(fs(kReading), handle, 128 * kMiB, 416 * kMiB)); });
  RecordProperty("mib_per_round_trip", fmt::format("write {:.0f}, read {:.0f}", 224 / writing, 288 / reading));
  EXPECT_GE(224 / writing, 27);  // seven round trips or eight, depending on the order of events
  EXPECT_GE(288 / reading, 32);
  EXPECT_EQ(served_bytes(), 416 * kMiB);
}

TEST_F(FastNetwork, ReadAheadStaysWithinTheMountsLimit) {
  start({.read_ahead_bytes = 8 * kMiB});
  const InodeId file = make("large", Buffer::zeros(40 * kMiB));
  must(kReading, read_in_pieces(fs(kReading), open(file), 0, 10 * kMiB));
  sim().run_for(1s);
  EXPECT_GT(served_bytes(), 11 * kMiB);
  EXPECT_LE(served_bytes(), 18 * kMiB);
}

TEST_F(FastNetwork, ReadingColumnsOrTheStartFetchesLessThanTwiceAsMuch) {
  start();
  const FS::HandleId handle = open(make("table", Buffer::zeros(60 * kMiB)));
  for (const uint64_t column : {3 * kMiB, 8 * kMiB}) {
    const uint64_t before = served_bytes();
    for (uint64_t group = 0; group < 3; ++group) {
      must(kReading, read_in_pieces(fs(kReading), handle, group * 20 * kMiB, group * 20 * kMiB + column));
      sim().run_for(1s);
      EXPECT_LT(served_bytes() - before, 2 * (group + 1) * column);
    }
    sim().run_for(20s);  // fetched data is dropped
  }
}

TEST_F(FastNetwork, DataThatWasReadAheadEndsWithAnyWrite) {
  start();
  const InodeId file = make("large", Buffer::zeros(12 * kMiB));
  const FS::HandleId handle = open(file);
  must(kReading, read_in_pieces(fs(kReading), handle, 0, 4 * kMiB));
  sim().run_for(1s);
  ASSERT_GE(served_bytes(), 6 * kMiB);
  change(file, 4 * kMiB, "new");
  EXPECT_EQ(read_at(handle, 4 * kMiB), "new");

  must(kReading, read_in_pieces(fs(kReading), handle, 0, 4 * kMiB));
  const FS::HandleId own = must(kReading, fs(kReading).open(file, {.write = true})).handle;
  must(kReading, fs(kReading).write(own, 5 * kMiB + 1, Buffer::copy_of("wn")));
  EXPECT_EQ(read_at(handle, 5 * kMiB), std::string("\0wn", 3));
}

TEST_F(FastNetwork, WalkingATreeTakesHalfARoundTripPerDirectory) {
  masters_ = 1;
  start();
  std::vector<InodeId> directories{kRootInode};
  for (size_t i = 0; i < 84; ++i) {
    const Entry made = must(kWriting, fs(kWriting).make_directory(directories[i / 4], std::to_string(i), 0755, {}));
    directories.push_back(made.attributes.inode);
  }
  sim().run_for(70s);  // the writer lowers its leases
  must(kReading, fs(kReading).get_attributes(kRootInode));
  EXPECT_LE(round_trips([&] { EXPECT_EQ(must(kReading, walk_tree(fs(kReading), kRootInode)), 85); }), 0.5 * 85);
}

TEST_F(FastNetwork, SmallFilesInAnyOrderAreFetchedTogether) {
  start();
  for (uint8_t i = 0; i < 50; ++i)
    make(std::to_string(i), pattern(5000, i));
  sim().run_for(70s);
  for (uint8_t i = 0; i < 50; ++i) {
    const auto file = static_cast<uint8_t>(i * 17 % 50);
    EXPECT_TRUE(read(std::to_string(file)) == pattern(5000, file).view());
    if (i == 9) sim().run_for(200ms);
    if (i == 9) EXPECT_GE(served_bytes(), 50 * 5000U);
  }
  EXPECT_LE(served_bytes(), 55 * 5000U);
}

TEST_F(FastNetwork, ASyncedMiBTakesOneRoundTrip) {
  masters_ = 1;
  start();
  const OpenFile file = must(kWriting, make_open_file(fs(kWriting), "log"));
  const double trips = round_trips([&] {
    for (uint64_t i = 0; i < 60; ++i) {
      must(kWriting, write_in_pieces(fs(kWriting), file.handle, i * kMiB, (i + 1) * kMiB));
      must(kWriting, fs(kWriting).fsync(file.handle, false));
    }
  });
  EXPECT_LE(trips / 60, 1.5);
}

// ---------------------------------------------------------------- the disk cache

TEST_F(FastNetwork, CachedFilesAreNotFetchedAgainAfterARemount) {
  start_with_cache();
  const Buffer data = pattern(3 * kMiB + 5, 1);
  make("file", data);
  sim().run_for(1s);
  EXPECT_TRUE(read("file") == data.view());
  remount();
  const uint64_t before = served_bytes();
  EXPECT_TRUE(read("file") == data.view());
  EXPECT_EQ(served_bytes(), before);
}

TEST_F(FastNetwork, TheCacheSurvivesRestartsButNotWhatARestoreDiscards) {
  start_with_cache();
  make("kept", Buffer::copy_of("kept"));
  const InodeId file = make("file", Buffer::copy_of("one"));
  sim().run_for(1s);
  EXPECT_EQ(read("kept"), "kept");
  write_twice_from_one_copy(file, [this] {
    const uint64_t before = served_bytes();
    EXPECT_EQ(read("kept"), "kept");
    EXPECT_EQ(served_bytes(), before);
  });
}

TEST_F(FastNetwork, ARestoreAlsoDiscardsWhatWasWrittenBeforeTheFirstUseOfACache) {
  start_with_cache();
  write_twice_from_one_copy(make("file", Buffer::copy_of("one")), [] {});
}

TEST_F(FastNetwork, AScanWithPausesEvictsNothingButASecondOneDoes) {
  start_with_cache(16 * kMiB);
  make("set", pattern(15 * kMiB, 1));
  const FS::HandleId scanned = open(make("scanned", pattern(12 * kMiB, 2)));
  auto fetched_for = [this](const std::string& name) {
    sim().run_for(20s);
    const uint64_t before = served_bytes();
    read(name);
    return served_bytes() - before;
  };
  auto scan = [&] {
    for (const uint64_t from : {0 * kMiB, 6 * kMiB}) {
      sim().run_for(20s);  // fetched data is dropped
      must(kReading, read_in_pieces(fs(kReading), scanned, from, from + 6 * kMiB));
    }
  };
  fetched_for("set");
  scan();
  EXPECT_EQ(fetched_for("set"), 0U);
  scan();
  scan();
  EXPECT_EQ(fetched_for("scanned"), 0U);
}

TEST_F(FastNetwork, AFailedCacheDoesNotMultiplySmallReads) {
  start_with_cache();
  make("first", Buffer::copy_of("text"));
  const FS::HandleId handle = open(make("file", pattern(4 * kMiB, 1)));
  sim().run_for(1s);
  EXPECT_EQ(read("first"), "text");
  MemoryDisk& disk = cluster_->mount_node(kReading).memory_disk();
  auto fetched_for_small_reads = [&] {
    const uint64_t before = served_bytes();
    for (uint64_t i = 1; i <= 40; ++i)
      read_at(handle, i * 1'000'003 % (4 * kMiB));
    return served_bytes() - before;
  };
  disk.fail_after(0);
  EXPECT_LT(fetched_for_small_reads(), 3 * kMiB);
  disk.heal();
  sim().run_for(40s);
  fetched_for_small_reads();
  EXPECT_EQ(fetched_for_small_reads(), 0U);
}

TEST_F(FastNetwork, TheCacheShowsWhatADeadWriterHasSynced) {
  start_with_cache();
  const InodeId file = make("file", Buffer::copy_of("one"));
  sim().run_for(1s);
  EXPECT_EQ(read("file"), "one");
  change(file, 0, "two");
  EXPECT_EQ(read("file"), "two");
  change(file, 0, "six");
  cluster_->mount_node(kWriting).crash(Crash::kPower);
  remount();
  EXPECT_EQ(read("file"), "six");
}

TEST_F(FastNetwork, AFailingOrSlowCacheDiskOnlyCostsTime) {
  start_with_cache();
  make("file", Buffer::copy_of("text"));
  sim().run_for(1s);
  EXPECT_EQ(read("file"), "text");
  sim().run_for(1s);
  MemoryDisk& disk = cluster_->mount_node(kReading).memory_disk();
  disk.fail_after(0);
  EXPECT_EQ(read("file"), "text");
  disk.heal();
  disk.set_speed({.operation = 60s});
  EXPECT_LE(round_trips([&] { EXPECT_EQ(read("file"), "text"); }), 3s / kRoundTrip);
  EXPECT_LE(round_trips([&] { EXPECT_EQ(read("file"), "text"); }), 5);
}

}  // namespace
}  // namespace cairn
