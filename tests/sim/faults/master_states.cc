#include "tests/sim/faults/master_states.h"

#include <algorithm>
#include <fmt/core.h>

#include "common/runtime/shortage.h"
#include "tests/support/check_machine.h"

namespace cairn {

namespace {
constexpr Duration kEqualWithin = 60s;
}  // namespace

std::string MasterStates::compare(const SimNode* damaged) {
  for (size_t i = 0; i < cluster_.masters(); ++i) {
    MasterServer* server = cluster_.master_server(i);
    if (server == nullptr || !server->open() || &cluster_.master(i) == damaged) continue;
    const Result<uint64_t> hash = server->machine().state_hash();
    if (is_shortage(hash)) continue;  // the master is about to end; otherwise it will fail to catch up
    if (!hash) return cluster_.master(i).name() + ": " + hash.error().message();
    const uint64_t index = server->machine().applied_index();
    const auto [known, is_new] = hashes_.emplace(index, *hash);
    if (known->second != *hash)
      return fmt::format("{} has another state than others after entry {}", cluster_.master(i).name(), index);
    if (!is_new || !server->machine().has_cluster()) continue;
    const std::string errors = testing::errors_of(testing::check_machine(server->machine()));
    if (!errors.empty()) return fmt::format("after entry {} a check finds: {}", index, errors);
  }
  return {};
}

std::string MasterStates::compare_when_caught_up() {
  const auto have_caught_up = [this] {
    const std::optional<size_t> leading = cluster_.leading_master();
    if (!leading) return false;
    const uint64_t last = cluster_.master_server(*leading)->log().status().last;
    return std::ranges::all_of(cluster_.wanted_masters(), [&](size_t i) {
      MasterServer* server = cluster_.master_server(i);
      return server != nullptr && server->open() && server->machine().applied_index() == last;
    });
  };
  if (cluster_.simulator().run_until(have_caught_up, kEqualWithin)) return compare(nullptr);
  return "the masters do not become equal:" + logs_of_masters(cluster_);
}

std::string logs_of_masters(SimCluster& cluster) {
  std::string all;
  for (const size_t i : cluster.wanted_masters()) {
    MasterServer* server = cluster.master_server(i);
    all += " " + cluster.master(i).name();
    if (server == nullptr || !server->open()) {
      all += "=not open";
      continue;
    }
    const LogStatus log = server->log().status();
    all += fmt::format("=[term {} leading {} first {} last {} committed {} applied {}]", log.term, log.leading,
                       log.first, log.last, log.committed, log.applied);
  }
  return all;
}

}  // namespace cairn
