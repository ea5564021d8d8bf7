#include "common/runtime/written_output.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <unistd.h>

#include "common/runtime/owned_file.h"

namespace cairn {

Result<void> sync_output(int fd, const std::string& name) {
  // EINVAL means that this kind of file cannot be synced.
  if (::fsync(fd) != 0) return errno == EINVAL ? Result<void>() : errno_error("syncing " + name);
  // The shell may have opened the file, in a directory that this process cannot read.
  std::error_code unknown;
  const std::filesystem::path path = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd), unknown);
  const OwnedFile directory(::open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory && ::fsync(directory.fd()) != 0 && errno != EINVAL)
    return errno_error("syncing the directory of " + name);
  return {};
}

bool close_standard_output(const char* program) {
  // A program that prints nothing may run without a standard output.
  const bool closed = std::fflush(stdout) == 0 && (::close(STDOUT_FILENO) == 0 || errno == EBADF);
  if (closed && std::ferror(stdout) == 0) return true;
  (void)std::fprintf(stderr, "%s: standard output is incomplete (%s): check whether its disk is full\n", program,
                     closed ? "a write has failed" : std::strerror(errno));
  return false;
}

}  // namespace cairn
