#include "master/chunks/servers/check_server.h"

#include <algorithm>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/part_id.h"
#include "master/chunks/compare/sequences.h"
#include "master/chunks/servers/held_page.h"
#include "master/namespace/cold/part_records.h"

namespace cairn {

namespace {

// After an election, chunkservers need a moment to find the new leader.
constexpr Duration kReturnWait = std::chrono::seconds(5);
constexpr Duration kReturnPause = std::chrono::milliseconds(100);

struct Page : HeldPage {
  bool copying = false;  // the server may have new copies that are not in the records yet
};

UnknownChunk told(const ReplicaStatus& status) {
  return {.chunk = status.chunk,
          .inode = status.inode,
          .index = status.index,
          .length = status.length,
          .version = status.version,
          .replicas = 1};
}

UnknownChunk told(const ChunkEntry& entry) {
  return {.chunk = entry.id,
          .inode = entry.chunk.owner,
          .index = entry.chunk.index,
          .length = entry.chunk.length,
          .version = entry.chunk.version,
          .replicas = 1};
}

// Reads both records in one state, because a single entry turns a replica into garbage. Blocks.
Result<bool> is_stray(const Machine& machine, ServerId server, ChunkId id) {
  return machine.read(ReadMode::kMayBlock, [&](const RecordReader& records) -> Result<bool> {
    if (records.garbage(server, id)) return false;
    const std::optional<ChunkRecord> chunk = stored_as(id, records.chunk(whole_of(id)));
    return !chunk || (!chunk->pending && chunk->replica_on(server) == nullptr);
  });
}

// Adds the chunks whose replicas may lack writes to `unsure`. Blocks: call it on a pool thread.
Result<CheckServerReply> compare_page(const Machine& machine, const Page& page, std::vector<ChunkEntry>& unsure) {
  CheckServerReply reply;
  reply.held = page.held.size();
  for (const ReplicaStatus& status : page.held) {
    Result<ChunkRecord> chunk = machine.stored(status.chunk);
    if (!chunk && !chunk.failed_with(ErrorCode::kNotFound)) return chunk.error();
    if (chunk && !is_part(status.chunk) && is_newer_than_record(machine, status, *chunk) && !machine.restore())
      return Error(ErrorCode::kStale, outdated_metadata_text(to_string(page.server)));
    const ReplicaRecord* replica = chunk ? chunk->replica_on(page.server) : nullptr;
    if (replica) {
      const bool old = replica->state == ReplicaState::kCurrent && status.version < chunk->version;
      if (old && !chunk->pending) reply.old.push_back(told(status));
      if (replica->state == ReplicaState::kCurrent && may_be_outdated(status, *chunk, /*with_open=*/false))
        unsure.push_back({status.chunk, *chunk});
    } else if (whole_of(status.chunk) < page.next_chunk && !page.copying) {
      const Result<bool> stray = is_stray(machine, page.server, status.chunk);
      if (!stray) return stray.error();
      if (*stray) reply.unknown.push_back(told(status));
    }
  }
  const Result<std::vector<ChunkEntry>> missing = not_held(machine, page);
  if (!missing) return missing.error();
  for (const ChunkEntry& entry : *missing)
    reply.missing.push_back(told(entry));
  return reply;
}

// A chunkserver's error must not look like one of this master, or the client would look for another master.
Error of_server(const Error& error) {
  return error.code == ErrorCode::kNotLeader ? error : Error(ErrorCode::kIo, in_words(error));
}

Task<void> wait_for_first_contact(ChunkRoom& room, ServerId id) {
  const TimePoint until = room.now() + kReturnWait;
  const auto expected = [&room, id] {
    const LiveServer* server = room.servers.find(id);
    return server && server->incarnation == 0 && !room.servers.gone(id);
  };
  while (expected() && room.now() < until)
    (void)co_await room.work.wait_until(room.clock(), room.now() + kReturnPause);
}

// A failed attempt leaves chunks that may never have reached a server. Blocks.
bool is_unfinished_backup(const Machine& machine, InodeId inode) {
  if (!is_kept_dump(inode)) return false;
  const Result<InodeRecord> backup = machine.inode(inode, ReadMode::kMayBlock);
  return backup && backup->attributes.size == 0;
}

// Reads the records again, because files may have been removed, or their chunks moved, since the comparison. Blocks.
Result<std::vector<UnknownChunk>> still_expected(const Machine& machine, ServerId server,
                                                 const std::vector<UnknownChunk>& absent) {
  std::vector<UnknownChunk> missing;
  for (const UnknownChunk& one : absent) {
    Result<ChunkRecord> chunk = machine.stored(one.chunk);
    if (!chunk && !chunk.failed_with(ErrorCode::kNotFound)) return chunk.error();
    if (chunk && must_hold(server, *chunk) && !is_unfinished_backup(machine, chunk->owner)) missing.push_back(one);
  }
  return missing;
}

// Those of the chunks whose replicas on this server lack writes.
Task<Result<std::vector<UnknownChunk>>> outdated_on(ChunkRoom* room, ServerId server, std::vector<ChunkEntry> chunks) {
  Result<ComparedReplicas> compared = co_await compare_replicas(room, chunks);
  if (!compared) co_return compared.error();
  std::vector<UnknownChunk> outdated;
  for (const MarkReplicas::Item& item : compared->outdated[server])
    outdated.push_back(told(*std::ranges::find(chunks, item.chunk, &ChunkEntry::id)));
  co_return outdated;
}

}  // namespace

Task<Result<CheckServerReply>> check_server(ChunkRoom& room, const RefusedServers& refused,
                                            CheckServerRequest request) {
  if (!request.report_again) co_await wait_for_first_contact(room, request.server);
  if (refused.contains(request.server))
    co_return Error(ErrorCode::kStale, outdated_metadata_text(to_string(request.server)));
  LiveServer* server = room.servers.find(request.server);
  if (!server) co_return Error(ErrorCode::kNotFound, "no such chunkserver: " + to_string(request.server));
  if (room.restoring())
    co_return Error(ErrorCode::kBusy, "the restored metadata is already being compared with the chunkservers");
  if (request.report_again) {
    server->ask_again = true;
    co_return CheckServerReply{.last = true};
  }
  if (!room.servers.alive(request.server)) co_return Error(ErrorCode::kIo, "it has been silent for a while");
  Page page{{.server = request.server,
             .after = request.after,
             .next_chunk = ChunkId{room.core.machine().counters().next_chunk}}};
  page.copying = server->copies_running > 0;
  Result<ListChunksReply> list = co_await room.order(request.server, ListChunksRequest{.after = request.after});
  if (!list) co_return of_server(list.error());
  const bool last = list->last || list->chunks.empty();
  page.held = std::move(list->chunks);
  page.end = last ? ChunkId{UINT64_MAX} : page.held.back().chunk;
  server = room.servers.find(request.server);
  page.copying = page.copying || !server || server->copies_running > 0;
  const ChunkId end = page.end;
  auto unsure = std::make_shared<std::vector<ChunkEntry>>();  // shared with the pool's thread
  auto compare = [page = std::move(page), unsure](Machine& machine) { return compare_page(machine, page, *unsure); };
  Result<CheckServerReply> reply = co_await room.look(std::move(compare));
  server = room.servers.find(request.server);
  if (server && reply.failed_with(ErrorCode::kStale)) server->ask_again = true;  // the comparison refuses it
  if (!reply) co_return reply.error();
  const Result<std::vector<UnknownChunk>> outdated = co_await outdated_on(&room, request.server, std::move(*unsure));
  if (!outdated) co_return outdated.error();
  reply->old.insert(reply->old.end(), outdated->begin(), outdated->end());
  // Ask the server again, because chunks may have arrived after it made its list.
  std::vector<ChunkId> doubtful;  // ascending
  for (const UnknownChunk& chunk : reply->missing)
    doubtful.push_back(chunk.chunk);
  Result<std::vector<ChunkId>> absent = co_await room.absent_on(request.server, std::move(doubtful));
  if (!absent) co_return of_server(absent.error());
  std::erase_if(reply->missing,
                [&](const UnknownChunk& one) { return !std::ranges::binary_search(*absent, one.chunk); });
  if (!reply->missing.empty()) {
    auto recheck = [id = request.server, chunks = reply->missing](Machine& machine) {
      return still_expected(machine, id, chunks);
    };
    Result<std::vector<UnknownChunk>> missing = co_await room.look(std::move(recheck));
    if (!missing) co_return missing.error();
    reply->missing = std::move(*missing);
  }
  reply->next = end;
  reply->last = last;
  co_return reply;
}

}  // namespace cairn
