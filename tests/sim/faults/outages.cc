#include "tests/sim/faults/outages.h"

#include <algorithm>
#include <utility>

#include "common/sim/sim_names.h"
#include "tests/sim/cold_user.h"

namespace cairn {

Duration some_time(Random& random, Duration most) {
  return Duration(static_cast<int64_t>(1 + random.below(static_cast<uint64_t>(most.count()))));
}

SimNode& Outages::any_node(bool with_clients) {
  const std::vector<size_t> masters = cluster_.wanted_masters();
  size_t drawn = random_.below(masters.size() + cluster_.servers() + (with_clients ? options_.clients.size() : 0));
  if (drawn < masters.size()) return cluster_.master(masters[drawn]);
  drawn -= masters.size();
  if (drawn < cluster_.servers()) return cluster_.server(drawn);
  return *options_.clients[drawn - cluster_.servers()];
}

std::optional<size_t> Outages::master_of(const SimNode& node) const {
  for (size_t i = 0; i < cluster_.masters(); ++i) {
    if (&node == &cluster_.master(i)) return i;
  }
  return std::nullopt;
}

bool Outages::has_no_part_to_spare() const {
  return codes_chunks(options_.seed) && cluster_.servers() < kPartsMax;
}

// ---------------------------------------------------------------- processes

void Outages::crash(SimNode& node, Crash kind) {
  if (!node.running()) return;
  node.crash(kind);
  if (std::ranges::count(options_.clients, &node) == 0) return;
  run_.client_died(node);
  dead_sessions_.mount_died(now());
  // Removals wait for its session to end, and each new leader gives that its full time again.
  if (cluster_.masters() > 1 && !options_.rough) stay_calm_until(now() + kSessionIsOver);
}

void Outages::stop_master(size_t master) {
  cluster_.stop_master(master);
  stopping_.insert(&cluster_.master(master));
}

void Outages::restart(SimNode& node) {
  ill_.erase(&node);
  if (node.paused()) node.resume();
  if (stopping_.erase(&node) != 0) crash(node, Crash::kProcess);
  if (node.running()) return;
  if (const std::optional<size_t> master = master_of(node); master && cluster_.wanted(*master))
    cluster_.start_master(*master);
  for (size_t i = 0; i < cluster_.servers(); ++i) {
    if (&node == &cluster_.server(i)) cluster_.start_server(i);
  }
  for (size_t i = 0; i < cluster_.mounts(); ++i) {
    if (&node == &cluster_.mount_node(i)) cluster_.start_mount(i);
  }
}

void Outages::restart_later(SimNode& node, Duration after) {
  make_ill(node);
  if (master_of(node)) dead_sessions_.master_starts(now() + after);
  plan(after, [this, &node] {
    run_.tell("back: " + node.name());
    restart(node);
  });
}

void Outages::restart_all_later(Duration most) {
  for (const size_t i : cluster_.wanted_masters())
    restart_later(cluster_.master(i), some_time(random_, most));
  for (size_t i = 0; i < cluster_.servers(); ++i)
    restart_later(cluster_.server(i), some_time(random_, most));
  for (SimNode* client : options_.clients)
    restart_later(*client, some_time(random_, most));
}

void Outages::cut_all_power(Crash kind) {
  for (SimNode* client : options_.clients)
    crash(*client, kind);
  for (size_t i = 0; i < cluster_.servers(); ++i)
    crash(cluster_.server(i), kind);
  for (size_t i = 0; i < cluster_.masters(); ++i)
    crash(cluster_.master(i), kind);
}

// ---------------------------------------------------------------- the plan

void Outages::plan(Duration after, std::function<void()> action) {
  stay_calm_until(now() + after);
  plan_.emplace(now() + after, std::move(action));
}

std::optional<TimePoint> Outages::next_due() const {
  return plan_.empty() ? std::nullopt : std::optional(plan_.begin()->first);
}

void Outages::run_due() {
  while (!plan_.empty() && plan_.begin()->first <= now()) {
    const std::function<void()> action = std::move(plan_.begin()->second);
    plan_.erase(plan_.begin());
    action();
  }
}

void Outages::heal_all() {
  plan_.clear();
  heal_lookups();
  cluster_.simulator().unblock_all();
  for (size_t i = 0; i < cluster_.servers(); ++i)
    cluster_.server(i).memory_disk().set_capacity(SimClusterOptions{}.chunkserver_disk_bytes);
  for (size_t i = 0; i < cluster_.masters(); ++i)
    restart(cluster_.master(i));
  for (size_t i = 0; i < cluster_.servers(); ++i)
    restart(cluster_.server(i));
  for (SimNode* client : options_.clients)
    restart(*client);
  ill_.clear();
}

void Outages::heal_lookups() {
  cluster_.simulator().names().set_failing(false);
  cluster_.simulator().names().set_delay({});
}

}  // namespace cairn
