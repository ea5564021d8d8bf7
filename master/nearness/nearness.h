// Nearness knows where chunkservers and clients are, and tells each client which copies are near
// (docs/decisions/059-near-reads.md). Not part of the log: both report their places to each new leader.
//
// Pure; loop thread only. Lives for one term.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/proto/messages.h"
#include "master/placement/domain.h"

namespace cairn {

class Nearness {
 public:
  void set_server(ServerId server, const std::string& domain, const std::string& machine);
  void set_disks(ServerId server, std::span<const DiskReport> disks);
  void forget_server(ServerId server);
  // Ignores a domain of more than kDomainBytesMax.
  void set_session(SessionId session, const MountPlace& place);
  void forget_session(SessionId session) { sessions_.erase(session); }

  // The session's own domain, or else the one that all chunkservers on its machine share. Empty: it has none.
  std::string domain_of(SessionId session);
  // Sets ReplicaAddress::nearness and own_machine.
  void mark(SessionId session, std::span<ReplicaAddress> replicas);
  // Likewise, and orders the replicas as a chain that begins with the nearest one, and enters each domain once.
  void order_chain(SessionId session, std::vector<ReplicaAddress>& replicas);

 private:
  struct Place {
    std::string path;
    Domain domain;
  };
  struct Server {
    Place place;
    bool has_hard_disks = false;
  };
  // Follows from the places of all servers.
  struct Layout {
    std::unordered_map<uint64_t, Place> machines;
    uint32_t levels_above_machines = 0;  // at each deeper level, no domain has several machines
  };
  const Layout& layout();
  const Place* place_of(SessionId session);
  uint8_t nearness(const Domain& client, const Server& server);

  std::unordered_map<ServerId, Server> servers_;
  std::unordered_map<SessionId, Place> sessions_;
  std::optional<Layout> layout_;  // none: a server has changed
};

}  // namespace cairn
