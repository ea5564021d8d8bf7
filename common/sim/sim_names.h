// SimNames: the name servers of a simulation. By default, a node's name has that node as its only address, and lookups
// take no time. Programs use the answers through a Dialer, as in a real process.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "common/runtime/dialer.h"
#include "common/sim/sim_world.h"

namespace cairn {

class SimNames {
 public:
  explicit SimNames(Simulator& simulator) : simulator_(simulator) {}

  // These apply to lookups that begin from now on.
  void set_delay(Duration delay) { delay_ = delay; }
  void set_failing(bool failing) { failing_ = failing; }
  // Gives a name other addresses: those of these nodes.
  void set_addresses(const std::string& name, Dialer::Hosts nodes) { addresses_[name] = std::move(nodes); }
  // Servers see this IP address as the source of the node's new connections, as exports need it.
  void set_source_address(const std::string& node, std::string ip) { sources_[node] = std::move(ip); }
  // The name that a server has for the other side of a connection from `node`.
  std::string peer_name(const std::string& node, uint64_t connection) const {
    const auto source = sources_.find(node);
    if (source == sources_.end()) return node + "#" + std::to_string(connection);
    return source->second + ":" + std::to_string(1024 + connection % 60'000);
  }

  // See Dialer::Network. A crash of the node drops the answer.
  void look_up(SimNode& node, const std::string& name, Dialer::Answer answer) {
    Result<Dialer::Hosts> found = addresses_of(name);
    if (delay_ == Duration::zero()) return answer(std::move(found));
    node.clock().call_at(node.clock().now() + delay_,
                         [answer = std::move(answer), found = std::move(found)] { answer(found); });
  }

 private:
  Result<Dialer::Hosts> addresses_of(const std::string& name) const {
    if (failing_) return Error(ErrorCode::kUnavailable, "no name server answers");
    if (auto given = addresses_.find(name); given != addresses_.end()) return given->second;
    if (!simulator_.find_node(name)) return Error(ErrorCode::kUnavailable, "no such host");
    return Dialer::Hosts{name};
  }

  Simulator& simulator_;
  Duration delay_{};
  bool failing_ = false;
  std::map<std::string, Dialer::Hosts> addresses_;
  std::map<std::string, std::string> sources_;
};

}  // namespace cairn
