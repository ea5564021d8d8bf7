#include "bench/scale/played_server.h"

#include <chrono>
#include <utility>

#include "common/base/units.h"

namespace cairn {

namespace {
constexpr size_t kPageChunks = 4096;  // as in a real server
}

PlayedServer::PlayedServer(World& world, const LargeCluster& cluster, ServerId id, const Address& master,
                           std::function<void(ChunkId)> copying)
    : world_(world),
      cluster_(cluster),
      id_(id),
      incarnation_(static_cast<uint64_t>(world.clock().wall().ns / 1'000'000)),
      copying_(std::move(copying)),
      master_(world, master, {}),
      tasks_(world.executor(), world.clock()),
      server_(world, {}) {
  add_handler<ListChunksRequest>(server_, this, &PlayedServer::list);
  add_handler<StatChunksRequest>(server_, this, &PlayedServer::stat);
  add_handler<CopyChunkRequest>(server_, this, &PlayedServer::copy);
  add_handler<DeleteChunksRequest>(server_, this, &PlayedServer::remove);
  add_handler<ChunkWriteRequest>(server_, this, &PlayedServer::write);
}

Result<void> PlayedServer::start() {
  const auto listening = server_.listen(*parse_address(cluster_.address(id_)));
  if (!listening) return listening.error();
  tasks_.spawn(live());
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

Task<void> PlayedServer::live() {
  for (;;) {
    co_await (registered_ ? beat({}) : register_once());
    const Result<void> slept = co_await tasks_.sleep_for(std::chrono::milliseconds(registered_ ? 1000 : 100));
    if (!slept) co_return;
  }
}

Task<void> PlayedServer::register_once() {
  RegisterServerRequest request{.server = id_,
                                .address = cluster_.address(id_),
                                .domain = LargeCluster::domain(id_),
                                .incarnation = incarnation_,
                                .space = space(),
                                .proof = proof_};
  const auto answer = co_await typed_call(master_, std::move(request), soon());
  if (!answer) co_return;
  registered_ = true;
  proof_ = answer->reply.proof;
  if (!answer->reply.lists_chunks) tasks_.spawn(report());
}

// Masters up to 0.3.0 do not ask for the chunks.
Task<void> PlayedServer::report() {
  ChunkId after;
  for (bool last = false; !last && registered_;) {
    ChunkReportRequest page{.server = id_, .incarnation = incarnation_, .first = !after, .chunks = page_after(after)};
    last = page.last = page.chunks.size() < kPageChunks;
    if (!last) after = page.chunks.back().chunk;
    const auto answer = co_await typed_call(master_, std::move(page), soon());
    if (!answer) registered_ = false;
  }
}

Task<void> PlayedServer::beat(std::vector<ChunkId> bad) {
  HeartbeatRequest request{.server = id_, .incarnation = incarnation_, .space = space(), .bad_chunks = std::move(bad)};
  const auto answer = co_await typed_call(master_, std::move(request), soon());
  registered_ = answer && !answer->reply.register_again;
  if (registered_) proof_ = answer->reply.proof;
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
