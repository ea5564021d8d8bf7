// Coded files on chunkservers with several disks.
#include "tests/sim/coded_fixture.h"

namespace cairn {
namespace {

using CodedDisks = CodedTest;

TEST_F(CodedDisks, FilesSurviveTheLossOfTwoDisksOnceEachOfThreeServersHasASecond) {
  start(quickly(3));
  make("a", 300'000);
  make("b", 300'000);
  code_all();
  const auto servers_apart = [&] {
    return std::ranges::count_if(status().servers, [](const ServerStatus& one) { return one.space.parts_apart; });
  };
  EXPECT_EQ(servers_apart(), 0);
  for (size_t server = 0; server < 3; ++server) {
    kill(server);
    cluster().add_disk(server);
    revive(server);
  }
  ASSERT_TRUE(soon([&] { return servers_apart() == 3; }));
  cluster().set_disk_lost(0, 0, true);
  cluster().set_disk_lost(1, 0, true);
  pass(std::chrono::seconds(2));
  expect_intact();
}

}  // namespace
}  // namespace cairn
