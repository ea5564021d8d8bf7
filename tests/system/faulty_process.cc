// A library for LD_PRELOAD that makes a mount's process fail directly after it has read a request (restart_test.py):
//
//   a name with "poison"      crashes every process
//   a name with "hang-once"   hangs one process for a minute, if the file $CAIRN_TEST_HANG exists; removes that file
//   any request               crashes a program whose file is named "broken"
#include <array>
#include <cstdlib>
#include <cstring>
#include <linux/fuse.h>
#include <poll.h>
#include <string_view>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

namespace {

bool is_broken_program() {
  std::array<char, 4096> path{};
  return ::readlink("/proc/self/exe", path.data(), path.size() - 1) > 0 &&
         std::string_view(path.data()).ends_with("/broken");
}

}  // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): those of the C library are reserved
extern "C" ssize_t readv(int fd, const iovec* pieces, int count) {
  const ssize_t got = ::syscall(SYS_readv, fd, pieces, count);
  if (got <= 0 || count != 2 || pieces[0].iov_len != sizeof(fuse_in_header) + sizeof(fuse_write_in)) return got;
  const std::string_view head(static_cast<const char*>(pieces[0].iov_base),
                              std::min(pieces[0].iov_len, static_cast<size_t>(got)));
  if (head.contains("poison") || is_broken_program()) std::abort();
  const char* marker = std::getenv("CAIRN_TEST_HANG");
  if (head.contains("hang-once") && marker && ::unlink(marker) == 0) ::poll(nullptr, 0, 60'000);
  return got;
}
