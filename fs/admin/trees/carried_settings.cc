#include "fs/admin/trees/carried_settings.h"

#include <sys/stat.h>
#include <utility>

namespace cairn {

namespace {

bool has_settings(const Subtree& subtree) {
  return subtree.limits || subtree.settings != SetTreeOp{};
}

bool needs_administrator(const Subtree& subtree) {
  const SetTreeOp& set = subtree.settings;
  return (subtree.limits && subtree.limits->any()) || set.owner_snapshots || set.trash_limit_ms ||
         set.bytes_per_second || (set.schedule && set.schedule->by_admin);
}

bool have_same_owner(const MountedDirectory& one, const MountedDirectory& other) {
  struct stat a{}, b{};
  return ::fstat(one.descriptor(), &a) == 0 && ::fstat(other.descriptor(), &b) == 0 && a.st_uid == b.st_uid;
}

// The path that a directory had before earlier rollbacks moved it aside.
std::string original_path(std::string path) {
  while ((path.starts_with(kPreviousStem) || path.starts_with(kCloneStem)) && path.contains('/'))
    path.erase(0, path.find('/') + 1);
  return path;
}

}  // namespace

Result<CarriedSettings> CarriedSettings::read(const MountedDirectory& live, const MountedDirectory& snapshot) {
  Result<TreeInfoReply> found = live.subtrees();
  if (!found) return found.error();
  CarriedSettings settings;
  for (Subtree& subtree : found->subtrees) {
    if (std::exchange(subtree.settings.directory, {})) settings.irreplaceable_.push_back(subtree.path);
    if (!has_settings(subtree)) continue;
    // An interrupted rollback may have moved the directory aside. Its clone had the settings by then.
    const bool in_clone = subtree.path.starts_with(kCloneStem);
    const std::string path = in_clone ? subtree.path.substr(subtree.path.find('/') + 1) : subtree.path;
    if (in_clone && live.below(path)) continue;
    Result<MountedDirectory> restored = snapshot.below(path);
    if (restored.failed_with(ErrorCode::kNotFound) || restored.failed_with(ErrorCode::kNotDirectory)) continue;
    if (!restored) return restored.error();
    if (!found->admin && (needs_administrator(subtree) || !have_same_owner(snapshot, *restored))) {
      return live.refusal("only root may restore the quota or the settings of " + path +
                          ": ask root, or restore single entries");
    }
    settings.carried_[path] = subtree;
  }
  settings.live_ = std::move(*found);
  return settings;
}

Result<void> CarriedSettings::apply_to(const MountedDirectory& clone) const {
  for (const auto& [path, subtree] : carried_) {
    Result<MountedDirectory> directory = clone.below(path);
    if (!directory) return directory.error();
    Result<void> done;
    if (subtree.limits && live_.admin) done = directory->apply(SetQuotaOp{.limits = subtree.limits});
    if (done && subtree.settings != SetTreeOp{}) done = directory->apply(subtree.settings);
    if (!done) return done.error().in("the settings of " + path);
  }
  return {};
}

std::vector<std::string> CarriedSettings::leave(const MountedDirectory& previous) const {
  std::vector<std::string> stayed;
  for (const Subtree& subtree : live_.subtrees) {
    if (subtree.snapshots > 0) stayed.push_back("the snapshots of " + subtree.path);
    const bool carried = carried_.contains(subtree.path);
    if (carried && subtree.limits && !live_.admin)
      stayed.push_back("the tracked usage of " + subtree.path + ": root can run 'cairn usage on' again");
    const bool is_leftover = subtree.path.starts_with(kCloneStem) || carried_.contains(original_path(subtree.path));
    if (has_settings(subtree) && !carried && !is_leftover) {
      stayed.push_back("the quota or the settings of " + subtree.path + ", which is not in the snapshot");
    } else if (subtree.settings.schedule) {
      Result<MountedDirectory> directory = previous.below(subtree.path);
      if (!directory || !directory->apply(SetTreeOp{.schedule = Schedule{}}))
        stayed.push_back("a schedule of " + subtree.path + ", which could not be ended");
    }
  }
  return stayed;
}

}  // namespace cairn
