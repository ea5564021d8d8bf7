#include "fs/mount/mount_outcome.h"

#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

namespace cairn {

namespace {
constexpr const char* kOutcomeName = "cairn-outcome";
constexpr size_t kOutcomeBytesMax = 4096;
}  // namespace

MountOutcome MountOutcome::create() {
  return MountOutcome(::memfd_create(kOutcomeName, MFD_CLOEXEC));
}

std::optional<MountOutcome> MountOutcome::of_process(pid_t process) {
  const std::string wanted = fmt::format("/memfd:{} (deleted)", kOutcomeName);
  std::error_code failed, closed;
  for (std::filesystem::directory_iterator entry(fmt::format("/proc/{}/fd", process), failed), end;
       !failed && entry != end; entry.increment(failed)) {
    if (std::filesystem::read_symlink(entry->path(), closed) != wanted) continue;
    const int fd = ::open(entry->path().c_str(), O_RDONLY | O_CLOEXEC);
    if (fd >= 0) return MountOutcome(fd);
  }
  return std::nullopt;
}

// The text is stored with its final zero, so that an empty one differs from none.
void MountOutcome::set(const std::string& unwritten) const {
  [[maybe_unused]] const ssize_t written = ::pwrite(file_.fd(), unwritten.c_str(), unwritten.size() + 1, 0);
}

std::optional<std::string> MountOutcome::get() const {
  char text[kOutcomeBytesMax + 1] = {};
  if (::pread(file_.fd(), text, kOutcomeBytesMax, 0) <= 0) return std::nullopt;
  return text;
}

}  // namespace cairn
