// Jobs that search the index while batches are written.
#include "tests/unit/chunkserver/store/parts_fixture.h"

namespace cairn {
namespace {

using StoreViews = StorePartsTest;

TEST_F(StoreViews, TheCleanerKeepsBlocksThatPassToACloneDuringItsSearch) {
  const std::string data(512 * kKiB, 'd');
  write_and_sync(kA, data);
  ASSERT_TRUE(world->wait(parts->committer.seal(kA, 1, 1)));
  cut_power();  // closes the segment
  hooked->after_next_view([this] {
    EXPECT_TRUE(world->wait(parts->cloner.clone(kA, 1, kB, 1, {})));
    EXPECT_TRUE(world->wait(parts->remover.remove(kA, 1)));
    world->wait_idle();
  });
  ASSERT_TRUE(world->wait(parts->segments.punch_dead(1)));
  EXPECT_TRUE(read(kB, 0, 512 * kKiB).value_or("") == data);
}

}  // namespace
}  // namespace cairn
