// can_write(): the one judge of whether data can be written.
#include <functional>
#include <gtest/gtest.h>
#include <map>
#include <memory>

#include "common/base/random.h"
#include "master/placement/choose.h"
#include "tests/unit/master/placement/views.h"

namespace cairn {
namespace {

// Two servers are needed. The first one is sound, and each row describes the second one.
TEST(CanWrite, TheSecondServerDecides) {
  using enum ServerHealth;
  using enum Writable;
  struct Row {
    const char* name;
    ServerView second;
    Writable new_chunk, as_holder;
  };
  constexpr uint64_t kAll = kGiB;
  const std::vector<Row> rows{
      {"sound", {.health = kAlive, .total_bytes = kAll, .free_bytes = kChunkSizeBytes}, kNow, kNow},
      {"promised", {.health = kAlive, .total_bytes = kAll, .free_bytes = kAll, .promised_bytes = kAll}, kNow, kNow},
      {"nearly full", {.health = kAlive, .total_bytes = kAll, .free_bytes = kChunkSizeBytes - 1}, kNo, kNow},
      {"full", {.health = kAlive, .total_bytes = kAll}, kNo, kNo},
      {"no disks", {.health = kAlive}, kNo, kNo},
      {"full disks", {.health = kAlive, .total_bytes = kAll, .free_bytes = kAll, .disk_free_bytes = kMiB}, kNo, kNow},
      {"maintenance",
       {.health = kAlive, .accepts_chunks = false, .total_bytes = kAll, .free_bytes = kAll},
       kAfterReturn,
       kNow},
      {"drained",
       {.health = kAlive, .accepts_chunks = false, .draining = true, .total_bytes = kAll, .free_bytes = kAll},
       kNo,
       kNow},
      {"silent", {.health = kSilent, .total_bytes = kAll, .free_bytes = kAll}, kAfterReturn, kAfterReturn},
      {"not heard yet", {.health = kSilent}, kAfterReturn, kAfterReturn},
      {"gone", {.health = kGone, .total_bytes = kAll, .free_bytes = kAll}, kAfterReturn, kAfterReturn},
      {"gone and full", {.health = kGone, .total_bytes = kAll}, kNo, kNo},
      {"out", {.health = kDead, .total_bytes = kAll, .free_bytes = kAll}, kNo, kNo},
      {"never heard", {.health = kDead}, kNo, kNo},
  };
  for (Row row : rows) {
    row.second.server = ServerId{2};
    const ClusterView view({server(1), row.second});
    const ChooseRequest request{.count_min = 2, .on_one_disk = true};
    EXPECT_EQ(can_write(view, request).when, row.new_chunk) << row.name;
    EXPECT_EQ(can_write(view, request, std::vector{ServerId{2}}).when, row.as_holder) << row.name;
    EXPECT_TRUE(can_write(view, whole_chunk(1))) << row.name;
  }
}

TEST(CanWrite, TheCountsTellFullServersFromDrainedOnes) {
  std::vector<ServerView> all = servers(7);
  all[1].free_bytes = 0;
  all[2].accepts_chunks = all[3].accepts_chunks = false;
  all[4].health = ServerHealth::kSilent;
  const ClusterView view(all);
  const Writability found = can_write(view, {.members = {ServerId{6}}, .excluded = {ServerId{7}}});
  EXPECT_EQ(found.takers, std::vector{view.find(ServerId{1})});
  EXPECT_EQ(found.accepting, 2U);
  EXPECT_EQ(found.with_room, 3U);
}

// Calls `check` for 2,000 random clusters and requests. Each kind of answer must be frequent.
void for_random_clusters(const std::function<void(const std::vector<ServerView>&, const ChooseRequest&)>& check) {
  std::map<Writable, int> answers;
  for (uint64_t seed = 0; seed < 2000 && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    const std::unique_ptr<Random> random = make_seeded_random(seed);
    std::vector<ServerView> all = servers(random->below(8));
    for (ServerView& one : all) {
      one.domain = Domain("rack-" + std::to_string(random->below(3)));
      if (random->below(3) == 0) one.health = static_cast<ServerHealth>(2 + random->below(3));
      one.draining = random->below(8) == 0;
      one.accepts_chunks = !one.draining && random->below(8) > 0;
      one.slow = random->below(8) == 0;
      one.total_bytes = random->below(8) == 0 ? 0 : kGiB;
      one.free_bytes = std::min(one.total_bytes, kMiB << random->below(16));
      one.disk_free_bytes = one.free_bytes / (1 + random->below(3));
    }
    ChooseRequest request = whole_chunk(static_cast<uint32_t>(1 + random->below(3)));
    request.count += static_cast<uint32_t>(random->below(2));
    request.on_one_disk = random->below(2) == 0;
    request.free_percent = random->below(4) == 0 ? 10 : 0;
    if (random->below(4) == 0) request.excluded = {ServerId{1}};
    ++answers[can_write(ClusterView(all), request).when];
    check(all, request);
  }
  for (const Writable when : {Writable::kNow, Writable::kAfterReturn, Writable::kNo})
    EXPECT_GT(answers[when], 100);
}

TEST(CanWrite, ServersAreChosenExactlyIfTheAnswerIsYes) {
  for_random_clusters([](const std::vector<ServerView>& all, const ChooseRequest& request) {
    const ClusterView view(all);
    const Result<std::vector<ServerId>> chosen = choose_servers(view, request, 1);
    ASSERT_EQ(chosen.has_value(), static_cast<bool>(can_write(view, request)));
    if (!chosen) return;
    EXPECT_GE(chosen->size(), request.count_min);
    for (const ServerId id : *chosen) {
      const ServerView& one = *view.find(id);
      EXPECT_TRUE(one.health == ServerHealth::kAlive && one.accepts_chunks);
      EXPECT_GE(request.on_one_disk ? one.disk_free_bytes : one.free_bytes, kChunkSizeBytes);
    }
    EXPECT_TRUE(choose_servers(view, {.count = request.count, .count_min = request.count_min, .room_bytes = kMiB}, 1))
        << "a promise also holds for smaller requests";
  });
}

TEST(CanWrite, TakingAServerAwayNeverTurnsNoIntoYes) {
  for_random_clusters([](const std::vector<ServerView>& all, const ChooseRequest& request) {
    const Writable before = can_write(ClusterView(all), request).when;
    for (size_t i = 0; i < all.size(); ++i) {
      std::vector<ServerView> without = all;
      without[i].health = ServerHealth::kDead;
      const Writable out = can_write(ClusterView(without), request).when;
      EXPECT_GE(out, before);
      if (all[i].health == ServerHealth::kDead) continue;
      without[i].health = ServerHealth::kSilent;
      const Writable silent = can_write(ClusterView(without), request).when;
      EXPECT_EQ(silent == Writable::kNow, out == Writable::kNow) << "a silent server takes no data";
      EXPECT_TRUE(silent != Writable::kNo || before == Writable::kNo) << "and its space is not lost";
    }
  });
}

}  // namespace
}  // namespace cairn
