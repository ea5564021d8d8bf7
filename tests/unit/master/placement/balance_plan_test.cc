#include "master/placement/balance_plan.h"

#include <algorithm>
#include <gtest/gtest.h>
#include <map>

#include "common/base/random.h"
#include "common/base/units.h"

namespace cairn {
namespace {

constexpr uint64_t kChunk = 64 * kMiB;

double spread(const std::vector<ServerFill>& servers) {
  double least = 100, most = 0;
  for (const ServerFill& server : servers) {
    const double percent = 100.0 * static_cast<double>(server.used_bytes) / static_cast<double>(server.total_bytes);
    least = std::min(least, percent);
    most = std::max(most, percent);
  }
  return most - least;
}

// Moves chunks until the plan is empty. Returns how many bytes were moved.
uint64_t level(std::vector<ServerFill>& servers) {
  std::map<ServerId, ServerFill*> by_id;
  for (ServerFill& server : servers)
    by_id[server.server] = &server;
  BalancePlan plan;
  uint64_t moved = 0;
  for (;;) {
    const std::vector<BalanceMove> moves = plan.next(servers, 1000, kChunk);
    if (moves.empty()) return moved;
    for (const BalanceMove& move : moves) {
      by_id[move.from]->used_bytes -= move.bytes_max;
      by_id[move.to]->used_bytes += move.bytes_max;
      moved += move.bytes_max;
    }
  }
}

TEST(BalancePlan, ANewServerIsFilledAndNothingMovesTwice) {
  std::vector<ServerFill> servers;
  for (uint64_t id = 1; id <= 4; ++id)
    servers.push_back({ServerId{id}, 1000 * kGiB, 800 * kGiB});
  servers.push_back({ServerId{5}, 1000 * kGiB, 0});
  const uint64_t moved = level(servers);
  EXPECT_LT(spread(servers), 2.1);
  EXPECT_LE(moved, 640 * kGiB);
  EXPECT_GT(moved, 600 * kGiB);
}

TEST(BalancePlan, ServersOfAllSizesComeToTheSameShare) {
  std::unique_ptr<Random> random = make_seeded_random(7);
  std::vector<ServerFill> servers;
  uint64_t used = 0, total = 0;
  for (uint64_t id = 1; id <= 100; ++id) {
    const uint64_t size = (1 + random->below(20)) * 1000 * kGiB;
    servers.push_back({ServerId{id}, size, random->below(size)});
    used += servers.back().used_bytes;
    total += size;
  }
  double least = 0;  // everything above the common share must move
  for (const ServerFill& server : servers) {
    const double share =
        static_cast<double>(used) / static_cast<double>(total) * static_cast<double>(server.total_bytes);
    least += std::max(0.0, static_cast<double>(server.used_bytes) - share);
  }
  EXPECT_LE(static_cast<double>(level(servers)), least * 1.001);
  EXPECT_LT(spread(servers), 2.1);
}

TEST(BalancePlan, MovesThatAreCountedTwiceDoNotFillABalancedServer) {
  // The third server really uses 400 GiB, so the average is 500 GiB.
  std::vector<ServerFill> servers = {{ServerId{1}, 1000 * kGiB, 600 * kGiB},
                                     {ServerId{2}, 1000 * kGiB, 500 * kGiB},
                                     {ServerId{3}, 1000 * kGiB, 520 * kGiB}};
  EXPECT_FALSE(BalancePlan().next(servers, 10, kChunk).empty());
  servers[2].too_high_bytes = 120 * kGiB;
  EXPECT_TRUE(BalancePlan().next(servers, 10, kChunk).empty());
}

TEST(BalancePlan, LittleIsNotWorthIt) {
  std::vector<ServerFill> servers = {{ServerId{1}, 1000 * kGiB, 500 * kGiB}, {ServerId{2}, 1000 * kGiB, 580 * kGiB}};
  BalancePlan plan;
  EXPECT_TRUE(plan.next(servers, 10, kChunk).empty());
  servers[1].used_bytes = 620 * kGiB;
  EXPECT_FALSE(plan.next(servers, 10, kChunk).empty());
  servers[1].used_bytes = 580 * kGiB;
  EXPECT_FALSE(plan.next(servers, 10, kChunk).empty()) << "rebalancing must continue once it has begun";
  servers[1].used_bytes = 510 * kGiB;
  EXPECT_TRUE(plan.next(servers, 10, kChunk).empty());
  EXPECT_TRUE(plan.next({}, 10, kChunk).empty());
}

TEST(BalancePlan, TheLastRoomIsShared) {
  std::vector<ServerFill> servers;
  for (uint64_t id = 1; id <= 3; ++id)
    servers.push_back({ServerId{id}, 4000 * kGiB, 4000 * kGiB});
  servers.push_back({ServerId{4}, 4000 * kGiB, 3880 * kGiB});  // only this server has free space: 3 %
  level(servers);
  for (const ServerFill& server : servers)
    EXPECT_NEAR(static_cast<double>(server.total_bytes - server.used_bytes) / kGiB, 30, 4);
}

}  // namespace
}  // namespace cairn
