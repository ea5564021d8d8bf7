// cairn changes on|off|get|list (docs/watch.md).
#include <memory>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "fs/admin/changes/change_lists.h"
#include "fs/cli/commands.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {
namespace {

enum class ListCommand : uint8_t { kOn, kOff, kGet, kList };

struct ChangesArguments {
  std::string directory = ".";
  uint64_t keep_ms = 0;
  uint64_t max_bytes = 0;
  bool json = false;
};

void print_change_lists(const ChangeListsReply& reply, bool below, bool json) {
  boost::json::array lists;
  TextTable table({"DIRECTORY", "STATE", "KEEP", "MAX", "USED", "BEGINS"});
  for (const ChangeListInfo& list : reply.lists) {
    lists.push_back({{"path", list.path.empty() ? boost::json::value() : boost::json::value(list.path)},
                     {"on", list.on},
                     {"keep_ms", list.keep_ms},
                     {"max_bytes", list.max_bytes},
                     {"bytes", list.bytes},
                     {"begins", utc_text(list.complete_since)}});
    table.add({list.path.empty() ? "(removed)" : list.path, list.on ? "on" : "off", duration_text(list.keep_ms),
               human_bytes(list.max_bytes), human_bytes(list.bytes), local_time_text(list.complete_since)});
  }
  if (json) {
    print_json(std::move(lists));
  } else if (reply.lists.empty()) {
    print_line("no list of changes {}", below ? "begins in this tree; 'cairn changes get' looks above it"
                                              : "covers this directory; 'cairn changes list' looks below it");
  } else {
    table.print();
  }
}

int run_changes(const std::string& name, ListCommand command, const ChangesArguments& arguments) {
  const Result<MountedDirectory> directory = MountedDirectory::open(arguments.directory, show_progress);
  Result<void> done = directory ? Result<void>() : directory.error();
  if (done && command == ListCommand::kOn) done = turn_changes_on(*directory, arguments.keep_ms, arguments.max_bytes);
  if (done && command == ListCommand::kOff) done = turn_changes_off(*directory);
  const Result<ChangeListsReply> lists =
      done ? change_lists_of(*directory, command == ListCommand::kList) : done.error();
  if (!lists) return complain_about("changes " + name, arguments.directory, lists.error());
  print_change_lists(*lists, command == ListCommand::kList, arguments.json);
  return kExitOk;
}

}  // namespace

void add_changes_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<ChangesArguments>();
  CLI::App* changes = app.add_subcommand("changes", "Keep a list of the changes in a tree, for 'cairn watch'");
  changes->require_subcommand(1);
  const auto add = [&](const std::string& name, ListCommand which, const std::string& help) {
    CLI::App* command = changes->add_subcommand(name, help);
    if (which == ListCommand::kOn || which == ListCommand::kOff) {
      command->add_option("directory", arguments->directory, "Directory on a Cairn mount")->required();
    } else {
      command->add_option("directory", arguments->directory, "Directory on a Cairn mount (default: the current one)");
      command->add_flag("--json", arguments->json, "Print JSON");
    }
    set_action(*command, action, [=] { return run_changes(name, which, *arguments); });
    return command;
  };
  CLI::App* on =
      add("on", ListCommand::kOn, "Begin a list, or change its limits; one that is not given stays as it is");
  add_typed_option(*on, "--keep", arguments->keep_ms, parse_list_keep_ms, "DURATION",
                   "How long changes stay in the list (default: 7d)");
  add_typed_option(*on, "--max", arguments->max_bytes, parse_list_max_bytes, "SIZE",
                   "Space of the list on each master; beyond it, the oldest changes go early (default: 32MiB)");
  on->footer(
      "Examples:\n  cairn changes on /mnt/cairn/data\n  cairn changes on /mnt/cairn/data --keep 30d --max 500MiB");
  add("off", ListCommand::kOff, "Stop recording; the listed changes stay until they expire");
  add("get", ListCommand::kGet, "Show the lists that record the changes in a directory");
  add("list", ListCommand::kList, "Show the lists of a directory and below it");
}

}  // namespace cairn
