// A simulated cluster with small disks, and ways to fill them.
#pragma once

#include <gtest/gtest.h>
#include <string>

#include "common/base/units.h"
#include "master/placement/choose.h"
#include "tests/sim/repair_fixture.h"
#include "tests/support/random_text.h"

namespace cairn {

// The content of the test files at `offset`. It is incompressible, because the chunkservers' LevelDB compresses.
inline std::string content_at(uint64_t offset, size_t bytes) {
  return random_text(bytes, /*seed=*/0, offset);
}

inline Task<Result<void>> write_synced_at(FS& fs, FS::HandleId handle, uint64_t offset, size_t bytes) {
  Result<void> done;
  for (size_t at = 0; done && at < bytes; at += kMiB)
    done = co_await fs.write(handle, offset + at, Buffer::copy_of(content_at(offset + at, std::min(bytes - at, kMiB))));
  if (done) done = co_await fs.fsync(handle, false);
  co_return done;
}

inline Task<Result<void>> write_new_file(FS& fs, std::string name, size_t bytes) {
  Result<OpenFile> file = co_await make_open_file(fs, std::move(name));
  if (!file) co_return file.error();
  Result<void> done = co_await write_synced_at(fs, file->handle, 0, bytes);
  co_await fs.release(file->handle);
  co_return done;
}

inline constexpr uint64_t kReserve = 32 * kMiB;  // per server

class FullCluster : public RepairFixture {
 protected:
  static SimClusterOptions small_disks(size_t servers, uint64_t bytes) {
    SimClusterOptions options{.chunkservers = servers, .chunkserver_disk_bytes = bytes};
    options.server.store.reserve_bytes = kReserve;
    return options;
  }
  static ErrorCode code_of(const std::optional<Result<void>>& done) {
    if (!done) return ErrorCode::kTimeout;
    return *done ? ErrorCode{} : done->code();
  }
  ErrorCode try_to_write(SimCluster& cluster, const std::string& name, size_t bytes) {
    return code_of(cluster.run<Result<void>>(0, [&](FS& fs) { return write_new_file(fs, name, bytes); }));
  }
  uint64_t free_in_df(SimCluster& cluster) {
    auto space = cluster.run<Result<StatFsReply>>(0, [](FS& fs) { return fs.stat_fs(kRootInode); });
    EXPECT_TRUE(space && *space);
    return space && *space ? (*space)->free_bytes : 0;
  }
  static uint64_t highest_version(SimCluster& cluster) {
    uint64_t highest = 0;
    for (const ChunkEntry& entry : *cluster.master_server()->machine().chunks(ChunkId{}, 10'000))
      highest = std::max(highest, entry.chunk.highest_version);
    return highest;
  }
  // Resizes the server's disk so that `bytes` more can be written to it.
  static void leave(SimCluster& cluster, size_t server, uint64_t bytes) {
    const DiskSpace space = *cluster.server(server).memory_disk().space("/");
    cluster.server(server).memory_disk().set_capacity(space.total_bytes - space.free_bytes + kReserve + bytes);
  }
  uint64_t least_free(SimCluster& cluster) {
    uint64_t least = UINT64_MAX;
    for (const ServerStatus& server : ask(cluster, "master:9400", ServerDisksRequest{}).servers)
      least = std::min(least, server.space.free_bytes);
    return least;
  }
};

}  // namespace cairn
