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
  bool knows(ServerId server) const { return newest_.contains(server); }
  const Hello& hello() const { return hello_; }
  // The last time that this master gave up a term because it could not connect.
  struct SteppedAside {
    TimePoint at = TimePoint::min();
    Duration pause{};  // before it
  };
  SteppedAside& stepped_aside() { return stepped_aside_; }
  // No term may be under way.
  Task<void> stop();

 private:
  World& world_;
  const Hello hello_;
  SteppedAside stepped_aside_;
  std::map<ServerId, std::pair<std::string, RpcClient*>> newest_;  // with its address
  std::vector<std::unique_ptr<RpcClient>> clients_;  // also for previous addresses: calls may be under way
};

}  // namespace cairn
