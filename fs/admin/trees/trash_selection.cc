#include "fs/admin/trees/trash_selection.h"

#include <algorithm>
#include <fmt/core.h>
#include <functional>
#include <optional>
#include <set>
#include <string_view>
#include <unistd.h>

#include "fs/admin/trees/trash_removals.h"

namespace cairn {

namespace {

using PathSet = std::set<std::string, std::less<>>;

// An absolute path without symbolic links, as far as it exists. The last name is not followed.
std::filesystem::path resolve_parents(const std::filesystem::path& path) {
  std::error_code ignored;
  const std::filesystem::path whole = std::filesystem::absolute(without_trailing_slashes(path), ignored);
  const std::filesystem::path parent = std::filesystem::weakly_canonical(whole.parent_path(), ignored);
  return without_trailing_slashes(((ignored ? whole.parent_path() : parent) / whole.filename()).lexically_normal());
}

// `path` in the form of TrashEntry::path; empty for `base` itself. nullopt if it is outside.
std::optional<std::string> path_below(const std::filesystem::path& base, const std::filesystem::path& path) {
  const std::filesystem::path relative = without_trailing_slashes(path.lexically_normal()).lexically_relative(base);
  if (relative.empty() || *relative.begin() == "..") return std::nullopt;
  return relative == "." ? "" : relative.string();
}

bool is_at_or_below(std::string_view path, const PathSet& tops) {
  while (!tops.contains(path)) {
    if (path.empty()) return false;
    path = path.substr(0, path.contains('/') ? path.rfind('/') : 0);
  }
  return true;
}

// `known` has the paths of all entries.
bool has_entries(const PathSet& known, const std::string& top) {
  const auto next = known.lower_bound(top + '/');
  return top.empty() || known.contains(top) || (next != known.end() && next->starts_with(top + '/'));
}

Result<PathSet> find_typed_paths(const TrashFilter& filter, const std::filesystem::path& top,
                                 const std::filesystem::path& base, const std::vector<TrashEntry>& entries,
                                 const TrashSight& sight) {
  if (filter.paths.empty()) return PathSet{*path_below(base, top)};
  PathSet known, found;
  for (const TrashEntry& entry : entries)
    known.insert(entry.path);
  for (const std::string& typed : filter.paths) {
    if (typed.empty()) return Error(ErrorCode::kInvalid, "a path is empty");
    // `cairn trash list` shows paths relative to the base; the shell completes those relative to the working directory.
    const std::filesystem::path meanings[] = {top / typed, base / typed, resolve_parents(typed)};
    const auto meant = std::ranges::find_if(meanings, [&](const std::filesystem::path& path) {
      return path_below(top, path) && has_entries(known, *path_below(base, path));
    });
    if (meant == std::end(meanings)) {
      return Error(ErrorCode::kNotFound,
                   sight.denial(typed + " is not in the trash; 'cairn trash list' shows the paths",
                                "the trash shows you no " + typed));
    }
    const std::string chosen = *path_below(base, *meant);
    for (const std::filesystem::path& other : meanings) {
      if (!filter.unambiguous || !path_below(top, other) || path_below(base, other) == chosen) continue;
      if (std::error_code ignored;
          has_entries(known, *path_below(base, other)) || std::filesystem::exists(other, ignored)) {
        return Error(ErrorCode::kInvalid, fmt::format("'{}' can mean {} or {}: use an absolute path", typed,
                                                      (base / chosen).string(), other.string()));
      }
    }
    found.insert(chosen);
  }
  return found;
}

void sort_by_removal(std::vector<TrashEntry>& entries) {
  std::ranges::sort(entries, {}, [](const TrashEntry& entry) { return std::pair(entry.removed, entry.inode.value); });
}

// `unlisted`: ListTrashReply::parents. It also has the files of other users, if this user has removed them or owns
// their directory.
size_t count_foreign_files(const std::vector<TrashEntry>& chosen, const std::vector<TrashEntry>& unlisted) {
  std::set<uint64_t> removals;
  for (const TrashEntry& entry : chosen)
    removals.insert(entry.removal);
  return static_cast<size_t>(std::ranges::count_if(
      unlisted, [&](const TrashEntry& entry) { return !entry.directory && removals.contains(entry.removal); }));
}

TrashSight sight_of(const MountedDirectory& directory, const ListTrashReply& trash, const TrashFilter& filter) {
  if (trash.all_users.value_or(false)) return {};
  const auto is_hidden_file = [&filter](const TrashEntry& entry) {
    return !entry.directory && entry.removed >= filter.since_ns && entry.removed < filter.before_ns;
  };
  return {.all_users = false,
          .hidden_files = static_cast<size_t>(std::ranges::count_if(trash.parents, is_hidden_file)),
          .restriction = directory.settings().value_or(TreeInfoReply()).restriction};
}

}  // namespace

std::string TrashSight::explanation() const {
  if (all_users) return "";
  std::string text = "users see only their own files, from directories that they may enter: ask the owner or root";
  if (hidden_files > 0) {
    text = fmt::format("{} of other users, removed by you or from your directories, {} hidden: ask the owners or root",
                       hidden_files == 1 ? "1 file" : fmt::format("{} files", hidden_files),
                       hidden_files == 1 ? "is" : "are");
  }
  return restriction.empty() ? text : text + "; " + restriction;
}

std::string TrashSight::denial(const std::string& is_absent, const std::string& is_not_shown) const {
  return all_users ? is_absent : is_not_shown + "; " + explanation();
}

Result<TrashSelection> select_trash(const TrashFilter& filter, const ShowProgress& progress) {
  if (filter.directory.empty()) return Error(ErrorCode::kInvalid, "the path is empty");
  std::error_code failed;
  const bool exists = std::filesystem::is_directory(filter.directory, failed);
  const std::filesystem::path top =
      exists ? std::filesystem::canonical(filter.directory, failed) : resolve_parents(filter.directory);
  if (!top.is_absolute()) return Error(ErrorCode::kNotFound, "the working directory was removed: use an absolute path");
  std::filesystem::path base = top;
  for (; base.has_relative_path() && !std::filesystem::is_directory(base, failed); base = base.parent_path()) {
    if (failed == std::errc::permission_denied)
      return Error(ErrorCode::kAccess, base.string() + ": " + failed.message());
  }

  Result<MountedDirectory> directory = MountedDirectory::open(base, progress);
  if (!directory) return directory.error();
  Result<ListTrashReply> trash = directory->trash(filter.entries_max);
  if (!trash) return trash.error();
  std::vector<TrashEntry>& entries = trash->entries;
  for (std::vector<TrashEntry>* list : {&entries, &trash->parents}) {
    sort_by_removal(*list);
    // The masters list a directory again if it has moved meanwhile.
    list->erase(std::ranges::unique(*list, {}, &TrashEntry::inode).begin(), list->end());
  }
  const TrashSight sight = sight_of(*directory, *trash, filter);
  const auto is_below_top = [tops = PathSet{*path_below(base, top)}](const TrashEntry& entry) {
    return is_at_or_below(entry.path, tops);
  };
  if (!std::filesystem::exists(std::filesystem::symlink_status(top, failed)) &&
      std::ranges::none_of(entries, is_below_top)) {
    const Result<TreeInfoReply> settings = directory->settings();
    const std::string cause = settings && settings->trash_ms == 0
                                  ? ", which is off here; 'cairn trash set' turns it on for later removals"
                                  : "";
    return Error(ErrorCode::kNotFound,
                 sight.denial("it does not exist, and is not in the trash" + cause,
                              "it does not exist, and you see no such entry in the trash" + cause));
  }
  Result<PathSet> paths = find_typed_paths(filter, top, base, entries, sight);
  if (!paths) return paths.error();

  TrashSelection selection{.base = std::move(*directory), .base_path = base, .sight = sight};
  std::vector<TrashEntry> parents = name_parents(entries, trash->parents);
  selection.other_directories = parents;
  const auto is_asked_for = [&](const TrashEntry& entry) {
    return entry.removed >= filter.since_ns && entry.removed < filter.before_ns && is_at_or_below(entry.path, *paths);
  };
  std::set<uint64_t> missing_ids(filter.ids.begin(), filter.ids.end());
  for (TrashEntry& entry : entries) {
    const bool matches = is_asked_for(entry) && (filter.ids.empty() || missing_ids.erase(entry.inode.value) > 0);
    if (matches || entry.directory)
      (matches ? selection.chosen : selection.other_directories).push_back(std::move(entry));
  }
  sort_by_removal(selection.other_directories);
  if (!filter.with_older && filter.ids.empty()) {
    std::erase_if(parents, std::not_fn(is_asked_for));
    const size_t all = selection.chosen.size();
    erase_older_entries(selection.chosen, parents, {paths->begin(), paths->end()});
    selection.older = all - selection.chosen.size();
  }
  selection.foreign_files = count_foreign_files(selection.chosen, trash->parents);
  if (missing_ids.empty()) return selection;
  const std::string id = std::to_string(*missing_ids.begin());
  return Error(ErrorCode::kNotFound, sight.denial("no entry has the id " + id + "; 'cairn trash list' shows the ids",
                                                  "the trash shows you no entry with the id " + id));
}

}  // namespace cairn
