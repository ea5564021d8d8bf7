// ClusterView: the chunkservers as the leader sees them at one moment. Placement and repair are planned with it. A
// plain value, built from the log's records and from heartbeats, then only read.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "master/placement/domain.h"
#include "master/redundancy/redundancy.h"

namespace cairn {

inline bool contains(std::span<const ServerId> servers, ServerId server) {
  return std::ranges::find(servers, server) != servers.end();
}

struct ServerView {
  ServerId server;
  Domain domain;
  ServerHealth health = ServerHealth::kDead;
  bool accepts_chunks = true;  // false while it is drained or in maintenance
  bool draining = false;       // its chunks are being moved elsewhere
  bool has_grants = false;     // it is drained, but mounts may still use chunks that were granted before
  bool slow = false;           // it delays clients, so others are preferred
  bool expected_back = false;  // it still has time to return if many servers went down together
  uint32_t labels = 0;         // bit N: it has label N
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;           // as last reported
  uint64_t promised_bytes = 0;       // granted since then, and perhaps not yet subtracted from free_bytes
  uint32_t copies_running = 0;       // repairs that it is the source or target of
  uint64_t copying_bytes = 0;        // their size
  uint32_t copies_max = UINT32_MAX;  // the number of repairs that its clients tolerate

  bool several_disks = false;  // it can keep two parts of a chunk on different disks
  uint64_t disk_free_bytes = UINT64_MAX;  // the most that one of its disks has free

  uint64_t room_bytes() const { return free_bytes > promised_bytes ? free_bytes - promised_bytes : 0; }
  bool is_alive() const { return health == ServerHealth::kAlive; }
  bool takes_chunks() const { return is_alive() && accepts_chunks; }
  // It takes chunks, or is expected to take them again.
  bool is_in_layout() const { return health != ServerHealth::kDead && !draining; }
  bool has_label(uint8_t label) const { return label == 0 || (labels & 1u << label) != 0; }
};

// The value of ServerView::labels for a server with these `labels`. `known`: the cluster's labels, ordered by number.
uint32_t label_bits(const std::vector<std::string>& known, const std::vector<std::string>& labels);

// Gives all domains the depth of the deepest. Otherwise two servers in "room" would count as being in different racks.
void extend_short_paths(std::vector<ServerView>& servers);

// If domains contain several machines, a server without a domain may be in any of them: marks it with
// Domain::may_be_anywhere(). Otherwise it would count as far from all others, and get a copy of every chunk.
void place_unnamed(std::vector<ServerView>& servers);

// Ignores dead servers.
bool are_on_one_machine(const std::vector<ServerView>& servers);

class ClusterView {
 public:
  // `fallen_together`: the number of servers that get more time to return (fallen_together.h).
  explicit ClusterView(std::vector<ServerView> servers, size_t fallen_together = 0)
      : servers_(std::move(servers)), fallen_together_(fallen_together) {
    std::ranges::sort(servers_, {}, &ServerView::server);
    extend_short_paths(servers_);
    place_unnamed(servers_);
    one_machine_ = are_on_one_machine(servers_);
  }
  const std::vector<ServerView>& servers() const { return servers_; }  // sorted by id
  size_t fallen_together() const { return fallen_together_; }
  // Null if the server is unknown. Valid as long as the view.
  const ServerView* find(ServerId server) const {
    auto found = std::ranges::lower_bound(servers_, server, {}, &ServerView::server);
    return found != servers_.end() && found->server == server ? &*found : nullptr;
  }
  bool is_alive(ServerId server) const {
    const ServerView* found = find(server);
    return found != nullptr && found->is_alive();
  }

  bool is_one_machine() const { return one_machine_; }
  // The unit of failure for parts. In a cluster on one machine, each chunkserver counts as a machine.
  uint64_t machine_of(const ServerView& server) const {
    return one_machine_ || server.domain.machine() == 0 ? server.server.value : server.domain.machine();
  }

 private:
  std::vector<ServerView> servers_;
  size_t fallen_together_;
  bool one_machine_ = false;
};

}  // namespace cairn
