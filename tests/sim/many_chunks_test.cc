// Files with more changed chunks than fit into one message to the masters.
#include <algorithm>
#include <cstdint>
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <utility>

#include "tests/sim/sim_files.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

const uint64_t kMany = sampled(1100, 6700);  // a log command has space for 6,550

// The masters reserve the full size of each new chunk until they know how much it uses, so the disks must be large.
// The second mount only checks the result, and each further master would apply thousands of chunks again.
SimClusterOptions two_mounts() {
  return {.masters = 1, .mounts = 2, .chunkserver_disk_bytes = 4ull << 40};
}

std::string content_of(uint64_t index) {
  return "chunk " + std::to_string(index) + ";";
}

// Writes some bytes at the beginning of each chunk.
Task<Result<OpenFile>> write_chunks(FS& fs, std::string name, uint64_t count) {
  Result<OpenFile> file = co_await make_open_file(fs, std::move(name));
  if (!file) co_return file;
  for (uint64_t index = 0; index < count; ++index) {
    Result<void> written = co_await fs.write(file->handle, index * kChunkSizeBytes, Buffer::copy_of(content_of(index)));
    if (!written) co_return written.error();
  }
  co_return file;
}

struct Found {
  uint64_t size = 0;
  uint64_t right = 0;  // number of chunks before the first one with other data
};
Task<Result<Found>> look(FS& fs, InodeId inode) {
  Result<FS::Opened> opened = co_await fs.open(inode, {.read = true});
  if (!opened) co_return opened.error();
  Found found{.size = opened->attributes.size};
  for (uint64_t index = 0; index * kChunkSizeBytes < found.size; ++index) {
    std::string wanted = content_of(index);
    Result<Payload> data =
        co_await fs.read(opened->handle, index * kChunkSizeBytes, static_cast<uint32_t>(wanted.size()));
    if (!data) co_return data.error();
    found.right += flatten(*data).view() == wanted ? 1 : 0;
  }
  co_await fs.release(opened->handle);
  co_return found;
}

TEST(ManyChunks, OneFsyncMakesAllOfThemDurable) {
  SimCluster cluster(11, two_mounts());
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return write_chunks(fs, "image", kMany); });
  ASSERT_TRUE(made && *made) << (made ? made->error().message() : "no end");
  auto synced = cluster.run<Result<void>>(0, [&](FS& fs) { return fs.fsync((*made)->handle, false); });
  ASSERT_TRUE(synced && *synced) << (synced ? synced->error().message() : "no end");
  cut_power(cluster);
  ASSERT_TRUE(cluster.start());
  auto found = cluster.run<Result<Found>>(1, [&](FS& fs) { return look(fs, (*made)->inode); });
  ASSERT_TRUE(found && *found) << (found ? found->error().message() : "no end");
  EXPECT_EQ((*found)->right, kMany);
}

Task<void> flush_and_close(FS& fs, FS::HandleId handle) {
  Result<void> flushed = co_await fs.flush(handle);
  EXPECT_TRUE(flushed);
  co_await fs.release(handle);
}

TEST(ManyChunks, TheLastCloseMakesThemDurableAndSealsThem) {
  SimCluster cluster(12, two_mounts());
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return write_chunks(fs, "image", kMany); });
  ASSERT_TRUE(made && *made) << (made ? made->error().message() : "no end");
  cluster.mount_node(0).spawn(flush_and_close(*cluster.file_system(0), (*made)->handle));
  cluster.simulator().run_for(10s);
  EXPECT_TRUE(cluster.file_system(0)->unsynced().empty());
  Result<std::vector<FileChunk>> chunks =
      cluster.master_server()->machine().layout((*made)->inode, 0, kMany, ReadMode::kMayBlock, kMany);
  ASSERT_TRUE(chunks);
  EXPECT_EQ(std::ranges::count(*chunks, ChunkState::kSealed, [](const FileChunk& c) { return c.chunk.state; }), kMany);
  auto found = cluster.run<Result<Found>>(1, [&](FS& fs) { return look(fs, (*made)->inode); });
  ASSERT_TRUE(found && *found) << (found ? found->error().message() : "no end");
  EXPECT_EQ((*found)->right, kMany);
}

Task<void> sync_file(FS& fs, FS::HandleId handle) {
  (void)co_await fs.fsync(handle, false);
}

// If a mount dies in the middle, the file must be complete up to its size.
TEST(ManyChunks, WhatADyingMountHasCommittedIsTheBeginningOfTheFile) {
  constexpr uint64_t kCount = 2500;
  int in_parts = 0;
  for (uint64_t seed = 1; seed <= sampled(2u, 4u); ++seed) {
    SimCluster cluster(seed, two_mounts());
    ASSERT_TRUE(cluster.start());
    auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return write_chunks(fs, "image", kCount); });
    ASSERT_TRUE(made && *made) << seed;
    auto requests = [&] {
      return cluster.mount_node(0).metrics().counter("cairn_client_master_requests_total", "").value();
    };
    double before = requests();
    cluster.mount_node(0).spawn(sync_file(*cluster.file_system(0), (*made)->handle));
    cluster.simulator().run_until([&] { return requests() >= before + static_cast<double>(seed); }, 10s);
    cluster.mount_node(0).crash(Crash::kPower);
    auto found = cluster.run<Result<Found>>(1, [&](FS& fs) { return look(fs, (*made)->inode); });
    ASSERT_TRUE(found && *found) << seed << ": " << (found ? found->error().message() : "no end");
    EXPECT_EQ((*found)->right, (*found)->size / kChunkSizeBytes + ((*found)->size % kChunkSizeBytes != 0 ? 1 : 0));
    in_parts += (*found)->right > 0 && (*found)->right < kCount ? 1 : 0;
  }
  EXPECT_GT(in_parts, 0);
}

}  // namespace
}  // namespace cairn
