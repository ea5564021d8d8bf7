// cairn goal get|set: the number of replicas of a file, or of new files in a directory.
#include <algorithm>
#include <charconv>
#include <memory>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "fs/admin/files/goals.h"
#include "fs/admin/files/mounted_file.h"
#include "fs/admin/run_on_loop.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

struct GoalArguments {
  std::vector<std::string> paths;
  std::string wanted;  // "3", or "3@flash"
  int goal = 0;
  std::string label;
  int min_copies = 0;
  bool recursive = false;
  bool json = false;
};

int show_goal(const std::string& path, bool json) {
  Result<MountedFile> file = find_file(path, "", {.follow = true});
  if (!file) return complain("goal get", file.error());
  Result<FileGoal> goal = run_on_loop(get_goal, *file);
  if (!goal) return complain("goal get " + path, goal.error());
  if (json) {
    print_json({{"path", path}, {"goal", goal->copies}, {"label", goal->label}, {"min_copies", goal->min_copies}});
  } else {
    const std::string label = goal->label.empty() ? "" : "@" + goal->label;
    print_line("{}: goal {}{}, at least {}", path, goal->copies, label, goal->min_copies);
  }
  return kExitOk;
}

// Returns an error message, or an empty string.
std::string read_goal(const std::string& text, GoalArguments& arguments) {
  const size_t at = std::min(text.find('@'), text.size());
  auto [end, failed] = std::from_chars(text.data(), text.data() + at, arguments.goal);
  arguments.label = text.substr(std::min(at + 1, text.size()));
  const bool sound =
      failed == std::errc() && end == text.data() + at && arguments.goal >= 1 && arguments.goal <= kMaxGoal;
  if (!sound || (at < text.size() && arguments.label.empty()))
    return "'" + text + "' is not a valid goal: use 1 to " + std::to_string(kMaxGoal) +
           ", optionally with a label, as in 3@flash";
  return {};
}

int show_goals(const GoalArguments& arguments) {
  int status = kExitOk;
  for (const std::string& path : arguments.paths)
    status = std::max(status, show_goal(path, arguments.json));
  return status;
}

int change_goals(const GoalArguments& arguments) {
  int status = kExitOk;
  std::vector<std::vector<GoalTarget>> clusters;
  for (const std::string& path : arguments.paths) {
    Result<GoalTarget> target = find_goal_target(path, arguments.recursive, show_progress);
    if (!target) {
      status = complain("goal set", target.error());
      continue;
    }
    auto same = std::ranges::find_if(clusters, [&](const std::vector<GoalTarget>& targets) {
      const Cluster& cluster = targets.front().cluster;
      return cluster.id == target->cluster.id && cluster.masters == target->cluster.masters;
    });
    if (same == clusters.end()) same = clusters.emplace(same);
    same->push_back(std::move(*target));
  }
  const ReportGoalSet report = [&](const GoalTarget& target, const Result<size_t>& changed) {
    if (!changed) {
      status = complain("goal set " + target.path, changed.error());
      return;
    }
    const char* unit = *changed == 1 ? "file or directory" : "files and directories";
    print_line("{}: goal {} set on {} {}", target.path, arguments.wanted, *changed, unit);
  };
  const FileGoal goal{.copies = arguments.goal, .label = arguments.label, .min_copies = arguments.min_copies};
  for (const std::vector<GoalTarget>& targets : clusters) {
    Result<void> opened = run_on_loop(set_goals, targets, goal, report, ShowProgress(show_progress));
    if (!opened) status = complain("goal set", opened.error());
  }
  return status;
}

}  // namespace

void add_goal_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<GoalArguments>();
  CLI::App* goal = app.add_subcommand("goal", "Show or change the number of replicas of files");
  goal->require_subcommand(1);
  CLI::App* get = goal->add_subcommand("get", "Show the goal of files, or of new files in a directory");
  get->add_option("path", arguments->paths, "Files and directories on a Cairn mount")->required();
  get->add_flag("--json", arguments->json, "Print JSON: one line per path");
  set_action(*get, action, [arguments] { return show_goals(*arguments); });
  CLI::App* set = goal->add_subcommand("set", "Set the goal of files, or of new files in a directory");
  set->add_flag("-r,--recursive", arguments->recursive, "Include everything below a directory");
  // The parser gives all words to the first option; the last one is the goal.
  auto take_paths = [arguments, set](const std::vector<std::string>& words) {
    arguments->paths = words;
    if (words.size() < 2) return;
    set->get_option("goal")->add_result(words.back());
    arguments->paths.pop_back();
  };
  set->add_option_function<std::vector<std::string>>("path", take_paths, "Files and directories on a Cairn mount")
      ->required();
  set->add_option("goal", arguments->wanted, "Number of replicas, optionally with a preferred label: 3 or 3@flash")
      ->required()
      ->check([arguments](const std::string& text) { return read_goal(text, *arguments); });
  set->add_option("--min-copies", arguments->min_copies, "Number of replicas that fsync requires")
      ->check(CLI::Range(1, static_cast<int>(kMaxGoal)));
  set->callback([arguments, &action] {
    if (arguments->min_copies > arguments->goal)
      throw CLI::ValidationError("--min-copies", "it may not be more than the goal");
    action = [arguments] { return change_goals(*arguments); };
  });
  set->footer(
      "Examples:\n"
      "  cairn goal set /mnt/cairn/scratch 1               # one replica for new files in this directory\n"
      "  cairn goal set -r /mnt/cairn/a /mnt/cairn/b 3     # also for existing files\n"
      "  cairn goal set /mnt/cairn/db 3@flash              # prefer disks with the label 'flash'");
}

}  // namespace cairn
