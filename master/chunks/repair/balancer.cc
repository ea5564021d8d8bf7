#include "master/chunks/repair/balancer.h"

#include <algorithm>
#include <functional>
#include <set>

#include "master/chunks/repair/repair_survey.h"
#include "master/placement/levelled.h"
#include "master/placement/storable.h"

namespace cairn {

namespace {
constexpr Duration kBalancePeriod = std::chrono::seconds(1);
constexpr Duration kMovesGather = std::chrono::milliseconds(50);  // moves that end together cause a single pass
constexpr Duration kCounting = std::chrono::milliseconds(200);  // until a heartbeat includes a new chunk,
constexpr Duration kFreeing = std::chrono::seconds(2);          // or a deletion
constexpr Duration kHeartbeats = std::chrono::seconds(5);       // until the next heartbeat has certainly arrived
constexpr Duration kDeleting = std::chrono::minutes(5);         // after the grace time
// After giving chunks away, a server receives none for this long, and vice versa: its reported free space lags behind.
constexpr Duration kOneWay = std::chrono::seconds(30);
constexpr size_t kLeavingMax = 1'000'000;
constexpr Duration kInVain = std::chrono::seconds(30);
constexpr uint64_t kMovedOfAServer = 2 * kChunkSizeBytes;  // moving at a time
constexpr size_t kMovesInNeed = 16;                        // even if clients notice
constexpr size_t kPairsMax = 256;                          // of servers, per pass
constexpr uint32_t kCandidatesMax = 256;                   // chunks read to find some that can move

// The step that moves a part of the coded chunk, if the part would be placed as well on `to`.
std::optional<RepairStep> part_move(const RepairRules& rules, const RepairChunk& chunk, const ServerView& from,
                                    const ServerView& to) {
  const auto held = std::ranges::find(chunk.replicas, from.server, &RepairReplica::server);
  const auto number = static_cast<uint8_t>(held - chunk.replicas.begin());
  if (!may_move_part(rules.view(), rules.part_aim(chunk), chunk, number, to)) return std::nullopt;
  return RepairStep{.kind = RepairStep::Kind::kPart,
                    .chunk = chunk.chunk,
                    .version = chunk.version,
                    .source = from.server,
                    .target = to.server,
                    .bytes = chunk.bytes / chunk.code.value().data,
                    .part = number};
}
}  // namespace

void Balancer::start() {
  tasks_.spawn(run());
}

ServerFill Balancer::fill_then(ServerId server, uint64_t total_bytes, uint64_t free_bytes) const {
  ServerFill fill{.server = server, .total_bytes = total_bytes};
  fill.used_bytes = total_bytes - std::min(total_bytes, free_bytes);
  auto known = loads_.find(server);
  if (known == loads_.end()) return fill;
  const Load& load = known->second;
  uint64_t came = load.coming;
  uint64_t deleted = 0;
  const LiveServer* live = room_.servers.find(server);
  for (const Recent& recent : load.came)
    came += live && recent.at + kCounting <= live->heard ? 0 : recent.bytes;
  for (const Recent& recent : load.deleted)
    deleted += live && recent.at + kFreeing <= live->heard ? 0 : recent.bytes;
  fill.used_bytes = fill.used_bytes - std::min(fill.used_bytes, load.going + load.leaving + deleted) + came;
  fill.takes = load.gave + kOneWay <= room_.now();
  fill.gives = load.got + kOneWay <= room_.now();
  if (!somebody_waits()) {  // otherwise speed matters more than a few unnecessary moves
    fill.too_high_bytes = came;
    fill.too_low_bytes = deleted;
  }
  return fill;
}

std::vector<ServerFill> Balancer::fills(const ClusterView& view) const {
  std::vector<ServerFill> fills;
  for (const ServerView& server : view.servers()) {
    if (!server.takes_chunks() || server.total_bytes == 0) continue;
    fills.push_back(fill_then(server.server, server.total_bytes, server.room_bytes()));
    fills.back().labels = server.labels;
  }
  return fills;
}

void Balancer::note(std::deque<Recent>& list, TimePoint now, uint64_t bytes) {
  if (list.empty() || list.back().at + kCounting < now) list.push_back({.at = now});
  list.back().bytes += bytes;
}

void Balancer::deleted(ServerId server, std::span<const ChunkId> chunks) {
  if (leaving_.empty()) return;
  for (ChunkId chunk : chunks) {
    auto left = leaving_.find({server, chunk});
    if (left == leaving_.end()) continue;
    Load& load = loads_[server];
    load.leaving -= left->second;
    load.gave = room_.now();
    note(load.deleted, load.gave, left->second);
    leaving_.erase(left);
  }
}

void Balancer::forget_old() {
  const TimePoint now = room_.now();
  for (auto& [server, load] : loads_) {
    for (std::deque<Recent>* list : {&load.came, &load.deleted}) {
      while (!list->empty() && list->front().at + kHeartbeats <= now)
        list->pop_front();
    }
  }
  const Duration grace = std::chrono::milliseconds(room_.core.machine().cluster().delete_grace_ms);
  while (!left_.empty() && left_.front().at + grace + kDeleting <= now) {
    auto left = leaving_.find({left_.front().server, left_.front().chunk});  // not deleted: the server needs it again
    if (left != leaving_.end()) {
      loads_[left->first.first].leaving -= left->second;
      leaving_.erase(left);
    }
    left_.pop_front();
  }
  std::erase_if(vain_, [now](const auto& entry) { return entry.second <= now; });
}

uint64_t Balancer::capacity_bytes() const {
  const ClusterView view = room_.servers.view();
  uint64_t bytes = 0;
  for (const ServerView& server : view.servers())
    bytes += server.takes_chunks() ? server.total_bytes : 0;
  return bytes;
}

bool Balancer::moves_some() const {
  if (running_ > 0 || !leaving_.empty() || rests_since_ == TimePoint::min()) return true;
  // Ignore small growth: the reported size of a ZFS dataset changes all the time.
  return room_.servers.expects_space() || capacity_bytes() > capacity_seen_bytes_ + kChunkSizeBytes;
}

bool Balancer::frees_room() const {
  if (room_.core.machine().cluster().balance_off || room_.restoring()) return running_ > 0 || !leaving_.empty();
  return moves_some() || rests_since_ <= room_.need.began();  // no pass since writers began to wait
}

uint64_t Balancer::storable_when_level(std::span<const ServerView* const> servers, Goal goal,
                                       uint8_t min_copies) const {
  const CounterRecord counters = room_.core.machine().counters();
  if (!moves_some() || room_.core.machine().cluster().balance_off) return 0;
  const uint64_t bytes_of_chunk = counters.allocated_bytes / std::max<uint64_t>(counters.chunks, 1);
  std::vector<ServerRoom> counted;
  std::vector<PlacedRoom> rooms;
  for (const ServerView* in_view : servers) {
    const ServerId id = in_view->server;
    const LiveServer* server = room_.servers.find(id);
    if (!room_.servers.alive(id) || server->draining || room_.servers.in_maintenance(*server)) continue;
    const SpaceReport& space = server->space;
    if (space.total_bytes < 2 * kChunkSizeBytes) continue;  // too small to accept chunks
    const uint64_t used = fill_then(id, space.total_bytes, space.free_bytes).used_bytes;
    const uint64_t chunks = space.chunks * bytes_of_chunk;
    counted.push_back({.total_bytes = space.total_bytes,
                       .free_bytes = space.total_bytes - std::min(space.total_bytes, used),
                       .movable_bytes = chunks,
                       .missing_bytes = counters.allocated_bytes - std::min(counters.allocated_bytes, chunks)});
    rooms.push_back({.domain = &in_view->domain});
  }
  if (counted.size() <= goal.servers_needed()) return 0;  // each chunk is on all of them
  const std::vector<uint64_t> free_bytes = levelled(counted);
  for (size_t i = 0; i < rooms.size(); ++i)
    rooms[i].bytes = above_margin(free_bytes[i]);
  return storable_bytes(std::move(rooms), goal, min_copies);
}

Task<void> Balancer::run() {
  for (;;) {
    const bool wanted = !room_.core.machine().cluster().balance_off && !room_.restoring() && !room_.servers.cut_off();
    bool begun = false;
    if (wanted && (!repair_.is_short() || somebody_waits())) {
      const TimePoint looked = room_.now();
      const uint64_t capacity = capacity_bytes();
      begun = co_await begin_some();
      rests_since_ = begun ? TimePoint::min() : looked;
      capacity_seen_bytes_ = capacity;
    }
    if (begun) (void)co_await room_.repaired.wait_until(room_.clock(), room_.now() + kBalancePeriod);
    (void)co_await tasks_.sleep_for(begun ? kMovesGather : kBalancePeriod);
  }
}

size_t Balancer::free_moves(const ServerView& server) {
  const Load& load = loads_[server.server];
  if (load.coming + load.going >= kMovedOfAServer) return 0;
  const size_t most = std::max<size_t>(server.copies_max, somebody_waits() ? kMovesInNeed : 1);
  return most - std::min(most, load.moves);
}

Task<bool> Balancer::begin_some() {
  forget_old();
  if (left_.size() >= kLeavingMax) co_return false;
  const ClusterView view = room_.servers.view();
  const std::vector<ServerFill> servers = fills(view);
  const bool exact = std::ranges::all_of(
      servers, [](const ServerFill& fill) { return fill.too_high_bytes + fill.too_low_bytes == 0; });
  const std::vector<BalanceMove> moves = plan_.next(servers, kPairsMax, kChunkSizeBytes);
  bool begun = co_await begin_moves(moves, view, exact);
  const auto in_vain = [this](const BalanceMove& move) { return vain_.contains({move.from, move.to}); };
  if (begun || moves.empty() || !std::ranges::all_of(moves, in_vain)) co_return begun;
  const uint64_t seed = room_.core.world().random().next_u64();
  begun = co_await begin_moves(balance_pairs(servers, kChunkSizeBytes, seed, in_vain), view, exact);
  co_return begun;
}

Task<bool> Balancer::begin_moves(std::vector<BalanceMove> moves, ClusterView view, bool exact) {
  bool begun = false;
  for (const BalanceMove& move : moves) {
    const std::pair pair(move.from, move.to);
    const size_t most = std::min(free_moves(*view.find(move.from)), free_moves(*view.find(move.to)));
    if (most == 0 || vain_.contains(pair)) continue;
    std::vector<RepairStep> steps = co_await find_chunks(move, most);
    std::erase_if(steps, [this](const RepairStep& step) { return room_.running.contains(step.chunk); });
    const bool may_grow = !exact && move.bytes_max < kChunkSizeBytes;  // with the next heartbeats
    if (steps.empty()) vain_[pair] = room_.now() + (may_grow ? kBalancePeriod : kInVain);
    for (const RepairStep& step : steps)
      begin(step);
    begun = begun || !steps.empty();
  }
  co_return begun;
}

void Balancer::begin(const RepairStep& step) {
  ++running_;
  ++loads_[step.source].moves, ++loads_[step.target].moves;
  loads_[step.source].going += step.bytes;
  loads_[step.target].coming += step.bytes;
  steps_.begin(step, [this, step](bool done) {
    Load& from = loads_[step.source];
    Load& to = loads_[step.target];
    --running_;
    --from.moves, --to.moves;
    from.going -= step.bytes;
    to.coming -= step.bytes;
    if (!done) return;
    const TimePoint now = room_.now();
    room_.need.freed(now);
    note(to.came, now, step.bytes);
    to.got = from.gave = now;
    // A chunk that returns before its old copy was deleted frees nothing there.
    if (const auto returned = leaving_.extract({step.target, step.stored()})) to.leaving -= returned.mapped();
    from.leaving += step.bytes;
    leaving_[{step.source, step.stored()}] += step.bytes;
    left_.push_back({.at = now, .server = step.source, .chunk = step.stored()});
  });
}

Task<std::vector<RepairStep>> Balancer::find_chunks(BalanceMove move, size_t most) {
  const uint64_t chunks = room_.core.machine().counters().next_chunk;
  const ChunkId after{room_.core.world().random().below(std::max<uint64_t>(chunks, 1))};
  auto ask = [move, after, most, rules = RepairRules(room_.servers.view()), stops = room_.allowed_stops,
              now = room_.now(), running = room_.running](Machine& machine) mutable -> Result<std::vector<RepairStep>> {
    Result<std::vector<ChunkEntry>> entries = machine.chunks_on(move.from, after, kCandidatesMax);
    if (entries && entries->size() < kCandidatesMax) entries = machine.chunks_on(move.from, ChunkId{}, kCandidatesMax);
    if (!entries) return entries.error();
    const ClusterView& view = rules.view();
    const ServerView* from = view.find(move.from);
    const ServerView* to = view.find(move.to);
    std::vector<RepairStep> found;
    std::set<ChunkId> shared;
    if (!from || !to) return found;
    auto is_up = [&](ServerId id) { return view.is_alive(id); };
    for (const ChunkEntry& entry : *entries) {
      const ChunkRecord& chunk = entry.chunk;
      const bool at_rest = chunk.state == ChunkState::kSealed && chunk.refs > 0 && !chunk.pending;
      if (!at_rest || chunk.replica_on(move.to) || running.contains(entry.id)) continue;
      const Redundancy redundancy = chunk.redundancy(is_up);
      if (!redundancy.is_in_order() || stops.forbid_move(chunk, move.from, move.to, is_up, now)) continue;
      if (chunk.is_coded()) {
        if (const auto step = part_move(rules, repair_chunk(machine, entry).value(), *from, *to))
          found.push_back(*step);
        continue;
      }
      std::vector<const ServerView*> others;
      for (const ReplicaRecord& replica : chunk.replicas) {
        if (replica.server != move.from) others.push_back(view.find(replica.server));
      }
      const uint8_t label = chunk.goal_now().label();
      if (objection_to(*to, others, label) > objection_to(*from, others, label)) continue;
      if (chunk.shared) shared.insert(entry.id);
      found.push_back({.chunk = entry.id,
                       .version = chunk.version,
                       .source = move.from,
                       .target = move.to,
                       .replaced = move.from,
                       .copies = redundancy.copies(),
                       .bytes = chunk.allocated_bytes});
    }
    std::ranges::sort(found, std::greater<>(),
                      [&](const RepairStep& step) { return std::pair(!shared.contains(step.chunk), step.bytes); });
    uint64_t bytes = 0;
    std::erase_if(found, [&](const RepairStep& step) {
      const bool fits = most > 0 && step.bytes > 0 && bytes + step.bytes <= move.bytes_max;
      if (fits) --most, bytes += step.bytes;
      return !fits;
    });
    return found;
  };
  Result<std::vector<RepairStep>> found = co_await room_.look(std::move(ask));
  co_return found ? std::move(*found) : std::vector<RepairStep>();
}

}  // namespace cairn
