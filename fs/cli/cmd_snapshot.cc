// cairn snapshot create|list|delete|diff|checksum|restore|schedule|allow|deny (docs/snapshots.md).
#include <algorithm>
#include <chrono>
#include <climits>
#include <fmt/core.h>
#include <memory>
#include <string>
#include <vector>

#include "common/base/log.h"
#include "common/base/quantity.h"
#include "common/base/shell_word.h"
#include "fs/admin/json/trees_json.h"
#include "fs/admin/mirror/mirror_commands.h"
#include "fs/admin/trees/snapshot_locks.h"
#include "fs/admin/trees/snapshot_restore.h"
#include "fs/admin/trees/snapshots.h"
#include "fs/cli/cmd_snapshot_locks.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/time_options.h"
#include "fs/cli/typed_values.h"

namespace cairn {

namespace {

struct SnapshotArguments {
  std::string path;  // a directory, or a path in a snapshot
  std::string name, newer_name, to, masters;
  std::vector<std::string> names;
  ScheduleChanges schedule;
  uint64_t lock_ms = 0;
  bool locked = false;
  bool force = false;
  bool json = false;
};

// Accepts the trailing slash that a shell's completion adds.
Result<std::string> parse_snapshot_name(const std::string& text) {
  const std::string name = without_trailing_slashes(text);
  if (!name.empty() && name != "." && name != ".." && !name.contains('/') && name.size() <= NAME_MAX) return name;
  return Error(ErrorCode::kInvalid,
               fmt::format("'{}' is not a valid name of a snapshot: use 1 to {} bytes without '/'", text, NAME_MAX));
}

Result<void> take_snapshot(const SnapshotArguments& arguments) {
  Result<MountedDirectory> directory = MountedDirectory::open(arguments.path, show_progress);
  if (!directory) return directory.error();
  Result<std::string> name = create_snapshot(*directory, arguments.name, arguments.lock_ms);
  if (!name) return name.error();
  const std::string path = path_of_snapshot(arguments.path, *name);
  print_line("{}", path);
  if (arguments.lock_ms != 0) report_lock(path, lock_left_ms(*directory, *name));
  return {};
}

// By this machine's clock.
std::string next_run_note(const Schedule& schedule) {
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  const std::chrono::milliseconds every(schedule.every_ms);
  return "; the next at " + utc_text((now - now % every + every).count());
}

std::string schedule_text(const std::string& directory, const Schedule& schedule, bool rests) {
  if (schedule.every_ms == 0) return directory + ": no schedule of its own";
  return fmt::format("{}: a snapshot every {}, keep {}{}{}", directory, duration_text(schedule.every_ms),
                     keep_rules_text(schedule.keep),
                     schedule.lock_ms == 0 ? "" : ", lock " + duration_text(schedule.lock_ms),
                     rests ? std::string(resting_note(rests)) : next_run_note(schedule));
}

void print_owner_right(const std::string& directory, bool allowed) {
  print_line("{}: {} may snapshot and clone directories", directory, allowed ? "owners" : "only administrators");
}

std::string about_hidden_directories(const std::string& amount) {
  return "directories above it that you cannot open on this mount have " + amount + ": ask an administrator";
}

// Empty only if it is certain that no directory above has any.
std::vector<std::string> about_outer_snapshots(const OuterSnapshots& outer) {
  std::vector<std::string> lines;
  for (const auto& [path, below, info] : outer.directories) {
    if (info.snapshots.empty()) continue;
    lines.push_back(fmt::format("{} has {}, the newest from {}: see {}*/{}", path.string(),
                                counted(info.snapshots.size(), "snapshot", "snapshots"),
                                local_time_text(info.snapshots.back().created), shell_word(path_of_snapshot(path, "")),
                                shell_word(below.string())));
  }
  if (outer.hidden.snapshots > 0)
    lines.push_back(about_hidden_directories(counted(outer.hidden.snapshots, "snapshot", "snapshots")));
  return lines;
}

std::vector<std::string> about_outer_schedules(const OuterSnapshots& outer) {
  std::vector<std::string> lines;
  for (const auto& [path, below, info] : outer.directories) {
    if (info.schedule.every_ms != 0) lines.push_back(schedule_text(path, info.schedule, info.rests));
  }
  if (outer.hidden.schedules > 0)
    lines.push_back(about_hidden_directories(counted(outer.hidden.schedules, "schedule", "schedules")));
  return lines;
}

void print_lines(const std::vector<std::string>& lines) {
  for (const std::string& line : lines)
    print_line("{}", line);
}

boost::json::object with_outer_snapshots(boost::json::object document, const OuterSnapshots& outer) {
  boost::json::array above;
  for (const auto& [path, below, info] : outer.directories)
    above.emplace_back(snapshots_json(path, info)).as_object()["path_below"] = below.string();
  document["above"] = std::move(above);
  document["hidden_above"] = {{"snapshots", outer.hidden.snapshots}, {"schedules", outer.hidden.schedules}};
  return document;
}

Result<void> list_snapshots(const SnapshotArguments& arguments) {
  Result<MountedDirectory> directory = MountedDirectory::open(arguments.path, show_progress);
  if (!directory) return directory.error();
  Result<TreeInfoReply> info = directory->settings_and_snapshots();
  if (!info) return info.error();
  const OuterSnapshots outer = find_outer_snapshots(*directory, arguments.path, *info);
  if (arguments.json) {
    print_json(with_outer_snapshots(snapshots_json(arguments.path, *info), outer));
    return {};
  }
  const bool has_locks = std::ranges::any_of(info->snapshots, &SnapshotInfo::locked_ms);
  std::vector<std::string> columns{"CREATED", "KEEPS", "NAME"};
  if (has_locks) columns.insert(columns.end() - 1, "LOCKED UNTIL");
  TextTable table(std::move(columns));
  for (const SnapshotInfo& snapshot : info->snapshots) {
    std::vector<Text> row{local_time_text(snapshot.created), human_bytes(snapshot.kept_bytes), snapshot.name};
    if (has_locks) row.insert(row.end() - 1, lock_end_text(snapshot.locked_ms));
    table.add(std::move(row));
  }
  const std::vector<std::string> above = about_outer_snapshots(outer);
  if (info->snapshots.empty())
    print_line("{}: no snapshots of its own{}", arguments.path, above.empty() ? ", or of a directory above it" : "");
  if (!info->snapshots.empty()) table.print();
  print_lines(above);
  if (info->snapshots.empty()) print_line("'cairn versions FILE' finds a file in all snapshots, and in the trash");
  if (info->schedule.every_ms != 0) print_line("{}", schedule_text(arguments.path, info->schedule, info->rests));
  if (info->owner_snapshots) print_owner_right(arguments.path, true);
  return {};
}

// Deletes as many as it can, and returns the last error.
Result<void> delete_named_snapshots(const std::string& path, const std::vector<std::string>& names) {
  Result<MountedDirectory> directory = MountedDirectory::open(path, show_progress);
  if (!directory) return directory.error();
  Result<void> result;
  for (const std::string& typed : names) {
    Result<void> done = delete_snapshot(*directory, without_trailing_slashes(typed));
    if (done) continue;
    if (!result) complain_about("snapshot delete", path, result.error());
    result = done;
  }
  return result;
}

Result<void> delete_snapshots(const SnapshotArguments& arguments) {
  Result<SnapshotPath> first = find_snapshot_path(arguments.path);
  if (!first && !arguments.names.empty()) return delete_named_snapshots(arguments.path, arguments.names);
  if (!first) return first.error();
  // All words are paths of snapshots, as from DIRECTORY/.snapshots/auto-*.
  std::vector<std::string> paths = arguments.names;
  paths.insert(paths.begin(), arguments.path);
  std::vector<SnapshotPath> places;
  for (const std::string& path : paths) {
    Result<SnapshotPath> place = find_snapshot_path(path);
    if (!place) return place.error();
    if (!place->below.empty())
      return Error(ErrorCode::kReadOnly, path + " is only a part of a snapshot, which cannot be deleted alone");
    places.push_back(std::move(*place));
  }
  Result<void> result;
  for (const SnapshotPath& place : places) {
    const Result<void> done = delete_named_snapshots(place.directory, {place.name});
    if (done) continue;
    if (!result) complain_about("snapshot delete", arguments.path, result.error());
    result = done;
  }
  return result;
}

void print_differences(const std::vector<Difference>& differences, bool json) {
  boost::json::array changes;
  for (const Difference& one : differences) {
    const bool renamed = one.kind == DifferenceKind::kRenamed;
    if (json) {
      boost::json::object change{{"change", to_string(one.kind)}, {"path", one.path}, {"directory", one.directory}};
      if (renamed) change["old_path"] = one.old_path;
      if (one.written) change["written"] = *one.written;
      changes.push_back(std::move(change));
    } else {
      const char* slash = one.directory ? "/" : "";
      print_line("{:<10}  {}{}{}", to_string(one.kind), renamed ? one.old_path + slash + " -> " : "", one.path, slash);
    }
  }
  if (json) print_json(boost::json::object{{"changes", std::move(changes)}});
}

Result<void> show_differences(const SnapshotArguments& arguments) {
  Result<MountedDirectory> directory = MountedDirectory::open(arguments.path, show_progress);
  if (!directory) return directory.error();
  Result<std::vector<Difference>> differences =
      diff_snapshots(*directory, arguments.path, arguments.name, arguments.newer_name);
  if (!differences) return differences.error();
  print_differences(*differences, arguments.json);
  return {};
}

Result<void> print_checksum(const SnapshotArguments& arguments) {
  set_log_level(LogLevel::kError);
  const Result<std::string> checksum = checksum_of_snapshot({.path = arguments.path, .masters = arguments.masters});
  if (!checksum) return checksum.error();
  print_line("{}  {}", *checksum, arguments.path);
  return {};
}

Result<void> restore_from_snapshot(const SnapshotArguments& arguments) {
  Result<SnapshotRestored> restored = restore_snapshot(arguments.path, arguments.to, arguments.force, show_progress);
  if (!restored) return restored.error();
  print_line("restored {}", restored->path.string());
  if (!restored->previous.empty()) print_line("its previous content is in {}", restored->previous.string());
  for (const std::string& line : restored->stayed)
    print_line("  with {}", line);
  return {};
}

Result<void> schedule_snapshots(const SnapshotArguments& arguments) {
  Result<MountedDirectory> directory = MountedDirectory::open(arguments.path, show_progress);
  if (!directory) return directory.error();
  Result<Schedule> schedule = change_schedule(*directory, arguments.schedule);
  if (schedule && arguments.schedule.lock_ms) report_locking_rule(arguments.path, schedule->lock_ms);
  if (!schedule) return schedule.error();
  const TreeInfoReply info = directory->settings().value_or(TreeInfoReply());
  const OuterSnapshots outer = find_outer_snapshots(*directory, arguments.path, info);
  if (arguments.json) {
    print_json(with_outer_snapshots(
        {{"path", arguments.path}, {"schedule", schedule_json(*schedule)}, {"resting", info.rests}}, outer));
    return {};
  }
  print_line("{}", schedule_text(arguments.path, *schedule, info.rests));
  if (schedule->every_ms == 0) print_lines(about_outer_schedules(outer));
  return {};
}

template <bool kAllowed>
Result<void> set_owner_right(const SnapshotArguments& arguments) {
  Result<MountedDirectory> directory = MountedDirectory::open(arguments.path, show_progress);
  if (!directory) return directory.error();
  Result<void> done = allow_owner_snapshots(*directory, kAllowed);
  if (done) print_owner_right(arguments.path, kAllowed);
  return done;
}

Result<uint64_t> parse_schedule_interval_ms(const std::string& text) {
  Result<uint64_t> ms = parse_typed_duration_ms(text);
  if (!ms || *ms >= kScheduleEveryMinMs) return ms;
  return Error(ErrorCode::kInvalid, fmt::format("'{}' is too short: use at least 1s, or --off", text));
}

void add_schedule_options(CLI::App& command, SnapshotArguments& arguments) {
  CLI::Option* every = add_typed_option(command, "--every", arguments.schedule.every_ms, parse_schedule_interval_ms,
                                        "DURATION", "Time between snapshots, such as 15min, 1h or 1d");
  CLI::Option* keep = add_typed_option(command, "--keep", arguments.schedule.keep, parse_keep_rules, "RULES",
                                       "AGE:INTERVAL,...: keep one snapshot per interval up to this age; or 'all'");
  CLI::Option* lock =
      add_typed_option(command, "--lock", arguments.schedule.lock_ms, parse_typed_duration_ms, "DURATION",
                       "Lock new snapshots while --keep keeps them, but at most so long; 0: no locks");
  command.add_flag("--off", arguments.schedule.off, "End the schedule; its snapshots stay")
      ->excludes(every, keep, lock);
  command.add_flag("--json", arguments.json, "Print JSON");
  command.footer(
      "Examples:\n"
      "  cairn snapshot schedule /mnt/cairn/home --every 1h --keep 24h:1h,30d:1d   # hourly for a day, daily for 30");
}

void add_list_command(CLI::App& snapshot, Action& action, const std::shared_ptr<SnapshotArguments>& arguments) {
  CLI::App* list = snapshot.add_subcommand("list", "List the snapshots of a directory");
  list->add_option("directory", arguments->path, "Directory on a Cairn mount; optional with --locked");
  list->add_flag("--locked", arguments->locked, "List the locked snapshots of the whole cluster instead");
  list->add_flag("--json", arguments->json, "Print JSON");
  add_masters_option(*list, arguments->masters);
  set_action(*list, action, [arguments] {
    if (arguments->locked) return show_locked_snapshots(arguments->path, arguments->masters, arguments->json);
    if (arguments->path.empty()) return complain("snapshot list: directory is required", kExitUsage);
    const Result<void> done = list_snapshots(*arguments);
    return done ? kExitOk : complain_about("snapshot list", arguments->path, done.error());
  });
}

}  // namespace

void add_snapshot_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<SnapshotArguments>();
  CLI::App* snapshot = app.add_subcommand("snapshot", "Keep read-only versions of a directory, and restore them");
  snapshot->require_subcommand(1);
  const auto add = [&](const std::string& name, const std::string& help, Result<void> (*run)(const SnapshotArguments&),
                       const char* first = "directory", const char* first_help = "Directory on a Cairn mount") {
    CLI::App* command = snapshot->add_subcommand(name, help);
    command->add_option(first, arguments->path, first_help)->required();
    set_action(*command, action, [=] {
      Result<void> done = run(*arguments);
      return done ? kExitOk : complain_about("snapshot " + name, arguments->path, done.error());
    });
    return command;
  };

  CLI::App* create = add("create", "Take a snapshot of a directory, and print its path", take_snapshot);
  add_typed_option(*create, "name", arguments->name, parse_snapshot_name, "TEXT", "Name (default: the time in UTC)");
  add_typed_option(*create, "--lock", arguments->lock_ms, parse_typed_duration_ms, "DURATION",
                   "Forbid its deletion for so long");
  create->footer("Examples:\n  cairn snapshot create /mnt/cairn/db before-upgrade");

  add_list_command(*snapshot, action, arguments);

  add("delete", "Delete snapshots", delete_snapshots, "directory", "Directory, or DIRECTORY/.snapshots/NAME")
      ->add_option("name", arguments->names, "Names of the directory's snapshots");

  CLI::App* diff = add("diff", "List the changes between two snapshots", show_differences);
  add_typed_option(*diff, "older", arguments->name, parse_snapshot_name, "TEXT", "Name of a snapshot")->required();
  add_typed_option(*diff, "newer", arguments->newer_name, parse_snapshot_name, "TEXT",
                   "Name of another snapshot (default: the directory as it is now)");
  diff->add_flag("--json", arguments->json, "Print JSON");

  add_masters_of_place(
      *add("checksum", "Read a snapshot, and print a hash that is equal for its copies in other clusters",
           print_checksum, "snapshot", "DIRECTORY/.snapshots/NAME"),
      arguments->masters);

  CLI::App* restore = add("restore", "Restore a snapshot, or a file or directory in it", restore_from_snapshot,
                          "snapshot", "DIRECTORY/.snapshots/NAME, or a path below it");
  restore
      ->add_option("path", arguments->to,
                   "Path of a new, writable copy (default: the original place; its content moves aside)")
      ->check([](const std::string& text) { return text.empty() ? "it is empty" : ""; });
  restore->add_flag("--force", arguments->force,
                    "Roll back although exports, claims, mirrors or lists of changes below move aside");
  restore->footer(
      "Examples:\n"
      "  cairn snapshot restore /mnt/cairn/db/.snapshots/monday                      # roll back\n"
      "  cairn snapshot restore /mnt/cairn/db/.snapshots/monday /mnt/cairn/db-test   # a writable copy\n"
      "  cairn snapshot restore /mnt/cairn/db/.snapshots/monday/my.cnf               # one file");

  add_schedule_options(*add("schedule", "Show or change the schedule of automatic snapshots", schedule_snapshots),
                       *arguments);
  add_snapshot_lock_commands(*snapshot, action);
  add("allow", "Let owners snapshot and clone their directories, here and below", set_owner_right<true>);
  add("deny", "Let only administrators snapshot and clone directories, here and below", set_owner_right<false>);
}

}  // namespace cairn
