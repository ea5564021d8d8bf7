#include "master/placement/storable.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

uint64_t storable_in(const std::vector<std::pair<Domain, uint64_t>>& servers, Goal goal, uint32_t min_copies) {
  std::vector<PlacedRoom> rooms;
  rooms.reserve(servers.size());
  for (const auto& [domain, bytes] : servers)
    rooms.push_back({&domain, bytes});
  return storable_bytes(std::move(rooms), goal, min_copies);
}

// The servers have nothing in common.
uint64_t storable(const std::vector<uint64_t>& rooms, Goal goal, uint32_t min_copies) {
  std::vector<std::pair<Domain, uint64_t>> servers;
  servers.reserve(rooms.size());
  for (const uint64_t bytes : rooms)
    servers.emplace_back(Domain(), bytes);
  return storable_in(servers, goal, min_copies);
}

TEST(Storable, EqualServersShareTheCopies) {
  EXPECT_EQ(storable({100, 100, 100}, 3, 2), 100u);
  EXPECT_EQ(storable({100, 100, 100}, 2, 2), 150u);
  EXPECT_EQ(storable({100, 100, 100, 100, 100, 100}, 3, 2), 200u);
}

TEST(Storable, OneServerThatIsNearlyFullDoesNotEndWriting) {
  EXPECT_EQ(storable({100, 1, 100}, 3, 2), 100u);  // 1 with three copies, the rest with two
  EXPECT_EQ(storable({100, 1, 100}, 2, 2), 100u);
}

TEST(Storable, ItDoesWhereAsManyCopiesHaveToBe) {
  EXPECT_EQ(storable({100, 1, 100}, 3, 3), 1u);
  EXPECT_EQ(storable({100, 0, 100}, 3, 3), 0u);
  EXPECT_EQ(storable({100}, 2, 2), 0u);
}

TEST(Storable, TheSecondCopyBoundsALargeServer) {
  EXPECT_EQ(storable({1000, 10, 20}, 2, 2), 30u);
  EXPECT_EQ(storable({1000, 10, 20}, 2, 1), 1000u);
  EXPECT_EQ(storable({100, 50, 1}, 3, 2), 50u);
}

TEST(Storable, SmallDomainsAndMachinesFillFirst) {
  EXPECT_EQ(storable({10, 10, 80, 20}, 3, 3), 20u);
  const std::vector<std::pair<Domain, uint64_t>> racks = {{{"a/1"}, 10}, {{"b/1"}, 10}, {{"c/1"}, 80}, {{"c/2"}, 20}};
  EXPECT_EQ(storable_in(racks, 3, 3), 10u);
  EXPECT_EQ(storable_in(racks, 3, 2), 28u);  // then two copies, in 72 and 18
  EXPECT_EQ(storable_in({{{"", "m"}, 10}, {{"", "n"}, 10}, {{"", "o"}, 80}, {{"", "o"}, 20}}, 3, 3), 10u);
}

TEST(Storable, ALargeDomainTakesTheCopiesWhenTheOthersAreFull) {
  EXPECT_EQ(storable_in({{{"a"}, 30}, {{"b"}, 30}, {{"b"}, 30}, {{"b"}, 30}}, 2, 2), 60u);
  EXPECT_EQ(storable_in({{{"", "m"}, 30}, {{"", "m"}, 30}, {{"", "m"}, 30}}, 2, 2), 45u);
}

TEST(Storable, NoServersNoRoom) {
  EXPECT_EQ(storable({}, 3, 2), 0u);
  EXPECT_EQ(storable({0, 0}, 3, 1), 0u);
}

TEST(Storable, SizesOfAnyDisksDoNotOverflow) {
  constexpr uint64_t kLarge = uint64_t{1} << 55;
  EXPECT_EQ(storable({kLarge, kLarge, kLarge}, 3, 2), kLarge);
}

}  // namespace
}  // namespace cairn
