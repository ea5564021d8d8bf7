#include "fs/mount/replay/replayed_calls.h"

#include <array>
#include <cerrno>
#include <cstdio>
#include <fcntl.h>
#include <linux/mount.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/fuse/kernel_mount.h"
#include "fs/mount/replay/helper_protocol.h"
#include "fs/mount/replay/watch_scan.h"

namespace cairn {
namespace {

std::string path_of_descriptor(const OwnedFile& file) {
  return "/proc/self/fd/" + std::to_string(file.fd());
}

// Another filesystem would carry the call out, so no path may lead there.
OwnedFile open_within(const OwnedFile& directory, const std::string& path, uint64_t flags) {
  open_how how{.flags = flags, .mode = 0, .resolve = RESOLVE_BENEATH | RESOLVE_NO_XDEV | RESOLVE_NO_SYMLINKS};
  return OwnedFile(static_cast<int>(::syscall(SYS_openat2, directory.fd(), path.c_str(), &how, sizeof how)));
}

Error leads_elsewhere(const std::string& mountpoint) {
  return {ErrorCode::kNotFound, mountpoint + " no longer leads to this mount"};
}

// Returns the id under which the mount knows this process.
Result<uint32_t> show_ticket(const OwnedFile& root, const std::string& ticket, const std::string& mountpoint) {
  uint32_t id = 0;
  const std::string name = std::string(kReplayTicketXattr) + ticket;
  const ssize_t bytes = ::getxattr(path_of_descriptor(root).c_str(), name.c_str(), &id, sizeof id);
  if (bytes == sizeof id && id != 0) return id;
  if (bytes < 0 && errno == ESRCH)
    return Error(ErrorCode::kNotSupported, "the mount was made in another PID namespace: unmount and mount again");
  return leads_elsewhere(mountpoint);
}

void change_name(const OwnedFile& root, const OwnedFile& directory, const ReplayCall& call) {
  using Kind = ReplayCall::Kind;
  const char* name = call.at.name.c_str();
  if (call.kind == Kind::kCreateFile) (void)::mknodat(directory.fd(), name, S_IFREG, 0);
  if (call.kind == Kind::kCreateDirectory) (void)::mkdirat(directory.fd(), name, 0);
  if (call.kind == Kind::kRemoveFile) (void)::unlinkat(directory.fd(), name, 0);
  if (call.kind == Kind::kRemoveDirectory) (void)::unlinkat(directory.fd(), name, AT_REMOVEDIR);
  if (call.kind != Kind::kMove) return;
  const OwnedFile target = open_within(root, call.to.directory, O_PATH | O_DIRECTORY);
  if (target) (void)::renameat(directory.fd(), name, target.fd(), call.to.name.c_str());
}

// While the directory is aside, getcwd() and /proc show a wrong path for everything in it.
void change_name_aside(const ReplayedCalls::Mount& mount, const OwnedFile& root, const OwnedFile& directory,
                       const ReplayCall& call) {
  const ReplayCall::Path& path = call.new_name();
  const OwnedFile parent = open_within(root, path.directory, O_PATH | O_DIRECTORY);
  if (!parent || is_directory_in_use(mount.path, mount.device_number, path.directory + '/' + path.name)) return;
  if (::mkdirat(parent.fd(), call.aside.c_str(), 0) == 0 || errno != EEXIST) return;
  change_name(root, directory, call);
  (void)open_within(parent, path.name, O_PATH | O_NOFOLLOW);
}

// To open a device or a FIFO would have effects that the mount does not see, so the type is checked first. So is
// the number: the kernel blocks execve() before it asks the mount, which therefore cannot protect another file.
void touch_inode(const OwnedFile& directory, const ReplayCall& call) {
  const OwnedFile file = open_within(directory, call.at.name.empty() ? "." : call.at.name, O_PATH | O_NOFOLLOW);
  if (!file) return;
  const std::array<timespec, 2> only_mtime{{{.tv_sec = 0, .tv_nsec = UTIME_OMIT}, {.tv_sec = 0, .tv_nsec = UTIME_NOW}}};
  struct statx found{};
  if (call.kind == ReplayCall::Kind::kAttributes) {
    (void)::setxattr(path_of_descriptor(file).c_str(), "system.cairn.replayed", "", 0, 0);
  } else if (call.kind == ReplayCall::Kind::kModify) {
    (void)::utimensat(file.fd(), "", only_mtime.data(), AT_EMPTY_PATH);
  } else if (::statx(file.fd(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO, &found) == 0 &&
             S_ISREG(found.stx_mode) && found.stx_ino == call.opens.value) {
    const OwnedFile opened(::open(path_of_descriptor(file).c_str(), O_WRONLY | O_NONBLOCK));
  }
}

}  // namespace

// Another mount may have taken the path and the device number, so the ticket is needed. A filesystem on top of this one
// may pass the ticket on, so the device number is needed, too. See also RealReplayer::find_locks().
Result<OwnedFile> ReplayedCalls::open_root(const Mount& mount) {
  OwnedFile root(::open(mount.path.c_str(), O_PATH | O_DIRECTORY));
  struct statx found{};
  if (!root || ::statx(root.fd(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &found) != 0)
    return errno_error(mount.path);
  if (device_number_of(found) != mount.device_number) return leads_elsewhere(mount.path);
  if (own_id_ == 0) {
    if (!open_within(root, ".", O_PATH) && (errno == ENOSYS || errno == EPERM))
      return Error(ErrorCode::kNotSupported, "openat2 is missing or forbidden: inotify needs Linux 5.6");
    const Result<uint32_t> id = show_ticket(root, mount.ticket + helper_protocol::kAsksForId, mount.path);
    if (!id) return id.error();
    struct flock byte{};
    byte.l_type = F_WRLCK;
    byte.l_start = *id;
    byte.l_len = 1;
    if (::fcntl(helper_protocol::kLockDescriptor, F_SETLK, &byte) != 0) return errno_error("the replayer's lock");
    own_id_ = *id;
  }
  const Result<uint32_t> id = show_ticket(root, mount.ticket, mount.path);
  if (!id) return id.error();
  if (*id != own_id_) return Error(ErrorCode::kInvalid, "the replayer's id has changed");
  return root;
}

Result<void> ReplayedCalls::make(const Mount& mount, const ReplayCall& call) {
  Result<OwnedFile> root = open_root(mount);
  if (!root) return root.error();
  OwnedFile directory = open_within(*root, call.at.directory, O_PATH | O_DIRECTORY);
  const bool is_covered = directory ? call.kind == ReplayCall::Kind::kMove &&
                                          !open_within(*root, call.to.directory, O_PATH) && errno == EXDEV
                                    : errno == EXDEV;
  if (is_covered) {  // a copy of the mount lacks the mounts below it, but is slow, and needs root
    root = OwnedFile(static_cast<int>(::syscall(SYS_open_tree, root->fd(), "", AT_EMPTY_PATH | OPEN_TREE_CLONE)));
    directory = open_within(*root, call.at.directory, O_PATH | O_DIRECTORY);
  }
  if (!directory || call.at.name.contains('/') || call.to.name.contains('/') || call.aside.contains('/')) return {};
  if (!call.aside.empty()) {
    change_name_aside(mount, *root, directory, call);
  } else if (call.kind <= ReplayCall::Kind::kMove) {
    change_name(*root, directory, call);
  } else {
    touch_inode(directory, call);
  }
  return {};
}

}  // namespace cairn
