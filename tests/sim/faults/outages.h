// Outages ends and restarts the processes of a simulated cluster, and keeps the plan by which faults heal. All kinds of
// faults build on it.
//
// One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/faults/dead_sessions.h"
#include "tests/sim/random_workload.h"
#include "tests/support/sim_cluster.h"

namespace cairn {

inline constexpr Duration kSessionIsOver = std::chrono::seconds(15);

// What faults need from the run that they disturb.
class FaultedRun {
 public:
  virtual ~FaultedRun() = default;
  virtual void tell(const std::string& line) = 0;
  virtual void fail(const std::string& reason) = 0;
  // Runs the simulation, and begins no fault meanwhile. Returns false after a failure.
  virtual bool run_for(Duration duration) = 0;
  // Gives the users a few more operations.
  virtual void add_work() = 0;
  virtual void client_died(const SimNode& node) = 0;
};

struct FaultOptions {
  uint64_t seed = 0;
  uint32_t kinds = kAllFaults;
  bool rough = false;        // see kRough
  bool local_names = false;  // mounts change names locally
  // The machines with sessions that have faults. The run itself must start those again that are not mounts.
  std::vector<SimNode*> clients;
};

// More than zero, and at most `most`.
Duration some_time(Random& random, Duration most);

class Outages {
 public:
  Outages(SimCluster& cluster, Random& random, FaultedRun& run, FaultOptions options)
      : cluster_(cluster), random_(random), run_(run), options_(std::move(options)) {}

  SimCluster& cluster() const { return cluster_; }
  Random& random() const { return random_; }
  FaultedRun& run() const { return run_; }
  const FaultOptions& options() const { return options_; }
  TimePoint now() const { return cluster_.simulator().now(); }

  SimNode& any_node(bool with_clients);
  std::optional<size_t> master_of(const SimNode& node) const;
  // Rot, damaged tables and old disks all hit this server, so that the copies on the others stay intact.
  size_t bad_server() const { return options_.seed % cluster_.servers(); }
  // Three servers with the parts of coded chunks survive only one fault.
  bool has_no_part_to_spare() const;

  // ---- processes
  void crash(SimNode& node, Crash kind);
  void stop_master(size_t master);  // restart() kills it, if it still runs
  void restart(SimNode& node);
  void restart_later(SimNode& node, Duration after);
  void restart_all_later(Duration most);
  void cut_all_power(Crash kind);
  // A node is *ill* until its restart.
  void make_ill(SimNode& node) { ill_.insert(&node); }
  bool is_ill(SimNode& node) const { return ill_.contains(&node); }
  bool is_well(SimNode& node) const { return node.running() && !node.paused() && !is_ill(node); }
  bool any_is_ill() const { return !ill_.empty(); }

  // ---- the plan
  void plan(Duration after, std::function<void()> action);
  std::optional<TimePoint> next_due() const;
  void run_due();
  // Drops the plan, and ends all faults now.
  void heal_all();
  void heal_lookups();
  // When the last fault ends.
  TimePoint calm_at() const { return calm_at_; }
  void stay_calm_until(TimePoint time) { calm_at_ = std::max(calm_at_, time); }
  DeadSessions& dead_sessions() { return dead_sessions_; }

  void count(uint32_t kind) { ++counts_[kind]; }
  const std::map<uint32_t, uint64_t>& counts() const { return counts_; }  // by Fault

 private:
  SimCluster& cluster_;
  Random& random_;
  FaultedRun& run_;
  const FaultOptions options_;
  std::multimap<TimePoint, std::function<void()>> plan_;
  TimePoint calm_at_{};
  std::set<SimNode*> ill_;
  std::set<SimNode*> stopping_;
  DeadSessions dead_sessions_;
  std::map<uint32_t, uint64_t> counts_;
};

}  // namespace cairn
