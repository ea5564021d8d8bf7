#include "bench/scale/played_server.h"

#include <chrono>
#include <utility>

#include "common/base/units.h"

namespace cairn {

namespace {
// As in a real server.
constexpr size_t kPageChunks = 4096;
constexpr Duration kHeartbeat = std::chrono::seconds(1);
constexpr Duration kSeekPause = std::chrono::milliseconds(100);
}  // namespace

PlayedServer::PlayedServer(World& world, const LargeCluster& cluster, ServerId id, const std::vector<Address>& masters,
                           std::function<void(ChunkId)> copying)
    : world_(world),
      cluster_(cluster),
      id_(id),
      incarnation_(static_cast<uint64_t>(world.clock().wall().ns / 1'000'000)),
      copying_(std::move(copying)),
      leader_lost_(world.executor()),
      tasks_(world.executor(), world.clock()),
      server_(world, {}) {
  for (const Address& address : masters) {
    RpcClient& master = masters_.emplace_back(world, address, RpcClientOptions{.reconnect_pause_max = kSeekPause});
    master.on_disconnect([this, &master] { forget(&master); });
  }
  add_handler<ListChunksRequest>(server_, this, &PlayedServer::list);
  add_handler<StatChunksRequest>(server_, this, &PlayedServer::stat);
  add_handler<CopyChunkRequest>(server_, this, &PlayedServer::copy);
  add_handler<DeleteChunksRequest>(server_, this, &PlayedServer::remove);
  add_handler<ChunkWriteRequest>(server_, this, &PlayedServer::write);
}

Result<void> PlayedServer::start() {
  const auto listening = server_.listen(*parse_address(cluster_.address(id_)));
  if (!listening) return listening.error();
  for (RpcClient& master : masters_)
    tasks_.spawn(serve(&master));
  return {};
}

RpcClient::CallOptions PlayedServer::soon() const {
  return {.deadline = world_.clock().now() + std::chrono::seconds(5)};
}

SpaceReport PlayedServer::space() const {
  return {.total_bytes = 100'000 * kGiB,
          .free_bytes = 50'000 * kGiB,
          .chunks = cluster_.files * LargeCluster::kCopies / cluster_.servers,
          .stores = 1};
}

void PlayedServer::forget(const RpcClient* master) {
  if (leader_ != master) return;
  leader_ = nullptr;
  leader_lost_.notify_all();
}

Task<void> PlayedServer::serve(RpcClient* master) {
  for (;;) {
    co_await (leader_ == master ? beat(master, {}) : register_once(master));
    if (registered())
      (void)co_await leader_lost_.wait_until(world_.clock(), world_.clock().now() + kHeartbeat - kSeekPause);
    const Result<void> slept = co_await tasks_.sleep_for(kSeekPause);
    if (!slept) co_return;
  }
}

Task<void> PlayedServer::register_once(RpcClient* master) {
  RegisterServerRequest request{.server = id_,
                                .address = cluster_.address(id_),
                                .domain = LargeCluster::domain(id_),
                                .incarnation = incarnation_,
                                .space = space(),
                                .proof = proof_};
  const auto answer = co_await typed_call(*master, std::move(request), soon());
  if (!answer) co_return;
  leader_ = master;
  proof_ = answer->reply.proof;
}

Task<void> PlayedServer::beat(RpcClient* master, std::vector<ChunkId> bad) {
  HeartbeatRequest request{.server = id_, .incarnation = incarnation_, .space = space(), .bad_chunks = std::move(bad)};
  const auto answer = co_await typed_call(*master, std::move(request), soon());
  if (!answer || answer->reply.register_again) {
    forget(master);
    co_return;
  }
  proof_ = answer->reply.proof;
}

ReplicaStatus PlayedServer::status_of(ChunkId chunk) {
  const uint32_t bytes = LargeCluster::bytes(chunk.value - 1);
  return {.chunk = chunk,
          .version = 1,
          .state = ChunkState::kSealed,
          .sequence = 1,
          .synced_sequence = 1,
          .length = bytes,
          .allocated_bytes = bytes,
          .inode = LargeCluster::inode(chunk.value - 1)};
}

std::vector<ReplicaStatus> PlayedServer::page_after(ChunkId after) const {
  std::vector<ReplicaStatus> page;
  for (ChunkId chunk = cluster_.next_on(id_, after); chunk && page.size() < kPageChunks;
       chunk = cluster_.next_on(id_, chunk))
    page.push_back(status_of(chunk));
  return page;
}

Task<Result<ListChunksReply>> PlayedServer::list(ListChunksRequest request, RpcRequest /*raw*/) {
  ListChunksReply reply{.server = id_, .chunks = page_after(request.after)};
  reply.last = reply.chunks.size() < kPageChunks;
  co_return reply;
}

// The server has whatever the master asks for: copies and backups, too.
Task<Result<StatChunksReply>> PlayedServer::stat(StatChunksRequest request, RpcRequest /*raw*/) {
  StatChunksReply reply{.incarnation = incarnation_};
  for (const ChunkId chunk : request.chunks)
    reply.chunks.push_back(status_of(chunk));
  co_return reply;
}

Task<Result<RaiseVersionReply>> PlayedServer::copy(CopyChunkRequest request, RpcRequest /*raw*/) {
  copying_(request.chunk);
  co_return RaiseVersionReply{.status = status_of(request.chunk), .incarnation = incarnation_};
}

// NOLINTNEXTLINE(readability-convert-member-functions-to-static): add_handler() needs a member
Task<Result<EmptyReply>> PlayedServer::remove(DeleteChunksRequest /*request*/, RpcRequest /*raw*/) {
  co_return EmptyReply{};
}

Task<Result<ChunkWriteReply>> PlayedServer::write(ChunkWriteRequest request, RpcRequest /*raw*/) {
  ChunkWriteReply reply{.acks = {{.server = id_, .incarnation = incarnation_, .sequence = request.sequence}}};
  for (const ReplicaAddress& next : request.chain)
    reply.acks.push_back({.server = next.server, .incarnation = incarnation_, .sequence = request.sequence});
  co_return reply;
}

}  // namespace cairn
