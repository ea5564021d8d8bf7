// ServerConnections: a master's connection to each chunkserver. They outlive its terms as the leader, because closing
// one may wait for a slow peer.
//
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/rpc.h"

namespace cairn {

class ServerConnections {
 public:
  ServerConnections(World& world, Hello hello) : world_(world), hello_(std::move(hello)) {}

  // Returns the same client until the server's address changes. It stays valid as long as this object.
  RpcClient& to(ServerId server, const std::string& address);
  const Hello& hello() const { return hello_; }
  // When this master last gave up a term because it could not connect.
  TimePoint stepped_aside_at() const { return stepped_aside_at_; }
  void note_stepping_aside() { stepped_aside_at_ = world_.clock().now(); }
  // No term may be under way.
  Task<void> stop();

 private:
  World& world_;
  const Hello hello_;
  TimePoint stepped_aside_at_ = TimePoint::min();
  std::map<ServerId, std::pair<std::string, RpcClient*>> newest_;  // with its address
  std::vector<std::unique_ptr<RpcClient>> clients_;  // also for previous addresses: calls may be under way
};

}  // namespace cairn
