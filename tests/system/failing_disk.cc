// A disk that fails on command, for disks_test.py: a filesystem with a single file `disk`, to be used by a loop device.
//
//   failing_disk IMAGE MOUNTPOINT     runs until it is unmounted
//
// While the file IMAGE.fail exists, writes and syncs fail with EIO and do not change IMAGE. While IMAGE.slow
// exists, syncs take 120 ms.
#define FUSE_USE_VERSION 314

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fcntl.h>
#include <fuse3/fuse.h>
#include <poll.h>
#include <string>
#include <sys/stat.h>
#include <unistd.h>

namespace {

constexpr const char* kDisk = "/disk";

int image = -1;
std::string fail_file;
std::string slow_file;

bool failing() {
  return ::access(fail_file.c_str(), F_OK) == 0;
}

int get_attributes(const char* path, struct stat* out, fuse_file_info*) {
  if (std::strcmp(path, kDisk) == 0) return ::fstat(image, out) == 0 ? 0 : -errno;
  if (std::strcmp(path, "/") != 0) return -ENOENT;
  *out = {};
  out->st_mode = S_IFDIR | 0700;
  out->st_nlink = 2;
  return 0;
}

// Bypass the page cache, so that writers get errors immediately.
int open_disk(const char*, fuse_file_info* file) {
  file->direct_io = 1;
  return 0;
}

int read_disk(const char*, char* out, size_t size, off_t offset, fuse_file_info*) {
  ssize_t got = ::pread(image, out, size, offset);
  return got < 0 ? -errno : static_cast<int>(got);
}

int write_disk(const char*, const char* data, size_t size, off_t offset, fuse_file_info*) {
  if (failing()) return -EIO;
  ssize_t written = ::pwrite(image, data, size, offset);
  return written < 0 ? -errno : static_cast<int>(written);
}

int sync_disk(const char*, int, fuse_file_info*) {
  if (::access(slow_file.c_str(), F_OK) == 0) ::poll(nullptr, 0, 120);
  return failing() ? -EIO : 0;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  image = ::open(argv[1], O_RDWR | O_CLOEXEC);
  if (image < 0) {
    std::perror(argv[1]);
    return 1;
  }
  fail_file = std::string(argv[1]) + ".fail";
  slow_file = std::string(argv[1]) + ".slow";
  fuse_operations operations{};
  operations.getattr = get_attributes;
  operations.open = open_disk;
  operations.read = read_disk;
  operations.write = write_disk;
  operations.fsync = sync_disk;
  char foreground[] = "-f";
  char one_thread[] = "-s";
  char* arguments[] = {argv[0], argv[2], foreground, one_thread, nullptr};
  return fuse_main(4, arguments, &operations, nullptr);
}
