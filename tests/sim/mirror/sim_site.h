// SimSite is one of two clusters in a simulator, with the directories /top and /outside, and with machines for `pull`,
// `serve` and the other commands. Mount 0 has no faults, and lets tests look at the trees.
//
// One thread. Functions that return a result run the simulation.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "fs/mirror/service/failback.h"
#include "tests/sim/keep_result.h"
#include "tests/sim/mirror/sim_link.h"
#include "tests/sim/mirror/tree_picture.h"
#include "tests/support/sim_cluster.h"

namespace cairn::mirror {

template <class T>
Task<Result<void>> outcome_of(Task<Result<T>> task) {
  const Result<T> result = co_await std::move(task);
  co_return result ? Result<void>() : result.error();
}

class SimSite {
 public:
  using Command = std::function<Task<Result<void>>(Site&)>;
  using Outcome = std::shared_ptr<std::optional<Result<void>>>;  // no value: it runs, or was killed
  static constexpr Duration kWaitMax = std::chrono::minutes(10);

  SimSite(Simulator& simulator, const std::string& name, SimClusterOptions options);
  ~SimSite();
  SimSite(const SimSite&) = delete;
  SimSite& operator=(const SimSite&) = delete;
  Result<void> start();

  const std::string& name() const { return name_; }
  SimCluster& cluster() { return cluster_; }
  InodeId top() const { return top_; }
  InodeId outside() const { return outside_; }
  SimNode& pull_node() { return pull_node_; }
  SimNode& serve_node() { return serve_node_; }
  SimNode& command_node() { return command_node_; }

  // Runs a task of observer().
  template <class T>
  Result<T> observe(Task<Result<T>> task) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    cluster_.mount_node(0).spawn(keep_result(std::move(task), result));
    cluster_.simulator().run_until([&] { return result->has_value(); }, kWaitMax);
    return result->value_or(Error(ErrorCode::kTimeout, "a call does not end"));
  }
  FileSystem& observer() { return *cluster_.file_system(0); }
  // These two try again, because a fault may be under way.
  Result<SiteInfo> info();
  Result<TreePicture> picture(InodeId directory, bool marks_lost = false);

  // These kill the previous process of their kind.
  Outcome begin_command(Site::Role role, Command command);
  Outcome begin_pull(SimSite& source, PullOptions options);
  Outcome begin_standby(SimSite& source, PullOptions options);
  Outcome begin_failback(SimSite& source, PullOptions pull, FailbackOptions options);
  static void kill(SimNode& node);
  Result<void> wait_for(const Outcome& outcome);

  Result<std::unique_ptr<SourceLink>> connect(World& world);
  // The connection of the last `pull` to this site.
  Wire& wire() { return *wire_; }
  void set_reachable(bool reachable);

 private:
  SiteOptions site_options(const SimNode& node);
  Task<Result<void>> run_command(SimNode* node, Site::Role role, Command command);
  Task<Result<void>> run_pull(PullOptions options);
  Task<Result<void>> run_standby(PullOptions options);
  Task<Result<void>> run_failback(PullOptions pull, FailbackOptions options);
  Task<void> run_serve(std::unique_ptr<WireEnd> pipe);

  const std::string name_;
  SimCluster cluster_;
  SimNode& pull_node_;
  SimNode& serve_node_;
  SimNode& command_node_;
  InodeId top_, outside_;
  std::shared_ptr<Wire> wire_ = std::make_shared<Wire>();
  bool is_reachable_ = true;
};

}  // namespace cairn::mirror
