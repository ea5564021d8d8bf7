#include "chunkserver/store/disks/chunk_places.h"

#include <gtest/gtest.h>
#include <map>

#include "common/base/random.h"

namespace cairn {
namespace {

TEST(ChunkPlaces, AgreesWithAPlainMap) {
  auto random = make_seeded_random(3);
  ChunkPlaces places;
  std::map<uint64_t, uint32_t> model;
  for (int step = 0; step < 200'000; ++step) {
    // Dense ranges of ids, two of them above 2^32.
    uint64_t id = (random->below(3) << 40) + random->below(20'000) + 1;
    if (random->chance(1, 3)) {
      places.erase(ChunkId(id));
      model.erase(id);
    } else {
      uint32_t place = static_cast<uint32_t>(random->below(36));
      places.put(ChunkId(id), place);
      model[id] = place;
    }
    uint64_t asked = (random->below(3) << 40) + random->below(20'000) + 1;
    auto expected = model.find(asked);
    std::optional<uint32_t> found = places.find(ChunkId(asked));
    ASSERT_EQ(found, expected == model.end() ? std::nullopt : std::optional(expected->second)) << step;
  }
  ASSERT_EQ(places.size(), model.size());
  std::vector<ChunkId> expected, found;
  for (const auto& [id, place] : model) {
    if (place == 7) expected.emplace_back(id);
  }
  for (ChunkId after;;) {
    std::vector<ChunkId> some = places.in_place(7, after, 100);
    found.insert(found.end(), some.begin(), some.end());
    if (some.size() < 100) break;
    after = some.back();
  }
  EXPECT_EQ(found, expected);
  for (const auto& [id, place] : model)
    places.erase(ChunkId(id));
  EXPECT_EQ(places.size(), 0u);
  EXPECT_FALSE(places.find(ChunkId(1)));
}

TEST(ChunkPlaces, KnowsAbsentChunksOnlyWhereAllWereListed) {
  ChunkPlaces places;
  places.put(ChunkId(5), 1);
  EXPECT_FALSE(places.absent(ChunkId(4)));
  places.listed(ChunkId(), ChunkId(5));
  EXPECT_TRUE(places.absent(ChunkId(4)));
  EXPECT_FALSE(places.absent(ChunkId(5)));
  EXPECT_FALSE(places.absent(ChunkId(6)));
  places.listed(ChunkId(9), ChunkPlaces::kAllChunks);
  EXPECT_FALSE(places.complete()) << "6 to 9 were not listed";
  places.listed(ChunkId(5), ChunkPlaces::kAllChunks);
  EXPECT_TRUE(places.complete());
}

TEST(ChunkPlaces, AForgottenChunkMayBeAnywhereUntilItIsFound) {
  ChunkPlaces places;
  places.put(ChunkId(5), 1);
  places.listed(ChunkId(), ChunkPlaces::kAllChunks);
  places.forget(ChunkId(5));
  EXPECT_FALSE(places.find(ChunkId(5)) || places.absent(ChunkId(5)) || places.complete());
  places.put(ChunkId(5), 2);
  EXPECT_TRUE(places.complete());
  places.erase(ChunkId(5));
  EXPECT_TRUE(places.absent(ChunkId(5)));
}

}  // namespace
}  // namespace cairn
