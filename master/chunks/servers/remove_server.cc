#include "master/chunks/servers/remove_server.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <ranges>

#include "common/base/log.h"
#include "master/chunks/servers/chunk_owner.h"

namespace cairn {

namespace {
constexpr size_t kLostFilesNamedMax = 100;

std::string loss_of(const RemoveServerReply& found) {
  std::vector<std::string> where;
  if (!found.lost_inodes.empty()) {
    std::string& inodes = where.emplace_back("inodes");
    for (const InodeId inode : found.lost_inodes | std::views::take(5))
      inodes += " " + to_string(inode);
    if (found.lost_inodes.size() > 5) inodes += " ...";
  }
  if (found.lost_unnamed > 0) where.push_back(fmt::format("{} only in snapshots or clones", found.lost_unnamed));
  return fmt::format("{} chunks have no other reachable copy ({})", found.lost, fmt::join(where, "; "));
}

// Only copies and parts that can be read now count, because other servers may be lost, too.
bool is_lost_with(const ChunkRecord& chunk, ServerId server, const auto& is_up) {
  // The intact blocks of a damaged copy or part still count, because readers and decoding need them.
  const auto counts = [&chunk](const ReplicaRecord& piece) {
    return piece.state == ReplicaState::kCurrent || piece.state == ReplicaState::kBad ||
           (chunk.is_coded() && piece.server);
  };
  const bool needed =
      std::ranges::any_of(chunk.pieces(),
                          [&](const ReplicaRecord& piece) { return piece.server == server && counts(piece); }) &&
      (!chunk.is_coded() || std::ranges::count_if(chunk.pieces(), counts) >= chunk.parts.value().layout().code().data);
  return needed && !chunk.redundancy([&](ServerId id) { return id != server && is_up(id); }).is_readable();
}

// An unreachable server that still runs would join again, and delete its copies.
bool has_ended(const ServerTable& servers, ServerId id) {
  const LiveServer* server = servers.find(id);
  return servers.gone(id) && (server == nullptr || !servers.sends_heartbeats(*server));
}

// The status warns until the background work for a removed server is done, usually at the next tick. A script that has
// drained the server first expects no warning.
Task<void> wait_until_forgotten(ChunkRoom& room, ServerId server) {
  const TimePoint until = room.now() + std::chrono::milliseconds(1500);
  while (room.now() < until && room.core.machine().census().places.contains(server))
    (void)co_await room.work.wait_until(room.clock(), room.now() + std::chrono::milliseconds(50));
}
}  // namespace

Task<Result<RemoveServerReply>> remove_server(ChunkRoom& room, RemoveServerRequest request) {
  Result<ServerRecord> known = room.core.machine().server(request.server);
  if (!known) co_return Error(ErrorCode::kNotFound, "no such chunkserver: " + to_string(request.server));
  if (!has_ended(room.servers, request.server)) {
    // A new leader does not know for how long the server has been silent.
    co_return Error(ErrorCode::kBusy, "chunkserver " + known->address + " may still run: drain it, stop it, wait " +
                                          std::to_string(room.options.server_gone_ms / 1000) + " s, then remove it");
  }
  RemoveServerReply found;
  ChunkId after;
  for (;;) {
    auto ask = [server = request.server, after](Machine& machine) {
      return machine.chunks_on(server, after, kListedAtOnce);
    };
    Result<std::vector<ChunkEntry>> page = co_await room.look(ask);
    if (!page) co_return page.error();
    if (page->empty()) break;
    after = page->back().id;
    for (const ChunkEntry& entry : *page) {
      if (entry.chunk.refs == 0) continue;  // granted, but not used by a file
      ++found.chunks;
      if (!is_lost_with(entry.chunk, request.server, [&](ServerId id) { return room.servers.copies_count(id); }))
        continue;
      if (!is_lost_with(entry.chunk, request.server, [&](ServerId id) { return room.servers.answers(id); })) {
        if (request.force) continue;
        co_return Error(ErrorCode::kBusy, "chunkservers with the other copies are still reporting their chunks");
      }
      ++found.lost;
      if (entry.chunk.shared) {
        auto ask_owner = [entry](Machine& machine) -> Result<bool> { return has_left_its_owner(machine, entry); };
        const Result<bool> unnamed = co_await room.look(ask_owner);
        if (!unnamed) co_return unnamed.error();
        found.lost_unnamed += *unnamed ? 1 : 0;
        if (*unnamed) continue;
      }
      bool named = std::ranges::find(found.lost_inodes, entry.chunk.owner) != found.lost_inodes.end();
      if (!named && found.lost_inodes.size() < kLostFilesNamedMax) found.lost_inodes.push_back(entry.chunk.owner);
    }
  }
  if (found.lost > 0 && !request.force) co_return Error(ErrorCode::kNotEmpty, loss_of(found));
  // The server may have returned during the search.
  if (!has_ended(room.servers, request.server))
    co_return Error(ErrorCode::kBusy, "chunkserver " + known->address + " is back");
  Result<ReplyBody> dropped = co_await room.core.propose(DropServer{request.server}, true);
  if (!dropped) co_return dropped.error();
  log_warning("master.server_removed", "server={} address={} chunks={} lost={}", request.server, known->address,
              found.chunks, found.lost);
  room.servers.forget(request.server);
  room.work.notify_all();
  if (found.chunks == 0) co_await wait_until_forgotten(room, request.server);
  co_return found;
}

}  // namespace cairn
