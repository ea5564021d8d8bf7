// cairn rate set|get|list (docs/rate-limits.md).
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "fs/admin/rates/rates.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/rate_options.h"

namespace cairn {

namespace {

struct RateArguments {
  std::string directory = ".";
  RateOptions limits;
  bool json = false;
};

// `scope`: where the command has looked.
void print_rates(const std::vector<AppliedRate>& rates, bool json, const char* scope) {
  boost::json::array list;
  TextTable table({"KIND", "DIRECTORY", "LIMIT PER MOUNT"});
  for (const AppliedRate& rate : rates) {
    const char* kind = rate.of_export ? "export" : "tree";
    boost::json::object one{{"kind", kind}, {"path", rate.path}};
    add_rate_json(one, rate.limit);
    list.push_back(std::move(one));
    table.add({kind, rate.path, rate_text(rate.limit)});
  }
  if (json) return print_json(std::move(list));
  if (rates.empty()) return print_line("no rate limits {}", scope);
  table.print();
}

int run_rate(const std::string& command, const RateArguments& arguments) {
  const Result<MountedDirectory> directory = MountedDirectory::open(arguments.directory, show_progress);
  const auto& [bytes, changes] = arguments.limits;
  Result<void> done = directory ? Result<void>() : directory.error();
  if (done && (bytes || changes)) done = set_rate(*directory, bytes, changes);
  const Result<std::vector<AppliedRate>> rates = done ? applied_rates(*directory) : done.error();
  if (!rates) return complain_about(command, arguments.directory, rates.error());
  print_rates(*rates, arguments.json, "apply to this directory on this client");
  return kExitOk;
}

int run_rate_list(const RateArguments& arguments) {
  const Result<MountedDirectory> directory = MountedDirectory::open(arguments.directory, show_progress);
  const auto rates = directory ? rates_below(*directory, arguments.directory) : directory.error();
  if (!rates) return complain_about("rate list", arguments.directory, rates.error());
  print_rates(*rates, arguments.json, "are set in this tree; 'cairn rate get' shows those above it, and of exports");
  return kExitOk;
}

}  // namespace

void add_rate_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<RateArguments>();
  CLI::App* rate = app.add_subcommand("rate", "Limit the bytes and changes per second of each mount in a directory");
  rate->require_subcommand(1);
  CLI::App* set = rate->add_subcommand("set", "Set limits; one that is not given stays as it is");
  set->add_option("directory", arguments->directory, "Directory on a Cairn mount")->required();
  add_rate_options(*set, arguments->limits);
  set->footer(
      "Examples:\n"
      "  cairn rate set /mnt/cairn/builds --bytes-per-second 100MiB --changes-per-second 2k\n"
      "  cairn rate set /mnt/cairn/builds --bytes-per-second none");
  set_action(*set, action, [arguments] {
    if (!arguments->limits.bytes_per_second && !arguments->limits.changes_per_second)
      return complain("rate set: a limit is missing: use --bytes-per-second or --changes-per-second", kExitUsage);
    return run_rate("rate set", *arguments);
  });
  CLI::App* get = rate->add_subcommand("get", "Show the limits that apply to this mount in a directory");
  get->add_option("directory", arguments->directory, "Directory on a Cairn mount (default: the current one)");
  get->add_flag("--json", arguments->json, "Print JSON");
  get->footer("Examples:\n  cairn rate get /mnt/cairn/builds");
  set_action(*get, action, [arguments] { return run_rate("rate get", *arguments); });
  CLI::App* list = rate->add_subcommand("list", "List the limits of a directory and below it");
  list->add_option("directory", arguments->directory, "Directory on a Cairn mount (default: the current one)");
  list->add_flag("--json", arguments->json, "Print JSON");
  list->footer("Examples:\n  cairn rate list /mnt/cairn");
  set_action(*list, action, [arguments] { return run_rate_list(*arguments); });
}

}  // namespace cairn
