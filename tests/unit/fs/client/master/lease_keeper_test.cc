#include "fs/client/master/lease_keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/sim/sim_world.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;

constexpr InodeId kA{10};
constexpr InodeId kB{11};

Lease lease(uint64_t sequence, uint64_t term = 5) {
  return {.duration_ms = 1, .term = term, .sequence = sequence};
}

// Determines the master's answers, and records its requests. Outlives the master's process.
struct LeaseScript {
  uint64_t term = 5;
  uint32_t duration_ms = 10'000;
  uint64_t sessions = 0;
  bool ended = false;    // the session has ended
  bool deaf = false;     // does not answer renewals
  bool refuses = false;  // refuses answers to recalls
  uint64_t reported_term = 0;
  bool loses_answer = false;  // to the next report of leases
  std::vector<Recall> pending;
  std::vector<uint64_t> answered, returned;
  std::vector<uint64_t> given_back;
  std::vector<HeldLease> claimed;
  size_t answer_requests = 0, renewals = 0, at_once = 0;
};

struct LeaseMaster {
  LeaseMaster(World& world_in, LeaseScript& script_in)
      : world(world_in), script(script_in), tell(world.executor()), rpc(world, {.hello = {.program = "m"}}) {
    add_handler(rpc, this, &LeaseMaster::status);
    add_handler(rpc, this, &LeaseMaster::open);
    add_handler(rpc, this, &LeaseMaster::renew);
    add_handler(rpc, this, &LeaseMaster::take);
    add_handler(rpc, this, &LeaseMaster::answer);
    add_handler(rpc, this, &LeaseMaster::give_back);
    EXPECT_TRUE(rpc.listen(*parse_address("m:9400")));
  }
  Task<Result<MasterStatusReply>> status(MasterStatusRequest, RpcRequest) {
    MasterStatusReply reply;
    reply.leading = true;
    reply.term = script.term;
    co_return reply;
  }
  Task<Result<OpenSessionReply>> open(OpenSessionRequest, RpcRequest) {
    script.ended = false;
    OpenSessionReply reply;
    reply.session = SessionId(++script.sessions);
    reply.term = script.term;
    reply.duration_ms = script.duration_ms;
    co_return reply;
  }
  Task<Result<RenewSessionReply>> renew(RenewSessionRequest request, RpcRequest) {
    if (script.deaf) {
      Promise<void> never(world.executor());
      (void)co_await never.future();
    }
    if (script.ended) co_return Error(ErrorCode::kSessionEnded);
    ++script.renewals;
    script.claimed.insert(script.claimed.end(), request.leases.begin(), request.leases.end());
    if (!request.leases.empty()) script.reported_term = request.known_term;
    if (!request.leases.empty() && std::exchange(script.loses_answer, false)) co_return Error(ErrorCode::kUnavailable);
    const bool reclaim = request.known_term != script.term && script.reported_term != script.term;
    co_return RenewSessionReply{.term = script.term, .duration_ms = script.duration_ms, .now = 0, .reclaim = reclaim};
  }
  Task<Result<TakeRecallsReply>> take(TakeRecallsRequest request, RpcRequest) {
    if (script.ended) co_return Error(ErrorCode::kSessionEnded);
    if (request.at_once) ++script.at_once;
    for (;;) {
      TakeRecallsReply reply{.term = script.term, .recalls = {}};
      for (const Recall& recall : script.pending) {
        if (recall.sequence > (request.term == script.term ? request.after : 0)) reply.recalls.push_back(recall);
      }
      if (!reply.recalls.empty() || request.at_once) co_return reply;
      Result<void> woken = co_await tell.wait_until(world.clock(), world.clock().now() + 5s);
      if (!woken) co_return reply;
    }
  }
  Task<Result<EmptyReply>> answer(AnswerRecallsRequest request, RpcRequest) {
    ++script.answer_requests;
    if (script.refuses) co_return Error(ErrorCode::kUnavailable);
    for (const RecallAnswer& answer : request.answers) {
      (answer.returned ? script.returned : script.answered).push_back(answer.sequence);
      std::erase_if(script.pending, [&](const Recall& recall) { return recall.sequence == answer.sequence; });
    }
    co_return EmptyReply{};
  }
  Task<Result<LeaseNumberReply>> give_back(ReturnLeasesRequest request, RpcRequest) {
    for (InodeId inode : request.inodes)
      script.given_back.push_back(inode.value);
    co_return LeaseNumberReply{.term = script.term, .sequence = 20};
  }
  World& world;
  LeaseScript& script;
  Condition tell;
  RpcServer rpc;
};

struct LeaseClient {
  LeaseClient(World& world_in, size_t leases_max)
      : world(world_in),
        link(world, {.masters = {*parse_address("m:9400")}, .program = "test"}),
        let_go(world.executor()),
        keeper(world, link, inodes, leases_max, 60s) {}
  Task<void> begin() {
    link.set_open_inodes([] { return std::vector<InodeId>(); });
    link.set_leases([this] { return keeper.held(); }, [this](uint64_t term) { keeper.told(term); });
    link.before_resuming([this] { return keeper.catch_up(); });
    link.on_session_lost([this] { return lost(); });
    Result<void> opened = co_await link.open_session();
    EXPECT_TRUE(opened);
    keeper.start([this](Recall recall) { return handle(recall); }, [this](InodeId inode) { return forget(inode); });
    ready = true;
  }
  Task<void> lost() {
    keeper.lost();
    ++sessions_lost;
    co_return;
  }
  Task<void> handle(Recall recall) {
    begun.push_back(recall.sequence);
    while (hold)
      co_await let_go.wait();
    ended.push_back(recall.sequence);
  }
  Task<void> forget(InodeId inode) {
    forgotten.push_back(inode.value);
    co_return;
  }
  World& world;
  MasterLink link;
  Condition let_go;
  Inodes inodes;
  LeaseKeeper keeper;
  bool ready = false, hold = false;
  int sessions_lost = 0;
  std::vector<uint64_t> begun, ended, forgotten;
};

class LeaseKeeperTest : public testing::Test {
 protected:
  explicit LeaseKeeperTest(size_t leases_max = 100) {
    master_node_ = &sim_.add_node("m");
    client_node_ = &sim_.add_node("c");
    start_master();
    client_node_->start([&](World& world) {
      auto client = std::make_shared<LeaseClient>(world, leases_max);
      client_ = client.get();
      return client;
    });
    sim_.run_for(0ms);
    client_node_->spawn(client_->begin());
    sim_.run_until([&] { return client_->ready; }, 10s);
  }
  ~LeaseKeeperTest() override {
    client_node_->crash(Crash::kProcess);
    if (master_node_->running()) master_node_->crash(Crash::kProcess);
  }
  void start_master() {
    master_node_->start([&](World& world) {
      auto master = std::make_shared<LeaseMaster>(world, script_);
      master_ = master.get();
      return master;
    });
  }
  LeaseKeeper& keeper() { return client_->keeper; }
  Inode& at(InodeId id) { return client_->inodes.get(id); }
  void recall(Recall recall) {
    script_.pending.push_back(std::move(recall));
    master_->tell.notify_all();
    sim_.run_for(50ms);
  }
  void let_go() {
    client_->hold = false;
    client_->let_go.notify_all();
    sim_.run_for(100ms);
  }

  Simulator sim_{1};
  LeaseScript script_;
  SimNode* master_node_ = nullptr;
  SimNode* client_node_ = nullptr;
  LeaseMaster* master_ = nullptr;
  LeaseClient* client_ = nullptr;
};

TEST_F(LeaseKeeperTest, AGrantIsHeldAndLastsAsLongAsTheSession) {
  EXPECT_FALSE(keeper().granted(kA, {.duration_ms = 0, .term = 5, .sequence = 1}));
  EXPECT_TRUE(keeper().granted(kA, lease(1)));
  EXPECT_TRUE(keeper().shared(at(kA)));
  EXPECT_FALSE(keeper().exclusive(at(kA)));
  sim_.run_for(60s);
  EXPECT_TRUE(keeper().shared(at(kA)));
  EXPECT_GT(keeper().left(at(kA)), 5s);
  EXPECT_LE(keeper().left(at(kA)), 9700ms);
}

TEST_F(LeaseKeeperTest, ALateAnswerDoesNotBringBackWhatWasRecalled) {
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  recall({.sequence = 7, .kind = RecallKind::kContent, .inode = kA});
  EXPECT_FALSE(keeper().shared(at(kA)));
  EXPECT_THAT(script_.answered, ElementsAre(7));
  EXPECT_FALSE(keeper().granted(kA, lease(6)));
  EXPECT_FALSE(keeper().granted(kA, lease(7)));
  EXPECT_FALSE(keeper().granted(kA, lease(9, 4))) << "the lease is from an older term";
  EXPECT_TRUE(keeper().granted(kA, lease(8)));
}

TEST_F(LeaseKeeperTest, ARecallIsRememberedThroughASilence) {
  recall({.sequence = 7, .kind = RecallKind::kContent, .inode = kA});
  client_node_->pause();
  sim_.run_for(10min);
  client_node_->resume();
  sim_.run_for(10s);
  EXPECT_FALSE(keeper().granted(kA, lease(6)));
  sim_.run_for(3min);
  EXPECT_EQ(keeper().last_recall(at(kA)), 0u) << "the memory is limited";
}

TEST_F(LeaseKeeperTest, AnAnswerThatALaterOneOvertookIsNotBelieved) {
  EXPECT_TRUE(keeper().granted(kA, lease(5)));
  EXPECT_FALSE(keeper().granted(kA, lease(4)));
  EXPECT_TRUE(keeper().shared(at(kA)));
}

TEST_F(LeaseKeeperTest, WhileARecallIsWorkedOnNothingIsTold) {
  client_->hold = true;
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  recall({.sequence = 3, .kind = RecallKind::kName, .inode = kA, .name = "x"});
  EXPECT_TRUE(keeper().recalling(at(kA)));
  EXPECT_FALSE(keeper().usable(at(kA)));
  EXPECT_EQ(keeper().left(at(kA)), Duration::zero());
  EXPECT_THAT(script_.answered, IsEmpty());
  let_go();
  EXPECT_TRUE(keeper().usable(at(kA))) << "only the name was recalled, not the lease";
  EXPECT_THAT(script_.answered, ElementsAre(3));
}

TEST_F(LeaseKeeperTest, RecallsOfOneInodeGoInOrderAndOthersBeside) {
  client_->hold = true;
  recall({.sequence = 3, .kind = RecallKind::kName, .inode = kA, .name = "x"});
  recall({.sequence = 4, .kind = RecallKind::kName, .inode = kA, .name = "y"});
  recall({.sequence = 5, .kind = RecallKind::kContent, .inode = kB});
  EXPECT_THAT(client_->begun, ElementsAre(3, 5));
  size_t before = script_.answer_requests;
  let_go();
  EXPECT_THAT(client_->ended, ElementsAre(3, 4, 5));
  EXPECT_THAT(script_.pending, IsEmpty());
  EXPECT_LE(script_.answer_requests - before, 2u);
}

TEST_F(LeaseKeeperTest, AReaderLowersAWriterTakesAway) {
  ASSERT_TRUE(keeper().granted_exclusive(kA, lease(1)));
  EXPECT_TRUE(keeper().exclusive(at(kA)));
  recall({.sequence = 2, .kind = RecallKind::kReader, .inode = kA});
  EXPECT_TRUE(keeper().shared(at(kA)));
  EXPECT_FALSE(keeper().exclusive(at(kA)));
  ASSERT_TRUE(keeper().granted_exclusive(kA, lease(3)));
  recall({.sequence = 4, .kind = RecallKind::kExclusive, .inode = kA});
  EXPECT_FALSE(keeper().shared(at(kA)));
  EXPECT_EQ(keeper().shared_count() + keeper().exclusive_count(), 0u);
}

TEST_F(LeaseKeeperTest, WhatIsNotHeldIsAnsweredAsReturned) {
  recall({.sequence = 3, .kind = RecallKind::kName, .inode = kA, .name = "x"});
  EXPECT_THAT(script_.returned, ElementsAre(3));
}

TEST_F(LeaseKeeperTest, AnswersAreRepeatedAndARecallToldAgainIsAnsweredWithoutWork) {
  script_.refuses = true;
  recall({.sequence = 3, .kind = RecallKind::kContent, .inode = kA});
  sim_.run_for(2s);
  EXPECT_GT(script_.answer_requests, 1u);
  script_.refuses = false;
  sim_.run_for(2s);
  EXPECT_THAT(script_.pending, IsEmpty());
  script_.answered.clear();
  master_node_->crash(Crash::kProcess);
  script_.pending.push_back({.sequence = 3, .kind = RecallKind::kContent, .inode = kA});
  start_master();
  sim_.run_for(3s);
  EXPECT_THAT(script_.pending, IsEmpty());
  EXPECT_THAT(client_->begun, ElementsAre(3));
}

TEST_F(LeaseKeeperTest, SuspendedItHoldsNothingUntilItKnowsWhatWasRecalled) {
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  ASSERT_TRUE(keeper().granted(kB, lease(2)));
  client_node_->pause();
  script_.pending.push_back({.sequence = 3, .kind = RecallKind::kContent, .inode = kA});
  master_->tell.notify_all();
  sim_.run_for(20s);
  client_->hold = true;
  client_node_->resume();
  EXPECT_FALSE(keeper().shared(at(kA)));
  EXPECT_FALSE(keeper().shared(at(kB)));
  bool served_old = false;
  sim_.run_until(
      [&] {
        served_old = served_old || keeper().usable(at(kA));
        return keeper().shared(at(kB));
      },
      10s);
  EXPECT_TRUE(keeper().shared(at(kB)));
  EXPECT_FALSE(served_old);
  EXPECT_GT(script_.at_once, 0u);
  EXPECT_EQ(client_->sessions_lost, 0);
}

TEST_F(LeaseKeeperTest, WithoutRenewalsItIsSuspendedBeforeTheMasterEndsTheSession) {
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  script_.deaf = true;
  sim_.run_for(9700ms);
  EXPECT_FALSE(keeper().shared(at(kA)));
  EXPECT_EQ(keeper().left(at(kA)), Duration::zero());
  script_.deaf = false;
  sim_.run_for(15s);
  EXPECT_TRUE(keeper().shared(at(kA)));
}

TEST_F(LeaseKeeperTest, AShortRenewalIsHonoured) {
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  script_.duration_ms = 300;
  sim_.run_for(10s);
  EXPECT_LE(keeper().left(at(kA)), 100ms);
}

TEST_F(LeaseKeeperTest, ANewLeaderHearsWhatIsHeld) {
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  ASSERT_TRUE(keeper().granted_exclusive(kB, lease(2)));
  script_.term = 6;
  sim_.run_for(5s);
  EXPECT_THAT(script_.claimed, ElementsAre(HeldLease{kA, false}, HeldLease{kB, true}));
  EXPECT_TRUE(keeper().exclusive(at(kB)));
  EXPECT_FALSE(keeper().granted(InodeId{12}, lease(100, 5))) << "the old leader granted it";
  EXPECT_TRUE(keeper().granted(InodeId{12}, lease(1, 6)));
}

TEST_F(LeaseKeeperTest, TheOldLeaderAddsNothingToTheReport) {
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  script_.term = 6;
  ASSERT_TRUE(sim_.run_until([&] { return !script_.claimed.empty(); }, 5s));
  EXPECT_TRUE(keeper().granted(kA, lease(2)));
  EXPECT_FALSE(keeper().granted_exclusive(kA, lease(3)));
  EXPECT_FALSE(keeper().granted(kB, lease(4)));
  EXPECT_TRUE(keeper().granted(kB, lease(1, 6)));
  sim_.run_for(1s);
  EXPECT_TRUE(keeper().shared(at(kA)));
  EXPECT_FALSE(keeper().exclusive(at(kA)));
}

TEST_F(LeaseKeeperTest, AReportEndsAlthoughItsAnswerIsLost) {
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  script_.term = 6;
  script_.loses_answer = true;
  sim_.run_for(8s);
  ASSERT_FALSE(script_.loses_answer);
  EXPECT_EQ(at(kA).lease.term, 6u);
  EXPECT_TRUE(keeper().granted_exclusive(kB, lease(1, 6)));
}

TEST_F(LeaseKeeperTest, ASessionThatEndedTakesAllWithIt) {
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  script_.ended = true;
  sim_.run_until([&] { return client_->sessions_lost > 0; }, 20s);
  EXPECT_EQ(client_->sessions_lost, 1);
  EXPECT_FALSE(keeper().shared(at(kA)));
  EXPECT_EQ(keeper().shared_count(), 0u);
}

TEST_F(LeaseKeeperTest, TheLeastUsefulAreGivenBackWhenAsked) {
  for (uint64_t i = 1; i <= 4; ++i)
    ASSERT_TRUE(keeper().granted(InodeId{i}, lease(i)));
  client_->inodes.file_of(at(InodeId{1})).opens = 1;
  keeper().used(at(InodeId{2}));
  recall({.sequence = 9, .kind = RecallKind::kGiveBack, .inode = {}, .name = {}, .count = 2});
  EXPECT_THAT(script_.answered, ElementsAre(9));
  EXPECT_FALSE(keeper().shared(at(InodeId{3})));
  EXPECT_THAT(script_.given_back, IsEmpty()) << "the kernel may still use its cache";
  sim_.run_for(11s);
  EXPECT_THAT(script_.given_back, ElementsAre(3, 4));
  EXPECT_THAT(client_->forgotten, ElementsAre(3, 4));
  EXPECT_TRUE(keeper().shared(at(InodeId{1})));
  EXPECT_TRUE(keeper().shared(at(InodeId{2})));
  EXPECT_FALSE(keeper().granted(InodeId{3}, lease(20))) << "it was granted before the return";
  EXPECT_TRUE(keeper().granted(InodeId{3}, lease(21)));
}

// Another mount works in this directory, and could have its exclusive lease.
TEST_F(LeaseKeeperTest, WhatIsToldInVainIsGivenBack) {
  ASSERT_TRUE(keeper().granted(kA, lease(1)));
  ASSERT_TRUE(keeper().granted(kB, lease(2)));
  for (uint64_t i = 10; i < 18; i += 2) {
    recall({.sequence = i, .kind = RecallKind::kName, .inode = kA, .name = "x"});
    recall({.sequence = i + 1, .kind = RecallKind::kName, .inode = kB, .name = "x"});
    keeper().used(at(kB));
  }
  EXPECT_FALSE(keeper().shared(at(kA)));
  sim_.run_for(11s);
  EXPECT_THAT(script_.given_back, ElementsAre(kA.value));
  EXPECT_TRUE(keeper().shared(at(kB)));
}

class FewLeases : public LeaseKeeperTest {
 protected:
  FewLeases() : LeaseKeeperTest(3) {}
};

TEST_F(FewLeases, MoreThanAllowedAreGivenBack) {
  for (uint64_t i = 1; i <= 5; ++i)
    ASSERT_TRUE(keeper().granted(InodeId{i}, lease(i)));
  sim_.run_for(11s);
  EXPECT_THAT(script_.given_back, ElementsAre(1, 2));
  EXPECT_EQ(keeper().shared_count(), 3u);
}

}  // namespace
}  // namespace cairn
