// cairn ok-to-stop: whether servers can stop without interrupting clients, for scripts that restart them in turn.
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <memory>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "fs/admin/cluster/ok_to_stop.h"
#include "fs/admin/json/cluster_json.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"

namespace cairn {

namespace {

struct OkToStopArguments {
  std::string masters;
  std::vector<std::string> names;
  bool json = false;
};

std::vector<std::string> names_of(const StoppingServers& chosen) {
  std::vector<std::string> names;
  for (const ServerStatus& server : chosen.servers)
    names.push_back("chunkserver " + short_address(server.address));
  for (const SeenMaster& master : chosen.masters)
    names.push_back("master " + master.address);
  return names;
}

void print(const StoppingServers& chosen, const std::vector<std::string>& reasons) {
  const std::string names = fmt::format("{}", fmt::join(names_of(chosen), ", "));
  if (reasons.empty()) {
    print_line("{}: {}", in_colour("ok to stop", Colour::kGood), names);
    return;
  }
  print_line("{}: {}", in_colour("not now", Colour::kBad), names);
  for (const std::string& reason : reasons)
    print_line("  {}", reason);
}

Task<int> check_stop(RealWorld& world, std::vector<Address> masters, OkToStopArguments arguments) {
  Result<AllServers> all = co_await list_all_servers(world, masters);
  if (!all)
    co_return complain("ok-to-stop", all.error(), is_leader_missing(all.error()) ? kExitNotRunning : kExitFailed);
  Result<StoppingServers> chosen = choose_stopping(*all, arguments.names);
  if (!chosen) co_return complain("ok-to-stop", chosen.error(), kExitUsage);
  Result<StopVerdict> verdict = co_await judge_stop(world, masters, *all, *chosen, show_progress);
  if (!verdict) co_return complain("ok-to-stop", verdict.error());
  if (arguments.json) {
    print_json(stop_json(*chosen, *verdict));
  } else {
    print(*chosen, verdict->reasons);
  }
  co_return verdict->reasons.empty() ? kExitOk : kExitDegraded;
}

}  // namespace

void add_ok_to_stop_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<OkToStopArguments>();
  CLI::App* command =
      app.add_subcommand("ok-to-stop", "Check whether servers can stop now without interrupting clients");
  command
      ->add_option("name", arguments->names,
                   "Hosts, addresses or ids of chunkservers and masters; several must be able to stop together")
      ->required();
  add_masters_option(*command, arguments->masters);
  command->add_flag("--json", arguments->json, "Print JSON");
  command->footer(
      "Examples:\n"
      "  cairn ok-to-stop host3 && ssh root@host3 systemctl restart cairn-chunkserver\n"
      "\n"
      "Exit status:\n"
      "  0  they can stop\n"
      "  1  failure\n"
      "  2  wrong options or arguments, or unknown servers\n"
      "  3  not now; the output has the reasons\n"
      "  4  no master leads");
  set_action(*command, action,
             [arguments] { return run_with_masters("ok-to-stop", arguments->masters, check_stop, *arguments); });
}

}  // namespace cairn
