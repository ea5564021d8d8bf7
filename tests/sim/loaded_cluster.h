// A simulated cluster whose disks are the limit, with programs that keep them busy.
#pragma once

#include <gtest/gtest.h>
#include <vector>

#include "tests/sim/end_to_end.h"
#include "tests/sim/sim_files.h"
#include "tests/support/repetitions.h"

namespace cairn {

using namespace std::chrono_literals;

// They transfer slowly, so that a few seconds of load fit into memory.
inline constexpr DiskSpeed kSeekingDisk{.sync = 4ms, .bytes_per_second = 40'000'000, .seek = 8ms, .queues = true};
inline constexpr DiskSpeed kFlashDisk{.operation = 1ms, .sync = 1ms, .bytes_per_second = 40'000'000, .queues = true};

struct DiskSetup {
  const char* name;
  DiskSpeed speed;
  bool counts_as_hard_disk;
};

// Programs that run until the cluster ends.
class LoadedCluster {
 public:
  LoadedCluster(const DiskSetup& disks, size_t mounts) : cluster(5, options_for(disks, mounts)) {
    CHECK(cluster.start());
    auto write = [](FS& fs) { return write_file(fs, "old", Buffer::zeros(kOldBytes), true); };
    CHECK(cluster.run<Result<InodeId>>(0, write)->has_value());
    old_ = cluster.run<Result<Entry>>(0, [](FS& fs) { return fs.lookup(kRootInode, "old"); })->value().attributes.inode;
    cluster.simulator().run_for(3s);
    for (size_t i = 0; i < cluster.servers(); ++i) {
      cluster.server(i).memory_disk().set_speed(disks.speed);
      cluster.server(i).memory_disk().set_nothing_cached(true);
    }
  }

  void add_readers(size_t count) {
    for (size_t i = 0; i < count; ++i)
      cluster.mount_node(i % cluster.mounts()).spawn(read_at_random(cluster.file_system(i % cluster.mounts())));
  }
  void add_writers(size_t count, uint32_t bytes) {
    for (size_t i = 0; i < count; ++i)
      cluster.mount_node(i % cluster.mounts()).spawn(append_and_sync(cluster.file_system(i % cluster.mounts()), bytes));
  }
  // The calls per second that end in this time.
  double run_for(Duration time) {
    const uint64_t before = calls_;
    cluster.simulator().run_for(time);
    return static_cast<double>(calls_ - before) / (time / 1.0s);
  }
  // A chunk gets a new version when it loses a replica.
  size_t chunks_that_lost_a_replica() {
    const Result<std::vector<ChunkEntry>> chunks = cluster.master_server()->machine().chunks(ChunkId{}, 100'000);
    return static_cast<size_t>(
        std::ranges::count_if(*chunks, [](const ChunkEntry& one) { return one.chunk.version > 1; }));
  }

  SimCluster cluster;

 private:
  static constexpr uint64_t kOldBytes = 48 * kMiB;  // a stripe for each server

  static SimClusterOptions options_for(const DiskSetup& disks, size_t mounts) {
    // The mounts only keep the disks busy: none uses a file that another one changes.
    SimClusterOptions options{.masters = 1, .mounts = mounts};
    options.server.store.hard_disk = disks.counts_as_hard_disk;
    options.server.store.watched = true;
    options.server.store.cache_limit_bytes = kMiB;
    options.server.scrubber.bytes_per_second = 0;
    options.server.store.on_given_up = [](const GivenUpDisk& disk) { ADD_FAILURE() << disk.why; };
    return options;
  }
  bool count(const Result<void>& done) {
    EXPECT_TRUE(done) << done.error().message();
    ++calls_;
    return done.has_value();
  }
  Task<void> read_at_random(FS* fs) {
    const Result<FS::Opened> opened = co_await fs->open(old_, {.read = true});
    for (bool well = opened.has_value(); well;) {
      const uint64_t offset = cluster.simulator().random().below(kOldBytes / kBlockSizeBytes) * kBlockSizeBytes;
      const Result<Payload> data = co_await fs->read(opened->handle, offset, kBlockSizeBytes);
      well = count(data ? Result<void>() : data.error());
    }
    ADD_FAILURE() << "a reader has ended";
  }
  Task<void> append_and_sync(FS* fs, uint32_t bytes) {
    const Result<OpenFile> file = co_await make_open_file(*fs, std::to_string(++files_));
    const Buffer data = Buffer::copy_of(std::string(bytes, 'x'));
    for (uint64_t offset = 0; file; offset += bytes) {
      Result<void> done = co_await fs->write(file->handle, offset, data);
      if (done) done = co_await fs->fsync(file->handle, true);
      if (!count(done)) break;
    }
    ADD_FAILURE() << "a writer has ended";
  }

  InodeId old_;
  uint64_t calls_ = 0;
  uint64_t files_ = 0;
};

inline std::vector<DiskSetup> disk_setups() {
  std::vector<DiskSetup> all{
      {"Hard", kSeekingDisk, true}, {"HardInAVirtualMachine", kSeekingDisk, false}, {"Flash", kFlashDisk, false}};
  all.resize(sampled(size_t{1}, all.size()));
  return all;
}

}  // namespace cairn
