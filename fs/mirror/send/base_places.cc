#include "fs/mirror/send/base_places.h"

#include <algorithm>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "fs/mirror/file_attributes.h"
#include "fs/mirror/listing.h"

namespace cairn::mirror {

BasePlaces::BasePlaces(FileSystem& fs, InodeId top) : fs_(fs), places_{Place{.inode = top}} {
  if (top) found_.emplace(snapshot_file(top), kTopPlace);
}

PlaceId BasePlaces::add(PlaceId parent, std::string name, InodeId inode, FileType type) {
  places_.push_back(
      {.parent = parent, .depth = at(parent).depth + 1, .name = std::move(name), .inode = inode, .type = type});
  return places_.size() - 1;
}

std::string BasePlaces::path_of(PlaceId id) const {
  std::string path;
  for (const Path& step : way(kTopPlace, id)) {
    for (const std::string& name : step.names)
      path += (path.empty() ? "" : "/") + name;
  }
  return path;
}

std::vector<Path> BasePlaces::way(PlaceId from, PlaceId to) const {
  std::vector<Path> steps;
  if (from == to) return steps;
  std::vector<PlaceId> down;
  while (from != to) {
    if (at(to).depth >= at(from).depth) {
      down.push_back(std::exchange(to, at(to).parent));
    } else {
      from = at(from).parent;
    }
  }
  steps.push_back({.kept = at(to).depth});
  for (; !down.empty(); down.pop_back()) {
    if (steps.back().names.size() == kPathNamesMax) steps.push_back({.kept = at(down.back()).depth - 1});
    steps.back().names.push_back(at(down.back()).name);
  }
  return steps;
}

Task<Result<void>> BasePlaces::find_changed(const ChangedInodes* changes) {
  changes_ = changes;
  return walk(changes->parents_unknown());
}

std::optional<PlaceId> BasePlaces::of_changed(uint64_t file) const {
  const auto found = found_.find(file);
  return found == found_.end() ? std::nullopt : std::optional(found->second);
}

// An inode that has a new name has changed. The exception is a file with a further name in a directory that was moved
// into the tree.
Task<Result<std::optional<PlaceId>>> BasePlaces::find_old(Attributes in_target) {
  const uint64_t file = snapshot_file(in_target.inode);
  const InodeId top = at(kTopPlace).inode;
  const bool has_other_names = in_target.type != FileType::kDirectory && in_target.nlink > 1;
  if (top && has_other_names && !walked_everything_ && !found_.contains(file)) {
    const Result<Attributes> before = co_await attributes_of(fs_, snapshot_inode(snapshot_slot(top), file));
    Result<void> searched;
    if (before) searched = co_await walk(true);
    if (!before && !before.failed_with(ErrorCode::kStale)) searched = before.error();
    if (!searched) co_return searched.error();
  }
  co_return of_changed(file);
}

// With `everything`, it also finds all files with several names.
Task<Result<void>> BasePlaces::walk(bool everything) {
  walked_everything_ = everything;
  std::vector<PlaceId> unlisted;
  if (everything || !changes_->above().empty()) unlisted.push_back(kTopPlace);
  while (!unlisted.empty()) {
    const PlaceId directory = unlisted.back();
    unlisted.pop_back();
    Listing listing(fs_, at(directory).inode, everything ? Listing::With::kAttributes : Listing::With::kNames);
    for (;;) {
      Result<std::optional<DirectoryEntry>> next = co_await listing.next();
      if (!next) co_return error_at(path_of(directory), next.error());
      if (!*next) break;
      DirectoryEntry& entry = **next;
      const uint64_t file = snapshot_file(entry.inode);
      const bool is_directory = entry.type == FileType::kDirectory;
      const bool enters = is_directory && (everything || changes_->above().contains(file));
      const bool is_linked = !is_directory && entry.attributes && entry.attributes->nlink > 1;
      const bool is_wanted = (is_linked || changes_->changed().contains(file)) && !found_.contains(file);
      if (!enters && !is_wanted) continue;
      const PlaceId place = add(directory, std::move(entry.name), entry.inode, entry.type);
      if (enters) unlisted.push_back(place);
      if (is_wanted) found_.emplace(file, place);
    }
  }
  co_return Result<void>();
}

}  // namespace cairn::mirror
