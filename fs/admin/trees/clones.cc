#include "fs/admin/trees/clones.h"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <vector>

#include "common/base/units.h"
#include "common/runtime/owned_file.h"
#include "fs/admin/files/inode_number.h"
#include "fs/admin/files/mounted_file.h"
#include "fs/admin/mounts/mount_tools.h"
#include "fs/admin/trees/mounted_directory.h"
#include "fs/admin/trees/short_name.h"
#include "fs/fuse/tree_ioctl.h"

namespace cairn {

namespace {

constexpr int kAttempts = 5;  // if the file changes meanwhile
constexpr size_t kAtOnceBytes = size_t{1} << 40;

// The new file under a temporary name. The destructor deletes it unless finish() has renamed it. If this process is
// killed, a child process deletes the file.
class Unfinished {
 public:
  explicit Unfinished(const std::filesystem::path& to)
      : path_(to.parent_path() /
              ("." + short_name(to.filename().string(), 200) + ".clone-" + std::to_string(::getpid()))) {
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) return;
    watcher_ = ::fork();
    if (watcher_ == 0) {
      ::setsid();  // ignore Ctrl-C
      ::close(ends[1]);
      char nothing = 0;
      while (::read(ends[0], &nothing, 1) < 0 && errno == EINTR) {
      }
      ::unlink(path_.c_str());
      ::_exit(0);
    }
    ::close(ends[0]);
    alive_ = ends[1];
  }
  ~Unfinished() {
    if (!done_) ::unlink(path_.c_str());
    if (alive_ >= 0) ::close(alive_);
    if (watcher_ > 0) ::waitpid(watcher_, nullptr, 0);
  }
  Unfinished(const Unfinished&) = delete;
  Unfinished& operator=(const Unfinished&) = delete;
  const std::string& path() const { return path_; }

  Result<void> finish(const std::string& name, bool replace) {
    unsigned flags = replace ? 0 : RENAME_NOREPLACE;
    if (::renameat2(AT_FDCWD, path_.c_str(), AT_FDCWD, name.c_str(), flags) != 0) return errno_error(name);
    done_ = true;
    return {};
  }

 private:
  std::string path_;
  bool done_ = false;
  int alive_ = -1;  // closed when this process ends for any reason
  pid_t watcher_ = -1;
};

bool same_content(const struct stat& a, const struct stat& b) {
  return a.st_size == b.st_size && a.st_mtim.tv_sec == b.st_mtim.tv_sec && a.st_mtim.tv_nsec == b.st_mtim.tv_nsec;
}

// Finds the next chunk with data: a hole can be far larger than what one call copies.
off_t next_data(int fd, off_t from, off_t size) {
  off_t data = ::lseek(fd, from, SEEK_DATA);
  if (data < 0) return errno == ENXIO ? size : from;
  return std::clamp(data - data % static_cast<off_t>(kChunkSizeBytes), from, size);
}

// Copies the content of one moment: starts again if the file changed, unless one call has shared all of it.
Result<void> clone_content(int from, int to) {
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    struct stat before{}, after{};
    if (::fstat(from, &before) != 0) return errno_error("the file");
    if (::ftruncate(to, 0) != 0) return errno_error("the new file");
    off_t read = 0;
    int calls = 0;
    while (read < before.st_size) {
      if (calls++ > 0) read = next_data(from, read, before.st_size);
      if (read == before.st_size) {  // only a hole is left
        if (::ftruncate(to, read) != 0) return errno_error("the new file");
        break;
      }
      off_t written = read;
      size_t left = static_cast<size_t>(before.st_size - read);
      ssize_t copied = ::copy_file_range(from, &read, to, &written, std::min(kAtOnceBytes, left), 0);
      if (copied < 0 && errno != EINTR) return errno_error("the new file");
      if (copied == 0) break;  // the file was truncated
    }
    if (::fstat(from, &after) != 0) return errno_error("the file");
    // If the mount cannot share a file's chunks, the kernel silently reads and writes them.
    const bool shared = calls == 1 && ::ioctl(to, kWasSharedIoctl) == 0;
    const bool atomic = calls == 0 || (shared && read == after.st_size);
    if (read == before.st_size && (atomic || same_content(before, after))) return {};
  }
  return Error(ErrorCode::kBusy, "the file keeps changing: stop its writer, or clone its directory with -r");
}

}  // namespace

Result<void> clone_attributes(int from, int to) {
  struct stat st{};
  if (::fstat(from, &st) != 0) return errno_error("the file");
  // Ordinary users may not set the owner, but often the group, for which the mode is meant.
  const bool has_group = ::fchown(to, st.st_uid, st.st_gid) == 0 ||
                         (errno == EPERM && ::fchown(to, static_cast<uid_t>(-1), st.st_gid) == 0);
  if (!has_group && errno != EPERM) return errno_error("the owner");
  struct stat made{};
  if (::fstat(to, &made) != 0) return errno_error("the new file");
  // Otherwise the default ACL of the directory would limit the mode.
  if (::fremovexattr(to, "system.posix_acl_access") != 0 && errno != ENODATA && errno != EOPNOTSUPP)
    return errno_error("the inherited ACL");
  std::vector<char> names(64 << 10);
  ssize_t bytes = ::flistxattr(from, names.data(), names.size());
  if (bytes < 0 && errno != EOPNOTSUPP) return errno_error("the file's attributes");
  for (ssize_t at = 0; at < bytes;) {
    std::string name(names.data() + at);
    at += static_cast<ssize_t>(name.size()) + 1;
    std::vector<char> value(64 << 10);
    ssize_t size = ::fgetxattr(from, name.c_str(), value.data(), value.size());
    if (size < 0 && errno == ENODATA) continue;  // removed meanwhile
    if (size < 0) return errno_error("attribute " + name);
    bool given = ::fsetxattr(to, name.c_str(), value.data(), static_cast<size_t>(size), 0) == 0;
    if (!given && errno != EPERM && errno != EOPNOTSUPP) return errno_error("attribute " + name);
  }
  // The mode comes last: it may forbid the caller to set attributes.
  bool owned = made.st_uid == st.st_uid && made.st_gid == st.st_gid;
  if (::fchmod(to, st.st_mode & (owned ? 07777 : 0777)) != 0) return errno_error("the mode");
  return {};
}

Result<void> clone_times(int from, int to) {
  struct stat st{};
  if (::fstat(from, &st) != 0) return errno_error("the file");
  const timespec times[2] = {st.st_atim, st.st_mtim};
  if (::futimens(to, times) != 0) return errno_error("the times");
  return {};
}

Result<void> check_same_mount(const std::string& from, const std::string& to) {
  Result<KernelMount> from_mount = mount_of(from), to_mount = mount_of(to);
  if (!from_mount) return from_mount.error();
  if (!to_mount) return to_mount.error();
  if (from_mount->device_number != to_mount->device_number)
    return Error(ErrorCode::kCrossDevice, "both files must be on the same mount: " + to + " is on " +
                                              to_mount->mountpoint + ", not on " + from_mount->mountpoint);
  return {};
}

Result<void> clone_file(const FileClone& arguments) {
  if (Result<void> same = check_same_mount(arguments.file, arguments.to); !same) return same;
  struct stat st{}, there{};
  if (::stat(arguments.file.c_str(), &st) != 0) return errno_error(arguments.file);
  if (S_ISDIR(st.st_mode))
    return Error(ErrorCode::kIsDirectory, arguments.file + " is a directory: use 'cairn clone -r'");
  if (!S_ISREG(st.st_mode)) return Error(ErrorCode::kInvalid, arguments.file + " is not a regular file");
  bool exists = ::lstat(arguments.to.c_str(), &there) == 0;
  if (exists && there.st_dev == st.st_dev && there.st_ino == st.st_ino)
    return Error(ErrorCode::kInvalid, arguments.file + " and " + arguments.to + " are the same file");
  if (exists && S_ISDIR(there.st_mode))
    return Error(ErrorCode::kIsDirectory, arguments.to + " is a directory: add the name of the new file");
  if (exists && !arguments.force)
    return Error(ErrorCode::kExists, arguments.to + " exists already; --force replaces it");
  OwnedFile from(::open(arguments.file.c_str(), O_RDONLY | O_CLOEXEC));
  if (!from) return errno_error(arguments.file);
  Unfinished made{std::filesystem::path(arguments.to)};
  OwnedFile to(::open(made.path().c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!to) return errno_error(made.path());
  Result<void> done = clone_content(from.fd(), to.fd());
  if (done) done = clone_attributes(from.fd(), to.fd());
  if (done && arguments.keep_times) done = clone_times(from.fd(), to.fd());
  if (done && ::fsync(to.fd()) != 0) done = errno_error(arguments.to);
  if (done) done = made.finish(arguments.to, arguments.force);
  return done;
}

Result<void> clone_tree(const std::string& directory, const std::string& to, const ShowProgress& progress) {
  if (Result<void> same = check_same_mount(directory, to); !same) return same;
  struct stat source{}, there{};
  if (::stat(directory.c_str(), &source) != 0) return errno_error(directory);
  const std::filesystem::path path = without_trailing_slashes(to);
  if (::lstat(path.c_str(), &there) == 0)
    return Error(ErrorCode::kExists, to + " exists already: choose a new name for the copy");
  Result<MountedDirectory> parent = MountedDirectory::open(path.has_parent_path() ? path.parent_path() : ".", progress);
  if (!parent) return parent.error();
  report_changes(directory);
  return parent->apply(
      CloneTreeOp{.name = path.filename(), .source = inode_number(directory, source.st_ino, Symlink::kFollow)});
}

}  // namespace cairn
