#include "tests/sim/faults/passing_trouble.h"

#include <array>
#include <fmt/core.h>

#include "tests/sim/faults/healing.h"

namespace cairn {

namespace {
constexpr Duration kShortTroubleMax = 6s;
// A disk is given up after 20 to 30 s, and a chunkserver counts as unreachable within 25 s.
constexpr Duration kLongTroubleMin = 20s;
}  // namespace

bool has_passing_trouble(uint64_t seed, uint32_t kinds) {
  if ((kinds & kPassingTrouble) == 0) return false;
  return (kinds & ~(kPassingTrouble | kRough)) == 0 || make_seeded_random(seed ^ 0x9a55)->chance(1, 3);
}

bool PassingTrouble::maybe_begin() {
  const FaultOptions& options = outages_.options();
  if (!has_passing_trouble(options.seed, options.kinds) || random_.chance(1, 2)) return false;
  constexpr std::array<uint32_t, 3> kKinds = {kShortage, kHang, kFirewall};
  const uint32_t kind = kKinds.at(random_.below(kKinds.size()));
  if ((options.kinds & kind) == 0 || outages_.any_is_ill() || group_.is_changing() || !programs_work()) return false;
  const bool is_long = kind != kShortage && random_.chance(2, 3);
  const Duration time = is_long ? kLongTroubleMin + some_time(random_, 15s) : some_time(random_, kShortTroubleMax);
  ends_at_ = outages_.now() + time;
  outages_.count(kind);
  choose_nodes(kind);
  for (SimNode* node : nodes_)
    begin(kind, *node, time);
  outages_.plan(time, [this] {
    outages_.run().tell("the trouble ends");
    for (SimNode* node : nodes_) {
      node->memory_disk().set_shortage(MemoryDisk::Shortage::kNone);
      node->set_firewall(Firewall::kOpen);
    }
    if (!std::exchange(has_added_work_, true)) outages_.run().add_work();  // only once, so that the run ends
  });
  return true;
}

void PassingTrouble::choose_nodes(uint32_t kind) {
  if (kind == kShortage && random_.chance(1, 3)) {
    nodes_.push_back(&group_.some_master());
  } else if (outages_.options().rough && random_.chance(1, 2)) {
    for (size_t i = 0; i < cluster_.servers(); ++i)
      nodes_.push_back(&cluster_.server(i));
  } else {
    nodes_.push_back(&cluster_.server(random_.below(cluster_.servers())));
  }
}

void PassingTrouble::begin(uint32_t kind, SimNode& node, Duration time) {
  const bool heads = random_.chance(1, 2);
  std::string_view how = "its disk hangs";
  if (kind == kHang) {
    node.memory_disk().hang_until(ends_at_);
  } else if (kind == kShortage) {
    how = heads ? "ENOMEM" : "EMFILE";
    node.memory_disk().set_shortage(heads ? MemoryDisk::Shortage::kMemory : MemoryDisk::Shortage::kDescriptors);
  } else {
    how = heads ? "drops" : "rejects";
    node.set_firewall(heads ? Firewall::kDrops : Firewall::kRejects);
    // Some callers keep their connections.
    for (uint64_t left = random_.below(16); left > 0; --left) {
      SimNode& caller = outages_.any_node(true);
      if (&caller != &node) cluster_.simulator().reset_connections(node, caller);
    }
  }
  outages_.run().tell(fmt::format("fault: {} {}, {} for {} ms", fault_names(kind), node.name(), how, time / 1ms));
}

bool PassingTrouble::programs_work() {
  for (size_t i = 0; i < cluster_.servers(); ++i) {
    ChunkServer* server = cluster_.chunk_server(i);
    if (server == nullptr || server->reported_to() == 0 || server->store().failed()) return false;
  }
  return group_.masters_are_open();
}

void PassingTrouble::tend() {
  if (!lasts()) return;
  const TimePoint now = outages_.now();
  SimNode& node = *nodes_.front();
  // A master ends if it cannot write its log.
  if (cluster_.fatal().starts_with(node.name() + ": ")) {
    outages_.run().tell("ended: " + cluster_.fatal());
    cluster_.forget_fatal();
    outages_.crash(node, Crash::kProcess);
    outages_.restart_later(node, std::max(ends_at_, now) - now + 1ms);
  }
  if (now > ends_at_ + kWellAfter && programs_work()) {
    outages_.stay_calm_until(now);
    nodes_.clear();
  } else if (now > ends_at_ + kHealsWithin) {
    outages_.run().fail("a program does not work again after the trouble of " + node.name());
  }
}

}  // namespace cairn
