#include "fs/client/master/grant_pool.h"

#include <gtest/gtest.h>
#include <optional>
#include <set>
#include <vector>

#include "common/rpc/room_hint.h"
#include "common/sim/sim_world.h"
#include "fs/client/master/master_link.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr ServerId kOldServer{1}, kNewServer{2};  // at the same address: the server's disk was replaced

// A master with a single chunkserver, which may be full for a while.
struct GrantingMaster {
  explicit GrantingMaster(World& world_in, int& asked_in, Duration full_for = {})
      : world(world_in),
        asked(asked_in),
        free_at(world_in.clock().now() + full_for),
        rpc(world, {.hello = {.program = "granting"}}) {
    add_handler(rpc, this, &GrantingMaster::status);
    add_handler(rpc, this, &GrantingMaster::open);
    add_handler(rpc, this, &GrantingMaster::mutate);
    EXPECT_TRUE(rpc.listen(*parse_address("m:9400")));
  }
  Task<Result<MasterStatusReply>> status(MasterStatusRequest, RpcRequest) {
    MasterStatusReply reply;
    reply.leading = true;
    reply.term = 1;
    co_return reply;
  }
  Task<Result<OpenSessionReply>> open(OpenSessionRequest, RpcRequest) {
    OpenSessionReply reply;
    reply.session = SessionId{1};
    reply.term = 1;
    reply.duration_ms = 3'600'000;
    co_return reply;
  }
  Task<Result<MutationReply>> mutate(MutateRequest request, RpcRequest) {
    MutationReply reply;
    if (const auto* back = std::get_if<ReturnChunksOp>(&request.op)) {
      returned.insert(back->chunks.begin(), back->chunks.end());
      ++returns;
    }
    const auto* grant = std::get_if<GrantChunksOp>(&request.op);
    if (grant) ++asked;
    if (grant && world.clock().now() < free_at) co_return room_is_being_freed();
    for (size_t i = 0; grant && i < grant->placements.size(); ++i)
      reply.grants.push_back(
          {.chunk = ChunkId(++chunks), .version = 1, .replicas = {{kNewServer, "c:9410"}}, .capability = {}});
    co_return reply;
  }
  World& world;
  int& asked;
  const TimePoint free_at;
  uint64_t chunks = 0;
  std::set<ChunkId> returned;
  int returns = 0;  // requests
  RpcServer rpc;
};

struct GrantedClient {
  explicit GrantedClient(World& world_in)
      : world(world_in),
        master(world, {.masters = {*parse_address("m:9400")}, .program = "test"}),
        servers(world, {}),
        pool(world, master, servers) {}
  Task<void> take() {
    master.set_open_inodes([] { return std::vector<InodeId>(); });
    Result<void> opened = co_await master.open_session();
    EXPECT_TRUE(opened);
    servers.note_failure({.server = kOldServer, .address = "c:9410"}, world.clock().now() - 1s);
    EXPECT_TRUE(servers.silent("c:9410"));
    Result<ChunkGrant> grant = co_await pool.take(1, 1, world.clock().now() + 10s);
    EXPECT_TRUE(grant);
    const TimePoint now = world.clock().now();
    Result<ChunkGrant> another = co_await pool.take_after_failure(now, 1, 1, now + 10s);
    EXPECT_TRUE(another);
    EXPECT_NE(another->chunk, grant->chunk);
    done = true;
  }
  Task<void> take_within(Duration time, std::optional<Result<ChunkGrant>>* taken) {
    Result<void> opened = co_await master.open_session();
    EXPECT_TRUE(opened);
    Result<ChunkGrant> grant = co_await pool.take(1, 1, world.clock().now() + time);
    *taken = std::move(grant);
  }
  Task<void> take_together(int count) {
    Result<void> opened = co_await master.open_session();
    EXPECT_TRUE(opened);
    for (int i = 0; i < count; ++i)
      pause.spawn(take_one());
  }
  Task<void> take_one() {
    Result<ChunkGrant> grant = co_await pool.take(1, 1, world.clock().now() + 10s);
    if (grant) chunks.push_back(grant->chunk);
  }
  // Takes one chunk per second.
  Task<void> take_many(int count) {
    Result<void> opened = co_await master.open_session();
    EXPECT_TRUE(opened);
    for (int i = 0; i < count; ++i) {
      Result<ChunkGrant> grant = co_await pool.take(1, 1, world.clock().now() + 10s);
      if (grant) chunks.push_back(grant->chunk);
      (void)co_await pause.sleep_for(1s);
    }
    done = true;
  }
  World& world;
  MasterLink master;
  ServerPool servers;
  GrantPool pool;
  TaskGroup pause{world.executor(), world.clock()};
  bool done = false;
  std::vector<ChunkId> chunks;
};

TEST(GrantPool, WhatTheMasterPlacesOnASilentServerAllTheSameIsTaken) {
  Simulator sim(1);
  int asked = 0;
  SimNode& master = sim.add_node("m");
  SimNode& node = sim.add_node("client");
  master.start([&](World& world) { return std::make_shared<GrantingMaster>(world, asked); });
  GrantedClient* client = nullptr;
  node.start([&](World& world) {
    auto made = std::make_shared<GrantedClient>(world);
    client = made.get();
    return made;
  });
  sim.run_for(5s);
  node.spawn(client->take());
  EXPECT_TRUE(sim.run_until([&] { return client->done; }, 5s));
  EXPECT_LE(asked, 4) << "the client keeps asking for other chunks";
  node.crash(Crash::kProcess);
  master.crash(Crash::kProcess);
}

TEST(GrantPool, WaitsUntilTheDeadlineWhileSpaceIsBeingFreed) {
  for (const Duration time : {50s, 30s}) {
    Simulator sim(1);
    int asked = 0;
    SimNode& master = sim.add_node("m");
    SimNode& node = sim.add_node("client");
    master.start([&](World& world) { return std::make_shared<GrantingMaster>(world, asked, 40s); });
    GrantedClient* client = nullptr;
    node.start([&](World& world) {
      auto made = std::make_shared<GrantedClient>(world);
      client = made.get();
      return made;
    });
    sim.run_for(0ms);
    std::optional<Result<ChunkGrant>> taken;
    node.spawn(client->take_within(time, &taken));
    ASSERT_TRUE(sim.run_until([&] { return taken.has_value(); }, 60s));
    if (time > 40s) {
      EXPECT_TRUE(*taken) << taken->error().message();
    } else {
      EXPECT_TRUE(taken->failed_with(ErrorCode::kNoSpace));
    }
    node.crash(Crash::kProcess);
    master.crash(Crash::kProcess);
  }
}

// The master frees chunks only when they are returned or the session ends.
TEST(GrantPool, OnlyOldGrantsAreUnusedAndThoseAreReturned) {
  Simulator sim(1);
  int asked = 0;
  SimNode& master = sim.add_node("m");
  SimNode& node = sim.add_node("client");
  GrantingMaster* granting = nullptr;
  GrantedClient* client = nullptr;
  master.start([&](World& world) {
    auto made = std::make_shared<GrantingMaster>(world, asked);
    granting = made.get();
    return made;
  });
  node.start([&](World& world) {
    auto made = std::make_shared<GrantedClient>(world);
    client = made.get();
    return made;
  });
  sim.run_for(0ms);
  node.spawn(client->take_many(400));
  ASSERT_TRUE(sim.run_until([&] { return client->done; }, 420s));
  EXPECT_TRUE(granting->returned.empty());
  EXPECT_EQ(client->chunks.back(), ChunkId(client->chunks.size())) << "some fresh chunks were not used";

  const uint64_t granted = granting->chunks;
  sim.run_for(6min);
  client->done = false;
  node.spawn(client->take_many(1));
  ASSERT_TRUE(sim.run_until([&] { return client->done; }, 20s));
  EXPECT_EQ(client->chunks.back(), ChunkId(granted + 1));
  EXPECT_EQ(granting->returned.size(), granted - 400);

  granting->returns = 0;
  for (ChunkId chunk : client->chunks)
    client->pool.give_back({chunk});
  sim.run_for(1s);
  EXPECT_EQ(granting->returned.size(), granted + 1);
  EXPECT_EQ(granting->returns, 2) << "all but the first share a request";
  node.crash(Crash::kProcess);
  master.crash(Crash::kProcess);
}

TEST(GrantPool, ManyWaitingWritersNeedFewRequests) {
  Simulator sim(1);
  int asked = 0;
  SimNode& master = sim.add_node("m");
  SimNode& node = sim.add_node("client");
  master.start([&](World& world) { return std::make_shared<GrantingMaster>(world, asked); });
  GrantedClient* client = nullptr;
  node.start([&](World& world) {
    auto made = std::make_shared<GrantedClient>(world);
    client = made.get();
    return made;
  });
  sim.run_for(0ms);
  node.spawn(client->take_together(1000));
  EXPECT_TRUE(sim.run_until([&] { return client->chunks.size() == 1000; }, 10s));
  EXPECT_LE(asked, 8);
  node.crash(Crash::kProcess);
  master.crash(Crash::kProcess);
}

}  // namespace
}  // namespace cairn
