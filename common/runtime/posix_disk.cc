#include "common/runtime/posix_disk.h"

#include <algorithm>
#include <array>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <list>
#include <mutex>
#include <string>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <utility>

#include "common/runtime/gather_cursor.h"
#include "common/runtime/owned_file.h"
#include "common/runtime/shortage.h"

namespace cairn {

namespace {

// Repeats a system call while signals interrupt it.
template <class F>
auto retried(F call) {
  auto result = call();
  while (result < 0 && errno == EINTR)
    result = call();
  return result;
}

// Never a shortage, because callers would repeat the sync.
Error failed_sync(const std::string& what) {
  Error error = errno_error(what);
  if (is_shortage(error)) error.code = ErrorCode::kIo;
  return error;
}

class PosixFile final : public File {
 public:
  PosixFile(OwnedFile fd, std::string path, bool direct)
      : fd_(std::move(fd)), path_(std::move(path)), direct_(direct) {}

  Result<size_t> read(uint64_t offset, std::span<std::byte> out) override {
    if (direct_ && !aligned(offset, out)) return misaligned();
    size_t got = 0;
    while (got < out.size()) {
      ssize_t n = retried(
          [&] { return ::pread(fd_.fd(), out.data() + got, out.size() - got, static_cast<off_t>(offset + got)); });
      if (n < 0) return errno_error("reading " + path_);
      if (n == 0) break;
      got += static_cast<size_t>(n);
      // If a direct read ends within a block, that is the end of the file. Reading on would be misaligned.
      if (direct_ && n % 4096 != 0) break;
    }
    return got;
  }

  Result<size_t> read_cached(uint64_t offset, std::span<std::byte> out) override {
    if (direct_ && !aligned(offset, out)) return misaligned();
    iovec vector{out.data(), out.size()};
    ssize_t n = retried([&] { return ::preadv2(fd_.fd(), &vector, 1, static_cast<off_t>(offset), RWF_NOWAIT); });
    if (n < 0) {
      if (errno == EOPNOTSUPP) return ErrorCode::kAgain;
      return errno_error("reading " + path_);
    }
    size_t got = static_cast<size_t>(n);
    if (got == out.size()) return got;
    // A short result means the end of the file, or that the rest is not in memory.
    Result<uint64_t> end = size();
    if (!end) return end.error();
    if (offset + got < *end) return ErrorCode::kAgain;
    return got;
  }

  Result<void> write(uint64_t offset, std::span<const std::byte> data) override {
    return write_gather(offset, std::span(&data, 1));
  }

  Result<void> write_gather(uint64_t offset, std::span<const std::span<const std::byte>> pieces) override {
    uint64_t end = offset;
    for (std::span<const std::byte> one : pieces) {
      if (direct_ && !aligned(end, one)) return misaligned();
      end += one.size();
    }
    for (GatherCursor rest(pieces); !rest.done();) {
      std::array<iovec, 64> vectors;
      size_t count = rest.fill(vectors);
      ssize_t n = retried(
          [&] { return ::pwritev(fd_.fd(), vectors.data(), static_cast<int>(count), static_cast<off_t>(offset)); });
      if (n < 0) return errno_error("writing " + path_);
      if (n == 0) return Error(ErrorCode::kIo, "writing " + path_ + ": nothing was written");
      offset += static_cast<uint64_t>(n);
      rest.advance(static_cast<size_t>(n));
    }
    return {};
  }

  Result<void> sync() override {
    // Never retried, not even after EINTR: a failed fdatasync may have dropped the pages.
    if (::fdatasync(fd_.fd()) != 0) return failed_sync("syncing " + path_);
    return {};
  }
  Result<void> truncate(uint64_t size) override {
    if (retried([&] { return ::ftruncate(fd_.fd(), static_cast<off_t>(size)); }) != 0) {
      return errno_error("truncating " + path_);
    }
    return {};
  }
  Result<void> allocate(uint64_t offset, uint64_t size) override {
    return fall(0, offset, size, "reserving space in ");
  }
  // Linux cuts each hint to the disk's read-ahead, and does not wait for the data.
  void fetch(uint64_t offset, uint64_t size) override {
    constexpr uint64_t kHintBytes = 128 << 10;
    if (size == 0) return;
    for (uint64_t done = 0; done < size; done += kHintBytes) {
      const auto bytes = static_cast<off_t>(std::min(kHintBytes, size - done));
      (void)::posix_fadvise(fd_.fd(), static_cast<off_t>(offset + done), bytes, POSIX_FADV_WILLNEED);
    }
    std::byte last{};
    (void)read(offset + size - 1, std::span(&last, 1));
  }
  Result<void> punch_hole(uint64_t offset, uint64_t size) override {
    return fall(FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, size, "punching a hole in ");
  }
  Result<uint64_t> size() override {
    struct stat status{};
    if (::fstat(fd_.fd(), &status) != 0) return errno_error("the size of " + path_);
    return static_cast<uint64_t>(status.st_size);
  }
  // Must not ask for the times. From Linux 6.13 on, the next write would then store a new time, which makes a small
  // synced write half as slow again.
  bool has_lost_name() override {
    struct statx named{}, own{};
    if (::statx(AT_FDCWD, path_.c_str(), 0, STATX_INO, &named) != 0) return errno == ENOENT;
    return ::statx(fd_.fd(), "", AT_EMPTY_PATH, STATX_INO, &own) == 0 && own.stx_dev_major == named.stx_dev_major &&
           own.stx_dev_minor == named.stx_dev_minor && own.stx_ino != named.stx_ino;
  }

 private:
  // Some disks accept multiples of 512. But what works on one disk must work on all.
  static bool aligned(uint64_t offset, std::span<const std::byte> memory) {
    return (offset | memory.size() | reinterpret_cast<uintptr_t>(memory.data())) % 4096 == 0;
  }
  Error misaligned() const { return Error(ErrorCode::kInvalid, "O_DIRECT out of alignment on " + path_); }

  Result<void> fall(int mode, uint64_t offset, uint64_t size, const char* doing) {
    if (size == 0) return {};
    if (retried([&] { return ::fallocate(fd_.fd(), mode, static_cast<off_t>(offset), static_cast<off_t>(size)); }) !=
        0) {
      return errno_error(doing + path_);
    }
    return {};
  }

  OwnedFile fd_;
  std::string path_;
  bool direct_;
};

struct LockedFolder {
  std::string prefix;  // its path, with a slash at the end
  dev_t device = 0;
  ino_t inode = 0;
};

class PosixFolderLock final : public FolderLock {
 public:
  PosixFolderLock(OwnedFile fd, std::shared_ptr<LockedFolder> folder)
      : fd_(std::move(fd)), folder_(std::move(folder)) {}

 private:
  OwnedFile fd_;  // closing it releases the flock
  std::shared_ptr<LockedFolder> folder_;
};

// If a disk is mounted over a locked directory, its paths lead to the files of another store, which have the same
// names. Thread-safe.
class LockedFolders {
 public:
  // The directory is watched as long as the result exists.
  std::shared_ptr<LockedFolder> add(const std::string& folder, const struct stat& status) {
    auto added = std::make_shared<LockedFolder>(LockedFolder{prefix_of(folder), status.st_dev, status.st_ino});
    const std::scoped_lock lock(mutex_);
    all_.remove_if([](const auto& one) { return one.expired(); });
    all_.push_back(added);
    return added;
  }
  // For a directory that this process has created again.
  void forget(const std::string& folder) {
    const std::scoped_lock lock(mutex_);
    all_.remove_if([prefix = prefix_of(folder)](const auto& one) {
      const std::shared_ptr<LockedFolder> held = one.lock();
      return held && held->prefix == prefix;
    });
  }
  Result<void> check(const std::string& path) {
    for (const LockedFolder& folder : above(path)) {
      struct stat now{};
      if (::stat(folder.prefix.c_str(), &now) != 0) continue;  // the caller gets this error itself
      if (now.st_dev == folder.device && now.st_ino == folder.inode) continue;
      return Error(ErrorCode::kIo,
                   folder.prefix + " was replaced while in use, or a disk was mounted or unmounted there");
    }
    return {};
  }

 private:
  static std::string prefix_of(const std::string& folder) { return folder.ends_with('/') ? folder : folder + "/"; }
  // Returns copies, because a disk that hangs must not hold the mutex.
  std::vector<LockedFolder> above(const std::string& path) {
    std::vector<LockedFolder> found;
    const std::scoped_lock lock(mutex_);
    for (const auto& one : all_) {
      const std::shared_ptr<LockedFolder> held = one.lock();
      if (held && path.starts_with(held->prefix)) found.push_back(*held);
    }
    return found;
  }

  std::mutex mutex_;
  std::list<std::weak_ptr<LockedFolder>> all_;
};

class PosixDisk final : public Disk {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) override {
    if (Result<void> same = flags.read_only ? Result<void>() : locked_.check(path); !same) return same.error();
    int mode = flags.read_only ? O_RDONLY : O_RDWR;
    if (flags.create) mode |= O_CREAT;
    if (flags.create && flags.exclusive) mode |= O_EXCL;
    if (flags.truncate) mode |= O_TRUNC;
    if (flags.direct) mode |= O_DIRECT;
    OwnedFile fd(retried([&] { return ::open(path.c_str(), mode | O_CLOEXEC, 0600); }));
    if (!fd) return errno_error("opening " + path);
    struct stat status{};
    if (::fstat(fd.fd(), &status) != 0) return errno_error("opening " + path);
    if (S_ISDIR(status.st_mode)) return Error(ErrorCode::kIsDirectory, "opening " + path);
    return std::make_unique<PosixFile>(std::move(fd), path, flags.direct);
  }

  Result<bool> exists(const std::string& path) override {
    struct stat status{};
    if (::stat(path.c_str(), &status) == 0) return true;
    if (errno == ENOENT || errno == ENOTDIR) return false;
    return errno_error("looking for " + path);
  }

  Result<uint64_t> file_size(const std::string& path) override {
    struct stat status{};
    if (::stat(path.c_str(), &status) != 0) return errno_error("the size of " + path);
    return static_cast<uint64_t>(status.st_size);
  }

  Result<std::vector<std::string>> list(const std::string& folder) override {
    std::unique_ptr<DIR, int (*)(DIR*)> dir(::opendir(folder.c_str()), ::closedir);
    if (!dir) return errno_error("listing " + folder);
    std::vector<std::string> names;
    errno = 0;
    while (dirent* entry = ::readdir(dir.get())) {
      std::string name = entry->d_name;
      if (name != "." && name != "..") names.push_back(std::move(name));
      errno = 0;
    }
    if (errno != 0) return errno_error("listing " + folder);
    std::sort(names.begin(), names.end());
    return names;
  }

  Result<void> make_folder(const std::string& path) override {
    if (Result<void> same = locked_.check(path); !same) return same;
    for (size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
      std::string part = path.substr(0, end);
      if (::mkdir(part.c_str(), 0700) == 0) {
        locked_.forget(part);
      } else {
        int failed = errno;
        struct stat status{};
        bool there = ::stat(part.c_str(), &status) == 0;
        if (there && !S_ISDIR(status.st_mode)) return Error(ErrorCode::kNotDirectory, "making " + path);
        errno = failed;
        if (!there) return errno_error("making " + path);
      }
      if (end == std::string::npos) return {};
    }
  }

  Result<void> remove(const std::string& path) override {
    if (Result<void> same = locked_.check(path); !same) return same;
    if (::unlink(path.c_str()) == 0) return {};
    if (errno == EISDIR && ::rmdir(path.c_str()) == 0) return {};
    return errno_error("removing " + path);
  }

  Result<void> remove_tree(const std::string& path) override {
    struct stat status{};
    if (::lstat(path.c_str(), &status) != 0) {
      if (errno == ENOENT) return {};
      return errno_error("removing " + path);
    }
    if (S_ISDIR(status.st_mode)) {
      Result<std::vector<std::string>> names = list(path);
      if (!names) return names.error();
      for (const std::string& name : *names) {
        Result<void> removed = remove_tree(path + "/" + name);
        if (!removed) return removed;
      }
    }
    return remove(path);
  }

  Result<void> rename(const std::string& from, const std::string& to) override {
    if (Result<void> same = locked_.check(to); !same) return same;
    if (::rename(from.c_str(), to.c_str()) != 0) return errno_error("renaming " + from + " to " + to);
    return {};
  }
  Result<void> link(const std::string& from, const std::string& to) override {
    if (Result<void> same = locked_.check(to); !same) return same;
    if (::link(from.c_str(), to.c_str()) != 0) return errno_error("linking " + from + " to " + to);
    return {};
  }

  bool is_same_file(const std::string& first, const std::string& second) override {
    struct stat one{}, other{};
    return ::stat(first.c_str(), &one) == 0 && ::stat(second.c_str(), &other) == 0 && one.st_dev == other.st_dev &&
           one.st_ino == other.st_ino;
  }

  Result<void> sync_folder(const std::string& folder) override {
    OwnedFile fd(retried([&] { return ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
    if (!fd) return errno_error("syncing the directory " + folder);
    if (::fsync(fd.fd()) != 0) return failed_sync("syncing the directory " + folder);
    return {};
  }

  Result<DiskSpace> space(const std::string& folder) override {
    struct statfs status{};
    if (retried([&] { return ::statfs(folder.c_str(), &status); }) != 0) return errno_error("the space of " + folder);
    const auto block_bytes = static_cast<uint64_t>(status.f_frsize);
    // A disk without free inodes is full. Other filesystems may report none, and still create files.
    const bool counts_inodes = status.f_type == EXT4_SUPER_MAGIC || status.f_type == XFS_SUPER_MAGIC;
    if (counts_inodes && status.f_ffree == 0) status.f_bavail = 0;
    return DiskSpace{.total_bytes = status.f_blocks * block_bytes,
                     .free_bytes = status.f_bavail * block_bytes,
                     .keeps_extents = static_cast<uint32_t>(status.f_type) == BTRFS_SUPER_MAGIC};
  }

  // Ignores errors, which may be those of any file on the filesystem. The syncs of our own files report theirs.
  void show_freed_space(const std::string& folder) override {
    const OwnedFile fd(retried([&] { return ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
    if (fd) (void)::syncfs(fd.fd());
  }

  Result<std::unique_ptr<FolderLock>> lock_folder(const std::string& folder) override {
    // Lock the directory itself, so that it needs no lock file among the data.
    OwnedFile fd(retried([&] { return ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
    if (!fd) return errno_error("locking " + folder);
    if (::flock(fd.fd(), LOCK_EX | LOCK_NB) != 0) {
      if (errno == EWOULDBLOCK) return Error(ErrorCode::kBusy, folder + " is in use by another process");
      return errno_error("locking " + folder);
    }
    struct stat status{};
    if (::fstat(fd.fd(), &status) != 0) return errno_error("locking " + folder);
    return std::make_unique<PosixFolderLock>(std::move(fd), locked_.add(folder, status));
  }

 private:
  LockedFolders locked_;
};

}  // namespace

std::unique_ptr<Disk> make_posix_disk() {
  return std::make_unique<PosixDisk>();
}

}  // namespace cairn
