#include "fs/client/data/chunk_writer.h"

#include <algorithm>
#include <gtest/gtest.h>
#include <map>
#include <optional>
#include <string>

#include "common/proto/methods.h"
#include "common/rpc/rpc_typed.h"
#include "common/sim/sim_world.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr ChunkId kChunk{7};

// What a replica contains, and how it was written. Outlives the chunkserver's process.
struct Replica {
  ServerId server;
  bool row_hangs = false;  // the next replica in the chain does not answer
  bool stalls = false;     // it stores all writes, but answers only the synced ones, and late
  bool full = false;
  std::string bytes;
  uint64_t sequence = 0;
  int single = 0;
  int several = 0;

  ReplicaAck take(const ChunkWriteRequest& common, std::vector<ChunkWriteManyRequest::Range> ranges,
                  std::string_view data) {
    if (full) return {.server = server, .error = static_cast<uint16_t>(ErrorCode::kNoSpace)};
    uint64_t number = common.sequence;
    for (const ChunkWriteManyRequest::Range& range : ranges) {
      if (number == sequence + 1) {
        bytes.resize(std::max<size_t>(bytes.size(), range.offset + range.length), '.');
        bytes.replace(range.offset, range.length, data.substr(0, range.length));
        sequence = number;
      }
      EXPECT_LE(number++, sequence) << "a write is missing";
      data.remove_prefix(range.length);
    }
    ReplicaAck ack{.server = server, .incarnation = 1, .sequence = sequence};
    if (common.sync) ack.synced_sequence = sequence;
    return ack;
  }
};
using Replicas = std::map<std::string, Replica>;  // by address

Task<void> pass_time(World* world, Duration time) {
  Condition never(world->executor());
  (void)co_await never.wait_until(world->clock(), world->clock().now() + time);
}

// A chunkserver that also stores the data on the other replicas of the chain.
struct FakeReplica {
  FakeReplica(World& world, Replicas& all_in, const std::string& address)
      : world(world), all(all_in), own(all_in.at(address)), rpc(world, {.hello = {.program = "fake"}}) {
    add_handler(rpc, this, &FakeReplica::write);
    add_handler(rpc, this, &FakeReplica::write_many);
    add_handler(rpc, this, &FakeReplica::write_files);
    EXPECT_TRUE(rpc.listen(*parse_address(address)));
  }
  Task<Result<ChunkWriteReply>> write(ChunkWriteRequest request, RpcRequest raw) {
    ChunkWriteReply reply;
    std::vector<ChunkWriteManyRequest::Range> ranges{{request.offset, request.length}};
    ++own.single;
    reply.acks.push_back(own.take(request, ranges, raw.payload.view()));
    if (own.stalls && !request.sync) co_return Error(ErrorCode::kTimeout);
    if (own.stalls) co_await pass_time(&world, 100ms);
    if (own.row_hangs && !request.chain.empty()) co_await pass_time(&world, 8s);
    for (const ReplicaAddress& next : request.chain)
      reply.acks.push_back(all.at(next.address).take(request, ranges, raw.payload.view()));
    co_return reply;
  }
  Task<Result<ChunkWriteReply>> write_many(ChunkWriteManyRequest request, RpcRequest raw) {
    ChunkWriteReply reply;
    ++own.several;
    reply.acks.push_back(own.take(request.common, request.ranges, raw.payload.view()));
    for (const ReplicaAddress& next : request.common.chain)
      reply.acks.push_back(all.at(next.address).take(request.common, request.ranges, raw.payload.view()));
    co_return reply;
  }
  Task<Result<WriteFilesReply>> write_files(WriteFilesRequest request, RpcRequest raw) {
    const ChunkWriteRequest& only = request.writes.at(0);  // the tests write one chunk
    co_return WriteFilesReply{.acks = {own.take(only, {{only.offset, only.length}}, raw.payload.view())}};
  }
  World& world;
  Replicas& all;
  Replica& own;
  RpcServer rpc;
};

class RefusingMaster final : public ChunkMaster {
 public:
  explicit RefusingMaster(Clock& clock) : patience_(clock, 60s, false) {}
  Patience& patience() override { return patience_; }
  Task<bool> has_lost(InodeId, uint64_t, ChunkId) override { co_return false; }
  Task<Result<OpenChunkReply>> replica_failed(ReplicaFailedRequest request) override {
    last_failure = std::move(request);
    co_return Error(refusal);
  }
  Task<Result<ChunkGrant>> renew_grant(RenewGrantRequest) override { co_return Error(ErrorCode::kUnavailable); }
  Task<Result<EmptyReply>> report_bad_replica(ReportBadReplicaRequest, TimePoint) override {
    co_return Error(ErrorCode::kUnavailable);
  }

  ErrorCode refusal = ErrorCode::kUnavailable;
  ReplicaFailedRequest last_failure;

 private:
  Patience patience_;
};

struct WritingClient {
  WritingClient(World& world, ChunkWriter::Owner owner, ChunkGrant grant, ChunkWriter::Spares spares)
      : master(world.clock()),
        servers(world, {}),
        writer(world, master, servers, std::move(owner), std::move(grant), 0, 0, UINT32_MAX, std::move(spares)) {}
  RefusingMaster master;
  ServerPool servers;
  ChunkWriter writer;
};

class ChunkWriterTest : public testing::Test {
 protected:
  ~ChunkWriterTest() override {
    for (SimNode* node : nodes_)
      node->crash(Crash::kProcess);
  }
  void start() {
    ChunkGrant grant{.chunk = kChunk, .version = 1, .replicas = {}, .capability = {}};
    for (size_t i = 0; i < 3; ++i) {
      std::string name = "c" + std::to_string(i);
      std::string address = "tcp:" + name + ":9410";
      replicas_[address] = {.server = ServerId(i + 1), .bytes = {}};
      grant.replicas.push_back({ServerId(i + 1), address});
      nodes_.push_back(&sim_.add_node(name));
      nodes_.back()->start(
          [this, address](World& world) { return std::make_shared<FakeReplica>(world, replicas_, address); });
    }
    nodes_.insert(nodes_.begin(), &sim_.add_node("client"));
    nodes_.front()->start([this, grant](World& world) {
      const ChunkWriter::Owner owner{.inode = InodeId(3), .is_changing = [this] { return is_changing_; }};
      auto client = std::make_shared<WritingClient>(world, owner, grant, spares_);
      writer_ = &client->writer;
      master_ = &client->master;
      return client;
    });
    sim_.run_for(0ms);
  }
  static Task<void> write_all(ChunkWriter* writer, std::vector<WriteRange> ranges, Clock* clock, bool* done) {
    writer->write(std::move(ranges), Delivery::kSynced);
    Result<void> accepted = co_await writer->wait_accepted(clock->now() + 5s);
    *done = accepted && writer->durable();
  }
  static Task<void> write_and_sync(ChunkWriter* writer, Clock* clock, std::optional<Result<void>>* synced) {
    std::vector<WriteRange> ranges;
    ranges.push_back({.offset = 0, .size = 2, .data = {Buffer::copy_of("aa")}, .memory = {}});
    writer->write(std::move(ranges), Delivery::kWithOthers);
    Result<void> done = co_await writer->sync(clock->now() + 5s);
    *synced = done;
  }
  void write(const std::map<uint64_t, std::string>& ranges) {
    std::vector<WriteRange> list;
    for (const auto& [offset, text] : ranges)
      list.push_back({.offset = offset, .size = text.size(), .data = {Buffer::copy_of(text)}, .memory = {}});
    bool done = false;
    nodes_.front()->spawn(write_all(writer_, std::move(list), &nodes_.front()->clock(), &done));
    EXPECT_TRUE(sim_.run_until([&] { return done; }, 10s));
  }
  // Begins a sync that needs a repair, which the masters refuse while a change of the file has no answer.
  void refuse_during_change(ErrorCode refusal, std::optional<Result<void>>* synced) {
    start();
    replicas_.at("tcp:c1:9410").full = true;
    master_->refusal = refusal;
    is_changing_ = true;
    nodes_.front()->spawn(write_and_sync(writer_, &nodes_.front()->clock(), synced));
    sim_.run_for(1s);
  }
  void expect_everywhere(std::string_view bytes) {
    for (const auto& [address, replica] : replicas_)
      EXPECT_TRUE(replica.bytes == bytes) << address;
  }

  Simulator sim_{1};
  Replicas replicas_;
  std::vector<SimNode*> nodes_;  // begins with the client
  ChunkWriter::Spares spares_;
  bool is_changing_ = false;
  ChunkWriter* writer_ = nullptr;
  RefusingMaster* master_ = nullptr;
};

TEST_F(ChunkWriterTest, SeveralRangesAreOneMessageToEachReplica) {
  start();
  write({{0, "aa"}, {4, "bb"}, {8, "cc"}});
  expect_everywhere("aa..bb..cc");
  for (const auto& [address, replica] : replicas_) {
    EXPECT_EQ(replica.several, 1) << address;
    EXPECT_EQ(replica.single, 0) << address;
  }
}

TEST_F(ChunkWriterTest, WhereOneOfARowHangsEachIsAskedByItself) {
  start();
  replicas_.at("tcp:c0:9410").row_hangs = true;
  const std::string large(100'000, 'x');
  const TimePoint begun = sim_.now();
  write({{0, large}});
  expect_everywhere(large);
  EXPECT_LT(sim_.now() - begun, 1s);
  EXPECT_EQ(writer_->version(), 1u) << "no replica may be reported as failed";
  write({{100'000, large}});  // must not wait for the chain again
  EXPECT_LT(sim_.now() - begun, 1s);
}

TEST_F(ChunkWriterTest, FullServersAreReportedAsNoSpaceAtTheDeadline) {
  start();
  replicas_.at("tcp:c1:9410").full = true;
  std::optional<Result<void>> synced;
  nodes_.front()->spawn(write_and_sync(writer_, &nodes_.front()->clock(), &synced));
  ASSERT_TRUE(sim_.run_until([&] { return synced.has_value(); }, 10s));  // without a master to replace the server
  EXPECT_TRUE(synced->failed_with(ErrorCode::kNoSpace)) << synced->error().message();
  EXPECT_EQ(master_->last_failure.error, static_cast<uint16_t>(ErrorCode::kNoSpace));
}

TEST_F(ChunkWriterTest, AChunkThatATruncationHasRemovedIsNoLoss) {
  std::optional<Result<void>> synced;
  refuse_during_change(ErrorCode::kNotFound, &synced);
  ASSERT_FALSE(synced);
  is_changing_ = false;
  writer_->retire();
  sim_.run_for(10ms);
  EXPECT_TRUE(synced && synced->failed_with(ErrorCode::kCancelled));
}

// That change may wait for a recall, which waits for the sync.
TEST_F(ChunkWriterTest, AChunkThatIsGoneBreaksAlthoughAnotherChangeHasNoAnswer) {
  std::optional<Result<void>> synced;
  refuse_during_change(ErrorCode::kStale, &synced);
  sim_.run_for(3s);
  EXPECT_TRUE(synced && synced->failed_with(ErrorCode::kStale));
}

Task<void> ask_for_new_chain(ChunkWriter* writer, TimePoint deadline, bool* returned) {
  co_await writer->refused_as_old(writer->version(), deadline);
  *returned = true;
}

// Otherwise the caller would find the old version, and give up data that the new chain can still take.
TEST_F(ChunkWriterTest, ARefusedCommitWaitsForARunningRepair) {
  start();
  replicas_.at("tcp:c1:9410").full = true;
  std::optional<Result<void>> synced;
  SimNode& client = *nodes_.front();
  client.spawn(write_and_sync(writer_, &client.clock(), &synced));
  sim_.run_for(1s);
  bool returned = false;
  client.spawn(ask_for_new_chain(writer_, client.clock().now() + 2s, &returned));
  EXPECT_FALSE(sim_.run_until([&] { return returned; }, 1s));
  EXPECT_TRUE(sim_.run_until([&] { return returned; }, 2s));
}

constexpr ChunkId kSpareChunk{8};

Task<Result<ChunkGrant>> take_spare_slowly(World* world) {
  co_await pass_time(world, 500ms);
  ChunkGrant grant;
  grant.chunk = kSpareChunk;
  grant.version = 1;
  grant.replicas.push_back({ServerId(1), "tcp:c0:9410"});
  co_return grant;
}

Task<void> write_then_write_synced(ChunkWriter* writer) {
  for (const Delivery delivery : {Delivery::kAccepted, Delivery::kSynced}) {
    std::vector<WriteRange> ranges;
    ranges.push_back({.offset = writer->length(), .size = 2, .data = {Buffer::copy_of("aa")}, .memory = {}});
    writer->write(std::move(ranges), delivery);
  }
  co_return;
}

// The writer frees durable data, so the replacement would stay empty.
TEST_F(ChunkWriterTest, ChunkThatBecomesDurableDuringItsReplacementStays) {
  std::vector<ChunkId> returned;
  spares_.take = [this](TimePoint, Deadline) { return take_spare_slowly(nodes_.front()); };
  spares_.give_back = [&returned](ChunkId chunk) { returned.push_back(chunk); };
  start();
  master_->refusal = ErrorCode::kTooFewReplicas;
  for (auto& [address, replica] : replicas_)
    replica.stalls = true;
  nodes_.front()->spawn(write_then_write_synced(writer_));
  sim_.run_for(2s);
  EXPECT_TRUE(writer_->durable());
  EXPECT_EQ(writer_->chunk(), kChunk);
  EXPECT_EQ(returned, std::vector{kSpareChunk});
}

}  // namespace
}  // namespace cairn
