#include "master/check/placement_audit.h"

#include <algorithm>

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
                    .draining = record.draining,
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

std::string PlacementAudit::fault_of_parts(const ChunkRecord& record) const {
  const ClusterView& view = rules_.view();
  RepairChunk chunk{.goal = record.goal_now(), .code = record.parts.value().layout().code()};
  std::map<uint64_t, int> parts_on;
  for (const ReplicaRecord& part : record.pieces()) {
    chunk.replicas.push_back({.server = part.server, .state = part.state});
    const ServerView* server = view.find(part.server);
    if (server == nullptr) continue;
    const int count = ++parts_on[view.machine_of(*server)];
    if (count > chunk.code.value().parity)
      return std::to_string(count) + " parts on the machine of " + servers_.at(part.server).address;
  }
  if (chunk.goal.label() != 0 && !knows_labels_) return {};
  const std::optional<PartStep> step = rules_.part_step(chunk);
  if (!step || step->holder == nullptr || step->holder->draining) return {};
  const PartAim& aim = rules_.part_aim(chunk);
  const PartObjection here = objection_to_part(view, aim, chunk, step->number, *step->holder);
  const PartObjection there = objection_to_part(view, aim, chunk, step->number, *step->targets.front());
  const ServerRecord& holder = servers_.at(step->holder->server);
  if (here.crowded_domains > there.crowded_domains) {
    if (holder.domain.empty()) return "a part on " + holder.address + ", which has no chunkserver.domain";
    return "too many parts in " + first_parts(holder.domain, aim.levels.begin + 1) + " to survive its loss";
  }
  if (here.lacks_label > there.lacks_label) return {};
  if (here.on_machine > there.on_machine) return "two parts on the machine of " + holder.address;
  return here.on_server > there.on_server ? "two parts on " + holder.address : std::string();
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
  const std::optional<CopyMove> move = rules_.better_place(copies, goal.label());
  if (!move) return {};
  const Objection here = move->from.objection, there = move->to.objection;
  const bool on_machine = here.same_machine && !there.same_machine;
  if (!on_machine && here.lacks_label != there.lacks_label) return {};  // the label is the only fault
  const ServerView* moved = move->from.server;
  std::erase(copies, moved);
  const ServerView* nearest = std::ranges::max(copies, {}, [&](const ServerView* copy) {
    return std::pair(on_machine && one_machine(copy->domain, moved->domain),
                     shared_places(copy->domain, moved->domain));
  });
  const ServerRecord& one = servers_.at(moved->server);
  const ServerRecord& other = servers_.at(nearest->server);
  const std::string copies_on = "copies on " + one.address + " and " + other.address;
  if (on_machine) return copies_on + ", which are on the same machine";
  if (one.domain.empty() || other.domain.empty())
    return copies_on + ", and " + (one.domain.empty() ? one : other).address + " has no chunkserver.domain";
  return copies_on + ", which are both in " + first_parts(one.domain, here.shared_places);
}

}  // namespace cairn
