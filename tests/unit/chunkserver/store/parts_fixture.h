// The parts of a KvChunkStore, on a MemoryDisk, for tests of single parts.
#pragma once

#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/store/parts/store_parts.h"
#include "tests/unit/chunkserver/store/hooked_store.h"
#include "tests/unit/chunkserver/store/store_fixture.h"

namespace cairn {

class StorePartsTest : public testing::Test {
 protected:
  StorePartsTest() {
    options.folder = "/store";
    options.open_kv = open_memory_store;
    options.inline_limit_bytes = 16 * kKiB;
    options.segment_size_bytes = 1 * kMiB;
    options.reserve_bytes = 0;
    open();
  }
  ~StorePartsTest() override { kill(); }

  void open() {
    world.emplace(disk, 1);
    RecoveredStore recovered = recover_store(disk, options, kTestIdentity, "boot-1", 7).value();
    hooked = &HookedStore::wrap(recovered.kv);
    parts.emplace(*world, options, std::move(recovered));
    ASSERT_TRUE(world->wait(parts->space.sample()));
  }
  // Kills the process. The disk keeps all data that was written.
  void kill() {
    disk.set_frozen(true);
    world->drop_everything();
    parts.reset();
    world->drop_everything();
    disk.set_frozen(false);
  }
  // Cuts the power. The disk keeps only synced data.
  void cut_power() {
    kill();
    disk.crash();
    open();
  }

  Result<WriteResult> write(ChunkId chunk, uint64_t sequence, uint32_t offset, const std::string& data) {
    return world->wait(parts->writer.write(write_of(chunk, sequence, offset, data), world->now() + 1s));
  }
  static ChunkWrite write_of(ChunkId chunk, uint64_t sequence, uint32_t offset, const std::string& data) {
    ChunkWrite write{.chunk = chunk, .version = 1, .sequence = sequence, .offset = offset};
    write.data = Buffer::copy_of(data);
    write.length = static_cast<uint32_t>(data.size());
    write.checksums = piece_checksums(offset, write.data.span());
    return write;
  }
  void write_and_sync(ChunkId chunk, const std::string& data) {
    ASSERT_TRUE(write(chunk, 1, 0, data));
    ASSERT_TRUE(world->wait(parts->committer.commit(parts->chunks.cached(chunk))));
  }
  Result<std::string> read(ChunkId chunk, uint32_t offset, uint32_t length) {
    Result<ReadResult> got = world->wait(parts->reader.read(chunk, 1, offset, length));
    if (!got) return got.error();
    return StoreUnderTest::checked(*got, offset, length);
  }
  bool has_record(const std::string& key) { return parts->kv->get(key).has_value(); }

  MemoryDisk disk;
  StoreOptions options;
  std::optional<LocalWorld> world;
  std::optional<StoreParts> parts;
  HookedStore* hooked = nullptr;  // the index of `parts`
};

// A call that runs while the test does other things. It has started, and goes on with the world's next steps.
template <class T>
class Pending {
 public:
  Pending(LocalWorld& world, Task<T> task) : tasks_(world, world) {
    tasks_.spawn(LocalWorld::keep(std::move(task), &result_));
  }
  bool done() const { return result_.has_value(); }
  T& operator*() { return *result_; }
  T* operator->() { return &*result_; }

 private:
  std::optional<T> result_;
  TaskGroup tasks_;
};

}  // namespace cairn
