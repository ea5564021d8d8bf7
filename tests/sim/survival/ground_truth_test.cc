#include "tests/sim/survival/ground_truth.h"

#include <gtest/gtest.h>

namespace cairn::survival {
namespace {

constexpr Unit kRoom{Unit::kDomain, 1}, kRack{Unit::kDomain, 2};

// Each piece has a machine of its own.
PlacedChunk in_domains(size_t pieces_needed, const std::vector<std::string>& domains) {
  PlacedChunk chunk{.pieces_needed = pieces_needed};
  for (const std::string& domain : domains) {
    const size_t number = chunk.pieces.size();
    chunk.pieces.push_back({Place{number, number, number, domain}});
  }
  return chunk;
}

TEST(GroundTruth, FourPartsInOneRoomDoNotSurviveIt) {
  const PlacedChunk chunk = in_domains(4, {"b/1", "a/1", "a/1", "a/2", "a/2", "c/1"});
  EXPECT_EQ(weakest(chunk, {Unit::kMachine}).survived, 2);
  EXPECT_EQ(weakest(chunk, kRack).survived, 1);
  const WeakestChunk room = weakest(chunk, kRoom);
  EXPECT_EQ(room.survived, 0);
  EXPECT_EQ(room.fatal.text(), "a");
  EXPECT_FALSE(chunk.survives(room.fatal));
  EXPECT_TRUE(chunk.survives({kRoom, {"b", "c"}}));
}

TEST(GroundTruth, ServersWithoutADomainAreLostWithAnyDomain) {
  EXPECT_EQ(weakest(in_domains(1, {"a", "b", ""}), kRoom).survived, 1);
  EXPECT_EQ(weakest(in_domains(1, {"a", "", ""}), kRoom).survived, 0);
  EXPECT_EQ(weakest(in_domains(1, {"", "", ""}), kRoom).survived, 0);
}

TEST(GroundTruth, AShortPathIsADomainAtDeeperLevels) {
  EXPECT_EQ(weakest(in_domains(1, {"a", "a/1", "a/2"}), kRack).survived, 2);
  EXPECT_EQ(weakest(in_domains(1, {"a", "a", "a/2"}), kRack).survived, 1);
}

TEST(GroundTruth, TwoCopiesOnOneDiskAreLostTogether) {
  PlacedChunk chunk = in_domains(1, {"", "", ""});
  chunk.pieces[1][0].disk = 0;
  EXPECT_EQ(weakest(chunk, {Unit::kDisk}).survived, 1);
  EXPECT_EQ(weakest(chunk, {Unit::kServer}).survived, 2);
}

TEST(GroundTruth, TheWeakestChunkDecides) {
  const std::vector<PlacedChunk> chunks = {in_domains(1, {"a", "b"}), in_domains(4, {"a", "b", "c"})};
  EXPECT_EQ(weakest(chunks, kRoom).chunk, &chunks[1]);
  EXPECT_EQ(weakest(chunks, kRoom).survived, -1);
}

}  // namespace
}  // namespace cairn::survival
