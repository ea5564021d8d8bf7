#include "master/chunks/servers/check_stop.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {

// The maximum time for one answer. The client then requests the next page.
constexpr Duration kWork = std::chrono::milliseconds(500);
constexpr size_t kNamedMax = 10;

struct Servers {
  std::vector<ServerId> stopping;
  std::vector<ServerId> up;       // records may still name a server that was removed
  std::vector<ServerId> missing;  // their copies do not count: they are down, or have not reported all chunks yet
  std::vector<ServerId> takers;   // new copies can go there when the others have stopped
  uint32_t takers_now = 0;
};

template <class Id>
void name(std::vector<Id>& named, Id id) {
  if (named.size() < kNamedMax && std::ranges::find(named, id) == named.end()) named.push_back(id);
}

Servers servers_without(const ServerTable& table, std::vector<ServerId> stopping) {
  Servers servers{.stopping = std::move(stopping), .up = {}, .missing = {}, .takers = {}};
  for (ServerId id : table.ids()) {
    const bool takes = table.takes(id, ChooseRequest{}.room_bytes);
    if (takes) ++servers.takers_now;
    if (!table.alive(id) || !table.find(id)->reported) {
      servers.missing.push_back(id);
      continue;
    }
    servers.up.push_back(id);
    if (!contains(servers.stopping, id) && takes) servers.takers.push_back(id);
  }
  return servers;
}

void judge(const ChunkRecord& chunk, const Servers& servers, ServerId of, CheckStopReply& reply) {
  auto is_up = [&](ServerId id) { return std::ranges::binary_search(servers.up, id); };
  const auto first = std::ranges::find_if(chunk.pieces(), [&](const ReplicaRecord& replica) {
    return replica.state == ReplicaState::kCurrent && is_up(replica.server) &&
           contains(servers.stopping, replica.server);
  });
  if (chunk.refs == 0 || first == chunk.pieces().end() || first->server != of) return;
  ++reply.chunks;
  const Redundancy after = chunk.redundancy([&](ServerId id) { return is_up(id) && !contains(servers.stopping, id); });
  const auto others = std::ranges::count_if(servers.takers, [&](ServerId id) { return !chunk.replica_on(id); });
  if (after.is_writable(static_cast<uint64_t>(others))) return;
  // In a full cluster a coded chunk cannot be written now, so the stop changes nothing for writers.
  if (chunk.is_coded() && after.is_readable() && !chunk.redundancy(is_up).is_writable(servers.takers_now)) return;
  ++(after.is_readable() ? reply.unwritable : reply.unreadable);
  name(reply.inodes, chunk.owner);
  for (const ReplicaRecord& replica : chunk.pieces()) {
    if (replica.state == ReplicaState::kCurrent && contains(servers.missing, replica.server))
      name(reply.missing, replica.server);
  }
}

}  // namespace

Task<Result<CheckStopReply>> check_stop(ChunkRoom& room, CheckStopRequest request) {
  for (ServerId server : request.servers) {
    if (!room.servers.find(server)) co_return Error(ErrorCode::kNotFound, "no such chunkserver: " + to_string(server));
  }
  if (room.restoring())
    co_return Error(ErrorCode::kBusy, "the restored metadata is being compared with the chunkservers");
  const Servers servers = servers_without(room.servers, request.servers);
  CheckStopReply reply;
  reply.takers_left = static_cast<uint32_t>(servers.takers.size());
  reply.takers_needed =
      std::min<uint32_t>(room.least_copies(room.core.machine().cluster().default_min_copies), servers.takers_now);
  reply.next = request.after;
  const TimePoint until = room.now() + kWork;
  while (!reply.last && room.now() < until) {
    auto ask = [servers, of = request.server, reply](Machine& machine) mutable -> Result<CheckStopReply> {
      Result<std::vector<ChunkEntry>> entries = machine.chunks_on(of, reply.next, kListedAtOnce);
      if (!entries) return entries.error();
      for (const ChunkEntry& entry : *entries)
        judge(entry.chunk, servers, of, reply);
      reply.last = entries->size() < kListedAtOnce;
      if (!entries->empty()) reply.next = entries->back().id;
      return reply;
    };
    Result<CheckStopReply> page = co_await room.look(std::move(ask));
    if (!page) co_return page.error();
    reply = std::move(*page);
  }
  co_return reply;
}

}  // namespace cairn
