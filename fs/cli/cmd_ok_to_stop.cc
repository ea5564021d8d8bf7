// cairn ok-to-stop: whether servers can stop without interrupting clients, for scripts that restart them in turn.
#include <algorithm>
#include <cstdio>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "common/base/printable.h"
#include "common/base/quantity.h"
#include "common/runtime/task_group.h"
#include "fs/admin/cluster/ok_to_stop.h"
#include "fs/admin/json/cluster_json.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"

namespace cairn {

namespace {

constexpr Duration kAskAgain = std::chrono::seconds(1);
constexpr Duration kReportEvery = std::chrono::seconds(30);

struct OkToStopArguments {
  std::string masters;
  std::vector<std::string> names;
  bool json = false;
  std::optional<uint64_t> wait_ms = 0;  // none: without a limit
};

std::vector<std::string> names_of(const StoppingServers& chosen) {
  std::vector<std::string> names;
  for (const ServerStatus& server : chosen.servers)
    names.push_back("chunkserver " + short_address(server.address));
  for (const SeenMaster& master : chosen.masters)
    names.push_back("master " + master.address);
  return names;
}

void print(const StoppingServers& chosen, const StopVerdict& verdict) {
  const bool allowed = verdict.reasons.empty();
  const bool has_spare = verdict.outlook.data_has_spare;
  const Text answer = allowed ? in_colour("ok to stop", has_spare ? Colour::kGood : Colour::kWarning)
                              : in_colour("not now", Colour::kBad);
  print_line("{}: {}", answer, fmt::format("{}", fmt::join(names_of(chosen), ", ")));
  if (allowed && !has_spare)
    print_line("  {}", in_colour("but some data may not survive another failure", Colour::kWarning));
  for (const std::string& line : allowed ? verdict.outlook.lines : verdict.reasons)
    print_line("  {}", line);
}

// The outcome of asking once. After an error, the later parts are not set.
struct StopAttempt {
  Result<AllServers> all = ErrorCode::kCancelled;
  Result<StoppingServers> chosen = ErrorCode::kCancelled;
  Result<StopVerdict> verdict = ErrorCode::kCancelled;

  // Why waiting may help; empty if the answer is yes, or a lasting refusal or error.
  std::string obstacle() const {
    if (verdict && is_refusal_final(*all, *chosen, verdict->loss)) return {};
    if (verdict) return verdict->reasons.empty() ? "" : fmt::format("{}", fmt::join(verdict->reasons, "; "));
    if (all && !chosen) return {};
    const Error& error = all ? verdict.error() : all.error();
    return is_leader_missing(error) || error.code == ErrorCode::kBusy ? error.message() : "";
  }
};

// Asks until the answer is yes, or the time of --wait is over.
Task<StopAttempt> ask_until_allowed(RealWorld& world, std::vector<Address> masters, OkToStopArguments arguments) {
  Clock& clock = world.clock();
  const TimePoint until = arguments.wait_ms ? clock.now() + std::chrono::milliseconds(*arguments.wait_ms) : kNever;
  TaskGroup tasks(world.executor(), clock);
  StopAttempt attempt;
  for (TimePoint next_report = clock.now();;) {
    attempt = StopAttempt();
    attempt.all = co_await list_all_servers(world, masters);
    if (attempt.all) attempt.chosen = choose_stopping(*attempt.all, arguments.names);
    if (attempt.chosen)
      attempt.verdict = co_await judge_stop(world, masters, *attempt.all, *attempt.chosen, show_progress);
    const std::string obstacle = attempt.obstacle();
    if (obstacle.empty() || clock.now() >= until) break;
    if (clock.now() >= next_report) {
      std::fprintf(stderr, "waiting: %s\n", printable(obstacle).c_str());
      next_report = clock.now() + kReportEvery;
    }
    const Result<void> slept = co_await tasks.sleep_until(std::min(until, clock.now() + kAskAgain));
    if (!slept) break;
  }
  co_await tasks.stop();
  co_return attempt;
}

Task<int> check_stop(RealWorld& world, std::vector<Address> masters, OkToStopArguments arguments) {
  const StopAttempt attempt = co_await ask_until_allowed(world, masters, arguments);
  const auto& [all, chosen, verdict] = attempt;
  if (all && !chosen) co_return complain("ok-to-stop", chosen.error(), kExitUsage);
  if (!verdict) {
    const Error& error = all ? verdict.error() : all.error();
    co_return complain("ok-to-stop", error, is_leader_missing(error) ? kExitNotRunning : kExitFailed);
  }
  if (arguments.json) {
    print_json(stop_json(*chosen, *verdict));
  } else {
    print(*chosen, *verdict);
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
  const auto take_wait = [arguments](const std::string& text) {
    arguments->wait_ms.reset();
    if (text.empty()) return;
    const Result<uint64_t> limit = parse_typed_duration_ms(text);
    if (!limit) throw CLI::ValidationError("--wait", limit.error().context);
    arguments->wait_ms = *limit;
  };
  command
      ->add_option_function<std::string>("--wait", take_wait,
                                         "Ask again until they can stop, at most this long; put it after the names")
      ->type_name("[DURATION]")
      ->expected(0, 1);
  command->footer(
      "Examples:\n"
      "  cairn ok-to-stop host3 --wait 30min && ssh root@host3 systemctl restart cairn-chunkserver\n"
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
