// ChunkPeers keeps a connection to each other chunkserver that is needed for forwarding writes or copying chunks.
//
// Event-loop thread only. Callers may keep a client across an await; stop() fails its pending calls.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/busy/busy_servers.h"
#include "common/rpc/rpc.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"

namespace cairn {

class ChunkPeers {
 public:
  static constexpr size_t kConnectionsMax = 256;  // beyond it, unused ones are closed

  ChunkPeers(World& world, Hello hello);

  using Client = std::shared_ptr<RpcClient>;  // shared with pending calls
  // kInvalid if the address is malformed; kCancelled after stop().
  Result<Client> client(const std::string& address);
  // Lets a call continue while its server is busy. `address` must outlive the result.
  auto while_busy(const std::string& address) {
    return OvertimeWhile([this, &address] {
      busy_.ask(address, kLinkDelay);
      return busy_.is_busy(address);
    });
  }
  // For new connections.
  void set_cluster(ClusterId cluster);
  Task<void> stop();

 private:
  static constexpr Duration kLinkDelay = std::chrono::milliseconds(500);  // other transfers may fill the link

  void close_unused();
  static Task<void> close(Client client);

  World& world_;
  Hello hello_;
  BusyServers busy_;
  bool stopping_ = false;
  std::map<std::string, Client> clients_;
  TaskGroup tasks_;
};

}  // namespace cairn
