#include "master/redundancy/spread.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <vector>

#include "common/coding/code.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;

class SpreadTest : public ::testing::Test {
 protected:
  Spread on(Goal goal, std::initializer_list<size_t> servers) const {
    std::vector<const ServerPlace*> pieces;
    for (const size_t server : servers)
      pieces.push_back(&places_.at(server));
    return spread_of(goal, pieces);
  }

 private:
  std::vector<ServerPlace> places_{{1, "a/1"}, {1, "a/1"}, {2, "a/2"}, {3, "b/1"}, {4, "c"}, {5, ""}};
};

TEST(DomainAt, KeepsWholeNames) {
  EXPECT_EQ(domain_at("site/room/rack", 2), "site/room");
  EXPECT_EQ(domain_at("site", 3), "site");
  EXPECT_EQ(domain_at("/site//room/", 2), "/site//room");
  EXPECT_EQ(domain_at("", 1), "");
}

TEST_F(SpreadTest, CopiesAreLostWithTheirLastPlace) {
  EXPECT_THAT(on(3, {0, 1, 2}).fatal, ElementsAre(3, 3, 2, 1, 2, 2, 2));
  EXPECT_THAT(on(3, {0, 3, 4}).fatal, ElementsAre(3, 3, 3, 3, 3, 3, 3));
  EXPECT_THAT(on(3, {}).fatal, ::testing::Each(0));
}

TEST_F(SpreadTest, PartsAreLostWithTheFullestPlacesFirst) {
  const Goal code(kFourPlusTwo.number);
  EXPECT_THAT(on(code, {0, 0, 3, 3, 4, 4}).fatal, ElementsAre(3, 2, 2, 2, 2, 2, 2));
  EXPECT_THAT(on(code, {0, 1, 2, 3, 4, 4}).fatal, ElementsAre(3, 2, 2, 1, 2, 2, 2));
  EXPECT_THAT(on(code, {0, 3, 4}).fatal, ::testing::Each(0));
  EXPECT_TRUE(on(code, {0, 1, 2, 3, 4}).lacks_pieces());
}

TEST_F(SpreadTest, AServerWithoutADomainMayBeInAny) {
  EXPECT_THAT(on(2, {0, 5}).fatal, ElementsAre(2, 2, 2, 1, 1, 1, 1));
}

TEST_F(SpreadTest, HasItsDocumentedKey) {
  const Spread spread = on(Goal(3, 1), {0, 1, 2});
  EXPECT_EQ(spread.packed(), 0x13'03'03'02'01'02'02'02u);
  EXPECT_EQ(Spread::unpack(spread.packed()), spread);
}

}  // namespace
}  // namespace cairn
