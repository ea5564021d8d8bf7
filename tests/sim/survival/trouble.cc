#include "tests/sim/survival/trouble.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>

#include "tests/sim/faults/healing.h"
#include "tests/sim/sleep_on.h"

namespace cairn::survival {

namespace {

constexpr Duration kTroubleIsNoticed = 40s;

// A task, because the test may be waiting for a user's call at that time.
Task<void> end_trouble(Scene& scene, std::vector<Place> places, Duration after) {
  co_await sleep_on(scene.administrator.node(), after);
  scene.tell(std::string("the trouble ends"));
  for (const Place& place : places) {
    scene.servers.node(place.server).set_firewall(Firewall::kOpen);
    for (MemoryDisk* disk : scene.servers.filesystems(place))
      disk->set_shortage(MemoryDisk::Shortage::kNone);
  }
}

void begin_trouble(Scene& scene, uint32_t kind, const std::vector<Place>& places, Duration time) {
  using enum MemoryDisk::Shortage;
  const bool heads = scene.random->chance(1, 2);
  for (const Place& place : places) {
    if (kind == kFirewall) scene.servers.node(place.server).set_firewall(heads ? Firewall::kDrops : Firewall::kRejects);
    for (MemoryDisk* disk : scene.servers.filesystems(place)) {
      if (kind == kHang) disk->hang_until(scene.simulator().now() + time);
      if (kind == kShortage) disk->set_shortage(heads ? kMemory : kDescriptors);
    }
  }
  scene.administrator.node().spawn(end_trouble(scene, places, time));
}

// Whether the leader counts all of these data directories.
bool are_in_use(Scene& scene, const std::vector<Place>& places) {
  const Result<StatusReply> status = scene.ask_leader(StatusRequest{.sessions_max = 1});
  return status && std::ranges::all_of(places, [&](const Place& place) {
           const auto server =
               std::ranges::find(status->servers, scene.servers.address(place.server), &ServerStatus::address);
           return server != status->servers.end() && server->alive && scene.servers.is_registered(place.server) &&
                  server->space.stores == std::ranges::count(places, place.server, &Place::server);
         });
}

}  // namespace

void go_through_trouble(Scene& scene, Claims& claims, const std::function<void()>& work) {
  const std::vector<Place> intact = scene.servers.readable();
  const uint32_t kind = scene.any_of(std::array<uint32_t, 3>{kShortage, kHang, kFirewall});
  if (intact.empty() || !are_in_use(scene, intact)) return;
  const Unit unit{kind == kHang && scene.random->chance(2, 3) ? Unit::kDisk : Unit::kServer};
  const Loss hit = scene.random->chance(1, 4) ? Loss{unit, units_around(intact, unit)}
                                              : Loss{unit, {unit.around(scene.any_of(intact))}};
  std::vector<Place> places = intact;
  std::erase_if(places, [&](const Place& place) { return !hit.hits(place); });
  const bool is_long = kind != kShortage && scene.random->chance(1, 2);
  const Duration time = is_long ? kTroubleIsNoticed + 2s : scene.some(kind == kShortage ? 8s : 30s);
  Simulator& simulator = scene.simulator();
  const TimePoint began = simulator.now();
  const auto run_until = [&](TimePoint end) { simulator.run_for(std::max(end - simulator.now(), Duration(1))); };

  scene.result.count_fault(fault_names(kind));
  scene.tell(fmt::format("fault: {} of {} for {} ms", fault_names(kind), hit.text(), time / 1ms));
  begin_trouble(scene, kind, places, time);
  if (scene.random->chance(2, 3)) work();
  if (is_long && simulator.now() < began + kTroubleIsNoticed) {
    run_until(began + kTroubleIsNoticed);
    claims.check_status_during(hit);
  }
  run_until(began + time + 2s);
  while (scene.ok() && !are_in_use(scene, intact)) {
    if (simulator.now() > began + time + kHealsWithin) scene.fail("after the trouble, an intact disk stays left out");
    simulator.run_for(1s);
  }
}

}  // namespace cairn::survival
