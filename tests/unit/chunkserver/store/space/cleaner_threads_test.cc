// The cleaner searches LevelDB on a real thread, while the loop passes the same blocks from clone to clone.
#include <atomic>
#include <gtest/gtest.h>
#include <semaphore>

#include "chunkserver/store/owned_task.h"
#include "chunkserver/store/parts/store_parts.h"
#include "common/runtime/real_world.h"
#include "tests/unit/chunkserver/store/hooked_store.h"
#include "tests/unit/chunkserver/store/store_fixture.h"

namespace cairn {
namespace {

constexpr uint32_t kClonedBytes = 512 * kKiB;
constexpr uint64_t kClones = 20;

Task<int> clone_beside_the_cleaner(RealWorld* world, StoreOptions options) {
  RecoveredStore recovered = recover_store(world->disk(), options, kTestIdentity, "boot", 7).value();
  HookedStore& hooked = HookedStore::wrap(recovered.kv);
  std::atomic<bool> has_view = false;
  std::binary_semaphore may_search(0);
  StoreParts parts(*world, options, std::move(recovered));
  (void)co_await parts.space.sample();
  for (ChunkId chunk = kA; chunk.value < kA.value + kClones; ++chunk.value) {
    const ChunkId clone(chunk.value + 1);
    // Every other search waits for the worst moment. The rest run freely.
    const bool waits = chunk.value % 2 == 0;
    has_view = false;
    hooked.after_next_view([&, waits] {
      has_view = true;
      if (waits) may_search.acquire();
    });
    Future<void> cleaning = start_owned(*parts.tasks, parts.segments.punch_dead(1));
    while (waits && !has_view)
      (void)co_await parts.tasks->sleep_for(1ms);
    const Result<ReplicaStatus> cloned = co_await parts.cloner.clone(chunk, 1, clone, 1, {});
    const Result<void> removed = co_await parts.remover.remove(chunk, 1);
    while (parts.purger.queued_bytes() > 0 && !parts.health.failed())
      (void)co_await parts.tasks->sleep_for(1ms);
    if (waits) may_search.release();
    const Result<void> cleaned = co_await std::move(cleaning);
    EXPECT_TRUE(cloned && removed && cleaned);
    const Result<void> intact = co_await parts.reader.verify(clone, 1, 0, kClonedBytes);
    EXPECT_TRUE(intact) << intact.error().message();
    if (testing::Test::HasFailure()) break;
  }
  co_await parts.close();
  co_return 0;
}

TEST(StoreThreads, TheCleanerKeepsBlocksThatPassFromCloneToClone) {
  StoreUnderTest t({.disk = DiskKind::kPosix, .kv = kLevelDb});
  t.open();
  ASSERT_TRUE(t.write(kA, 1, 1, 0, filled(kClonedBytes, 'd')));
  ASSERT_TRUE(t.seal(kA, 1, 1));
  t.close();
  const std::unique_ptr<RealWorld> world = RealWorld::make({});
  EXPECT_EQ(world->run(clone_beside_the_cleaner(world.get(), t.options)), 0);
}

}  // namespace
}  // namespace cairn
