#include "chunkserver/replication/chunk_peers.h"

#include <utility>

namespace cairn {

ChunkPeers::ChunkPeers(World& world, Hello hello)
    : world_(world), hello_(std::move(hello)), busy_(world, hello_), tasks_(world.executor(), world.clock()) {}

Result<ChunkPeers::Client> ChunkPeers::client(const std::string& address) {
  if (stopping_) return Error(ErrorCode::kCancelled, "the chunkserver is shutting down");
  auto found = clients_.find(address);
  if (found != clients_.end()) return found->second;
  Result<Address> parsed = parse_address(address);
  if (!parsed) return parsed.error();
  if (clients_.size() >= kConnectionsMax) close_unused();
  auto client = std::make_shared<RpcClient>(world_, *parsed, RpcClientOptions{.hello = hello_});
  clients_.emplace(address, client);
  return client;
}

void ChunkPeers::close_unused() {
  for (auto it = clients_.begin(); it != clients_.end();) {
    if (it->second.use_count() > 1) {
      ++it;
      continue;
    }
    tasks_.spawn(close(std::move(it->second)));
    it = clients_.erase(it);
  }
}

Task<void> ChunkPeers::close(Client client) {
  co_await client->stop();
}

void ChunkPeers::set_cluster(ClusterId cluster) {
  hello_.cluster = cluster;
  busy_.set_cluster(cluster);
  for (auto& [address, client] : clients_)
    client->set_cluster(cluster);
}

Task<void> ChunkPeers::stop() {
  stopping_ = true;
  // In parallel, so that none delays the others.
  for (auto& [address, client] : clients_)
    tasks_.spawn(close(client));
  co_await busy_.stop();
  co_await tasks_.stop();
}

}  // namespace cairn
