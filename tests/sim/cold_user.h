// ColdUser sets and changes the cold goals of a simulated cluster, from a machine without faults. It can
// also check all coded chunks.
//
// One thread. Destroy it before the cluster.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/coding/code.h"
#include "fs/client/master/master_link.h"
#include "tests/sim/keep_result.h"
#include "tests/support/sim_cluster.h"

namespace cairn {

// Three of four seeds code their chunks.
bool codes_chunks(uint64_t seed);
// Chunks of any size are cold after a second, and garbage is deleted soon.
void code_quickly(SimClusterOptions& cluster);

class ColdUser {
 public:
  explicit ColdUser(SimCluster& cluster);
  ~ColdUser();
  ColdUser(const ColdUser&) = delete;
  ColdUser& operator=(const ColdUser&) = delete;

  // Like `cairn goal set`. These run the simulation.
  Result<void> set_cold_goal(InodeId inode, Goal goal, bool now = false);
  Result<void> set_goal(SetGoalOp op);
  // From now on, gives random files other cold goals every few seconds.
  void change_goals(uint64_t seed);

  // Empty if no master leads.
  std::vector<ChunkEntry> chunks() const;
  // Reads samples of each coded chunk without each pair of its parts, and compares the results. Returns the number of
  // these chunks. `may_be_damaged`: reads may fail, but never differ. Runs the simulation.
  Result<uint64_t> check_parts(bool may_be_damaged);

  // Runs a task on its machine.
  template <class T>
  Result<T> run(Task<Result<T>> task) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    node_.spawn(keep_result(std::move(task), result));
    if (!cluster_.simulator().run_until([&] { return result->has_value(); }, std::chrono::minutes(5)))
      return Error(ErrorCode::kTimeout, "the administrator's request does not end");
    return result->value();
  }
  template <class Request>
  Result<typename Method<Request>::Reply> ask(Request request) {
    return run(link().ask(std::move(request)));
  }
  SimNode& node() { return node_; }

 private:
  MasterLink& link();
  const Machine* machine() const;
  Task<void> keep_changing(std::unique_ptr<Random> random);
  ChunkSource source_of(const ChunkEntry& entry) const;
  Task<Result<void>> check_chunk(ChunkSource source, bool may_be_damaged);

  SimCluster& cluster_;
  SimNode& node_;
  bool changing_ = false;
};

}  // namespace cairn
