#include "fs/fuse/callers/own_users.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(IdMap, OutsideOfNamespacesEverybodyIsWhoHeIs) {
  for (const char* text : {"         0          0 4294967295\n", ""}) {
    const IdMap map(text);
    EXPECT_TRUE(map.whole());
    EXPECT_EQ(map.outside(0), 0u);
    EXPECT_EQ(map.inside(1000), 1000u);
  }
}

TEST(IdMap, RootOfANamespaceIsWhoMadeIt) {
  const IdMap map("         0       1000          1\n         1     100000      65536\n");
  EXPECT_FALSE(map.whole());
  EXPECT_EQ(map.outside(0), 1000u);
  EXPECT_EQ(map.outside(5), 100'004u);
  EXPECT_EQ(map.outside(70'000), IdMap::kNobody);
  EXPECT_EQ(map.inside(1000), 0u);
  EXPECT_EQ(map.inside(100'004), 5u);
  EXPECT_EQ(map.inside(0), IdMap::kNobody) << "root of the machine has no number inside";
}

TEST(IdMap, AFewWhoKeepTheirNumbersAreNotAll) {
  const IdMap map("0 0 1");
  EXPECT_FALSE(map.whole());
  EXPECT_EQ(map.inside(0), 0u);
  EXPECT_EQ(map.inside(1), IdMap::kNobody);
}

}  // namespace
}  // namespace cairn
