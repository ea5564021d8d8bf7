#include "master/chunks/space/new_chunks.h"

#include <algorithm>
#include <utility>

#include "common/rpc/room_hint.h"
#include "master/chunks/space/cold_room.h"

namespace cairn {

namespace {
// Consecutive chunks with the same servers: small files that are written together then reach their servers in few
// messages, while a large file is still spread over many servers.
constexpr size_t kChunksTogether = 16;
constexpr Duration kPlaceWait = std::chrono::seconds(3);
constexpr Duration kPlacePause = std::chrono::milliseconds(200);
constexpr Duration kRefusalRemembered = std::chrono::minutes(10);  // long enough for an alert

uint8_t min_copies_of(const GrantChunksOp& op, const ClusterRecord& cluster) {
  const Goal goal = op.goal.is_set() ? op.goal : cluster.default_goal;
  return std::min(goal.copies(), op.min_copies != 0 ? op.min_copies : cluster.default_min_copies);
}

// `avoid`: servers that do not answer the client. This master may still hear them, so they are used if there are too
// few others.
Result<std::vector<ServerId>> choose_for(const std::vector<ServerId>& avoid, ChooseRequest request,
                                         ServerTable& servers, Random& random) {
  request.excluded = avoid;
  Result<std::vector<ServerId>> chosen = servers.choose(request, random.next_u64());
  if (chosen || avoid.empty()) return chosen;
  request.excluded.clear();
  return servers.choose(request, random.next_u64());
}
}  // namespace

Task<Result<void>> NewChunks::place(GrantChunksOp& op) {
  const TimePoint until = room_.now() + kPlaceWait;
  for (;;) {
    Result<void> placed = place_now(op, whole_chunk);
    if (!placed.failed_with(ErrorCode::kNoSpace)) co_return placed;
    const bool comes = room_comes(min_copies_of(op, room_.core.machine().cluster()));
    if (!comes || room_.now() >= until) {
      placed = place_now(op, short_chunk);
      if (comes && placed.failed_with(ErrorCode::kNoSpace)) co_return room_is_being_freed();
      co_return placed;
    }
    co_await pause();
  }
}

bool NewChunks::room_comes(uint8_t min_copies) {
  const uint32_t needed = std::max<uint32_t>(room_.least_copies(min_copies), 1);
  return room_comes(can_write(room_.servers.view(), {.count_min = needed, .on_one_disk = true}).when);
}

Task<Error> NewChunks::refuse(Error error, SessionId writer, InodeId inode, uint64_t index) {
  const bool lacks_room = lacks_room_for_copies(error);
  if (!lacks_room && error.code != ErrorCode::kTooFewReplicas) co_return error;
  auto ask = [inode, index](Machine& machine, ReadMode mode) { return machine.layout(inode, index, 1, mode); };
  const Result<std::vector<FileChunk>> layout = co_await room_.core.read(ask);
  const bool found = layout && !layout->empty() && layout->front().index == index;
  if (found) {
    note_refusal(writer, layout->front().chunk);
    const Result<void> may_wait = co_await check_worth_waiting(inode, layout->front().chunk);
    if (!may_wait) co_return may_wait.error();
  }
  // If the chunk is gone, the next attempt finds out why.
  const bool waits = lacks_room && (!found || room_comes(when_writable(room_.servers, layout->front().chunk)));
  co_return waits ? room_is_being_freed() : error;
}

// A mount holds a deleted file until its data is written. For a lost chunk, it would do so forever, and block all
// snapshots. Mounts take kOldVersion as final, and report it as EIO.
Task<Result<void>> NewChunks::check_worth_waiting(InodeId inode, ChunkRecord chunk) {
  if (chunk.refs == 0 || chunk.redundancy().is_readable()) co_return Result<void>();
  const Result<InodeRecord> file = co_await room_.inode(inode);
  if (!file || file->attributes.nlink > 0) co_return Result<void>();
  co_return Error(ErrorCode::kOldVersion, "inode " + to_string(inode) + " was deleted, and its chunk is lost");
}

void NewChunks::note_refusal(SessionId writer, const ChunkRecord& chunk) {
  note_refusal(chunk.min_copies);
  if (!chunk.redundancy().is_readable()) return;
  room_.writer_waits.note(writer);
  const auto is_up = [this](ServerId server) { return room_.servers.alive(server); };
  if (!chunk.redundancy(is_up).is_readable() || room_.servers.alive_count() < chunk.min_copies)
    room_.writer_waits.note_outage(writer);
}

// If the space is here, the reports are late, or only the disks with the writer's chunk are full. Neither justifies
// purging the trash.
bool NewChunks::room_comes(Writable when) {
  const TimePoint now = room_.now();
  room_.need.asked(now);
  if (when == Writable::kNo) lacked_at_ = now;
  if (room_.need.in_vain(now)) return false;
  if (when == Writable::kAfterReturn) return true;
  const bool has_trash = room_.core.machine().counters().trees.trash_stored_bytes > 0;  // which can be purged
  return has_trash || room_.servers.expects_space() || balancer_.frees_room() || garbage_.frees_room();
}

Task<void> NewChunks::pause() {
  (void)co_await room_.work.wait_until(room_.clock(), room_.now() + kPlacePause);
}

uint8_t NewChunks::unmet_min_copies() const {
  const ClusterView view = room_.servers.view();
  uint8_t unmet = 0;
  for (const auto& [min_copies, at] : refused_at_) {
    if (room_.now() < at + kRefusalRemembered && !can_write(view, short_chunk(min_copies))) unmet = min_copies;
  }
  return unmet;
}

Result<void> NewChunks::place_now(GrantChunksOp& op, ChooseRequest (*need)(uint32_t)) {
  if (op.placements.size() > kMaxGrantsPerOp) return Error(ErrorCode::kInvalid, "too many chunks in one request");
  ClusterRecord cluster = room_.core.machine().cluster();
  const Goal goal = op.goal.is_set() ? op.goal : cluster.default_goal;
  const uint8_t min_copies = room_.least_copies(min_copies_of(op, cluster));
  ChooseRequest request = need(min_copies);
  request.count = goal.servers_needed();
  request.label = goal.label();
  std::vector<std::vector<ServerId>> placements;
  ServerTable& servers = room_.servers;
  auto takes = [&](ServerId server) { return servers.takes(server, request.room_bytes); };
  std::vector<ServerId> chosen;
  for (size_t i = 0; i < op.placements.size(); ++i) {
    if (i % kChunksTogether == 0 || !std::ranges::all_of(chosen, takes)) {
      Result<std::vector<ServerId>> others = choose_for(op.avoid, request, servers, room_.core.world().random());
      if (!others && placements.empty()) {
        note_refusal(min_copies);
        return others.error();
      }
      if (!others) break;  // grant fewer than requested
      chosen = std::move(*others);
    }
    for (ServerId server : chosen)
      servers.find(server)->promised_bytes += kLeastRoomBytes;
    placements.push_back(chosen);
  }
  op.goal = goal;
  op.min_copies = min_copies;
  op.placements = std::move(placements);
  op.avoid.clear();
  return {};
}

}  // namespace cairn
