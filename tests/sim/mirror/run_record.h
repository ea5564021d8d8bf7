// RunRecord collects the story, the counts and the first failure of one seed of `cairn_sim --mirror`. After a failure,
// the run's steps do nothing, and return empty values.
//
// One thread.
#pragma once

#include <fmt/core.h>
#include <string>
#include <utility>

#include "common/sim/sim_world.h"
#include "tests/sim/random_workload.h"

namespace cairn::mirror {

class RunRecord {
 public:
  RunRecord(const Simulator& simulator, const WorkloadOptions& options) : simulator_(simulator), options_(options) {}

  const WorkloadOptions& options() const { return options_; }
  RunResult& result() { return result_; }
  bool ok() const { return result_.failure.empty(); }

  void fail(const std::string& why) {
    if (ok()) result_.failure = why;
  }
  template <class T>
  T must(const std::string& what, Result<T> result) {
    if (!result) fail(what + ": " + result.error().message());
    if constexpr (!std::is_void_v<T>) return result ? std::move(*result) : T();
  }
  void tell(const std::string& line) const {
    if (!options_.story || !ok()) return;
    const std::chrono::duration<double> time = simulator_.now().time_since_epoch();
    options_.story(fmt::format("{:.3f} {}", time.count(), line));
  }
  void count(const std::string& what) {
    tell(what);
    if (ok()) ++result_.counts[what];
  }

 private:
  const Simulator& simulator_;
  const WorkloadOptions& options_;
  RunResult result_;
};

}  // namespace cairn::mirror
