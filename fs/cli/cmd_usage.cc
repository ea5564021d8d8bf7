// cairn usage on|off and cairn du: the sizes of directory trees (docs/quotas.md).
#include <filesystem>
#include <fmt/ranges.h>
#include <memory>
#include <ranges>
#include <string>
#include <vector>

#include "common/base/shell_word.h"
#include "fs/admin/json/trees_json.h"
#include "fs/admin/trees/largest_trees.h"
#include "fs/admin/trees/quotas.h"
#include "fs/admin/trees/snapshots.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

constexpr size_t kUntrackedNamedMax = 10;

struct UsageArguments {
  std::string directory = ".";
  bool all = false;
  bool json = false;
};

// The directories above whose snapshots may keep old data of this one. No account has that space.
std::vector<std::string> uncounted_snapshots(const MountedDirectory& directory, const std::string& path) {
  const Result<TreeInfoReply> info = directory.settings();
  const OuterSnapshots outer = find_outer_snapshots(directory, path, info.value_or(TreeInfoReply()));
  std::vector<std::string> places;
  for (const OuterSnapshots::Directory& above : outer.directories) {
    if (!above.info.snapshots.empty()) places.push_back(above.path);
  }
  if (!info || outer.hidden.snapshots > 0) places.emplace_back("directories above it");
  return places;
}

std::string uncounted_text(const std::vector<std::string>& places) {
  return fmt::format("not counted: snapshots of {}", fmt::join(places, ", "));
}

Result<void> print_usage(const MountedDirectory& directory, const Result<AccountInfo>& info,
                         const UsageArguments& arguments) {
  if (!info) return info.error();
  const std::vector<std::string> uncounted = uncounted_snapshots(directory, arguments.directory);
  if (arguments.json) {
    boost::json::object out = account_json(*info);
    out["path"] = arguments.directory;
    out["snapshots_above"] = !uncounted.empty();
    print_json(std::move(out));
    return {};
  }
  std::string snapshots = human_bytes(info->snapshot_bytes);
  if (!uncounted.empty()) snapshots = (info->snapshot_bytes > 0 ? snapshots + "; " : "") + uncounted_text(uncounted);
  print_line("{}", arguments.directory);
  print_line("  files          {}", info->usage.files);
  print_line("  directories    {}", info->usage.directories);
  print_line("  size           {}", human_bytes(info->usage.bytes));
  print_line("  with replicas  {}{}", human_bytes(info->usage.stored_bytes),
             info->counting_cold ? " (cold data is still being counted)" : "");
  print_line("  snapshots      {}", snapshots);
  print_line("  trash          {} in {}, removed since tracking began", human_bytes(info->trash_bytes),
             counted(info->trash_files, "file", "files"));
  return {};
}

std::string path_of_tree(const std::string& top, const std::string& below) {
  return below.empty() ? top : (std::filesystem::path(top) / below).string();
}

boost::json::object largest_trees_json(const LargestTrees& largest, const std::string& top) {
  boost::json::array trees;
  for (const TreeSize& tree : largest.trees) {
    const auto if_counted = [&tree](uint64_t value) { return tree.is_counted() ? boost::json::value(value) : nullptr; };
    const AccountInfo account = tree.account.value_or(AccountInfo());
    trees.push_back(boost::json::object{{"path", path_of_tree(top, tree.path)},
                                        {"tracked", tree.account.has_value()},
                                        {"files", if_counted(account.usage.files)},
                                        {"bytes", if_counted(account.usage.bytes)},
                                        {"trash_bytes", if_counted(account.trash_bytes)},
                                        {"snapshot_bytes", tree.snapshot_bytes}});
  }
  return {{"path", top},
          {"trees", std::move(trees)},
          {"rest_bytes", largest.rest_bytes ? boost::json::value(*largest.rest_bytes) : nullptr},
          {"untracked", boost::json::array(largest.untracked.begin(), largest.untracked.end())}};
}

void print_largest_trees(const LargestTrees& largest, const std::string& top) {
  TextTable table({"SIZE", "TRASH", "SNAPSHOTS", "FILES", "PATH"});
  for (const TreeSize& tree : largest.trees) {
    const AccountInfo account = tree.account.value_or(AccountInfo());
    const auto if_counted = [&tree](std::string text) -> Text {
      if (tree.is_counted()) return text;
      return tree.account ? "counting" : "not tracked";
    };
    // The snapshots of a directory above keep this tree's old data in that directory's row.
    table.add({if_counted(human_bytes(account.usage.bytes)), if_counted(human_bytes(account.trash_bytes)),
               tree.snapshot_bytes > 0 ? human_bytes(tree.snapshot_bytes) : "-",
               if_counted(std::to_string(account.usage.files)), path_of_tree(top, tree.path)});
  }
  if (!largest.trees.empty()) table.print();
  if (largest.rest_bytes && largest.trees.size() > 1)
    print_line("{} lie outside the tracked trees below {}", human_bytes(*largest.rest_bytes), top);
  const auto is_top = [](const TreeSize& tree) { return tree.path.empty() && tree.account; };
  std::vector<std::string> untracked;
  if (std::ranges::none_of(largest.trees, is_top)) untracked.push_back(shell_word(top));
  for (const std::string& name : largest.untracked | std::views::take(kUntrackedNamedMax))
    untracked.push_back(shell_word(path_of_tree(top, name)));
  if (largest.untracked.size() > kUntrackedNamedMax)
    untracked.push_back(fmt::format("and {} more", largest.untracked.size() - kUntrackedNamedMax));
  if (untracked.empty()) return;
  print_line("not tracked: {}; 'cairn usage on DIRECTORY' counts one", fmt::format("{}", fmt::join(untracked, ", ")));
}

Result<void> show_usage(const MountedDirectory& directory, const UsageArguments& arguments) {
  if (!arguments.all) return print_usage(directory, tree_usage(directory), arguments);
  const Result<LargestTrees> largest = find_largest_trees(directory);
  if (!largest) return largest.error();
  const std::vector<std::string> uncounted = uncounted_snapshots(directory, arguments.directory);
  if (arguments.json) {
    boost::json::object out = largest_trees_json(*largest, arguments.directory);
    out["snapshots_above"] = !uncounted.empty();
    print_json(std::move(out));
    return {};
  }
  print_largest_trees(*largest, arguments.directory);
  if (!uncounted.empty()) print_line("{}", uncounted_text(uncounted));
  return {};
}

Result<void> usage_on(const MountedDirectory& directory, const UsageArguments& arguments) {
  return print_usage(directory, start_tracking(directory), arguments);
}

Result<void> usage_off(const MountedDirectory& directory, const UsageArguments& arguments) {
  if (Result<void> stopped = stop_tracking(directory); !stopped) return stopped;
  print_line("{}: its usage is not tracked", arguments.directory);
  return {};
}

}  // namespace

void add_usage_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<UsageArguments>();
  using Run = Result<void> (*)(const MountedDirectory&, const UsageArguments&);
  const auto act = [&](CLI::App& command, const std::string& words, Run run) {
    set_action(command, action, [=] {
      const Result<MountedDirectory> directory = MountedDirectory::open(arguments->directory, show_progress);
      const Result<void> done = directory ? run(*directory, *arguments) : Result<void>(directory.error());
      return done ? kExitOk : complain_about(words, arguments->directory, done.error());
    });
  };
  CLI::App* usage = app.add_subcommand("usage", "Track the size of a directory tree for 'cairn du'");
  usage->require_subcommand(1);
  CLI::App* on = usage->add_subcommand("on", "Count a tree once, and track its usage from then on");
  CLI::App* off = usage->add_subcommand("off", "Stop tracking the usage of a tree");
  for (CLI::App* command : {on, off})
    command->add_option("directory", arguments->directory, "Directory on a Cairn mount")->required();
  act(*on, "usage on", usage_on);
  act(*off, "usage off", usage_off);

  CLI::App* du = app.add_subcommand("du", "Show the files and space of a tracked directory tree immediately");
  du->add_option("directory", arguments->directory, "Directory on a Cairn mount (default: the current one)");
  du->add_flag("--all", arguments->all, "List all trees in it that are tracked or have snapshots, the largest first");
  du->add_flag("--json", arguments->json, "Print JSON");
  act(*du, "du", show_usage);
}

}  // namespace cairn
