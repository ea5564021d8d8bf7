#include "master/nearness/nearness.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/units.h"

namespace cairn {

namespace {
constexpr uint32_t kLevelsMax = 127;  // so that the nearness fits into a byte

std::string trimmed(const std::string& path) {
  const size_t begin = path.find_first_not_of("/ ");
  return begin == std::string::npos ? "" : path.substr(begin, path.find_last_not_of("/ ") + 1 - begin);
}

// The beginning of a domain's path, with this many levels.
std::string first_levels(const std::string& path, uint32_t levels) {
  size_t end = 0;
  for (; levels > 0 && end < path.size(); --levels)
    end = path.find('/', path.find_first_not_of('/', end));
  return path.substr(0, end);
}
}  // namespace

void Nearness::set_server(ServerId server, const std::string& domain, const std::string& machine) {
  servers_[server].place = {.path = trimmed(domain), .domain = Domain(trimmed(domain), machine)};
  layout_.reset();
}

void Nearness::set_disks(ServerId server, std::span<const DiskReport> disks) {
  const auto known = servers_.find(server);
  if (known != servers_.end()) known->second.has_hard_disks = std::ranges::count(disks, "hdd", &DiskReport::kind) > 0;
}

void Nearness::forget_server(ServerId server) {
  servers_.erase(server);
  layout_.reset();
}

void Nearness::set_session(SessionId session, const MountPlace& place) {
  const std::string path = place.domain.size() <= kDomainBytesMax ? trimmed(place.domain) : std::string();
  sessions_[session] = {.path = path, .domain = Domain(path, place.machine)};
}

const Nearness::Layout& Nearness::layout() {
  if (layout_) return *layout_;
  Layout layout;
  std::unordered_map<uint64_t, uint64_t> first_machine_in;
  for (const auto& [id, server] : servers_) {
    const Domain& domain = server.place.domain;
    for (uint32_t level = 0; level < domain.places().size(); ++level) {
      const uint64_t first = first_machine_in.try_emplace(domain.places()[level], domain.machine()).first->second;
      if (first != domain.machine()) layout.levels_above_machines = std::max(layout.levels_above_machines, level + 1);
    }
    if (domain.machine() == 0) continue;
    Place& common = layout.machines.try_emplace(domain.machine(), server.place).first->second;
    const uint32_t levels = shared_places(common.domain, domain);
    common.path = first_levels(common.path, levels);
    common.domain.shorten_to(levels);
  }
  return layout_.emplace(std::move(layout));
}

const Nearness::Place* Nearness::place_of(SessionId session) {
  const auto own = sessions_.find(session);
  if (own == sessions_.end()) return nullptr;
  if (!own->second.domain.places().empty()) return &own->second;
  const auto& machines = layout().machines;
  const auto machine = machines.find(own->second.domain.machine());
  return machine != machines.end() ? &machine->second : nullptr;
}

std::string Nearness::domain_of(SessionId session) {
  const Place* place = place_of(session);
  return place != nullptr ? place->path : std::string();
}

// A configured domain counts more than the machine, because virtual hosts may share a kernel.
uint8_t Nearness::nearness(const Domain& client, const Server& server) {
  const Domain& domain = server.place.domain;
  const uint32_t levels = std::min(shared_places(client, domain), kLevelsMax);
  if (!one_machine(client, domain)) return static_cast<uint8_t>(2 * levels);
  if (!server.has_hard_disks) return static_cast<uint8_t>(2 * levels + 1);
  // A stream is faster from three hard disks than from one. So the machine does not count, under any name.
  return static_cast<uint8_t>(2 * std::min(levels, layout().levels_above_machines));
}

void Nearness::mark(SessionId session, std::span<ReplicaAddress> replicas) {
  const Place* client = place_of(session);
  if (client == nullptr) return;
  for (ReplicaAddress& replica : replicas) {
    const auto server = servers_.find(replica.server);
    if (server == servers_.end()) continue;
    replica.nearness = nearness(client->domain, server->second);
    replica.own_machine = one_machine(client->domain, server->second.place.domain);
  }
}

// Each replica is followed by the one that shares most with it. Equal ones keep their order.
void Nearness::order_chain(SessionId session, std::vector<ReplicaAddress>& replicas) {
  static const Domain kNowhere;
  const auto where = [this](const ReplicaAddress& replica) -> const Domain& {
    const auto server = servers_.find(replica.server);
    return server != servers_.end() ? server->second.place.domain : kNowhere;
  };
  mark(session, replicas);
  const Place* client = place_of(session);
  const Domain* previous = client != nullptr ? &client->domain : &kNowhere;
  for (auto next = replicas.begin(); next != replicas.end(); previous = &where(*next++)) {
    const auto closeness = [&](const ReplicaAddress& replica) {
      const Domain& domain = where(replica);
      return std::tuple(shared_places(*previous, domain), one_machine(*previous, domain), replica.nearness);
    };
    const auto closest = std::ranges::max_element(next, replicas.end(), {}, closeness);
    std::rotate(next, closest, closest + 1);
  }
}

}  // namespace cairn
