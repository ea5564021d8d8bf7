#include "master/chunks/servers/refused_servers.h"

#include <algorithm>
#include <ranges>

#include "common/base/log.h"
#include "common/base/part_id.h"
#include "common/proto/warnings.h"

namespace cairn {

namespace {
constexpr const char* kKnowsMore =
    "has files or changes that the masters do not know, because they began empty or with old metadata";
}  // namespace

bool is_newer_than_record(const Machine& machine, const ReplicaStatus& status, const ChunkRecord& chunk) {
  return chunk.refs > 0 && status.version > std::max(chunk.version, chunk.highest_version) &&
         status.version > machine.cluster().version_floor;
}

std::string outdated_metadata_text(const std::string& server) {
  return sentence_of(make_warning(WarningCode::kChunkserverRefused, "chunkserver " + server + " " + kKnowsMore));
}

// The comparison refuses the server. It also takes its proof away, so that a restart of the masters hides nothing.
Task<void> check_newer_replica(ChunkRoom* room, ServerId server, ChunkId chunk) {
  if (is_part(chunk) || room->core.machine().restore()) co_return;
  const StatChunksRequest request{.header = {}, .chunks = {chunk}};
  const Result<StatChunksReply> held = co_await room->order(server, request);
  if (!held || held->chunks.empty()) co_return;
  const Result<ChunkRecord> record = co_await room->record(chunk);
  LiveServer* live = room->servers.find(server);
  if (record && live && is_newer_than_record(room->core.machine(), held->chunks.front(), *record))
    live->ask_again = true;
}

Result<void> RefusedServers::check(ServerId server, uint64_t incarnation) {
  auto found = servers_.find(server);
  if (found == servers_.end()) return {};
  if (found->second.incarnation != incarnation) {
    servers_.erase(found);
    return {};
  }
  return Error(ErrorCode::kWrongCluster, outdated_metadata_text(to_string(server)));
}

Result<void> RefusedServers::check_chunks(ServerId server, const std::vector<ReplicaStatus>& chunks) {
  // The masters create a chunk before any chunkserver gets it.
  const ChunkId next{room_.core.machine().counters().next_chunk};
  const auto newer =
      std::ranges::find_if(chunks, [next](const ReplicaStatus& one) { return whole_of(one.chunk) >= next; });
  return newer == chunks.end() ? Result<void>() : refuse(server, newer->chunk);
}

Result<void> RefusedServers::refuse(ServerId server, ChunkId unknown) {
  if (room_.core.machine().restore()) return {};
  const LiveServer* known = room_.servers.find(server);
  const uint64_t incarnation = known ? known->incarnation : 0;
  servers_[server] = {.incarnation = incarnation, .address = known ? known->address : to_string(server)};
  log_error("master.server_refused", "server={} address={} chunk={}", server, servers_[server].address, unknown);
  room_.servers.forget(server);
  return check(server, incarnation);
}

// Leaves out those that were replaced. A chunkserver with an erased disk has a new id, so check() keeps the old one.
void RefusedServers::add_warnings(std::vector<Warning>& warnings) const {
  const ServerTable& table = room_.servers;
  for (const Refused& refused : servers_ | std::views::values) {
    const auto replaces = [&](ServerId id) { return table.find(id)->address == refused.address && table.answers(id); };
    if (std::ranges::any_of(table.ids(), replaces)) continue;
    warnings.push_back(make_warning(WarningCode::kChunkserverRefused,
                                    "chunkserver " + refused.address + " is refused: it " + kKnowsMore));
  }
}

}  // namespace cairn
