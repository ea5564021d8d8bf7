// cairn goal get|set: the number of replicas of a file, or of new files in a directory.
#include <algorithm>
#include <charconv>
#include <filesystem>
#include <memory>
#include <string>
#include <sys/stat.h>
#include <vector>

#include <boost/json.hpp>

#include "common/base/version.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/inode_number.h"
#include "fs/cli/masters.h"
#include "fs/cli/mounted_file.h"
#include "fs/cli/output.h"
#include "fs/client/master/master_link.h"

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

Task<int> show_goal(RealWorld& world, MountedFile file, const std::string& path, bool json) {
  InfoRequest request{.inode = file.inode, .count = 1};
  Result<InfoReply> info = co_await ask_masters(world, file.cluster, request, kAskLimit);
  if (!info) co_return complain("goal get " + path, info.error());
  if (json) {
    print_json({{"path", path},
                {"goal", info->attributes.goal.copies()},
                {"label", info->label},
                {"min_copies", info->attributes.min_copies}});
  } else {
    const std::string label = info->label.empty() ? "" : "@" + info->label;
    print_line("{}: goal {}{}, at least {}", path, info->attributes.goal.copies(), label, info->attributes.min_copies);
  }
  co_return kExitOk;
}

struct GoalTarget {
  std::string path;
  Cluster cluster;
  std::vector<InodeId> inodes;
};

Task<Result<void>> change_target(MasterLink& link, const GoalTarget& target, const GoalArguments& arguments) {
  size_t changed = 0;
  for (InodeId inode : target.inodes) {
    const SetGoalOp op{.inode = inode,
                       .goal = static_cast<uint8_t>(arguments.goal),
                       .min_copies = static_cast<uint8_t>(arguments.min_copies),
                       .label = arguments.label};
    Result<MutationReply> reply = co_await link.mutate(op);
    const bool only = target.inodes.size() == 1;
    const bool gone = reply.failed_with(ErrorCode::kStale) && !only;  // removed since the directory was read
    if (!reply && !gone) co_return only ? reply.error() : reply.error().in("inode " + to_string(inode));
    if (reply) ++changed;
  }
  const char* unit = changed == 1 ? "file or directory" : "files and directories";
  print_line("{}: goal {} set on {} {}", target.path, arguments.wanted, changed, unit);
  co_return Result<void>();
}

// All targets are on one cluster, and share a session.
Task<int> change_goals(RealWorld& world, const std::vector<GoalTarget>& targets, const GoalArguments& arguments) {
  const Cluster& cluster = targets.front().cluster;
  Result<std::shared_ptr<Credentials>> secured = use_client_tls(world, cluster.masters);
  if (!secured) co_return complain("goal set", secured.error());
  const ClientOptions options{.masters = cluster.masters, .program = "cairn goal " + std::string(version())};
  MasterLink link(world, options);
  link.set_cluster(cluster.id);
  Result<void> opened = co_await link.open_session();
  int status = opened ? kExitOk : complain("goal set", opened.error());
  for (const GoalTarget& target : targets) {
    if (!opened) break;
    Result<void> changed = co_await change_target(link, target, arguments);
    if (!changed) status = complain("goal set " + target.path, changed.error());
    if (!changed && is_masters_trouble(changed.code())) break;
  }
  co_await link.close(world.clock().now() + kAskLimit);
  co_return status;
}

// The file itself; if `recursive`, also everything below it on the same mount. Symbolic links are not followed.
Result<std::vector<InodeId>> inodes_of(const MountedFile& file, const std::string& path, bool recursive) {
  std::vector<InodeId> inodes = {file.inode};
  struct stat top{};
  if (!recursive) return inodes;
  if (::stat(path.c_str(), &top) != 0) return errno_error(path);
  if (!S_ISDIR(top.st_mode)) return inodes;
  std::error_code failed;
  for (std::filesystem::recursive_directory_iterator it(path, failed), end; !failed && it != end;
       it.increment(failed)) {
    struct stat st{};
    if (::lstat(it->path().c_str(), &st) != 0) continue;
    if (st.st_dev != top.st_dev) {
      it.disable_recursion_pending();
      continue;
    }
    if (S_ISDIR(st.st_mode)) report_changes(it->path());
    if (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode))
      inodes.push_back(inode_number(it->path(), st.st_ino, Symlink::kItself));
  }
  if (failed) return errno_error(path, failed);
  return inodes;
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

int get_goals(const GoalArguments& arguments) {
  int status = kExitOk;
  for (const std::string& path : arguments.paths) {
    Result<MountedFile> file = find_file(path, "", {.follow = true});
    status = std::max(status,
                      file ? run_on_loop(show_goal, *file, path, arguments.json) : complain("goal get", file.error()));
  }
  return status;
}

int set_goals(const GoalArguments& arguments) {
  int status = kExitOk;
  std::vector<std::vector<GoalTarget>> clusters;
  for (const std::string& path : arguments.paths) {
    Result<MountedFile> file = find_file(path, "", {.follow = true});
    Result<std::vector<InodeId>> inodes =
        file ? inodes_of(*file, path, arguments.recursive) : Result<std::vector<InodeId>>(file.error());
    if (!inodes) {
      status = complain("goal set", inodes.error());
      continue;
    }
    auto same = std::ranges::find_if(clusters, [&](const std::vector<GoalTarget>& targets) {
      const Cluster& cluster = targets.front().cluster;
      return cluster.id == file->cluster.id && cluster.masters == file->cluster.masters;
    });
    if (same == clusters.end()) same = clusters.emplace(same);
    same->push_back({.path = path, .cluster = std::move(file->cluster), .inodes = std::move(*inodes)});
  }
  for (const std::vector<GoalTarget>& targets : clusters)
    status = std::max(status, run_on_loop(change_goals, targets, arguments));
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
  set_action(*get, action, [arguments] { return get_goals(*arguments); });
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
    action = [arguments] { return set_goals(*arguments); };
  });
  set->footer(
      "Examples:\n"
      "  cairn goal set /mnt/cairn/scratch 1               # one replica for new files in this directory\n"
      "  cairn goal set -r /mnt/cairn/a /mnt/cairn/b 3     # also for existing files\n"
      "  cairn goal set /mnt/cairn/db 3@flash              # prefer disks with the label 'flash'");
}

}  // namespace cairn
