// Small writes to the same server at the same moment share a message.
#include "fs/client/data/server_pool.h"

#include <gtest/gtest.h>
#include <string>

#include "common/proto/methods.h"
#include "common/rpc/rpc_typed.h"
#include "common/sim/sim_world.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

const ReplicaAddress kServer{ServerId(1), "tcp:c:9410"};

// Records what the server receives. Outlives the server's process.
struct Seen {
  int together = 0;
  std::string bytes;  // in the order of the writes
};

struct FakeServer {
  FakeServer(World& world, Seen& seen_in) : seen(seen_in), rpc(world, {.hello = {.program = "fake"}}) {
    add_handler(rpc, this, &FakeServer::write_files);
    EXPECT_TRUE(rpc.listen(*parse_address(kServer.address)));
  }
  Task<Result<WriteFilesReply>> write_files(WriteFilesRequest request, RpcRequest raw) {
    ++seen.together;
    seen.bytes += raw.payload.view();
    WriteFilesReply reply;
    for (const ChunkWriteRequest& write : request.writes) {
      EXPECT_TRUE(write.sync);
      reply.acks.push_back({.server = kServer.server, .sequence = write.sequence});
    }
    co_return reply;
  }
  Seen& seen;
  RpcServer rpc;
};

class ServerPoolTest : public testing::Test {
 protected:
  ~ServerPoolTest() override {
    client_->crash(Crash::kProcess);
    if (server_->running()) server_->crash(Crash::kProcess);
  }
  void start() {
    server_->start([this](World& world) { return std::make_shared<FakeServer>(world, seen_); });
    client_->start([this](World& world) {
      auto pool = std::make_shared<ServerPool>(world, Hello{});
      pool_ = pool.get();
      return pool;
    });
    sim_.run_for(0ms);
  }
  static Task<void> write_one(ServerPool* pool, uint64_t number, int* right, int* ended) {
    std::string text = std::to_string(number % 10);
    ChunkWriteRequest request{.chunk = ChunkId(number), .sequence = number, .length = 1};
    Result<ReplicaAck> ack = co_await pool->write(kServer, std::move(request), {Buffer::copy_of(text)});
    *right += ack && ack->sequence == number ? 1 : 0;
    ++*ended;
  }
  // Makes `count` small writes. Returns how many got their own acknowledgement.
  int write(uint64_t first, int count) {
    int right = 0, ended = 0;
    for (int i = 0; i < count; ++i)
      client_->spawn(write_one(pool_, first + static_cast<uint64_t>(i), &right, &ended));
    EXPECT_TRUE(sim_.run_until([&] { return ended == count; }, 60s));
    return right;
  }

  Simulator sim_{1};
  Seen seen_;
  SimNode* server_ = &sim_.add_node("c");
  SimNode* client_ = &sim_.add_node("client");
  ServerPool* pool_ = nullptr;
};

TEST_F(ServerPoolTest, SmallWritesOfManyFilesAreOneMessage) {
  start();
  EXPECT_EQ(10, write(0, 10));
  EXPECT_EQ(1, seen_.together);
  EXPECT_EQ("0123456789", seen_.bytes);
  EXPECT_EQ(600, write(1000, 600));  // more than fit into one message
  EXPECT_EQ(4, seen_.together);
}

TEST_F(ServerPoolTest, ALateReadDoesNotCostNewChunksACopy) {
  start();
  pool_->note_late_read(kServer);
  EXPECT_TRUE(pool_->avoid(kServer.address));
  EXPECT_FALSE(pool_->slow(kServer.address));
  EXPECT_TRUE(pool_->silent_servers().empty());
  sim_.run_for(31s);
  EXPECT_FALSE(pool_->avoid(kServer.address));
}

TEST_F(ServerPoolTest, WhereNobodyAnswersAllFail) {
  start();
  server_->crash(Crash::kProcess);
  EXPECT_EQ(0, write(0, 10));
  EXPECT_TRUE(pool_->avoid(kServer.address));
  EXPECT_TRUE(pool_->is_news(kServer.server));
  EXPECT_FALSE(pool_->is_news(kServer.server));
  sim_.run_for(11s);
  EXPECT_TRUE(pool_->is_news(kServer.server));
}

}  // namespace
}  // namespace cairn
