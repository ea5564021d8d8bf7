// cairn cluster finalize: ends an upgrade, and with it the way back to the previous release.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "fs/admin/cluster/finalize.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"

namespace cairn {

namespace {

struct FinalizeArguments {
  std::string masters;
  bool json = false;
};

Task<int> finalize_cluster(RealWorld& world, std::vector<Address> masters, bool json) {
  Result<Cluster> cluster = co_await identify_cluster(world, std::move(masters));
  if (!cluster) co_return complain("cluster finalize", cluster.error());
  Result<FinalizeReply> done = co_await finalize_upgrade(world, *cluster);
  if (!done) co_return complain("cluster finalize", done.error());
  if (json) {
    print_json(boost::json::object{{"cluster", to_string(cluster->id)}, {"changed", done->changed}});
  } else if (done->changed) {
    print_line("cluster {}: finalized the upgrade; a downgrade is no longer possible", cluster->id);
  } else {
    print_line("cluster {} is already finalized", cluster->id);
  }
  co_return kExitOk;
}

}  // namespace

void add_finalize_command(CLI::App& cluster, Action& action) {
  auto arguments = std::make_shared<FinalizeArguments>();
  CLI::App* command =
      cluster.add_subcommand("finalize", "End an upgrade: turn on all new features, and rule out a downgrade");
  add_masters_option(*command, arguments->masters);
  command->add_flag("--json", arguments->json, "Print JSON");
  set_action(*command, action, [arguments] {
    return run_with_masters("cluster finalize", arguments->masters, finalize_cluster, arguments->json);
  });
}

}  // namespace cairn
