#include "master/chunks/servers/down_copies.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "master/namespace/census/census.h"
#include "master/namespace/chunk_table.h"

namespace cairn {

namespace {
constexpr Duration kLookEvery = std::chrono::milliseconds(500);
constexpr Duration kCountAgain = std::chrono::seconds(2);
constexpr int kPauseAfterCount = 10;  // times the duration of the count

// A refused server is only in the records.
TimePoint last_heard(const ServerTable& servers, ServerId id) {
  const LiveServer* live = servers.find(id);
  return live != nullptr ? live->heard : TimePoint{};
}
}  // namespace

ChunkHealth health_of(const CounterRecord& counters) {
  return {.total = counters.chunks,
          .healthy = counters.healthy,
          .under_goal = counters.under_goal,
          .at_risk = counters.one_copy,
          .lost = counters.lost,
          .open = counters.open,
          .over_goal = counters.over_goal,
          .garbage = counters.garbage};
}

void DownCopies::start() {
  starting_ = true;
  tasks_.spawn(run());
}

ChunkHealth DownCopies::reachable() const {
  CounterRecord counters = room_.core.machine().counters();
  for (uint64_t CounterRecord::* total : {&CounterRecord::healthy, &CounterRecord::under_goal, &CounterRecord::one_copy,
                                          &CounterRecord::lost, &CounterRecord::over_goal}) {
    uint64_t sum = counters.*total;
    for (const Server& server : servers_)
      sum += server.found.change.*total;
    // Totals change while lists are read. So the sum may be slightly off, even below zero.
    counters.*total = static_cast<uint64_t>(std::max<int64_t>(static_cast<int64_t>(sum), 0));
  }
  ChunkHealth health = health_of(counters);
  health.counting = !std::ranges::all_of(servers_, &Server::counted) ||
                    (starting_ && room_.servers.alive_count() < room_.servers.ids().size());
  return health;
}

// Each list assumes that the servers before it are down, so none counts after the first that is not valid.
DownCopies::Read DownCopies::read_since(const std::map<ServerId, uint64_t>& weakened_at) const {
  Read read;
  bool valid = true;
  for (const Server& server : servers_) {
    if (last_heard(room_.servers, server.server) != server.heard) break;
    read.chunks.lacking.add(server.found.chunks.lacking);
    const auto weakened = weakened_at.find(server.server);
    valid = valid && server.counted && (weakened == weakened_at.end() || weakened->second <= server.read_after);
    if (!valid) continue;
    read.servers.push_back(server.server);
    for (const auto& [spread, amount] : server.found.chunks.left)
      read.chunks.left[spread].add(amount);
  }
  return read;
}

Task<void> DownCopies::run() {
  // Chunkservers need a moment to find a new leader.
  (void)co_await tasks_.sleep_for(std::chrono::milliseconds(room_.options.server_dead_ms));
  for (;;) {
    update_servers();
    const auto next = std::ranges::min_element(servers_, {}, &Server::due);
    if (next != servers_.end() && next->due <= room_.now()) {
      co_await count(static_cast<size_t>(next - servers_.begin()));
    } else {
      (void)co_await tasks_.sleep_for(kLookEvery);
    }
  }
}

void DownCopies::update_servers() {
  starting_ = false;
  const auto back = std::ranges::find_if(servers_, [this](const Server& server) {
    return room_.servers.alive(server.server) || !room_.core.machine().server(server.server);
  });
  if (back != servers_.end()) {
    ++came_back_;
    servers_.erase(back, servers_.end());
  }
  // From the records, because the table lacks refused servers.
  for (const auto& [id, record] : room_.core.machine().servers()) {
    if (!room_.servers.alive(id) && std::ranges::find(servers_, id, &Server::server) == servers_.end())
      servers_.push_back({.server = id});
  }
}

void DownCopies::judge(const ChunkRecord& chunk, ServerId server, const std::vector<ServerId>& before,
                       const std::map<ServerId, ServerPlace>& places, Findings& found) {
  if (chunk.refs == 0) return;  // granted, but not used by a file
  const auto was_up = [&](ServerId id) { return !contains(before, id); };
  const auto is_up = [&](ServerId id) { return id != server && was_up(id); };
  const Redundancy with = chunk.redundancy(was_up);
  const Redundancy without = chunk.redundancy(is_up);
  --counter_of(found.change, with.level());
  ++counter_of(found.change, without.level());
  if (!is_in_census(chunk)) return;
  const auto place_of = [&](ServerId id) {
    const auto place = places.find(id);
    return place != places.end() && is_up(id) ? &place->second : nullptr;
  };
  const ChunkAmount amount{.chunks = 1, .bytes = chunk.allocated_bytes};
  found.chunks.left[spread_of(chunk, place_of).packed()].add(amount);
  if (without.is_under_goal() && !with.is_under_goal()) found.chunks.lacking.add(amount);
}

Task<void> DownCopies::count(size_t index) {
  const TimePoint began = room_.now();
  const uint64_t came_back = came_back_;
  const ServerId server = servers_[index].server;
  std::vector<ServerId> before;
  for (size_t i = 0; i < index; ++i)
    before.push_back(servers_[i].server);
  struct Page {
    Findings found;
    ChunkId last;
  };
  const uint64_t read_after = room_.core.machine().applied_index();
  const TimePoint heard = last_heard(room_.servers, server);
  const auto census = std::make_shared<const Census>(room_.core.machine().census());
  Page page;
  do {
    auto ask = [server, before, census, page](Machine& machine) mutable -> Result<Page> {
      Result<std::vector<ChunkEntry>> entries = machine.chunks_on(server, page.last, kListedAtOnce);
      if (!entries) return entries.error();
      for (const ChunkEntry& entry : *entries)
        judge(entry.chunk, server, before, census->places, page.found);
      page.last = entries->size() < kListedAtOnce ? ChunkId{} : entries->back().id;
      return page;
    };
    Result<Page> read = co_await room_.look(std::move(ask));
    update_servers();
    if (came_back != came_back_) co_return;
    if (!read) {
      servers_[index].due = room_.now() + kCountAgain;
      co_return;
    }
    page = *read;
    // During the first count, an incomplete result is better than none.
    if (!servers_[index].counted) servers_[index].found = page.found;
  } while (page.last);
  const TimePoint now = room_.now();
  servers_[index] = {.server = server,
                     .found = std::move(page.found),
                     .counted = true,
                     .read_after = read_after,
                     .heard = heard,
                     .due = now + std::max<Duration>(kCountAgain, (now - began) * kPauseAfterCount)};
}

}  // namespace cairn
