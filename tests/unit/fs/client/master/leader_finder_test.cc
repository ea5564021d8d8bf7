#include "fs/client/master/leader_finder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>

#include "common/base/error_detail.h"
#include "common/sim/sim_world.h"

namespace cairn {
namespace {

constexpr ClusterId kCluster{0xC1};

// Determines a master's answers, and records its requests. Outlives the master's process.
struct Script {
  bool leading = false;
  uint64_t term = 0;
  MasterId leader;
  std::string leader_address;
  std::vector<MasterMember> members;
  bool cut_off = false;  // accepts requests, but cannot answer them
  std::vector<uint64_t> asked;
  size_t status_asked = 0;
  uint32_t probe_ms = 0;
  Duration status_delay{};
};

struct FakeMaster {
  FakeMaster(World& world, Script& script_in, const std::string& name)
      : script(script_in),
        executor(&world.executor()),
        clock(&world.clock()),
        rpc(world, {.hello = {.cluster = kCluster, .program = name}}) {
    add_handler(rpc, this, &FakeMaster::status);
    add_handler(rpc, this, &FakeMaster::work);
    EXPECT_TRUE(rpc.listen(*parse_address(name + ":9400")));
  }
  Task<Result<MasterStatusReply>> status(MasterStatusRequest, RpcRequest) {
    ++script.status_asked;
    if (script.status_delay > 0ms) {
      Condition never(*executor);
      (void)co_await never.wait_until(*clock, clock->now() + script.status_delay);
    }
    MasterStatusReply reply;
    reply.cluster = kCluster;
    reply.leading = script.leading;
    reply.term = script.term;
    reply.leader = script.leader;
    reply.leader_address = script.leader_address;
    reply.members = script.members;
    reply.probe_ms = script.probe_ms;
    co_return reply;
  }
  Task<Result<AttributesReply>> work(GetAttributesRequest request, RpcRequest) {
    script.asked.push_back(request.inode.value);
    if (script.cut_off) {
      Promise<void> never(*executor);
      (void)co_await never.future();
    }
    if (!script.leading) {
      if (!script.leader) co_return Error(ErrorCode::kNotLeader);
      co_return other_master_leads(script.leader, script.leader_address, script.term);
    }
    AttributesReply reply;
    reply.attributes.inode = InodeId(script.term);
    co_return reply;
  }
  Script& script;
  Executor* executor;
  Clock* clock;
  RpcServer rpc;
};

struct FakeChunkserver {
  FakeChunkserver(World& world, const std::string& name)
      : rpc(world, {.hello = {.cluster = kCluster, .program = "cairn-chunkserver 0.8.0"}}) {
    EXPECT_TRUE(rpc.listen(*parse_address(name + ":9400")));
  }
  RpcServer rpc;
};

class LeaderFinderTest : public testing::Test {
 protected:
  LeaderFinderTest() {
    for (const char* name : {"m0", "m1", "m2"}) {
      nodes_[name] = &sim_.add_node(name);
      start(name);
    }
    client_ = &sim_.add_node("client");
  }
  ~LeaderFinderTest() override {
    if (client_->running()) client_->crash(Crash::kProcess);
    for (auto& [name, node] : nodes_) {
      if (node->running()) node->crash(Crash::kProcess);
    }
  }
  void start(const std::string& name) {
    nodes_[name]->start([this, name](World& world) { return std::make_shared<FakeMaster>(world, script(name), name); });
  }
  Script& script(const std::string& name) { return scripts_[name]; }
  SimNode& node(const std::string& name) { return *nodes_[name]; }
  static Address address(const std::string& name) { return *parse_address(name + ":9400"); }
  // Makes `name` the leader. All masters know it.
  void elect(const std::string& name, uint64_t term) {
    for (auto& [other, node] : nodes_) {
      Script& said = script(other);
      said.leading = other == name;
      said.term = term;
      said.leader = MasterId(0xA0 + static_cast<uint64_t>(name[1] - '0'));
      said.leader_address = to_string(address(name));
    }
  }
  // No master leads any more.
  void depose() {
    for (auto& [name, said] : scripts_) {
      said.leading = false;
      said.leader = {};
      said.leader_address.clear();
    }
  }
  void begin(std::vector<std::string> known) {
    client_->start([this, known](World& world) {
      std::vector<Address> addresses;
      for (const std::string& name : known)
        addresses.push_back(address(name));
      auto finder = std::make_shared<LeaderFinder>(world, addresses, "test");
      finder->on_found([this] { ++found_; });
      finder->start();
      finder_ = finder.get();
      return finder;
    });
    sim_.run_for(0ms);
  }
  // Sets `out` to the term of the master that answered, or leaves it 0 if none does before the deadline.
  static Task<void> ask_until(LeaderFinder* finder, World* world, uint64_t inode, TimePoint deadline, uint64_t* out) {
    while (world->clock().now() < deadline) {
      auto reply = co_await finder->ask_once(GetAttributesRequest{.session = {}, .inode = InodeId(inode)}, deadline);
      if (reply) *out = reply->attributes.inode.value;
      if (reply || !is_masters_trouble(reply.error().code)) co_return;
    }
  }
  void begin_asking(uint64_t inode, uint64_t* out, Duration limit = 10s) {
    client_->spawn(ask_until(finder_, client_, inode, client_->clock().now() + limit, out));
  }
  uint64_t ask(uint64_t inode, Duration limit = 10s) {
    auto answered = std::make_shared<uint64_t>(0);
    begin_asking(inode, answered.get(), limit);
    sim_.run_until([&] { return *answered != 0; }, limit + 1s);
    return *answered;
  }

  Simulator sim_{1};
  std::map<std::string, Script> scripts_;
  std::map<std::string, SimNode*> nodes_;
  SimNode* client_ = nullptr;
  LeaderFinder* finder_ = nullptr;
  int found_ = 0;
};

TEST_F(LeaderFinderTest, FollowsTheHintToAMasterThatItWasNotGiven) {
  elect("m2", 7);
  begin({"m0"});
  TimePoint began = sim_.now();
  EXPECT_EQ(ask(1), 7u);
  EXPECT_LT(sim_.now() - began, 50ms);
  EXPECT_EQ(*finder_->leader(), address("m2"));
  EXPECT_EQ(finder_->term(), 7u);
}

TEST_F(LeaderFinderTest, LearnsTheOthersAndSurvivesTheLossOfTheOneThatItWasGiven) {
  elect("m0", 3);
  for (const char* name : {"m0", "m1", "m2"})
    script("m0").members.push_back({.master = MasterId(1), .address = to_string(address(name))});
  begin({"m0"});
  EXPECT_EQ(ask(1), 3u);
  sim_.run_for(2s);
  EXPECT_EQ(finder_->addresses().size(), 3u);
  depose();
  node("m0").crash(Crash::kProcess);
  auto answered = std::make_shared<uint64_t>(0);
  begin_asking(2, answered.get());
  sim_.run_for(700ms);  // during an election
  EXPECT_EQ(*answered, 0u);
  elect("m1", 4);
  ASSERT_TRUE(sim_.run_until([&] { return *answered != 0; }, 200ms));
  EXPECT_EQ(*answered, 4u);
}

// Configurations may list masters that have been removed.
TEST_F(LeaderFinderTest, AnAddressThatIsNoMastersAnyMoreCostsNothing) {
  elect("m1", 3);
  for (const char* name : {"m1", "m2"})
    script("m1").members.push_back({.master = MasterId(1), .address = to_string(address(name))});
  node("m0").pause();  // packets to a removed machine get no answer either
  TimePoint began = sim_.now();
  begin({"m0", "m1"});
  EXPECT_EQ(ask(1), 3u);
  EXPECT_LT(sim_.now() - began, 100ms);
  sim_.run_for(2s);
  EXPECT_THAT(finder_->addresses(), testing::ElementsAre(address("m1"), address("m2")));
}

// The masters were recovered from a dump, but an old master runs again.
TEST_F(LeaderFinderTest, ALeaderOfTheLatestTermIsBelievedWhoeverIsAskedFirst) {
  elect("m1", 1'000'000);
  script("m0") = {.leading = true, .term = 3, .leader = {}, .leader_address = {}, .members = {}, .asked = {}};
  begin({"m0", "m1"});
  EXPECT_EQ(ask(1), 3u);
  sim_.run_for(100ms);
  EXPECT_EQ(ask(2), 1'000'000u);
  sim_.run_for(10s);
  EXPECT_EQ(*finder_->leader(), address("m1"));
}

TEST_F(LeaderFinderTest, AMasterThatHangsCostsAnElection) {
  elect("m0", 3);
  begin({"m0", "m1", "m2"});
  EXPECT_EQ(ask(1), 3u);
  node("m0").pause();
  auto answered = std::make_shared<uint64_t>(0);
  begin_asking(2, answered.get());
  sim_.run_for(600ms);
  Script before = script("m0");
  elect("m2", 4);
  script("m0") = before;  // m0 does not know about the election
  ASSERT_TRUE(sim_.run_until([&] { return *answered != 0; }, 700ms));
  EXPECT_EQ(*answered, 4u);
  // m0 continues, and still believes that it leads. The client must not return to it.
  node("m0").resume();
  sim_.run_for(3s);
  EXPECT_EQ(ask(3), 4u);
  EXPECT_THAT(script("m0").asked, testing::Not(testing::Contains(3u)));
}

TEST_F(LeaderFinderTest, ASlowLeaderIsFound) {
  elect("m1", 3);
  script("m1").status_delay = 800ms;
  node("m0").crash(Crash::kProcess);
  begin({"m0", "m1"});
  EXPECT_EQ(ask(1), 3u);
}

TEST_F(LeaderFinderTest, ALeaderThatIsCutOffFromTheOthersIsLeft) {
  elect("m0", 3);
  begin({"m0", "m1", "m2"});
  EXPECT_EQ(ask(1), 3u);
  Script before = script("m0");
  elect("m1", 5);
  script("m0") = before;
  script("m0").cut_off = true;  // it still claims to lead
  TimePoint began = sim_.now();
  EXPECT_EQ(ask(2), 5u);
  EXPECT_LT(sim_.now() - began, 1s);
}

TEST_F(LeaderFinderTest, WhoAsksNothingFindsTheNewLeaderToo) {
  elect("m0", 3);
  begin({"m0", "m1", "m2"});
  EXPECT_EQ(ask(1), 3u);
  sim_.run_for(5s);
  int found = found_;
  node("m0").crash(Crash::kProcess);
  elect("m1", 4);
  ASSERT_TRUE(sim_.run_until([&] { return finder_->leader() && *finder_->leader() == address("m1"); }, 300ms));
  EXPECT_EQ(found_, found + 1);
  Script before = script("m1");
  node("m1").pause();
  elect("m2", 5);
  script("m1") = before;
  ASSERT_TRUE(sim_.run_until([&] { return finder_->leader() && *finder_->leader() == address("m2"); }, 2s));
  EXPECT_EQ(found_, found + 2);
}

TEST_F(LeaderFinderTest, MastersThatPointAtOneAnotherAreNotAskedInACircle) {
  elect("m0", 3);
  begin({"m0", "m1"});
  EXPECT_EQ(ask(1), 3u);
  for (const char* name : {"m0", "m1"}) {
    script(name).leading = false;
    script(name).leader = MasterId(9);
    script(name).leader_address = to_string(address(name[1] == '0' ? "m1" : "m0"));
    script(name).asked.clear();
  }
  EXPECT_EQ(ask(2, 2s), 0u);
  EXPECT_LT(script("m0").asked.size() + script("m1").asked.size(), 40u);
}

TEST_F(LeaderFinderTest, WithoutAMasterItSaysSoAtTheDeadline) {
  depose();
  for (const char* name : {"m0", "m1", "m2"})
    node(name).crash(Crash::kProcess);
  begin({"m0", "m1"});
  TimePoint began = sim_.now();
  EXPECT_EQ(ask(1, 3s), 0u);
  EXPECT_GE(sim_.now() - began, 3s);
  // A master that returns must be found.
  start("m1");
  elect("m1", 8);
  EXPECT_EQ(ask(2), 8u);
}

// Thousands of clients may do this at the same time.
TEST_F(LeaderFinderTest, WhileNobodyLeadsTheMastersAreAskedMoreAndMoreSeldom) {
  elect("m0", 3);
  begin({"m0", "m1", "m2"});
  EXPECT_EQ(ask(1), 3u);
  depose();
  node("m0").crash(Crash::kProcess);
  script("m1").status_asked = 0;
  sim_.run_for(1s);
  EXPECT_LE(script("m1").status_asked, 9u);
  sim_.run_for(9s);
  script("m1").status_asked = 0;
  sim_.run_for(10s);
  EXPECT_LE(script("m1").status_asked, 14u);
  EXPECT_GE(script("m1").status_asked, 7u);
}

TEST_F(LeaderFinderTest, AChunkserverIsNotTakenForAMaster) {
  elect("m1", 3);
  SimNode& stranger = sim_.add_node("c0");
  stranger.start([](World& world) { return std::make_shared<FakeChunkserver>(world, "c0"); });
  begin({"c0"});
  auto asked = std::make_shared<std::string>();
  auto ask_stranger = [](LeaderFinder* finder, World* world, std::string* out) -> Task<void> {
    auto reply = co_await finder->ask_once(GetAttributesRequest{}, world->clock().now() + 10s);
    EXPECT_TRUE(reply.failed_with(ErrorCode::kInvalid));
    *out = reply ? "" : reply.error().context;
  };
  client_->spawn(ask_stranger(finder_, client_, asked.get()));
  ASSERT_TRUE(sim_.run_until([&] { return !asked->empty(); }, 1s));
  EXPECT_THAT(*asked, testing::HasSubstr("c0:9400 is a chunkserver: give a master's address"));
  // If there is also a master, the wrong address does no harm.
  client_->crash(Crash::kProcess);
  begin({"c0", "m1"});
  EXPECT_EQ(ask(1), 3u);
  client_->crash(Crash::kProcess);
  stranger.crash(Crash::kProcess);
}

TEST_F(LeaderFinderTest, ConnectsToARestartedFollowerOnceWithinAMinute) {
  elect("m0", 3);
  for (const char* name : {"m0", "m1", "m2"})
    script("m0").members.push_back({.master = MasterId(1), .address = to_string(address(name))});
  begin({"m0", "m1", "m2"});
  sim_.run_for(5s);
  const size_t before = script("m1").status_asked;
  node("m1").crash(Crash::kProcess);
  start("m1");
  EXPECT_TRUE(sim_.run_until([&] { return script("m1").status_asked > before; }, 61s));
  sim_.run_for(180s);
  EXPECT_EQ(script("m1").status_asked, before + 1);
}

TEST_F(LeaderFinderTest, AnIdleClientAsksLessOftenIfTheLeaderSaysSo) {
  elect("m0", 7);
  script("m0").probe_ms = 5000;
  begin({"m0", "m1", "m2"});
  ASSERT_EQ(ask(1), 7U);
  sim_.run_for(10s);
  const size_t before = script("m0").status_asked;
  sim_.run_for(60s);
  EXPECT_GE(script("m0").status_asked - before, 10U);
  EXPECT_LE(script("m0").status_asked - before, 13U);
}

}  // namespace
}  // namespace cairn
