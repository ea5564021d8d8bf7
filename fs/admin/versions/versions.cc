#include "fs/admin/versions/versions.h"

#include <algorithm>
#include <fcntl.h>
#include <map>
#include <memory>
#include <sys/stat.h>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "fs/admin/files/inode_number.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/trees/mount_borders.h"
#include "fs/admin/trees/snapshots.h"

namespace cairn {

namespace {

constexpr size_t kSearchThreads = 8;  // each lookup waits for the master
constexpr uint64_t kEarlierTrashMs = uint64_t{366} * 24 * 3600 * 1000;
constexpr size_t kWiderTrashEntriesMax = 100'000;  // a larger trash is not searched for earlier directories

int64_t stamp_ns(const timespec& time) {
  return time.tv_sec * int64_t{1'000'000'000} + time.tv_nsec;
}

FileStamp stamp_of(const struct stat& st) {
  return {.modified_ns = stamp_ns(st.st_mtim),
          .changed_ns = stamp_ns(st.st_ctim),
          .size = static_cast<uint64_t>(st.st_size),
          .type = st.st_mode & S_IFMT};
}

bool lies_in_snapshot(const std::filesystem::path& directory) {
  struct stat st{};
  return ::stat(directory.c_str(), &st) == 0 && in_snapshot(inode_number(directory, st.st_ino, Symlink::kFollow));
}

struct SearchedPath {
  std::filesystem::path path;
  std::filesystem::path base;  // the path if it is a directory, otherwise the nearest directory above that exists
};

Result<SearchedPath> resolve_searched(const std::string& typed) {
  if (typed.empty()) return Error(ErrorCode::kInvalid, "the path is empty");
  std::error_code failed;
  const std::filesystem::path whole = std::filesystem::absolute(without_trailing_slashes(typed), failed);
  if (failed) return Error(ErrorCode::kNotFound, "the working directory was removed: use an absolute path");
  const std::filesystem::path parent = std::filesystem::weakly_canonical(whole.parent_path(), failed);
  if (failed) return errno_error(whole.parent_path().string(), failed);
  SearchedPath searched{.path = without_trailing_slashes((parent / whole.filename()).lexically_normal()), .base = {}};
  for (searched.base = searched.path;; searched.base = searched.base.parent_path()) {
    struct stat st{};
    const bool exists = ::lstat(searched.base.c_str(), &st) == 0;
    if (exists && S_ISDIR(st.st_mode)) break;
    if (!exists && errno != ENOENT && errno != ENOTDIR) return errno_error(searched.base.string());
  }
  if (lies_in_snapshot(searched.base))
    return Error(ErrorCode::kInvalid, "it is in a snapshot: use the file's own path, without .snapshots/NAME");
  return searched;
}

// No value: the snapshot lacks the file. kStale: there is no such snapshot.
Result<std::optional<FileStamp>> stamp_in_snapshot(const SnapshotPlace& place) {
  OwnedFile found(::open(place.snapshot.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  if (!found && errno != ENOENT && errno != ENOTDIR) return errno_error(place.snapshot.string());
  if (!found || !lies_in_snapshot(place.snapshot)) return ErrorCode::kStale;
  for (const std::filesystem::path& name : place.below) {
    OwnedFile next(::openat(found.fd(), name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    if (!next && (errno == ENOENT || errno == ENOTDIR)) return std::optional<FileStamp>();
    if (!next) return errno_error((place.snapshot / place.below).string());
    found = std::move(next);
  }
  struct stat st{};
  if (::fstat(found.fd(), &st) != 0) return errno_error((place.snapshot / place.below).string());
  return std::optional(stamp_of(st));
}

// A schedule may delete a snapshot during the search. Otherwise a file named .snapshots hides it.
Result<void> check_was_deleted(const SnapshotPlace& place) {
  const std::filesystem::path owner = place.snapshot.parent_path().parent_path();
  const Result<MountedDirectory> directory = MountedDirectory::open(owner, nullptr);
  const Result<TreeInfoReply> info = directory ? directory->settings_and_snapshots() : directory.error();
  if (!info) return info.error();
  if (std::ranges::count(info->snapshots, place.epoch, &SnapshotInfo::epoch) == 0) return {};
  return Error(ErrorCode::kIo, "the snapshot " + place.snapshot.string() +
                                   " cannot be opened: if a file or directory has the name .snapshots, rename it");
}

using Stamps = std::vector<Result<std::optional<FileStamp>>>;

// Each lookup waits for a master, so several run at once. The pool's destructor waits for them.
Task<Result<void>> stamp_all(RealWorld& world, const std::vector<SnapshotPlace>* places, Stamps* stamps) {
  const std::unique_ptr<BlockingPool> pool = world.make_pool("versions", kSearchThreads);
  for (size_t i = 0; i < places->size(); ++i)
    pool->submit([=] { (*stamps)[i] = stamp_in_snapshot((*places)[i]); }, [] {});
  co_return Result<void>();
}

Result<void> search_snapshots(std::vector<SnapshotPlace> places, Versions& versions) {
  std::ranges::sort(places, std::greater(), &SnapshotPlace::epoch);
  Stamps stamps(places.size(), std::optional<FileStamp>());
  if (const Result<void> done = run_on_loop(stamp_all, &places, &stamps); !done) return done;
  std::map<std::pair<FileStamp, uint64_t>, SnapshotVersion> found;  // directories also by their epoch
  for (size_t i = 0; i < places.size(); ++i) {
    Result<void> searched = stamps[i] ? Result<void>() : stamps[i].error();
    if (searched.failed_with(ErrorCode::kStale)) searched = check_was_deleted(places[i]);
    if (!searched && searched.code() != ErrorCode::kAccess) return searched;
    ++(searched ? versions.snapshots_searched : versions.snapshots_denied);
    const std::optional<FileStamp> stamp = stamps[i].value_or(std::nullopt);
    if (!stamp) continue;
    SnapshotVersion& version = found[{*stamp, stamp->type == S_IFDIR ? places[i].epoch : 0}];
    version.stamp = *stamp;
    version.places.push_back(std::move(places[i]));
  }
  for (auto& [key, version] : found)
    versions.in_snapshots.push_back(std::move(version));
  std::ranges::sort(versions.in_snapshots, {}, [](const SnapshotVersion& one) { return one.places.back().epoch; });
  return {};
}

// The trash of a directory lacks the files of an earlier one with the same path, as after `rm -r` and `git clone`. So
// this returns the parent of the highest directory that may have got its name within the trash time. An earlier
// directory may have had a longer time of its own.
std::filesystem::path wider_trash_top(const MountedDirectory& base, const std::filesystem::path& path,
                                      uint64_t trash_ms) {
  const int mount = mount_id_of(base.descriptor(), path).value_or(-1);
  std::filesystem::path top = path;
  for (std::filesystem::path inner = path; inner.has_relative_path(); inner = inner.parent_path()) {
    const Result<MountedDirectory> above = MountedDirectory::open(inner.parent_path(), nullptr);
    if (!above || mount_id_of(above->descriptor(), inner.parent_path()).value_or(-2) != mount) break;
    struct stat st{};
    if (::stat(inner.c_str(), &st) != 0) break;
    const int64_t age_ms = (wall_time_now().ns - stamp_ns(st.st_ctim)) / 1'000'000;
    if (std::cmp_less(age_ms, std::max(trash_ms, kEarlierTrashMs))) top = inner.parent_path();
  }
  return top;
}

Result<void> search_trash(const std::filesystem::path& wider, const std::filesystem::path& base,
                          const ShowProgress& progress, Versions& versions) {
  Result<TrashSelection> trash =
      select_trash({.directory = wider, .entries_max = wider == base ? SIZE_MAX : kWiderTrashEntriesMax}, progress);
  versions.trash_is_partial = !trash && wider != base;
  if (versions.trash_is_partial) trash = select_trash({.directory = base}, progress);
  if (!trash) return trash.error().in("the trash");
  versions.trash_top = trash->base_path;
  versions.sight = trash->sight;
  const std::string path = versions.path.lexically_relative(versions.trash_top);
  for (TrashEntry& entry : trash->chosen) {
    if (entry.path == path || entry.path == path + '~') versions.in_trash.push_back(std::move(entry));
  }
  return {};
}

}  // namespace

Result<Versions> find_versions(const std::string& typed, const ShowProgress& progress) {
  const Result<SearchedPath> searched = resolve_searched(typed);
  if (!searched) return searched.error();
  const Result<MountedDirectory> base = MountedDirectory::open(searched->base, progress);
  Result<TreeInfoReply> info = base ? base->settings_and_snapshots() : base.error();
  if (!info) return info.error();
  Versions versions{.path = searched->path, .trash_is_on = info->trash_ms > 0};
  if (struct stat st{}; ::lstat(versions.path.c_str(), &st) == 0) versions.current = stamp_of(st);
  Result<void> done =
      search_trash(wider_trash_top(*base, searched->base, info->trash_ms), searched->base, progress, versions);
  if (!done) return done.error();

  OuterSnapshots outer = find_outer_snapshots(*base, searched->base, *info);
  versions.snapshots_hidden = outer.hidden.snapshots;
  outer.directories.push_back({.path = searched->base, .below = {}, .info = std::move(*info)});
  std::vector<SnapshotPlace> places;
  for (const OuterSnapshots::Directory& directory : outer.directories) {
    const std::filesystem::path below = versions.path.lexically_relative(directory.path);
    for (const SnapshotInfo& snapshot : directory.info.snapshots) {
      places.push_back({.epoch = snapshot.epoch,
                        .created_ns = snapshot.created,
                        .snapshot = path_of_snapshot(directory.path, snapshot.name),
                        .below = below == "." ? "" : below});
    }
  }
  done = search_snapshots(std::move(places), versions);
  if (!done) return done.error();
  return versions;
}

std::string version_id(const SnapshotPlace& place) {
  return "s" + std::to_string(place.epoch);
}

std::string version_id(const TrashEntry& entry) {
  return "t" + std::to_string(entry.inode.value);
}

}  // namespace cairn
