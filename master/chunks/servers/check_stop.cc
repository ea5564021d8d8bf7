#include "master/chunks/servers/check_stop.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <ranges>
#include <utility>

#include "master/chunks/servers/chunk_owner.h"

namespace cairn {

namespace {

// The maximum time for one answer. The client then requests the next page.
constexpr Duration kWork = std::chrono::milliseconds(500);
constexpr Duration kConfirmWait = std::chrono::seconds(2);
constexpr size_t kNamedMax = 10;
// Pages of inodes follow those of the last server's chunks. Their position is this number plus the last inode.
constexpr uint64_t kInodePages = uint64_t{1} << 63;

struct Servers {
  ClusterView before;                 // alive: all that may serve mounts now
  ClusterView after;                  // alive: only those that certainly do so after the stop
  std::vector<ServerId> stopping;     // without those that are down already
  std::vector<ServerId> unconfirmed;  // their heartbeats are recent, but they have not answered as a sound server does
  std::vector<ServerId> just_compared;  // no heartbeat shows yet that the stopping ones have run since
};

// What each server has answered since the question was asked.
using StopAnswers = std::map<ServerId, Result<StatChunksReply>>;

template <class Id>
void name(std::vector<Id>& named, Id id) {
  if (named.size() < kNamedMax && std::ranges::find(named, id) == named.end()) named.push_back(id);
}

// Not an order: a question must not make a server count as down for clients.
Task<void> ask_to_confirm(ChunkRoom* room, ServerId id, StopAnswers* answers) {
  const LiveServer* server = room->servers.find(id);
  if (!server) co_return;
  const StatChunksRequest request{.header = room->header(id), .chunks = {}};
  auto answer = co_await typed_call(*server->client, request, {.deadline = room->now() + kConfirmWait});
  answers->emplace(id, answer ? Result<StatChunksReply>(std::move(answer->reply)) : answer.error());
}

// Asks the servers that would stay and seem to be up, and those that are to stop and seem to be down.
Task<StopAnswers> ask_all_to_confirm(ChunkRoom* room, std::vector<ServerId> stopping) {
  StopAnswers answers;
  TaskGroup tasks = room->make_tasks();
  for (ServerId id : room->servers.ids()) {
    if (room->servers.alive(id) != contains(stopping, id)) tasks.spawn(ask_to_confirm(room, id, &answers));
  }
  co_await tasks.stop();
  co_return answers;
}

// A server that is to stop counts as serving unless it is certainly down. Any other one stays only if it has confirmed
// that, and the records show what it has.
Servers servers_without(const ServerTable& table, const std::vector<ServerId>& asked, const StopAnswers& answers) {
  std::vector<ServerView> before = table.view().servers(), after = before;
  std::vector<ServerId> stopping, unconfirmed;
  for (size_t i = 0; i < before.size(); ++i) {
    const ServerId id = before[i].server;
    const LiveServer& server = *table.find(id);
    const auto answer = answers.find(id);
    const bool answered = answer != answers.end() && answer->second;
    const bool stops = contains(asked, id);
    const bool confirmed = answered && !answer->second->doubtful && answer->second->incarnation == server.incarnation;
    if (!stops && table.alive(id) && !confirmed) name(unconfirmed, id);
    if (stops || !confirmed || !table.copies_count(id)) after[i].health = ServerHealth::kSilent;
    const bool may_serve_mounts = server.unreachable && table.sends_heartbeats(server);
    const bool down = !may_serve_mounts && answer != answers.end() && !answered &&
                      (table.gone(id) || answer->second.code() == ErrorCode::kUnavailable);
    if (!stops || down) continue;
    stopping.push_back(id);
    // It may not have registered with a new leader yet. Its maintenance is a part of the stop.
    if (!table.alive(id)) before[i].free_bytes = kChunkSizeBytes;
    before[i].health = ServerHealth::kAlive;
    before[i].accepts_chunks = !server.draining;
  }
  std::vector<ServerId> just_compared;
  for (const ServerId id : table.ids()) {
    const auto is_behind = [&](ServerId other) { return table.find(other)->beat <= table.find(id)->compared; };
    if (std::ranges::any_of(stopping, is_behind)) just_compared.push_back(id);
  }
  return {ClusterView(std::move(before)), ClusterView(std::move(after)), std::move(stopping), std::move(unconfirmed),
          std::move(just_compared)};
}

uint32_t takers_in(const ClusterView& view, const ChooseRequest& need = new_data(1)) {
  return static_cast<uint32_t>(can_write(view, need).takers.size());
}

// Repair may drop surplus copies before the stop. In the worst case, these are on servers that stay.
std::vector<ServerId> may_be_dropped(const ChunkRecord& chunk, const auto& is_up, const auto& stays) {
  std::vector<ServerId> dropped;
  for (const ReplicaRecord& replica : chunk.replicas) {
    const auto is_left = [&](ServerId id) { return is_up(id) && !contains(dropped, id); };
    if (replica.state == ReplicaState::kCurrent && stays(replica.server) && chunk.redundancy(is_left).is_over_goal())
      dropped.push_back(replica.server);
  }
  return dropped;
}

// The opposite of check_decides_alone(): the chunk could not be recovered, so it would take no more writes.
bool is_left_to_restarted(const Machine& machine, const ChunkRecord& chunk, const Servers& servers) {
  if (chunk.state != ChunkState::kOpen) return false;
  auto left = chunk.replicas | std::views::filter([&](const ReplicaRecord& replica) {
                return replica.state == ReplicaState::kCurrent && servers.after.is_alive(replica.server);
              });
  if (std::ranges::distance(left) != 1) return false;
  const ReplicaRecord& last = left.front();
  const Result<ServerRecord> record = machine.server(last.server);
  return !record || !replica_verified(chunk, last, *record) || contains(servers.just_compared, last.server);
}

// A chunk counts for the first of its servers that is `asked` about. That choice must not depend on which are up,
// because this can change between two pages. Repair can change it too, so the other servers also name the chunk's file.
void judge(const Machine& machine, const ChunkEntry& entry, const Servers& servers, const Writability& left,
           const CheckStopRequest& asked, CheckStopReply& reply) {
  const ChunkRecord& chunk = entry.chunk;
  const auto stays = [&](ServerId id) { return servers.after.is_alive(id); };
  const auto is_up = [&](ServerId id) { return stays(id) || contains(servers.stopping, id); };
  const auto is_asked = [&](const ReplicaRecord& replica) {
    return (replica.state == ReplicaState::kCurrent || replica.state == ReplicaState::kBad) &&
           contains(asked.servers, replica.server);
  };
  const Redundancy now = chunk.redundancy(is_up);
  // Without an intact copy, readers need the intact blocks of the damaged ones.
  const auto stops = [&](const ReplicaRecord& replica) {
    return is_asked(replica) && is_up(replica.server) &&
           (replica.state == ReplicaState::kCurrent || !now.is_readable());
  };
  if (std::ranges::none_of(chunk.pieces(), stops)) return;
  const uint64_t count = std::ranges::find_if(chunk.pieces(), is_asked)->server == asked.server ? 1 : 0;
  if (is_grant_on_drained(chunk, servers.before) && std::ranges::all_of(chunk.replicas, is_asked))
    reply.unreadable += count;
  if (chunk.refs == 0) return;
  reply.chunks += count;
  const std::vector<ServerId> dropped = may_be_dropped(chunk, is_up, stays);
  const Redundancy after = chunk.redundancy([&](ServerId id) { return stays(id) && !contains(dropped, id); });
  const auto others = std::ranges::count_if(left.takers, [&](const ServerView* taker) {
    return !chunk.replica_on(taker->server) || contains(dropped, taker->server);
  });
  // In a full cluster a coded chunk cannot be written now, so the stop changes nothing for writers.
  const bool suits_writers = after.is_writable(static_cast<uint64_t>(others)) ||
                             (chunk.is_coded() && after.is_readable() && !now.is_writable(takers_in(servers.before)));
  // A complete chunk may lose all its spare parts: on three machines, each has two.
  const bool loses_last_spare = chunk.is_coded() && now.is_under_goal() && after.survivable_losses() == 0;
  if (suits_writers && !loses_last_spare && !is_left_to_restarted(machine, chunk, servers)) return;
  (after.is_readable() ? reply.unwritable : reply.unreadable) += count;
  if (has_left_its_owner(machine, entry)) {
    reply.unnamed += count;
  } else {
    name(reply.inodes, chunk.owner);
  }
  for (const ReplicaRecord& replica : chunk.pieces()) {
    if (replica.state == ReplicaState::kCurrent && servers.before.find(replica.server) && !is_up(replica.server))
      name(reply.missing, replica.server);
  }
}

// The chunks that are moving from a server that stays to the asked one, as they will be recorded. A move can end after
// the stop. The arriving copy comes first, so that the chunk counts for its server.
Result<std::vector<ChunkEntry>> arriving_on(const CheckStopRequest& asked, const Machine& machine,
                                            const std::map<ChunkId, RunningMove>& moving) {
  std::vector<ChunkEntry> entries;
  for (const auto& [id, move] : moving) {
    if (move.to != asked.server || contains(asked.servers, move.from)) continue;
    Result<ChunkRecord> chunk = machine.chunk_uncached(id);
    if (chunk.failed_with(ErrorCode::kNotFound)) continue;
    if (!chunk) return chunk.error();
    if (chunk->replica_on(move.to)) continue;
    const auto leaving = std::ranges::find(chunk->replicas, move.from, &ReplicaRecord::server);
    if (leaving == chunk->replicas.end() || leaving->state != ReplicaState::kCurrent) continue;
    leaving->server = move.to;
    std::iter_swap(leaving, chunk->replicas.begin());
    entries.push_back({id, std::move(*chunk)});
  }
  return entries;
}

bool gets_new_chunks(const InodeRecord& inode) {
  const FileType type = inode.attributes.type;
  return (type == FileType::kRegular || type == FileType::kDirectory) && inode.trash_due_ms == 0;
}

// No record lists the files and directories with a raised min_copies, and they may have no chunks yet. So this reads
// the next inodes, and ends the check at the first one that needs more servers than are left.
Result<CheckStopReply> judge_inodes(const RecordReader& records, uint32_t takers_max, CheckStopReply reply) {
  const InodeId first{reply.next.value - kInodePages + 1};
  uint32_t seen = 0;
  records.scan(keys::prefix(keys::Kind::kInode), keys::inode(first), [&](std::string_view key, std::string_view value) {
    const InodeId id{keys::first_id(key)};
    const std::optional<InodeRecord> inode = records.decoded<InodeRecord>(value);
    if (!inode || id.value >= kKeptDumpInodeBase) return false;
    const uint32_t needed = std::min<uint32_t>(inode->attributes.min_copies, takers_max);
    if (needed > reply.takers_left && gets_new_chunks(*inode)) {
      reply.takers_needed = needed;
      name(reply.inodes, id);
      return false;
    }
    reply.next = ChunkId{kInodePages + id.value};
    return ++seen < kListedAtOnce;
  });
  reply.last = seen < kListedAtOnce;
  return reply;
}

}  // namespace

Task<Result<CheckStopReply>> check_stop(ChunkRoom& room, CheckStopRequest request) {
  for (ServerId server : request.servers) {
    if (!room.servers.find(server)) co_return Error(ErrorCode::kNotFound, "no such chunkserver: " + to_string(server));
  }
  if (room.restoring())
    co_return Error(ErrorCode::kBusy, "the restored metadata is being compared with the chunkservers");
  const Result<InodeRecord> root = co_await room.inode(kRootInode);
  if (!root) co_return root.error();
  const uint8_t min_copies = std::max(room.core.machine().cluster().default_min_copies, root->attributes.min_copies);
  const StopAnswers answers = co_await ask_all_to_confirm(&room, request.servers);
  const Servers servers = servers_without(room.servers, request.servers, answers);
  // If only full servers stop, writers must keep their last resort.
  const ChooseRequest need = takers_in(servers.after) < takers_in(servers.before) ? new_data(1) : short_chunk(1);
  CheckStopReply reply;
  reply.unconfirmed = servers.unconfirmed;
  reply.takers_left = takers_in(servers.after, need);
  const uint32_t takers_max = std::min<uint32_t>(room.least_copies(kMaxGoal), takers_in(servers.before, need));
  reply.takers_needed = std::min<uint32_t>(min_copies, takers_max);
  const bool inodes_matter = reply.takers_needed <= reply.takers_left && reply.takers_left < takers_max &&
                             !request.servers.empty() && request.server == request.servers.back();
  reply.next = request.after;
  room.allowed_stops.add(request.servers, room.now());  // earlier moves are in `room.moving`
  const TimePoint until = room.now() + kWork;
  while (!reply.last && room.now() < until) {
    auto ask = [servers, request, reply, inodes_matter, takers_max,
                moving = room.moving](Machine& machine) mutable -> Result<CheckStopReply> {
      if (reply.next.value < kInodePages) {
        const Result<std::vector<ChunkEntry>> arriving = arriving_on(request, machine, moving);
        if (!arriving) return arriving.error();
        Result<std::vector<ChunkEntry>> entries = machine.chunks_on(request.server, reply.next, kListedAtOnce);
        if (!entries) return entries.error();
        reply.last = entries->size() < kListedAtOnce;
        const ChunkId after = reply.next;
        if (!entries->empty()) reply.next = entries->back().id;
        std::ranges::copy_if(*arriving, std::back_inserter(*entries), [&](const ChunkEntry& entry) {
          return entry.id > after && (reply.last || entry.id <= reply.next);
        });
        const Writability left = can_write(servers.after, new_data(1));
        for (const ChunkEntry& entry : *entries)
          judge(machine, entry, servers, left, request, reply);
        if (!reply.last || !inodes_matter || reply.unreadable + reply.unwritable > 0) return reply;
        reply.next = ChunkId{kInodePages};
      }
      return machine.read(ReadMode::kMayBlock,
                          [&](const RecordReader& records) { return judge_inodes(records, takers_max, reply); });
    };
    Result<CheckStopReply> page = co_await room.look(std::move(ask));
    if (!page) co_return page.error();
    reply = std::move(*page);
  }
  if (reply.unreadable + reply.unwritable > 0) room.allowed_stops.remove(request.servers);
  co_return reply;
}

}  // namespace cairn
