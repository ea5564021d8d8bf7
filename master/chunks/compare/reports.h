// Reports processes what chunkservers send: registrations and heartbeats. It gives out proofs, and has a server's
// chunks compared with the records unless the server shows a valid one (docs/internals/protocol.md, "Proofs").
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "common/runtime/task_group.h"
#include "master/chunks/compare/comparisons.h"
#include "master/chunks/servers/refused_servers.h"

namespace cairn {

class Reports {
 public:
  // `came` is called when a chunkserver registers, and when it is heard again after it was down.
  Reports(ChunkRoom& room, Comparisons& comparisons, RefusedServers& refused, std::function<void()> came)
      : room_(room), comparisons_(comparisons), refused_(refused), came_(std::move(came)), tasks_(room.make_tasks()) {}

  Task<Result<RegisterServerReply>> register_server(RegisterServerRequest request);
  Task<Result<HeartbeatReply>> heartbeat(HeartbeatRequest request);

 private:
  // The other address at which this server is still running, if there is one.
  Task<std::optional<std::string>> lives_elsewhere(ServerId server, std::string address);
  // Changes with each logged registration of the server, and with each recovery of the metadata. 0: an unknown server.
  uint64_t proof_of(ServerId server) const;
  bool is_valid_proof(ServerId server, uint64_t proof) const;
  // Of the server's last logged registration, and of the last recovery. 0: the server is unknown.
  uint64_t hash_of(ServerId server) const;
  // Logs the registration, unless it would change nothing and `proven` is set.
  Task<Result<RegisterServerResult>> record(RegisterServer command, bool proven);

  ChunkRoom& room_;
  Comparisons& comparisons_;
  RefusedServers& refused_;
  std::function<void()> came_;
  std::set<ServerId> registering_;
  TaskGroup tasks_;
};

}  // namespace cairn
