#include "tests/sim/faults/group_faults.h"

#include <algorithm>
#include <array>
#include <fmt/core.h>

#include "tests/sim/faults/master_states.h"
#include "tests/sim/sleep_on.h"

namespace cairn {

namespace {
constexpr uint64_t kWallJumpMaxS = 3600;
}  // namespace

SimNode& GroupFaults::some_master() {
  if (cluster_.masters() == 1) return cluster_.master();
  const std::vector<size_t> masters = cluster_.wanted_masters();
  const size_t drawn = masters[random_.below(masters.size())];
  return cluster_.master(random_.chance(1, 2) ? cluster_.leading_master().value_or(drawn) : drawn);
}

bool GroupFaults::masters_are_open() const {
  if (cluster_.masters() == 1) return cluster_.master_server() != nullptr;
  return cluster_.leading_master() && std::ranges::all_of(cluster_.wanted_masters(), [this](size_t i) {
           MasterServer* server = cluster_.master_server(i);
           // A master that is being added has no log yet.
           return server != nullptr && (server->open() || is_changing_);
         });
}

void GroupFaults::begin(uint32_t kind, Duration most) {
  SimNode& node = some_master();
  const size_t master = outages_.master_of(node).value_or(0);
  outages_.count(kind);
  if (kind == kTransfer) hand_over(master);
  if (kind == kMembers) change_members();
  if (kind == kIsolate) isolate(master, most);
  if (kind == kWall) shift_some_clock();
  if (kind == kMasterDisk) restore_disk();
  if (kind == kKillMost) kill_most(most);
  if (kind != kStopMaster || !outages_.is_well(node)) return;
  run_.tell("fault: stop-master " + node.name());
  outages_.stop_master(master);
  outages_.restart_later(node, 2s + some_time(random_, most));
}

void GroupFaults::hand_over(size_t master) {
  MasterServer* server = cluster_.master_server(master);
  const MasterId to = server != nullptr && server->open() ? server->log().status().master : MasterId();
  run_.tell("fault: transfer to " + (to ? cluster_.master(master).name() : "any"));
  handed_over_at_ = outages_.now();
  cluster_.administrator().spawn(cluster_.transfer_leadership(to));
}

// From the other masters, or from all nodes; sometimes in only one direction.
void GroupFaults::isolate(size_t master, Duration most) {
  static constexpr std::array<std::string_view, 3> kDirections = {"both ways", "does not reach", "is not reached by"};
  SimNode& alone = cluster_.master(master);
  const bool from_all = random_.chance(1, 2);
  const uint64_t direction = random_.below(kDirections.size());
  std::vector<SimNode*> others;
  for (size_t i = 0; i < cluster_.masters(); ++i) {
    if (i != master) others.push_back(&cluster_.master(i));
  }
  if (from_all) {
    for (size_t i = 0; i < cluster_.servers(); ++i)
      others.push_back(&cluster_.server(i));
    others.insert(others.end(), outages_.options().clients.begin(), outages_.options().clients.end());
    others.push_back(&cluster_.administrator());
  }
  run_.tell(
      fmt::format("fault: isolate {}, {} {}", alone.name(), kDirections.at(direction), from_all ? "all" : "masters"));
  for (SimNode* other : others) {
    if (direction != 2) cluster_.simulator().block_one_way(alone, *other);
    if (direction != 1) cluster_.simulator().block_one_way(*other, alone);
  }
  outages_.plan(some_time(random_, most), [this, &alone, others] {
    run_.tell("unblocked: " + alone.name());
    for (SimNode* other : others)
      cluster_.simulator().unblock(alone, *other);
  });
}

void GroupFaults::shift_some_clock() {
  SimNode& node = outages_.any_node(true);
  const int64_t seconds = static_cast<int64_t>(random_.below(2 * kWallJumpMaxS)) - static_cast<int64_t>(kWallJumpMaxS);
  run_.tell(fmt::format("fault: wall {} {} s", node.name(), seconds));
  node.shift_wall(std::chrono::seconds(seconds));
}

// Kills so many masters that none can lead until some have returned.
void GroupFaults::kill_most(Duration most) {
  constexpr std::array<Crash, 3> kKinds = {Crash::kProcess, Crash::kPower, Crash::kPowerKeepsPart};
  std::vector<size_t> masters = cluster_.wanted_masters();
  const size_t quorum = masters.size() / 2 + 1;
  const size_t count = quorum + random_.below(masters.size() - quorum + 1);
  const Crash kind = kKinds.at(random_.below(kKinds.size()));
  for (size_t left = count; left > 0; --left) {
    const size_t drawn = random_.below(masters.size());
    SimNode& node = cluster_.master(masters[drawn]);
    masters.erase(masters.begin() + static_cast<ptrdiff_t>(drawn));
    if (!outages_.is_well(node)) continue;
    run_.tell(fmt::format("fault: kill-most {} {}", node.name(), kind == Crash::kProcess ? "killed" : "power cut"));
    outages_.crash(node, kind);
    outages_.restart_later(node, some_time(random_, most));
  }
}

// Other faults continue in the meantime.
void GroupFaults::change_members() {
  if (is_changing_) return;
  const size_t old = outages_.master_of(some_master()).value_or(0);
  size_t fresh = old;
  for (size_t i = 0; i < cluster_.masters(); ++i) {
    if (!cluster_.wanted(i) && random_.chance(1, 2)) fresh = i;
  }
  const bool dead = random_.chance(1, 2);
  run_.tell(fmt::format("fault: members, {} {} for {}", cluster_.master(old).name(),
                        dead ? "whose disk is lost" : "at work", cluster_.master(fresh).name()));
  replace(old, fresh, dead);
}

void GroupFaults::replace(size_t old, size_t fresh, bool dead) {
  is_changing_ = true;
  cluster_.administrator().spawn(run_replacement(old, fresh, dead));
}

Task<void> GroupFaults::run_replacement(size_t old, size_t fresh, bool dead) {
  if (dead) cluster_.wipe_master(old);
  co_await cluster_.remove_master(old);
  run_.tell("removed: " + cluster_.master(old).name());
  co_await sleep_on(cluster_.administrator(), some_time(random_, 2s));
  // The old master may still run, without knowing of its removal.
  if (cluster_.master(fresh).paused()) cluster_.master(fresh).resume();
  cluster_.wipe_master(fresh);
  co_await cluster_.add_master(fresh);
  run_.tell("added: " + cluster_.master(fresh).name());
  is_changing_ = false;
}

// A follower's disk returns to a copy that is seconds old, or from before other faults. No other fault happens until
// the repair.
void GroupFaults::restore_disk() {
  const auto log_of = [this](size_t master) {
    MasterServer* server = cluster_.master_server(master);
    return server != nullptr && server->open() ? &server->log() : nullptr;
  };
  const auto calm_leader = [this] {
    return !is_changing_ && !outages_.any_is_ill() && masters_are_open() ? cluster_.leading_master() : std::nullopt;
  };
  const std::optional<size_t> leader = calm_leader();
  if (!leader) return;
  if (!saved_ || !saved_->fits(*log_of(*leader))) {
    const std::vector<size_t> masters = cluster_.wanted_masters();
    const size_t drawn = masters[random_.below(masters.size())];
    run_.tell("saved: " + cluster_.master(drawn).name());
    saved_ = SavedMaster::take(drawn, cluster_.master(drawn).disk(), *log_of(drawn), masters.size());
    if (!saved_ || random_.chance(1, 4)) return;
  }
  const size_t victim = saved_->number;
  if (!run_.run_for(2s) || calm_leader() != leader || victim == *leader) return;  // a transfer may have been under way

  SimNode& node = cluster_.master(victim);
  run_.tell("fault: master-disk " + node.name());
  const LogIndex confirmed = log_of(*leader)->status().last;
  outages_.crash(node, random_.chance(1, 2) ? Crash::kPower : Crash::kProcess);
  saved_->folder.restore(node.disk());
  saved_.reset();
  outages_.restart(node);
  const TimePoint limit = outages_.now() + 30s;
  while (run_.run_for(100ms) && (log_of(victim) == nullptr || log_of(victim)->status().applied < confirmed)) {
    if (outages_.now() > limit)
      run_.fail(node.name() + " does not catch up after its disk was restored:" + logs_of_masters(cluster_));
  }
}

}  // namespace cairn
