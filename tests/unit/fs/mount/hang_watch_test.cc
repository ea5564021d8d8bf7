#include "fs/mount/hang_watch.h"

#include <csignal>
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

namespace cairn {
namespace {

// The looks follow each other without a pause, so the process gets as little time as on an overloaded machine.
TEST(HangWatch, ALoopThatWaitsForAProcessorDoesNotHang) {
  const LoopWatch::Shared loop = LoopWatch::make();
  loop->count_pass();
  const pid_t process = ::fork();
  ASSERT_GE(process, 0);
  while (process == 0)
    ::sched_yield();
  constexpr int kLooks = 50;
  HangWatch watch(*loop, process, "/mnt", kLooks);
  for (int look = 0; look < kLooks; ++look)
    watch.look();
  ::kill(process, SIGKILL);
  rusage used{};
  ASSERT_EQ(::wait4(process, nullptr, 0, &used), process);
  EXPECT_LT(watch.still(), kLooks / 2 + used.ru_utime.tv_sec + used.ru_stime.tv_sec);
}

}  // namespace
}  // namespace cairn
