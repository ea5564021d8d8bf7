// cairn versions: the old versions of a file, in the trash and in snapshots (docs/trash.md).
#include <algorithm>
#include <memory>
#include <string>
#include <sys/stat.h>
#include <vector>

#include "common/base/shell_word.h"
#include "fs/admin/versions/version_restore.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {

namespace {

struct VersionsArguments {
  std::string path;
  std::string restore;  // an id
  bool json = false;
};

bool is_current(const Versions& versions, const SnapshotVersion& version) {
  return version.stamp.type != S_IFDIR && versions.current == version.stamp;
}

// What the search has left out. Empty if it is certain that there are no other versions.
std::vector<std::string> search_gaps(const Versions& versions) {
  std::vector<std::string> gaps;
  if (versions.snapshots_denied > 0) {
    gaps.push_back(counted(versions.snapshots_denied, "snapshot", "snapshots") +
                   " in which the old permissions keep you out: ask the owner or root");
  }
  if (versions.snapshots_hidden > 0) {
    gaps.push_back(counted(versions.snapshots_hidden, "snapshot", "snapshots") +
                   " of higher directories that you cannot open on this mount: ask an administrator");
  }
  if (versions.trash_is_partial)
    gaps.emplace_back("the trash of earlier directories with this path: use 'cairn trash list' on a higher directory");
  if (!versions.sight.all_users && versions.trash_is_on) {
    const std::string& restriction = versions.sight.restriction;
    gaps.push_back("the trash of other users" + (restriction.empty() ? "" : "; " + restriction));
  }
  return gaps;
}

boost::json::object versions_json(const Versions& versions) {
  boost::json::array list;
  for (const SnapshotVersion& version : versions.in_snapshots) {
    boost::json::array paths;
    for (const SnapshotPlace& place : version.places)
      paths.emplace_back(without_trailing_slashes(place.snapshot / place.below).string());
    list.push_back(boost::json::object{{"id", version_id(version.places.front())},
                                       {"in", "snapshots"},
                                       {"directory", version.stamp.type == S_IFDIR},
                                       {"size", version.stamp.size},
                                       {"modified", utc_text(version.stamp.modified_ns)},
                                       {"current", is_current(versions, version)},
                                       {"paths", std::move(paths)}});
  }
  for (const TrashEntry& entry : versions.in_trash) {
    list.push_back(boost::json::object{{"id", version_id(entry)},
                                       {"in", "trash"},
                                       {"directory", entry.directory},
                                       {"size", entry.size},
                                       {"removed", utc_text(entry.removed)},
                                       {"path", (versions.trash_top / entry.path).string()}});
  }
  const std::vector<std::string> gaps = search_gaps(versions);
  return {{"path", versions.path.string()},
          {"versions", std::move(list)},
          {"snapshots_searched", versions.snapshots_searched},
          {"not_searched", boost::json::array(gaps.begin(), gaps.end())}};
}

void print_versions_table(const Versions& versions) {
  std::vector<std::pair<int64_t, std::vector<Text>>> rows;  // each with the last time at which it existed
  for (const SnapshotVersion& version : versions.in_snapshots) {
    const SnapshotPlace& newest = version.places.front();
    std::string where = newest.snapshot.string();
    if (version.places.size() > 1) where += fmt::format(" and {} more", version.places.size() - 1);
    if (is_current(versions, version)) where += "; same as now";
    rows.push_back({newest.created_ns,
                    {version_id(newest), local_time_text(version.stamp.modified_ns),
                     version.stamp.type == S_IFDIR ? "-" : human_bytes(version.stamp.size), where}});
  }
  for (const TrashEntry& entry : versions.in_trash) {
    const std::filesystem::path name = std::filesystem::path(entry.path).filename();
    const std::string as = name == versions.path.filename() ? "" : " as " + name.string();
    rows.push_back({entry.removed,
                    {version_id(entry), "-", entry.directory ? "-" : human_bytes(entry.size),
                     "trash, removed " + local_time_text(entry.removed) + as}});
  }
  std::ranges::sort(rows, {}, [](const auto& row) { return row.first; });
  TextTable table({"ID", "MODIFIED", "SIZE", "WHERE"});
  for (auto& [time, cells] : rows)
    table.add(std::move(cells));
  table.print();
}

void print_versions(const Versions& versions, const std::string& typed) {
  const std::vector<std::string> gaps = search_gaps(versions);
  if (versions.in_snapshots.empty() && versions.in_trash.empty()) {
    print_line("{}: found no version in {}, or in the trash{}. A renamed file has its versions under its old path",
               typed, counted(versions.snapshots_searched, "snapshot", "snapshots"),
               versions.trash_is_on ? "" : ", which is off");
  } else {
    print_versions_table(versions);
    print_line("'cairn versions {} --restore ID' restores one, and overwrites nothing",
               shell_word(typed.starts_with('-') ? "./" + typed : typed));
  }
  if (versions.current && versions.current->type == S_IFLNK)
    print_line("{} is a symbolic link: its target has its own versions", typed);
  for (const std::string& gap : gaps)
    print_line("not searched: {}", gap);
}

Result<void> show_or_restore(const VersionsArguments& arguments) {
  const Result<Versions> versions = find_versions(arguments.path, show_progress);
  if (!versions) return versions.error();
  if (arguments.restore.empty()) {
    arguments.json ? print_json(versions_json(*versions)) : print_versions(*versions, arguments.path);
    return {};
  }
  const Result<std::filesystem::path> restored = restore_version(*versions, arguments.restore, show_progress);
  if (!restored) return restored.error();
  if (arguments.json) {
    print_json({{"id", arguments.restore}, {"restored", restored->string()}});
  } else {
    print_line("restored as {}", restored->string());
  }
  return {};
}

}  // namespace

void add_versions_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<VersionsArguments>();
  CLI::App* command =
      app.add_subcommand("versions", "List a file's old versions in snapshots and the trash, or restore one");
  command->add_option("path", arguments->path, "A file on a Cairn mount; it may have been removed")->required();
  command
      ->add_option("--restore", arguments->restore,
                   "Restore the version with this id; as NAME.restored if the name is taken")
      ->type_name("ID")
      ->check(not_empty);
  command->add_flag("--json", arguments->json, "Print JSON");
  command->footer("Examples:\n  cairn versions thesis.tex\n  cairn versions thesis.tex --restore s17");
  set_action(*command, action, [arguments] {
    const Result<void> done = show_or_restore(*arguments);
    return done ? kExitOk : complain_about("versions", arguments->path, done.error());
  });
}

}  // namespace cairn
