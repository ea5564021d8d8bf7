// Fake chunkservers for a real master in the simulated world. Each registers with the master, records the orders that
// it receives, and carries them out unless the test makes it hang or refuse.
//
//   SimServers servers(4);
//   SimServers::File file = servers.write("f");
//   servers[2].hangs = true;
//   EXPECT_EQ(servers.count("copy"), 1u);
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "tests/unit/master/service/sim_master.h"

namespace cairn::testing {

class SimServer {
 public:
  // If `domain` is empty, the host's name is used.
  SimServer(SimMaster& master, uint64_t id, std::string domain = {})
      : id_(id), domain_(std::move(domain)), node_(master.add_client("server-" + std::to_string(id))) {
    space = {.total_bytes = 100 * kGiB, .free_bytes = 100 * kGiB, .stores = 1};
    start(master);
  }
  SimServer(const SimServer&) = delete;
  SimServer& operator=(const SimServer&) = delete;

  ServerId id() const { return ServerId{id_}; }
  void start(SimMaster& master) {
    node_.start(
        [this, address = master.address()](World& world) { return std::make_shared<Program>(world, *this, address); });
  }
  // It becomes a new server at the same address. Call it between kill() and start().
  void replace_disk(uint64_t id) {
    id_ = id;
    chunks.clear();
  }
  // Call it between kill() and start().
  void set_domain(std::string domain) { domain_ = std::move(domain); }
  void kill() { node_.crash(Crash::kProcess); }
  // Returns the orders since the last call, for example "copy 5 from 1".
  std::vector<std::string> take_orders() { return std::exchange(orders_, {}); }
  size_t count(const std::string& kind) const {
    return static_cast<size_t>(std::ranges::count_if(orders_, [&](const auto& one) { return one.starts_with(kind); }));
  }
  void hold(ChunkId chunk, uint64_t version, uint32_t length, uint64_t sequence = 1) {
    ReplicaStatus status{.chunk = chunk, .version = version};
    status.sequence = status.synced_sequence = sequence;
    status.length = status.allocated_bytes = length;
    chunks[chunk] = status;
  }

  std::map<ChunkId, ReplicaStatus> chunks;
  SpaceReport space;
  std::vector<std::string> labels;
  bool hangs = false;                  // takes orders and never answers them
  std::optional<ErrorCode> refuses{};  // refuses all orders
  Duration stat_delay{};               // before it looks which chunks it has
  Duration copy_delay{};               // before a copy is complete
  bool doubtful = false;               // as in StatChunksReply
  uint64_t stat_incarnation = 1;       // likewise
  std::string boot;                    // part of its boot id
  bool catching_up = true;             // from its last HeartbeatReply
  size_t page_chunks = 4096;
  size_t listed = 0;  // chunks in all its lists

 private:
  struct Program {
    Program(World& world_in, SimServer& self_in, const Address& master)
        : world(world_in),
          self(self_in),
          client(world_in, master, {}),
          tasks(world_in.executor(), world_in.clock()),
          server(world_in, {}) {
      add_handler<RaiseVersionRequest>(server, this, &Program::raise);
      add_handler<CopyChunkRequest>(server, this, &Program::copy);
      add_handler<SealChunkRequest>(server, this, &Program::seal);
      add_handler<DeleteChunksRequest>(server, this, &Program::remove);
      add_handler<CloneChunkRequest>(server, this, &Program::clone);
      add_handler<StatChunksRequest>(server, this, &Program::stat);
      add_handler<ListChunksRequest>(server, this, &Program::list);
      add_handler<VerifyChunkRequest>(server, this, &Program::verify);
      add_handler<SetDiskRequest>(server, this, &Program::set_disk);
      add_handler<ChunkWriteRequest>(server, this, &Program::write);
      CHECK(server.listen({.kind = Address::Kind::kTcp, .host_or_path = host(), .port = 9500}));
      tasks.spawn(live(this));
    }
    std::string host() const { return self.host_; }

    static Task<void> live(Program* program) {
      SimServer& self = program->self;
      bool registered = false;
      for (;;) {
        const RpcClient::CallOptions soon{.deadline = program->world.clock().now() + seconds(1)};
        if (registered) {
          auto beat = co_await typed_call(
              program->client, HeartbeatRequest{.server = self.id(), .incarnation = 1, .space = self.space}, soon);
          registered = beat && !beat->reply.register_again;
          if (registered) program->proof = beat->reply.proof;
          if (registered) self.catching_up = beat->reply.catching_up;
        } else {
          RegisterServerRequest request{.server = self.id(),
                                        .address = program->host() + ":9500",
                                        .domain = self.domain_.empty() ? program->host() : self.domain_,
                                        .incarnation = 1,
                                        .boot_id = program->host() + self.boot,
                                        .space = self.space,
                                        .proof = program->proof};
          request.labels = self.labels;
          auto known = co_await typed_call(program->client, std::move(request), soon);
          registered = known.has_value();
        }
        Result<void> slept = co_await program->tasks.sleep_for(registered ? seconds(1) : milliseconds(100));
        if (!slept) co_return;
      }
    }

    // Records the order. If this returns an error, the order is not carried out.
    Task<Result<void>> take(std::string order) {
      self.orders_.push_back(std::move(order));
      if (self.hangs) (void)co_await tasks.sleep_for(std::chrono::hours(24));
      if (self.refuses) co_return Error(*self.refuses, "as the test says");
      co_return Result<void>();
    }
    Result<RaiseVersionReply> status_of(ChunkId chunk) {
      auto held = self.chunks.find(chunk);
      if (held == self.chunks.end()) return Error(ErrorCode::kNotFound, "chunk " + to_string(chunk));
      return RaiseVersionReply{.status = held->second, .incarnation = 1};
    }

    // Confirms each report of damage.
    Task<Result<EmptyReply>> verify(VerifyChunkRequest /*request*/, RpcRequest /*rpc*/) {
      co_return ErrorCode::kCorrupt;
    }

    Task<Result<RaiseVersionReply>> raise(RaiseVersionRequest request, RpcRequest) {
      Result<void> taken =
          co_await take("raise " + to_string(request.chunk) + " to " + std::to_string(request.to_version));
      if (!taken) co_return taken.error();
      if (self.chunks.contains(request.chunk)) {
        self.chunks[request.chunk].version = request.to_version;
        self.chunks[request.chunk].state = ChunkState::kOpen;
      }
      co_return status_of(request.chunk);
    }
    Task<Result<RaiseVersionReply>> copy(CopyChunkRequest request, RpcRequest) {
      Result<void> taken = co_await take("copy " + to_string(request.chunk) + " from " + request.source.address);
      if (!taken) co_return taken.error();
      if (self.chunks.contains(request.chunk) && self.chunks[request.chunk].version > request.version)
        co_return ErrorCode::kOldVersion;
      if (self.copy_delay > Duration::zero()) (void)co_await tasks.sleep_for(self.copy_delay);
      self.hold(request.chunk, request.version, kMiB, std::max<uint64_t>(request.sequence, 1));
      co_return status_of(request.chunk);
    }
    Task<Result<RaiseVersionReply>> seal(SealChunkRequest request, RpcRequest) {
      Result<void> taken = co_await take("seal " + to_string(request.chunk));
      if (!taken) co_return taken.error();
      if (self.chunks.contains(request.chunk)) self.chunks[request.chunk].state = ChunkState::kSealed;
      co_return status_of(request.chunk);
    }
    Task<Result<EmptyReply>> remove(DeleteChunksRequest request, RpcRequest) {
      std::string text = "delete";
      for (const auto& [chunk, version] : request.chunks)
        text += " " + to_string(chunk);
      Result<void> taken = co_await take(text);
      if (!taken) co_return taken.error();
      for (const auto& [chunk, version] : request.chunks)
        self.chunks.erase(chunk);
      co_return EmptyReply{};
    }
    Task<Result<RaiseVersionReply>> clone(CloneChunkRequest request, RpcRequest) {
      Result<void> taken = co_await take("clone " + to_string(request.source) + " as " + to_string(request.target));
      if (!taken) co_return taken.error();
      if (!self.chunks.contains(request.source)) co_return Error(ErrorCode::kNotFound, "nothing to clone");
      const ReplicaStatus source = self.chunks[request.source];
      self.hold(request.target, request.target_version, source.length, source.sequence);
      co_return status_of(request.target);
    }
    Task<Result<StatChunksReply>> stat(StatChunksRequest request, RpcRequest) {
      if (self.stat_delay > Duration::zero()) (void)co_await tasks.sleep_for(self.stat_delay);
      StatChunksReply reply{.chunks = {}, .incarnation = self.stat_incarnation, .doubtful = self.doubtful};
      for (ChunkId chunk : request.chunks) {
        if (self.chunks.contains(chunk)) reply.chunks.push_back(self.chunks[chunk]);
      }
      co_return reply;
    }
    Task<Result<ListChunksReply>> list(ListChunksRequest request, RpcRequest) {
      ListChunksReply reply{.cluster = {}, .server = self.id(), .chunks = {}, .last = true};
      for (const auto& [chunk, status] : self.chunks) {
        if (chunk <= request.after) continue;
        reply.last = reply.chunks.size() < self.page_chunks;
        if (reply.last) reply.chunks.push_back(status);
      }
      self.listed += reply.chunks.size();
      co_return reply;
    }
    Task<Result<EmptyReply>> set_disk(SetDiskRequest request, RpcRequest) {
      Result<void> taken = co_await take((request.draining ? "empty " : "use ") + request.folder);
      if (!taken) co_return taken.error();
      co_return EmptyReply{};
    }
    // Acknowledges the write for the whole chain.
    Task<Result<ChunkWriteReply>> write(ChunkWriteRequest request, RpcRequest) {
      Result<void> taken = co_await take("write " + to_string(request.chunk));
      if (!taken) co_return taken.error();
      ReplicaAck ack{.server = self.id(), .incarnation = 1, .sequence = request.sequence, .context = {}};
      ChunkWriteReply reply{.acks = {ack}};
      for (const ReplicaAddress& next : request.chain) {
        ack.server = next.server;
        reply.acks.push_back(ack);
      }
      co_return reply;
    }

    World& world;
    SimServer& self;
    uint64_t proof = 0;
    RpcClient client;
    TaskGroup tasks;
    RpcServer server;  // destroyed first, because its handlers wait in `tasks`
  };

  uint64_t id_;
  const std::string host_ = "server-" + std::to_string(id_);
  std::string domain_;
  SimNode& node_;
  std::vector<std::string> orders_;
};

// SimServers: a master, chunkservers with the numbers 1, 2, ..., and a client with a session.
class SimServers {
 public:
  explicit SimServers(size_t servers, MasterSettings settings = {})
      : master(1, with_long_sessions(std::move(settings))), client(master, "client") {
    for (size_t i = 1; i <= servers; ++i)
      add();
    master.simulator().run_for(seconds(2));
  }
  SimServer& add(std::string domain = {}) {
    servers_.push_back(std::make_unique<SimServer>(master, servers_.size() + 1, std::move(domain)));
    return *servers_.back();
  }
  SimServer& operator[](uint64_t id) { return *servers_.at(id - 1); }
  void run_for(Duration time) { master.simulator().run_for(time); }
  void forget_orders() {
    for (const auto& server : servers_)
      server->take_orders();
  }
  size_t count(const std::string& kind) const {
    size_t all = 0;
    for (const auto& server : servers_)
      all += server->count(kind);
    return all;
  }

  struct File {
    std::string name;
    InodeId inode;
    ChunkId chunk;
    std::vector<uint64_t> servers;  // with a copy of the chunk
  };
  // Creates a file with one chunk. `closed`: the writer has sealed the chunk and closed the file.
  File write(const std::string& name, bool closed = true, uint8_t goal = 3) {
    constexpr uint32_t bytes = kMiB;
    File file{.name = name, .inode = client.make(name), .chunk = {}, .servers = {}};
    if (goal != 3) CHECK(client.mutate(SetGoalOp{.inode = file.inode, .goal = goal, .label = {}}));
    auto granted = client.mutate(GrantChunksOp{.goal = goal, .placements = std::vector<std::vector<ServerId>>(1)});
    CHECK(granted);
    const ChunkGrant& grant = granted->grants.front();
    file.chunk = grant.chunk;
    for (const ReplicaAddress& replica : grant.replicas) {
      file.servers.push_back(replica.server.value);
      SimServer& server = (*this)[replica.server.value];
      server.hold(grant.chunk, grant.version, bytes);
      if (closed) server.chunks[grant.chunk].state = ChunkState::kSealed;
    }
    CommitOp commit{.inode = file.inode, .size_at_least = bytes, .mtime = {}, .chunks = {}};
    commit.chunks.push_back({.index = 0,
                             .chunk = grant.chunk,
                             .version = grant.version,
                             .allocated_bytes = bytes,
                             .length = bytes,
                             .seal = closed});
    CHECK(client.mutate(std::move(commit)));
    if (closed) CHECK(client.ask(CloseRequest{.inodes = {file.inode}}));
    return file;
  }
  ChunkRecord record(ChunkId chunk) {
    Result<ChunkRecord> found = master.server()->machine().chunk(chunk, ReadMode::kMayBlock);
    return found ? *found : ChunkRecord{};
  }

  SimMaster master;
  SimClient client;

 private:
  // The client never renews its session.
  static MasterSettings with_long_sessions(MasterSettings settings) {
    settings.session_time = std::chrono::hours(24);
    return settings;
  }

  std::vector<std::unique_ptr<SimServer>> servers_;
};

}  // namespace cairn::testing
