#include "fs/admin/trees/snapshots.h"

#include <algorithm>
#include <chrono>
#include <fmt/core.h>
#include <unistd.h>

#include "common/base/quantity.h"
#include "common/namespace/snapshot_inodes.h"
#include "fs/admin/trees/mount_borders.h"
#include "fs/admin/trees/snapshot_locks.h"

namespace cairn {

namespace {

constexpr int kDefaultNamesMax = 100;  // for snapshots within one second

Error no_such_snapshot(const std::string& name) {
  return Error(ErrorCode::kNotFound,
               fmt::format("it has no snapshot '{}'; 'cairn snapshot list' shows the names", name));
}

// Returns the name, which is made from the time.
Result<std::string> create_unnamed_snapshot(const MountedDirectory& directory, uint64_t lock_ms) {
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  std::string stem = utc_text(now.count());
  std::ranges::replace(stem, ':', '-');  // rsync and Windows clients cannot use colons
  for (int number = 1;; ++number) {
    const std::string name = number == 1 ? stem : fmt::format("{}-{}", stem, number);
    Result<void> done = directory.apply(SnapshotOp{.name = name, .lock_ms = lock_ms});
    if (done) return name;
    const bool taken = done.code() == ErrorCode::kExists &&
                       ::faccessat(directory.descriptor(), path_of_snapshot(".", name).c_str(), F_OK, 0) == 0;
    if (!taken || number == kDefaultNamesMax) return done.error();
  }
}

// No value unless the user is an administrator. Both trees must be listed then.
Result<std::optional<ChangedInodes>> ask_changes(const MountedDirectory& directory, uint64_t one_epoch,
                                                 uint64_t other_epoch) {
  ChangedInodes changes(one_epoch, other_epoch);
  while (const std::optional<SnapshotChangesRequest> request = changes.next_request()) {
    const Result<SnapshotChangesReply> reply = directory.snapshot_changes(*request);
    if (reply.failed_with(ErrorCode::kPermission)) return std::nullopt;
    if (!reply) return reply.error();
    changes.add(*reply);
  }
  return changes;
}

}  // namespace

std::string path_of_snapshot(const std::string& directory, const std::string& name) {
  return without_trailing_slashes(directory) / kSnapshotsName / name;
}

Result<std::string> create_snapshot(const MountedDirectory& directory, const std::string& name, uint64_t lock_ms) {
  if (Result<void> able = check_can_lock(directory, lock_ms); !able) return able.error();
  if (name.empty()) return create_unnamed_snapshot(directory, lock_ms);
  if (Result<void> done = directory.apply(SnapshotOp{.name = name, .lock_ms = lock_ms}); !done) return done.error();
  return name;
}

Result<void> delete_snapshot(const MountedDirectory& directory, const std::string& name) {
  Result<void> done = directory.apply(SnapshotOp{.name = name, .remove = true});
  if (done) return done;
  return done.code() == ErrorCode::kNotFound ? no_such_snapshot(name) : done.error().in(name);
}

Result<std::vector<Difference>> diff_snapshots(const MountedDirectory& directory, const std::string& path,
                                               const std::string& older, const std::string& newer) {
  Result<TreeInfoReply> info = directory.settings_and_snapshots();
  if (!info) return info.error();
  std::vector<uint64_t> epochs;
  for (const std::string& name : {older, newer}) {
    if (name.empty()) continue;
    const auto snapshot = std::ranges::find(info->snapshots, name, &SnapshotInfo::name);
    if (snapshot == info->snapshots.end()) return no_such_snapshot(name);
    epochs.push_back(snapshot->epoch);
  }
  const Result<std::optional<ChangedInodes>> changes =
      epochs.size() == 2 ? ask_changes(directory, epochs[0], epochs[1]) : std::nullopt;
  if (!changes) return changes.error();
  return compare_trees(path_of_snapshot(path, older), newer.empty() ? path : path_of_snapshot(path, newer), *changes,
                       directory.progress());
}

// Whatever fails stays counted as hidden. Beyond the mount's root, the path leads through unrelated directories.
OuterSnapshots find_outer_snapshots(const MountedDirectory& directory, const std::string& path,
                                    const TreeInfoReply& info) {
  OuterSnapshots outer{.directories = {}, .hidden = info.above.value_or(SnapshotsAbove())};
  std::error_code ignored;
  const std::filesystem::path inner = std::filesystem::canonical(path, ignored);
  const Result<int> mount = mount_id_of(directory.descriptor(), path);
  if (!mount) return outer;
  for (std::filesystem::path above = inner; above.has_relative_path() && outer.hidden != SnapshotsAbove{};) {
    above = above.parent_path();
    const Result<MountedDirectory> opened = MountedDirectory::open(above, directory.progress());
    if (!opened) continue;
    if (mount_id_of(opened->descriptor(), above).value_or(-1) != *mount) break;
    Result<TreeInfoReply> found = opened->settings_and_snapshots();
    if (!found || (found->snapshots.empty() && found->schedule.every_ms == 0)) continue;
    outer.hidden.snapshots -= std::min(outer.hidden.snapshots, static_cast<uint32_t>(found->snapshots.size()));
    if (found->schedule.every_ms != 0 && outer.hidden.schedules > 0) --outer.hidden.schedules;
    outer.directories.push_back({above, inner.lexically_relative(above), std::move(*found)});
  }
  return outer;
}

Result<Schedule> change_schedule(const MountedDirectory& directory, const ScheduleChanges& changes) {
  Result<TreeInfoReply> settings = directory.settings();
  if (!settings) return settings.error();
  Schedule schedule = changes.off ? Schedule{} : settings->schedule;
  schedule.every_ms = changes.every_ms.value_or(schedule.every_ms);
  schedule.keep = changes.keep.value_or(schedule.keep);
  schedule.by_admin = true;  // the masters clear it for other users
  schedule.lock_ms = changes.lock_ms.value_or(schedule.lock_ms);
  if (Result<void> able = check_can_lock(directory, changes.lock_ms.value_or(0)); !able) return able.error();
  if ((changes.keep || changes.lock_ms) && schedule.every_ms == 0)
    return Error(ErrorCode::kInvalid, "it has no schedule yet: add --every");
  if (changes.off || changes.every_ms || changes.keep || changes.lock_ms) {
    if (Result<void> done = directory.apply(SetTreeOp{.schedule = schedule}); !done) return done.error();
  }
  return schedule;
}

Result<void> allow_owner_snapshots(const MountedDirectory& directory, bool allowed) {
  return directory.apply(SetTreeOp{.owner_snapshots = allowed});
}

}  // namespace cairn
