#include "master/chunks/servers/server_connections.h"

#include "common/base/log.h"

namespace cairn {

RpcClient& ServerConnections::to(ServerId server, const std::string& address) {
  auto& [known_address, client] = newest_[server];
  if (client != nullptr && known_address == address) return *client;
  const Result<Address> parsed = parse_address(address);
  if (!parsed) log_error("master.bad_server_address", "server={} address={}", server, quoted(address));
  clients_.push_back(
      std::make_unique<RpcClient>(world_, parsed.value_or(Address{}), RpcClientOptions{.hello = hello_}));
  known_address = address;
  client = clients_.back().get();
  return *client;
}

Task<void> ServerConnections::stop() {
  for (const std::unique_ptr<RpcClient>& client : clients_)
    co_await client->stop();
}

}  // namespace cairn
