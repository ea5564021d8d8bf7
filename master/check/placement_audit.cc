#include "master/check/placement_audit.h"

#include "common/proto/messages.h"

namespace cairn {
namespace {

constexpr uint64_t kEnoughRoom = 1ull << 50;

ClusterView view_of(const std::vector<std::pair<ServerId, ServerRecord>>& servers,
                    const std::vector<std::string>& labels, const std::optional<AnsweringServers>& answering) {
  std::vector<ServerView> views;
  for (const auto& [id, record] : servers) {
    ServerView view{.server = id,
                    .domain = Domain(record.domain, record.boot_id),
                    .health = ServerHealth::kAlive,
                    .accepts_chunks = !record.draining,
                    .total_bytes = kEnoughRoom,
                    .free_bytes = kEnoughRoom};
    if (answering) {
      const auto found = answering->find(id);
      if (found == answering->end()) {
        view.health = ServerHealth::kSilent;
      } else {
        view.labels = label_bits(labels, found->second);
      }
    }
    views.push_back(std::move(view));
  }
  return ClusterView(std::move(views));
}

// Returns "room/rack" for "room/rack/host" and 2.
std::string first_parts(const std::string& path, uint32_t parts) {
  size_t end = 0;
  for (uint32_t i = 0; i < parts && end != std::string::npos; ++i)
    end = path.find('/', end + (i > 0));
  return path.substr(0, end);
}

}  // namespace

PlacementAudit::PlacementAudit(const std::vector<std::pair<ServerId, ServerRecord>>& servers,
                               const std::vector<std::string>& labels, const std::optional<AnsweringServers>& answering)
    : servers_(servers.begin(), servers.end()),
      knows_labels_(answering.has_value()),
      rules_(view_of(servers, labels, answering)) {}

std::string PlacementAudit::fault_of_parts(const ChunkRecord& chunk) const {
  std::map<uint64_t, int> parts_on;
  for (const ReplicaRecord& part : chunk.pieces()) {
    const ServerView* server = rules_.view().find(part.server);
    if (server == nullptr) continue;
    const int count = ++parts_on[rules_.view().machine_of(*server)];
    if (count > chunk.parts.value().layout().code().parity)
      return std::to_string(count) + " parts on the machine of " + servers_.at(part.server).address;
  }
  return {};
}

std::string PlacementAudit::fault_of(const ChunkRecord& chunk) const {
  if (chunk.is_coded()) return fault_of_parts(chunk);
  const Goal goal = chunk.goal_now();
  if (goal.label() != 0 && !knows_labels_) return {};
  auto is_up = [this](ServerId id) { return rules_.view().is_alive(id); };
  if (chunk.redundancy(is_up).is_under_goal()) return {};  // the missing copies come first
  std::vector<const ServerView*> copies;
  for (const ReplicaRecord& replica : chunk.replicas) {
    if (replica.state == ReplicaState::kCurrent && is_up(replica.server))
      copies.push_back(rules_.view().find(replica.server));
  }
  const std::optional<Objection> worst = rules_.avoidable(copies, goal);
  if (!worst) return {};
  const Objection unavoidable = rules_.unavoidable(goal);
  if (worst->lacks_label && worst->same_machine == unavoidable.same_machine) return {};  // the label is the only fault
  std::pair<const ServerView*, const ServerView*> nearest;
  Objection most;
  for (size_t i = 0; i < copies.size(); ++i) {
    for (size_t j = 0; j < i; ++j) {
      const Objection objection = objection_to(*copies[i], {&copies[j], 1}, 0);
      if (objection > most) {
        most = objection;
        nearest = {copies[j], copies[i]};
      }
    }
  }
  const ServerRecord& one = servers_.at(nearest.first->server);
  const ServerRecord& other = servers_.at(nearest.second->server);
  const std::string copies_on = "copies on " + one.address + " and " + other.address;
  if (most.same_machine && !unavoidable.same_machine) return copies_on + ", which are on the same machine";
  if (one.domain.empty() || other.domain.empty())
    return copies_on + ", and " + (one.domain.empty() ? one : other).address + " has no chunkserver.domain";
  return copies_on + ", which are both in " + first_parts(one.domain, most.shared_places);
}

}  // namespace cairn
