#include "fs/admin/trees/snapshot_restore.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <vector>

#include "common/namespace/snapshot_inodes.h"
#include "fs/admin/files/inode_number.h"
#include "fs/admin/mounts/mount_tools.h"
#include "fs/admin/trees/carried_settings.h"
#include "fs/admin/trees/clones.h"
#include "fs/admin/trees/mount_borders.h"
#include "fs/admin/trees/mounted_directory.h"
#include "fs/admin/trees/short_name.h"

namespace cairn {

namespace {

constexpr size_t kStemBytesMax = NAME_MAX - 12;  // leaves space for a number
constexpr auto kSameOwner = static_cast<uid_t>(-1);  // a user may set the group, but not the owner
constexpr char kRollbackLock[] = ".restoring.lock";
constexpr char kNewcomers[] = "created-during-rollback";

bool name_is_taken(const std::filesystem::path& name) {
  struct stat st{};
  return ::lstat(name.c_str(), &st) == 0;
}

bool is_in_snapshot(const std::filesystem::path& name) {
  struct stat st{};
  return ::lstat(name.c_str(), &st) == 0 && in_snapshot(inode_number(name, st.st_ino, Symlink::kItself));
}

// False for a symbolic link to one.
bool is_real_directory(const std::filesystem::path& name) {
  std::error_code ignored;
  return std::filesystem::is_directory(std::filesystem::symlink_status(name, ignored));
}

// `stem`, or `stem` with a number: a name that none of the directories has.
std::string unused_name(const std::string& stem, std::initializer_list<std::filesystem::path> directories) {
  for (int number = 1;; ++number) {
    const std::string name = short_name(stem, kStemBytesMax) + (number == 1 ? "" : fmt::format("-{}", number));
    if (std::ranges::none_of(directories,
                             [&](const std::filesystem::path& directory) { return name_is_taken(directory / name); }))
      return name;
  }
}

std::filesystem::path sibling_for_previous(const std::filesystem::path& live, const std::string& snapshot) {
  const std::string stem = short_name(live.filename().string(), kStemBytesMax / 2) + kPreviousStem + snapshot;
  return live.parent_path() / unused_name(stem, {live.parent_path()});
}

// Copies the extended attributes that the caller may set, without opening either path.
Result<void> clone_xattrs_by_path(const std::filesystem::path& source, const std::filesystem::path& to) {
  std::vector<char> names(XATTR_LIST_MAX), value(XATTR_SIZE_MAX);
  const ssize_t bytes = ::llistxattr(source.c_str(), names.data(), names.size());
  for (ssize_t at = 0; at < bytes; at += static_cast<ssize_t>(std::string_view(names.data() + at).size()) + 1) {
    const char* name = names.data() + at;
    const ssize_t size = ::lgetxattr(source.c_str(), name, value.data(), value.size());
    if (size < 0 || ::lsetxattr(to.c_str(), name, value.data(), static_cast<size_t>(size), 0) == 0) continue;
    if (errno != EPERM && errno != EOPNOTSUPP) return errno_error(fmt::format("attribute {} of {}", name, to.string()));
  }
  return {};
}

// Sets errno if it fails. Before glibc 2.32, fchmodat(2) refuses AT_SYMLINK_NOFOLLOW.
bool change_mode_without_following(const std::filesystem::path& path, mode_t mode) {
  const OwnedFile file(::open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  struct stat found{};
  if (!file || ::fstat(file.fd(), &found) != 0) return false;
  errno = ELOOP;
  return !S_ISLNK(found.st_mode) && ::chmod(("/proc/self/fd/" + std::to_string(file.fd())).c_str(), mode) == 0;
}

// Copies a symbolic link, FIFO, socket or device.
Result<void> clone_special(const std::filesystem::path& source, const struct stat& st,
                           const std::filesystem::path& to) {
  const bool is_link = S_ISLNK(st.st_mode);
  std::error_code failed;
  if (is_link) std::filesystem::copy_symlink(source, to, failed);
  if (failed) return errno_error(to.string(), failed);
  if (!is_link && ::mknod(to.c_str(), st.st_mode & S_IFMT, st.st_rdev) != 0) return errno_error(to.string());
  for (const uid_t owner : {kSameOwner, st.st_uid}) {
    if (::lchown(to.c_str(), owner, st.st_gid) != 0 && errno != EPERM) return errno_error(to.string());
  }
  ::lremovexattr(to.c_str(), "system.posix_acl_access");  // if the directory has a default ACL
  if (Result<void> copied = clone_xattrs_by_path(source, to); !copied) return copied;
  if (!is_link && !change_mode_without_following(to, st.st_mode & ACCESSPERMS)) return errno_error(to.string());
  const timespec times[2] = {st.st_atim, st.st_mtim};
  if (::utimensat(AT_FDCWD, to.c_str(), times, AT_SYMLINK_NOFOLLOW) != 0) return errno_error(to.string());
  return {};
}

Result<void> clone_anything(const std::filesystem::path& source, const std::filesystem::path& to,
                            const ShowProgress& progress) {
  struct stat st{};
  if (::lstat(source.c_str(), &st) != 0) return errno_error(source.string());
  if (name_is_taken(to)) return Error(ErrorCode::kExists, to.string() + " exists already: choose a new name");
  if (S_ISDIR(st.st_mode)) return clone_tree(source, to, progress);
  if (!S_ISREG(st.st_mode)) return clone_special(source, st, to);
  return clone_file({.file = source, .to = to, .keep_times = true});
}

// A directory can only move if its user may write it, so a read-only one is writable meanwhile.
Result<void> move_entry(int from, int to, const std::string& name) {
  if (::renameat2(from, name.c_str(), to, name.c_str(), RENAME_NOREPLACE) == 0) return {};
  const Error refused = errno_error("moving " + name);
  struct stat st{};
  if (refused.code != ErrorCode::kAccess || ::fstatat(from, name.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0 ||
      !S_ISDIR(st.st_mode) || st.st_uid != ::geteuid() || ::fchmodat(from, name.c_str(), st.st_mode | S_IWUSR, 0) != 0)
    return refused;
  const bool moved = ::renameat2(from, name.c_str(), to, name.c_str(), RENAME_NOREPLACE) == 0;
  ::fchmodat(moved ? to : from, name.c_str(), st.st_mode, 0);
  return moved ? Result<void>() : refused;
}

// Fails if move_entry() would be refused for an entry of the directory, or of its clone. This must be known before the
// clone exists: a user who cannot move a directory cannot delete its content either.
Result<void> check_movable(int directory, const std::filesystem::path& path) {
  Result<std::vector<std::string>> names = names_in(directory, path);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    struct statx st{};
    if (::statx(directory, name.c_str(), AT_SYMLINK_NOFOLLOW, STATX_TYPE | STATX_UID, &st) != 0) continue;
    if (S_ISDIR(st.stx_mode) && st.stx_uid != ::geteuid() &&
        ::faccessat(directory, name.c_str(), W_OK, AT_EACCESS) != 0 && errno == EACCES) {
      return Error(ErrorCode::kAccess,
                   (path / name).string() +
                       " belongs to another user, and you may not move it: ask root, or restore single entries");
    }
  }
  return {};
}

// The restored directory would lack the protection, and its clients would go on working in the previous content.
Result<void> check_replaceable(const CarriedSettings& settings) {
  if (settings.irreplaceable().empty()) return {};
  return Error(ErrorCode::kBusy,
               fmt::format("the lists of changes, exports, claims or mirrors of {} would move aside with the previous "
                           "content: restore such directories and the entries beside them one by one, or add --force",
                           fmt::join(settings.irreplaceable(), ", ")));
}

// Moves all of the names, or tries to leave all of them. Names that `to` already has are exchanged at the end.
Result<void> move_entries(int from, int to, const std::vector<std::string>& names) {
  std::vector<std::string> taken;
  for (size_t i = 0; i < names.size(); ++i) {
    Result<void> moved = move_entry(from, to, names[i]);
    if (moved.failed_with(ErrorCode::kExists)) {
      taken.push_back(names[i]);
    } else if (!moved && moved.code() != ErrorCode::kNotFound) {
      while (i > 0)
        (void)move_entry(to, from, names[--i]);
      return moved;
    }
  }
  for (const std::string& name : taken) {
    if (::renameat2(from, name.c_str(), to, name.c_str(), RENAME_EXCHANGE) == 0) continue;
    if (Result<void> moved = move_entry(from, to, name); !moved) return moved;  // the name may be free again
  }
  return {};
}

// Gives the directory `to` exactly the attributes of `from`, as far as the caller may.
Result<void> replace_attributes(int from, int to) {
  std::vector<char> names(XATTR_LIST_MAX);
  const ssize_t bytes = ::flistxattr(to, names.data(), names.size());
  for (ssize_t at = 0; at < bytes; at += static_cast<ssize_t>(std::string_view(names.data() + at).size()) + 1) {
    const char* name = names.data() + at;
    if (::fgetxattr(from, name, nullptr, 0) < 0 && errno == ENODATA) ::fremovexattr(to, name);
  }
  return clone_attributes(from, to);
}

Result<OwnedFile> open_below(int parent, const std::string& name) {
  OwnedFile directory(::openat(parent, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!directory) return errno_error(name);
  return directory;
}

// Removes a file or an empty directory that the rollback has created, also from the trash.
Result<void> remove_for_good(const MountedDirectory& live, const std::string& name) {
  struct stat st{};
  if (::fstatat(live.descriptor(), name.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0 ||
      ::unlinkat(live.descriptor(), name.c_str(), S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0) != 0)
    return errno_error(name);
  (void)live.apply(PurgeTrashOp{.inodes = {InodeId(st.st_ino)}});
  return {};
}

// Two rollbacks would move each other's entries. The lock needs a file: those of directories do not reach other mounts.
// Its holder removes the file before closing it.
Result<OwnedFile> lock_for_rollback(int live) {
  OwnedFile lock(::openat(live, kRollbackLock, O_RDONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0644));
  if (!lock) return errno_error(kRollbackLock);
  const bool locked = ::flock(lock.fd(), LOCK_EX | LOCK_NB) == 0;
  struct stat st{};
  if (locked ? ::fstat(lock.fd(), &st) != 0 : errno != EWOULDBLOCK) return errno_error(kRollbackLock);
  if (locked && st.st_nlink > 0) return lock;
  return Error(ErrorCode::kBusy, "another command is rolling the directory back: wait until it has ended");
}

// Moves the entries of `live` into its subdirectory `previous`, except for those of the rollback.
Result<void> set_entries_aside(int live, const std::string& clone, const std::string& previous) {
  Result<std::vector<std::string>> names = names_in(live, ".");
  if (!names) return names.error();
  std::erase_if(*names, [&](const auto& name) { return name == clone || name == previous || name == kRollbackLock; });
  Result<OwnedFile> aside = open_below(live, previous);
  return aside ? move_entries(live, aside->fd(), *names) : aside.error();
}

// Moves the entries of the subdirectory `clone` up into `live`. If running programs have created some of these names
// again, their entries end up in `clone`.
Result<void> move_clone_up(const MountedDirectory& live, const MountedDirectory& clone) {
  if (::fchmod(clone.descriptor(), 0700) != 0) return errno_error("the clone");
  (void)remove_for_good(clone, kRollbackLock);  // if the snapshot was taken during a rollback
  Result<std::vector<std::string>> names = names_in(clone.descriptor(), "the clone");
  return names ? move_entries(clone.descriptor(), live.descriptor(), *names) : names.error();
}

// Whether the directory has its own export, claim or mirror. False if the user may not ask its parent.
bool is_protected(const std::filesystem::path& directory) {
  const Result<MountedDirectory> parent = MountedDirectory::open(directory.parent_path(), nullptr);
  const Result<TreeInfoReply> found = parent ? parent->subtrees() : parent.error();
  return found && std::ranges::any_of(found->subtrees, [&](const Subtree& subtree) {
           return subtree.settings.directory && subtree.path == directory.filename().string();
         });
}

// `live` is the path of `directory`. The caller holds its lock.
Result<SnapshotRestored> replace_entries(const MountedDirectory& directory, const std::filesystem::path& live,
                                         const std::filesystem::path& source, const std::string& snapshot,
                                         const CarriedSettings& settings) {
  const int fd = directory.descriptor();
  const std::string clone = unused_name(kCloneStem + snapshot, {live, source});
  const std::string previous = unused_name(kPreviousStem + snapshot, {live, source});
  // `previous` gets its name and its owner first: both need quota, which the clone may exceed.
  if (::mkdirat(fd, previous.c_str(), 0700) != 0) return errno_error(previous);
  const Result<MountedDirectory> aside = directory.below(previous);
  Result<void> done = aside ? replace_attributes(fd, aside->descriptor()) : aside.error();
  if (done) done = clone_tree(source, live / clone, directory.progress());
  const Result<MountedDirectory> cloned = done ? directory.below(clone) : done.error();
  // The settings come first, so that no directory is ever in its place without them.
  done = cloned ? settings.apply_to(*cloned) : Result<void>(cloned.error());
  if (done) done = set_entries_aside(fd, clone, previous);
  if (done) done = move_clone_up(directory, *cloned);
  if (!done) {
    std::string text = done.error().context;
    if (name_is_taken(live / clone)) text += "; the snapshot's content is in " + (live / clone).string();
    if (!remove_for_good(directory, previous)) text += "; previous entries are in " + (live / previous).string();
    return Error(done.code(), text);
  }

  SnapshotRestored restored{.path = live};
  const bool has_newcomers = !remove_for_good(directory, clone);
  if (!has_newcomers && remove_for_good(directory, previous)) return restored;  // the directory was empty
  restored.stayed = settings.leave(*aside);
  if (has_newcomers) {
    const std::string name = unused_name(kNewcomers, {live / previous});
    if (::renameat2(fd, clone.c_str(), aside->descriptor(), name.c_str(), RENAME_NOREPLACE) != 0)
      return errno_error((live / clone).string());
    restored.stayed.push_back(name + ": programs still use the directory, so stop them and roll back again");
  }
  for (const std::string& path : settings.irreplaceable())
    restored.stayed.push_back("the export, claim or mirror of " + path + ", which no longer covers the original path");
  // The masters do not know which directory a mount shows.
  if (struct stat st{}; ::fstat(aside->descriptor(), &st) == 0 && st.st_nlink > 2)
    restored.stayed.emplace_back(
        "any mounts of its subdirectories, as with --subdir or in containers: mount them again");
  // This fails at the root of a mount or of an account, or without permission. The entries then stay inside.
  const std::filesystem::path sibling = sibling_for_previous(live, snapshot);
  const bool moved =
      !is_protected(live) && ::renameat2(fd, previous.c_str(), AT_FDCWD, sibling.c_str(), RENAME_NOREPLACE) == 0;
  restored.previous = moved ? sibling : live / previous;
  return restored;
}

Result<SnapshotRestored> restore_directory_in_place(const std::filesystem::path& source,
                                                    const std::filesystem::path& live, const std::string& snapshot,
                                                    bool force, const ShowProgress& progress) {
  Result<MountedDirectory> from = MountedDirectory::open(source, progress),
                           directory = MountedDirectory::open(live, progress);
  if (!from) return from.error();
  if (!directory) return directory.error();
  const int fd = directory->descriptor();
  Result<CarriedSettings> settings = CarriedSettings::read(*directory, *from);
  if (!settings) return settings.error();
  Result<void> done = check_movable(fd, live);
  if (done) done = check_movable(from->descriptor(), source);
  if (done && !force) done = check_replaceable(*settings);
  if (!done) return done.error();

  const Result<OwnedFile> lock = lock_for_rollback(fd);
  if (!lock) return lock.error().in(live.string());
  Result<SnapshotRestored> restored = replace_entries(*directory, live, source, snapshot, *settings);
  done = remove_for_good(*directory, kRollbackLock);
  if (!restored) return restored;
  if (done) done = replace_attributes(from->descriptor(), fd);
  if (done) done = clone_times(from->descriptor(), fd);
  if (done && ::fsync(fd) != 0) done = errno_error(live.string());
  if (!done) return done.error().in("the entries are restored, but not the attributes of " + live.string());
  return restored;
}

// Whether a directory below this one has a list of changes, an export, a claim or a mirror. False if the user may not
// ask.
bool has_protected_subdirectory(const std::filesystem::path& path) {
  const Result<MountedDirectory> directory = MountedDirectory::open(path, nullptr);
  const Result<TreeInfoReply> found = directory ? directory->subtrees() : directory.error();
  const auto is_marked = [](const Subtree& subtree) { return subtree.settings.directory != InodeId(); };
  return found && std::ranges::any_of(found->subtrees, is_marked);
}

Result<SnapshotRestored> restore_by_exchange(const std::filesystem::path& source, const std::filesystem::path& live,
                                             const std::string& snapshot, bool force, const ShowProgress& progress) {
  if (!force && is_real_directory(live) && (is_protected(live) || has_protected_subdirectory(live))) {
    return Error(ErrorCode::kBusy, live.string() +
                                       " is now a directory, and would move aside with its lists of changes, "
                                       "exports, claims or mirrors: add a path for the copy, or --force");
  }
  const std::filesystem::path other = sibling_for_previous(live, snapshot);
  if (Result<void> cloned = clone_anything(source, other, progress); !cloned) return cloned.error();
  if (::renameat2(AT_FDCWD, other.c_str(), AT_FDCWD, live.c_str(), RENAME_EXCHANGE) != 0)
    return errno_error(
        fmt::format("the snapshot's version is in {}, but cannot replace {}", other.string(), live.string()));
  return SnapshotRestored{.path = live, .previous = other};
}

// The live directories above the restored path must be real ones: a symbolic link could lead anywhere.
Result<void> check_live_parents(const SnapshotPath& place) {
  std::filesystem::path parent = place.directory;
  for (const std::filesystem::path& name : place.below.parent_path()) {
    parent /= name;
    if (!is_real_directory(parent)) {
      return Error(ErrorCode::kNotFound,
                   parent.string() + " is no longer a directory: restore it as a whole, or add a path for the copy");
    }
  }
  return {};
}

}  // namespace

Result<SnapshotPath> find_snapshot_path(const std::string& text) {
  if (Result<KernelMount> mount = mount_of(text); !mount) return mount.error();
  // A symbolic link in a snapshot stands for itself. Others are followed.
  const std::filesystem::path typed = without_trailing_slashes(text);
  std::error_code failed;
  const bool link = std::filesystem::is_symlink(typed, failed) && is_in_snapshot(typed);
  std::filesystem::path rest =
      link ? std::filesystem::canonical(std::filesystem::absolute(typed, failed).parent_path(), failed) /
                 typed.filename()
           : std::filesystem::canonical(typed, failed);
  if (failed) return errno_error(text, failed);
  std::vector<std::filesystem::path> names;  // from the last one up to ".snapshots"
  for (; rest.has_relative_path() && is_in_snapshot(rest); rest = rest.parent_path())
    names.push_back(rest.filename());
  if (names.size() < 2 || names.back() != kSnapshotsName)
    return Error(ErrorCode::kInvalid, text + " is not in a snapshot: use DIRECTORY/.snapshots/NAME");
  SnapshotPath place{.directory = rest, .name = names[names.size() - 2], .below = {}};
  for (auto name = names.rbegin() + 2; name != names.rend(); ++name)
    place.below /= *name;
  return place;
}

Result<SnapshotRestored> restore_snapshot(const std::string& typed, const std::string& to, bool force,
                                          const ShowProgress& progress) {
  Result<SnapshotPath> place = find_snapshot_path(typed);
  if (!place) return place.error();
  const std::filesystem::path source =
      without_trailing_slashes(place->directory / kSnapshotsName / place->name / place->below);
  const std::filesystem::path target =
      without_trailing_slashes(to.empty() ? place->directory / place->below : std::filesystem::path(to));
  if (Result<void> checked = to.empty() ? check_live_parents(*place) : Result<void>(); !checked) return checked.error();
  if (!to.empty() || !name_is_taken(target)) {
    if (Result<void> cloned = clone_anything(source, target, progress); !cloned) return cloned.error();
    return SnapshotRestored{.path = target};
  }
  // A mounted filesystem would move aside too, and `rm -r` of the previous content would then empty it.
  if (Result<void> checked = check_no_mounts_below(target); !checked) return checked.error();
  const Result<SnapshotRestored> restored =
      is_real_directory(source) && is_real_directory(target)
          ? restore_directory_in_place(source, target, place->name, force, progress)
          : restore_by_exchange(source, target, place->name, force, progress);
  if (!restored.failed_with(ErrorCode::kQuota)) return restored;
  return Error(restored.code(), restored.error().context +
                                    "; a restore keeps the previous content: raise the limit, and run this again");
}

}  // namespace cairn
