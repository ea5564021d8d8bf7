// Scene has the cluster of one seed of `cairn_sim --recovery`, with the ground truth and the judge. Users, Absences and
// Administrator act on it.
//
// One thread.
#pragma once

#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "common/rpc/rpc_typed.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/faults/outages.h"
#include "tests/sim/recovery/file_judge.h"

namespace cairn::recovery {

struct Scene {
  Scene(uint64_t seed, SimClusterOptions cluster_options, const WorkloadOptions& options)
      : random(make_seeded_random(seed)), cluster(seed, std::move(cluster_options)), record(simulator(), options) {}

  Simulator& simulator() { return cluster.simulator(); }
  int64_t wall_ns() { return cluster.master().clock().wall().ns; }
  // `items` must not be empty.
  auto any_of(const auto& items) { return *std::next(items.begin(), std::ptrdiff_t(random->below(items.size()))); }
  // Needs a leader.
  const Machine& machine() { return cluster.master_server()->machine(); }

  // ---- these run the simulation
  void look() {
    disks.look();
    judge.check_disks();
  }
  void pass(Duration time) {
    simulator().run_for(time);
    look();
  }
  void start_master() {
    cluster.start_master();
    if (!simulator().run_until([this] { return cluster.leading_master().has_value(); }, 30s))
      record.fail("the master does not start");
  }
  template <class T>
  Result<T> run(SimNode& node, Task<Result<T>> task) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    node.spawn(keep_result(std::move(task), result));
    if (!simulator().run_until([&] { return result->has_value(); }, std::chrono::minutes(5)))
      record.fail("a call on " + node.name() + " does not end");
    return result->value_or(Error(ErrorCode::kTimeout));
  }
  // Makes one attempt.
  template <class Request>
  Result<typename Method<Request>::Reply> ask_master(Request request) {
    return run(cluster.master(), call_master(std::move(request)));
  }

  const std::unique_ptr<Random> random;
  SimCluster cluster;
  RunRecord record;
  Gaps& gaps = *record.options().gaps;
  ColdUser goals{cluster};
  DiskContents disks{cluster};
  FileJudge judge{record, disks};

 private:
  template <class Request>
  Task<Result<typename Method<Request>::Reply>> call_master(Request request) {
    SimNode& node = cluster.master();
    RpcClient client(node, cluster.addresses().front(), {});
    auto answer = co_await typed_call(client, std::move(request), {.deadline = node.clock().now() + 30s});
    co_await client.stop();
    if (!answer) co_return answer.error();
    co_return std::move(answer->reply);
  }
};

}  // namespace cairn::recovery
