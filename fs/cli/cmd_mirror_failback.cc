// cairn mirror failback: finds the options of the directory's service, and prints the plan.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "common/base/error_words.h"
#include "fs/admin/mirror/unit_options.h"
#include "fs/admin/trees/snapshots.h"
#include "fs/cli/cmd_mirror.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {
namespace {

// The masters' warnings name a directory with --master, and a service usually by its mount.
bool is_same_directory(const MirrorPlace& one, const MirrorPlace& other) {
  std::error_code unknown;
  if (one.masters == other.masters && one.path == other.path) return true;
  if (one.masters.empty() && other.masters.empty()) return std::filesystem::equivalent(one.path, other.path, unknown);
  if (one.path.empty()) return false;
  const Result<std::vector<MirrorStatus>> first = mirror_statuses(one);
  const Result<std::vector<MirrorStatus>> second = first ? mirror_statuses(other) : first;
  return second && first->front().name == second->front().name;
}

Result<PullCommand> pull_of_service(const MirrorPlace& place) {
  std::vector<PullCommand> found;
  for (UnitOptions& unit : mirror_units()) {
    MirrorArguments service{.place = {.path = unit.directory}};
    CLI::App parser;
    add_pull_options(parser, service);
    add_masters_of_place(parser, service.place.masters);
    std::ranges::reverse(unit.words);  // CLI11 takes them from the end
    try {
      parser.parse(unit.words);
    } catch (const CLI::Error& error) {
      if (!is_same_directory(service.place, place)) continue;
      return Error(ErrorCode::kInvalid, fmt::format("{}: {}. Correct that, or add --from", unit.file, error.what()));
    }
    if (!place.masters.empty()) service.pull.link.clear();  // it needs the mount
    if (is_same_directory(service.place, place)) found.push_back(std::move(service.pull));
  }
  if (found.size() == 1) return std::move(found.front());
  return Error(ErrorCode::kInvalid,
               fmt::format("{} file /etc/cairn/mirror-*.conf on this machine names this directory: add --from, with a "
                           "command that runs 'cairn mirror serve' at the other site",
                           found.empty() ? "no" : "more than one"));
}

void print_failback_plan(const std::string& path, const mirror::FailbackPlan& plan) {
  if (plan.only_pulls) {
    print_line("{} is a mirror already, and can follow {}", path, plan.source);
    return;
  }
  print_line("{} will become a mirror of {}. A snapshot will keep its present content", path, plan.source);
  if (!plan.common) {
    print_line("to set aside: everything that differs, because the sites have no common state");
    return;
  }
  print_line("to set aside: {} since the common state of {} ({})",
             plan.changes ? counted(plan.changes->count, "change", "changes") : "all changes",
             local_time_text(plan.common->current_at), plan.common->name);
  const mirror::OwnChanges changes = plan.changes.value_or(mirror::OwnChanges());
  for (const std::string& changed : changes.paths)
    print_line("  {}", changed);
  if (changes.count > changes.paths.size()) print_line("  and {} more", changes.count - changes.paths.size());
}

void print_lost_settings(const std::string& path, const Result<std::vector<DirectorySettings>>& lost) {
  if (!lost) {
    print_line("settings that the source lacks would be removed, but cannot be listed: {}", reason_of(lost.error()));
    return;
  }
  for (const DirectorySettings& one : *lost)
    print_line("{}/{} would lose settings that the source lacks: {}", path, one.path, settings_text(one));
  if (!lost->empty()) print_line("no snapshot keeps settings. To keep these, first set them at the source");
}

}  // namespace

void add_failback_options(CLI::App& command, MirrorArguments& arguments) {
  command
      .add_option("--from", arguments.pull.from,
                  "Command that runs 'cairn mirror serve' at the other site (default: all options of this directory's "
                  "service, in /etc/cairn)")
      ->allow_extra_args(false)
      ->check(not_empty);
  add_typed_option(command, "--rate", arguments.pull.options.bytes_per_second, parse_mirror_rate, "SIZE",
                   "Most bytes per second on the link, such as 50MiB (default: no limit)")
      ->needs("--from");
  command
      .add_flag("--with-settings", arguments.pull.options.with_settings,
                "Also take over the source's quotas of directories, trash times and schedules")
      ->needs("--from");
  command.add_flag("--dry-run", arguments.failback.dry_run,
                   "Only print what would be set aside, and the settings that would be removed");
  command.add_flag("--resync", arguments.failback.resync, "If the sites have no common state, compare the trees");
  command.add_flag("--force", arguments.failback.force,
                   "Set this site's changes aside, even if it may be the one that took over");
}

Result<int> run_failback(const MirrorArguments& arguments) {
  const std::string& path = arguments.place.path;
  Result<PullCommand> command = arguments.pull;
  if (arguments.pull.from.empty()) command = pull_of_service(arguments.place);
  if (!command) return complain("mirror failback " + path, command.error(), kExitUsage);
  command->received = [&path](const std::string& snapshot, uint64_t bytes) {
    print_line("received {} in {} bytes", path_of_snapshot(path, snapshot), bytes);
  };
  command->options.failed = [&path](const std::string& reason) { complain("mirror failback " + path + ": " + reason); };
  report_pull_events(command->options, arguments);
  mirror::FailbackOptions options = arguments.failback;
  options.demoted = [&path](const mirror::Demotion& demotion) { print_own_snapshots(path, demotion); };
  options.planned = [&path](const mirror::FailbackPlan& plan) {
    print_failback_plan(path, plan);
    print_lost_settings(path, plan.lost_settings);
    (void)std::fflush(stdout);
  };
  MirrorPlace place = arguments.place;
  report_replaced_directories(place, command->options.with_settings);  // the service may have that option
  const Result<std::string> kept = fail_back_mirror(place, std::move(*command), options);
  if (!kept) return kept.error();
  if (options.dry_run) {
    print_line("nothing was changed (--dry-run)");
    return kExitOk;
  }
  print_mirror_warnings(arguments.place);
  print_line("{} is a mirror, and up to date. Unless its service runs with --standby, start that now", path);
  if (!kept->empty()) print_line("its previous content is in {}", path_of_snapshot(path, *kept));
  print_line("it stays read-only until you switch over: see mirror.md, \"Switchover\"");
  return kExitOk;
}

}  // namespace cairn
