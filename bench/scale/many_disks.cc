// Measures the store of a chunkserver with many data directories: how often a listing reads each record, and how much
// memory each replica takes afterwards. The caches are small, so that they hide nothing.
#include <chrono>
#include <cstdio>
#include <fmt/core.h>
#include <malloc.h>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include "chunkserver/store/disks/store_set.h"
#include "common/base/crc32c.h"
#include "common/runtime/real_world.h"
#include "common/runtime/resource_limits.h"

namespace cairn {
namespace {

constexpr uint64_t kSyncedAtOnce = 20'000;
constexpr size_t kPageChunks = 4096;

int fail(const Error& error) {
  std::fprintf(stderr, "many_disks: %s\n", error.message().c_str());
  return 1;
}

size_t heap_bytes() {
  return mallinfo2().uordblks + mallinfo2().hblkhd;
}

Task<bool> fill(World& world, ChunkStore& store, uint64_t first, uint64_t last) {
  std::vector<SyncItem> unsynced;
  for (uint64_t id = first; id <= last; ++id) {
    ChunkWrite write{.chunk = ChunkId{id}, .version = 1, .sequence = 1, .length = 100};
    write.data = Buffer::copy_of(std::string(write.length, 'x'));
    write.checksums = block_checksums(write.data.span());
    const auto written = co_await store.write(std::move(write), world.clock().now() + std::chrono::minutes(1));
    if (!written) co_return false;
    unsynced.push_back({ChunkId{id}, 1, 1});
    if (unsynced.size() == kSyncedAtOnce || id == last) (void)co_await store.sync(std::exchange(unsynced, {}));
  }
  co_return true;
}

Task<uint64_t> list_all(ChunkStore& store) {
  uint64_t count = 0;
  for (ChunkId after;;) {
    const Result<ChunkPage> page = co_await store.list(after, kPageChunks);
    if (page) count += page->chunks.size();
    if (!page || page->last) co_return count;
    after = page->chunks.back().chunk;
  }
}

Task<int> measure(World& world, std::string folder, uint64_t disks, uint64_t chunks) {
  std::vector<StoreOptions> options;
  options.reserve(disks);
  for (uint64_t i = 0; i < disks; ++i) {
    options.push_back(
        {.folder = fmt::format("{}/{}", folder, i), .segment_size_bytes = kMiB, .cache_limit_bytes = kMiB});
  }
  const StoreIdentity identity{.cluster = ClusterId{1}, .server = ServerId{1}};
  for (const uint64_t half : {uint64_t{0}, uint64_t{1}}) {
    const uint64_t count = (half + 1) * chunks / 2;
    auto filled = co_await StoreSet::open_set(world, options, identity);
    if (!filled) co_return fail(filled.error());
    co_await list_all(**filled);  // or each write would search all directories
    const bool written = co_await fill(world, **filled, (half * chunks / 2) + 1, count);
    co_await (*filled)->close();
    filled->reset();
    if (!written) co_return fail(Error(ErrorCode::kIo, "a write has failed"));

    const size_t before = heap_bytes();
    const auto store = co_await StoreSet::open_set(world, options, identity);
    if (!store) co_return fail(store.error());
    const TimePoint begun = world.clock().now();
    const uint64_t listed = co_await list_all(**store);
    fmt::print(R"({{"replicas": {}, "records_read": {}, "listing_ms": {}, "memory_bytes": {}}}{})", listed,
               dynamic_cast<StoreSet&>(**store).listing().read_count(),
               (world.clock().now() - begun) / std::chrono::milliseconds(1), heap_bytes() - before, '\n');
    std::fflush(stdout);
    co_await (*store)->close();
  }
  co_return 0;
}

}  // namespace
}  // namespace cairn

int main(int argc, char** argv) try {
  CLI::App app("List the chunks of a store with many data directories, at half and at full size", "many_disks");
  std::string folder;
  uint64_t disks = 36;
  uint64_t chunks = 1'000'000;
  app.add_option("folder", folder, "An empty directory; the stores stay in it")->required();
  app.add_option("--disks", disks)->capture_default_str();
  app.add_option("--chunks", chunks)->capture_default_str();
  CLI11_PARSE(app, argc, argv);
  (void)cairn::usable_files();  // raises the limit
  const std::unique_ptr<cairn::RealWorld> world = cairn::RealWorld::make({});
  return world->run(cairn::measure(*world, folder, disks, chunks));
} catch (const std::exception& error) {
  std::fprintf(stderr, "many_disks: %s\n", error.what());
  return 1;
}
