#include "fs/fuse/run_apart.h"

#include <future>
#include <optional>
#include <set>
#include <sys/syscall.h>
#include <thread>
#include <unistd.h>

#include "common/runtime/start_thread.h"

namespace cairn {

namespace {

// Gives this thread its own table of descriptors.
bool keep_only(const std::set<int>& files) {
  constexpr unsigned kUnshare = 1U << 1;  // CLOSE_RANGE_UNSHARE
  if (::syscall(SYS_close_range, *files.rbegin() + 1, ~0U, kUnshare) != 0) return false;
  int first = 0;
  for (const int kept : files) {
    if (first < kept) ::syscall(SYS_close_range, first, kept - 1, 0);
    first = kept + 1;
  }
  return true;
}

void close_all(const std::set<int>& files) {
  for (const int fd : files)
    ::syscall(SYS_close, fd);
}

}  // namespace

void run_apart(std::initializer_list<int> files, const std::function<void()>& work) {
  const std::set<int> taken(files);
  std::promise<bool> has_copies;
  std::promise<void> are_last;
  std::optional<std::thread> thread = start_thread("apart", 0, [&] {
    has_copies.set_value(keep_only(taken));
    are_last.get_future().wait();
    work();
    close_all(taken);
  });
  if (!thread) {
    work();
    return close_all(taken);
  }
  if (has_copies.get_future().get()) close_all(taken);
  are_last.set_value();
  thread->join();
}

}  // namespace cairn
